// Package ddl creates, alters and drops tables, and validates new views, policies and masks. It serves both SQL
// statements and actions, and makes the checks that the catalog cannot make: those that need the rows of a table, the
// binder of DuckDB, or the limits of this node.
//
// Read table.go first. view_check.go and type_check.go protect the views that depend on a changed table.
package ddl

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/txn"
)

// Config has the dependencies of Tables. All fields are required.
type Config struct {
	Engine       *engine.Engine
	Planner      *planner.Planner // reads the rows that a new constraint must hold for, and finds the columns of views
	Transactions *txn.Manager
	Services     *Services // not read before the first change, because the services change tables themselves

	MemoryLimit   int64        // of the process, in bytes
	CheckLogSpace func() error // rejects rows while the catalog's disk is nearly full
}

// Services has the parts of a change that the packages of daemon/service implement. They are registered here, because
// those packages are above this one.
type Services struct {
	Auditor planner.Auditor

	// CheckPopulated, StorePending and CheckBinds are the functions of package matview with these names.
	CheckPopulated func(*catalog.State, *catalog.Snapshot) error
	StorePending   func(ctx context.Context, view *catalog.Snapshot) error
	CheckBinds     func(ctx context.Context, sess session.Session, view string) error

	// ForgetLoadsAfter deletes the records of the loads after a time from the load history of a table.
	ForgetLoadsAfter func(ctx context.Context, table string, at time.Time) error

	// FreeBytes returns the free space of the disks that take new rows, as far as their nodes answer.
	FreeBytes func(context.Context, *catalog.State) int64

	// CheckBucket validates the options of a bucket.
	CheckBucket func(wire.BucketOptions) error

	// TypedTopic returns the table that replaces a raw topic when a change gives it a format, or else nil.
	TypedTopic func(context.Context, wire.AlterTable) (*wire.CreateTable, error)
}

// Tables changes the definitions of tables. It is safe for concurrent use.
type Tables struct {
	engine        *engine.Engine
	planner       *planner.Planner
	transactions  *txn.Manager
	services      *Services
	memoryLimit   int64
	checkLogSpace func() error
}

// New returns the Tables of a node.
func New(c Config) *Tables {
	return &Tables{
		engine:        c.Engine,
		planner:       c.Planner,
		transactions:  c.Transactions,
		services:      c.Services,
		memoryLimit:   c.MemoryLimit,
		checkLogSpace: c.CheckLogSpace,
	}
}

// CheckSpace rejects new rows while the catalog has no disk space.
func (s *Tables) CheckSpace() error { return s.checkLogSpace() }
