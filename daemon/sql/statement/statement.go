package statement

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/ddl"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/txn"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// Services has the statements that the packages of daemon/service implement. They are registered here, because those
// packages are above this one.
type Services struct {
	// CopyFrom loads files into a table. CopyTo writes the batches that each yields to files. Both return a row count.
	CopyFrom func(ctx context.Context, sess session.Session, c *sql.Copy) (rows int64, notice string, _ error)
	CopyTo   func(
		ctx context.Context, sess session.Session, c *sql.Copy, columns *arrow.Schema,
		each func(func(arrow.RecordBatch) error) error,
	) (int64, error)

	// CheckRevert rejects a load whose rows a DELETE cannot take back exactly.
	CheckRevert func(ctx context.Context, t *catalog.Snapshot, load int64) error

	// CheckTask validates the definition of a task.
	CheckTask func(task objdef.Task, now time.Time) (notice string, _ error)

	// CreateMaterialized creates a materialized view, and returns a notice. Refresh refreshes it.
	CreateMaterialized func(
		ctx context.Context, sess session.Session, view wire.CreateTable, withNoData bool,
	) (string, error)
	Refresh func(ctx context.Context, sess session.Session, view string) error
}

// Queries runs the queries of a statement, with the rights of the caller of ctx.
type Queries interface {
	// Query implements resultset.Runner. With a refusal, the request runs in tarn-sqld.
	Query(ctx context.Context, sess session.Session, request transport.Forwarded, out resultset.Sink) error

	// Rows runs a query in the node's engine, and yields the stored types.
	Rows(context.Context, session.Session, *expr.Query) iter.Seq2[arrow.RecordBatch, error]
}

// Node executes one DML or DDL statement.
type Node struct {
	Ingester     *ingest.Ingester
	Queries      Queries
	Tables       *ddl.Tables
	Transactions *txn.Manager
	Services

	// Source is the client's statement. Its parameters and time zone apply to all queries that the statement runs.
	Source wire.Statement

	// DryRun only counts the rows that a statement would change.
	DryRun bool

	// Memory accounts for the rows of RETURNING until the statement ends. Other statements do not need it.
	Memory *share.Lease

	// Notice is a message for the user. Run sets it.
	Notice string

	// Taken has the last values that Run has taken from sequences.
	Taken transport.TakenValues

	// Counts has the affected row count of each execution of a repeated statement. Run sets it.
	Counts []int64

	drawn drawnValues // nil unless it is a group of a repetition

	// addedRowBytes is the most that a row of a query grows by the nulls, defaults and constants of the statement.
	addedRowBytes int64
	constantBytes int64 // of the constants in all row plans of the current attempt

	start replica.StatementStart // of an INSERT in a transaction
	reads readset.Set            // of the current attempt, until its load takes them

	now        time.Time         // of the statement, in the session's time zone
	target     *transport.Target // the table version that the current attempt changes
	access     rights.Access     // of the caller to the changed table
	mayLag     bool              // a query may have read a newer catalog state than this node has
	returning  *sql.Returning    // nil: the statement returns the number of its rows
	answer     *answer
	repeatable bool // each run of the statement inserts and returns the same rows
}

// Run executes a statement. The receipt has the affected row count; it is nil for statements that write no rows.
func (n *Node) Run(ctx context.Context, sess session.Session, c *sql.Change, sent wire.Sent) (*wire.Receipt, error) {
	if err := n.checkRepeatable(ctx, c); err != nil {
		return nil, err
	}
	if n.isGroup() {
		return n.runRepeated(ctx, sess, c, sent)
	}
	return n.runOnce(ctx, sess, c, sent)
}

// runOnce runs a single statement, or a group of executions.
func (n *Node) runOnce(
	ctx context.Context, sess session.Session, c *sql.Change, sent wire.Sent,
) (*wire.Receipt, error) {
	if c.Transaction != "" {
		return nil, transaction(c.Transaction)
	}
	if c.SetConstraints != nil {
		return nil, n.setConstraints(ctx, c.SetConstraints)
	}
	if err := session.CheckWriter(ctx); err != nil {
		return nil, err
	}

	if err := n.checkSchema(ctx, c.Schema); err != nil {
		return nil, err
	}
	if n.DryRun && c.Modify == nil && c.Merge == nil {
		return nil, fault.Errorf(fault.Unsupported,
			"a dry run is only possible with UPDATE, DELETE, MERGE and TRUNCATE").
			WithHint("run the query of the statement")
	}

	if c.Insert != nil || c.Modify != nil || c.Merge != nil || c.Create != nil || c.Copy != nil {
		if err := n.checkClocks(ctx, c); err != nil {
			return nil, err
		}
	}

	zone, err := schema.LoadZone(n.Source.TimeZone)
	if err != nil {
		return nil, err
	}
	n.now = time.Now().Truncate(time.Microsecond).In(zone)
	if tx := replica.TransactionOf(ctx); tx != nil && c.Insert != nil {
		n.start = tx.BeginStatement(n.now, n.Source.IsLaterPart)
		n.now = n.start.Time.In(zone)
	}

	ctx = new(transport.RestartLog).In(ctx)
	ctx = n.reads.In(ctx)
	if !n.DryRun {
		n.returning = c.Returning
	}
	if c.Create != nil && c.Create.Table.Replace {
		n.warnLeftBehind(ctx, c.Create.Table)
	}
	switch {
	case c.Insert != nil:
		return n.insert(ctx, sess, c.Insert, sent)
	case c.Sequence != nil:
		return nil, n.changeSequences(ctx, sess, c.Sequence)
	case c.Modify != nil && c.Modify.Truncate:
		return n.truncate(ctx, sess, c.Modify, sent)
	case c.Modify != nil:
		return n.modify(ctx, sess, c.Modify, sent)
	case c.Merge != nil:
		return n.merge(ctx, sess, c.Merge, sent)
	case c.Create != nil && c.Create.Query != "" && c.Create.Table.Replace:
		return n.replaceAs(ctx, sess, c.Create, sent)
	case c.Create != nil && c.Create.Query != "":
		return n.createAs(ctx, sess, c.Create, sent)
	case c.Create != nil:
		return nil, n.create(ctx, sess, c.Create)
	case c.Alter != nil:
		if err := n.alter(ctx, sess, c.Alter); err != nil {
			return nil, err
		}
		n.noteRewrite(ctx, c.Alter)
		return nil, nil
	case c.Optimize != nil:
		return nil, n.optimize(ctx, sess, c.Optimize)
	case c.Clone != nil:
		return nil, n.clone(ctx, sess, c.Clone)
	case c.Rollback != nil:
		_, err := n.Tables.Rollback(ctx, sess, *c.Rollback)
		return nil, err
	case c.Undrop != nil:
		_, err := n.Tables.Undrop(ctx, sess, *c.Undrop)
		return nil, err
	case c.Skipped != "":
		n.Notice = transport.WarningPrefix + c.Skipped
		return nil, nil
	case c.DropIndex != nil:
		return nil, n.dropIndexes(ctx, sess, c.DropIndex)
	case c.Rights != nil:
		return nil, n.changeRights(ctx, sess, *c.Rights)
	case c.Copy != nil:
		return n.copyFiles(ctx, sess, c.Copy)
	case c.DropCopyJob != nil:
		return nil, n.dropCopyJob(ctx, sess, c.DropCopyJob)
	case c.Drop != nil:
		return nil, n.drop(ctx, sess, c.Drop)
	case c.Refresh != "":
		return nil, n.Refresh(ctx, sess, c.Refresh)
	}
	return nil, n.changeNames(ctx, sess, c)
}

func (n *Node) create(ctx context.Context, sess session.Session, c *sql.Create) error {
	t, err := n.expandLike(ctx, c)
	if err != nil {
		return err
	}
	isUnique := func(i wire.Index) bool { return i.IsUnique }
	if len(t.Options.ForeignKeys) > 0 || slices.ContainsFunc(t.Options.Indexes, isUnique) {
		n.warnUnenforced(ctx, t.Name)
	}
	if err := n.BindDefaults(ctx, sess, t.Fields); err != nil {
		return err
	}
	_, err = n.Tables.Create(ctx, sess, t)
	return err
}

// transaction rejects BEGIN and COMMIT, which need a session.
func transaction(word string) error {
	return fault.Errorf(fault.Unsupported, "%s needs a session; a single statement commits at once", word).
		WithHint(`tarn sql -c "BEGIN; …; COMMIT", psql, or Begin of the client libraries`)
}

// createAs runs CREATE TABLE … AS SELECT.
func (n *Node) createAs(
	ctx context.Context, sess session.Session, c *sql.Create, sent wire.Sent,
) (*wire.Receipt, error) {
	if err := n.Tables.CheckSpace(); err != nil {
		return nil, err
	}

	rows, err := n.run(ctx, sess, n.request(c.Query))
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	declared := schema.Schema{Fields: c.Table.Fields}
	c.Table.Fields, err = resultset.FieldsOf(rows.Schema())
	if err != nil {
		return nil, err
	}
	for i, f := range c.Table.Fields {
		if at := declared.Index(f.Name); at >= 0 && arrow.TypeEqual(declared.Fields[at].Type, f.Type) {
			c.Table.Fields[i].Declared = declared.Fields[at].Declared
		}
	}
	if err := n.Tables.CheckCreate(ctx, c.Table); err != nil {
		return nil, err
	}

	load, before, err := n.Ingester.NewTable(ctx, c.Table, sent)
	if err != nil || before != nil {
		return before, err
	}
	defer load.Abort()
	err = rows.Each(func(batch arrow.RecordBatch) error {
		stored, err := resultset.AsStored(batch)
		if err != nil {
			return err
		}
		return load.Write(ctx, stored, 0)
	})
	if err != nil {
		return nil, err
	}
	return n.commit(ctx, load, n.Tables.CheckReplace(ctx, sess, c.Table))
}

// newLoad begins the load of a statement that changes the rows of a table; see ingest.Ingester.NewStatement.
func (n *Node) newLoad(
	ctx context.Context, table string, sent wire.Sent, need access.Need,
) (*ingest.Load, *wire.Receipt, error) {
	load, before, err := n.Ingester.NewStatement(ctx, table, sent, need)
	if load != nil {
		n.reads.Truncate(0)
		n.access = load.Access()
		load.ReadsRows = n.returning != nil
	}
	return load, before, err
}

// commit commits a load, unless writing its rows has failed with err.
func (n *Node) commit(ctx context.Context, load *ingest.Load, err error) (*wire.Receipt, error) {
	if err == nil {
		err = session.CheckWriter(ctx)
	}
	if err != nil {
		return nil, err
	}
	r, err := load.Commit()
	return &r, err
}

// countOf returns the affected row count as a one-row result, as DuckDB does.
func countOf(r *wire.Receipt) arrow.RecordBatch {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	defer b.Release()
	if r != nil {
		b.Append(r.Rows)
	}
	rows := b.NewArray()
	return array.NewRecordBatch(countSchema, []arrow.Array{rows}, int64(rows.Len()))
}

// countSchema is the result schema for an affected row count.
var countSchema = arrow.NewSchema([]arrow.Field{{Name: "count", Type: arrow.PrimitiveTypes.Int64}}, nil)

// propose commits a catalog command, once for each statement.
func (n *Node) propose(ctx context.Context, sess session.Session, cmd catalog.Command) (catalog.Result, error) {
	return action.Propose(ctx, sess, n.Ingester.Catalog, cmd)
}
