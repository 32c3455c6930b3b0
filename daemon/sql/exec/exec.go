// Package exec is the entry to a node's SQL layer. Ports, tasks and retention run their statements through it:
//
//	err := executor.Run(ctx, sess, []byte("INSERT INTO t SELECT …"), out)
//
// It lists the statement as running, prepares it, consults the result cache, and runs its planner.Plan. Queries are
// planned by package planner. Writes have their plan here, and run in package statement.
//
// The design is described in docs/internals/sql.md.
//
// # Invariants
//
//   - It knows no port: a request is bytes, its settings are a session.Session, and its result goes to an [Output].
//   - A failed write has changed nothing, unless its code is fault.OutcomeUnknown.
//
// # Files to read first
//
//   - exec.go: the parts of the layer, and what the services register.
//   - run.go: the steps of a client's statement.
//   - write.go: statements that write.
package exec

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/ddl"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/statement"
	"github.com/tarnlake/tarn/daemon/sql/txn"
	"github.com/tarnlake/tarn/internal/receive"
)

// Config has the dependencies of an Executor. All fields are required.
type Config struct {
	planner.Config

	MemoryLimit   int64           // of the process, in bytes
	Memory        *receive.Memory // accounts for long statements, and for the rows of RETURNING
	Committed     *activity.Writes
	CheckLogSpace func() error // rejects rows while the catalog's disk is nearly full
}

// Services has everything that the packages of daemon/service register with the SQL layer.
type Services struct {
	Queries    planner.Services
	Tables     ddl.Services
	Statements statement.Services

	// KillQuery ends a query on any node.
	KillQuery func(context.Context, wire.KillQuery) (wire.None, error)

	// WakeTasks makes the scheduler look for tasks that are due.
	WakeTasks func()

	// RecordRefusal audits the error of a task, if it denies access. The error may be nil.
	RecordRefusal func(context.Context, error)
}

// Executor runs the statements of a node. It is safe for concurrent use.
type Executor struct {
	Planner      *planner.Planner
	Tables       *ddl.Tables
	Transactions *txn.Manager

	engine    *engine.Engine
	memory    *receive.Memory
	committed *activity.Writes
	services  Services
}

// New returns an Executor. Statements call services, and services run statements, so New calls newServices to construct
// them. That function may keep its argument, but must not run a statement.
func New(c Config, newServices func(*Executor) Services) *Executor {
	s := &Executor{engine: c.Engine, memory: c.Memory, committed: c.Committed, Transactions: txn.New(c.Engine)}
	s.Planner = planner.New(c.Config, s.Transactions, &s.services.Queries)
	s.Tables = ddl.New(ddl.Config{
		Engine:        c.Engine,
		Planner:       s.Planner,
		Transactions:  s.Transactions,
		Services:      &s.services.Tables,
		MemoryLimit:   c.MemoryLimit,
		CheckLogSpace: c.CheckLogSpace,
	})
	s.Transactions.CheckCommit = s.Tables.CheckCommit
	s.services = newServices(s)
	return s
}
