package statement

import (
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// DELETE, UPDATE and MERGE read the rows that they change from one version of the table, with a query like those of
// clients. The first column has their ids:
//
//	UPDATE orders SET price = 2 * price WHERE id = 7
//	SELECT "tarn.rowid", id, 2 * price FROM "@target table" AS orders WHERE id = 7
//
// One commit deletes the old rows and adds the new rows. The statement restarts after a write conflict, or if a merge
// has moved its rows to unknown positions. A restart after a merge blocks further merges, because they would starve a
// long statement.

// untilCommitted runs a statement that changes rows, and retries it after write conflicts. collect reads the affected
// rows and returns their number.
func (n *Node) untilCommitted(
	ctx context.Context,
	table string,
	sent wire.Sent,
	need access.Need,
	collect func(*ingest.Load) (rows int64, err error),
) (*wire.Receipt, error) {
	contender := conflict.NewContender(conflict.Statement, n.Ingester.Leases)
	var receipt *wire.Receipt
	var read *catalog.Snapshot // by the previous attempt
	lostToMerge := false
	err := contender.Retry(ctx, func(ctx context.Context) (err error) {
		if read != nil && n.Ingester.Catalog.View().TableStore.MergedSince(read.ID, read.Version) {
			lostToMerge = true
		}
		receipt, err = n.tryOnce(ctx, table, sent, need, func(load *ingest.Load) (int64, error) {
			read = load.Table()
			contender.AddTable(read.ID)
			if lostToMerge {
				if err := load.BlockMerges(ctx); err != nil {
					return 0, err
				}
			}
			return collect(load)
		})
		return err
	})
	return receipt, n.withoutValues(table, err, fault.KeyExists, fault.Conflict)
}

func (n *Node) tryOnce(
	ctx context.Context,
	table string,
	sent wire.Sent,
	need access.Need,
	collect func(*ingest.Load) (rows int64, err error),
) (*wire.Receipt, error) {
	load, before, err := n.newLoad(ctx, table, sent, need)
	if err != nil || before != nil {
		return before, err
	}
	defer load.Abort()
	defer n.Transactions.Keep(load.Table())()
	load.MarkUpdate()
	load.Restarts.Reset()
	n.constantBytes = 0
	n.target = &transport.Target{Table: load.Table().Name, Version: int64(load.Table().Version)}
	err = checkColumns(load.Table())
	var rows int64
	if err == nil {
		rows, err = collect(load)
		if moved := n.checkName(ctx, load.Table(), err); moved != nil {
			err = moved
		}
	}
	if err == nil {
		err = session.CheckWriter(ctx)
	}
	if err != nil || n.DryRun {
		return &wire.Receipt{Rows: rows}, err
	}
	load.Affected = rows
	r, err := load.Commit()
	if !r.Duplicate {
		r.Rows = load.Affected
	}
	if need.Privileges()&wire.Insert != 0 {
		err = n.orConflict(ctx, load.Table(), err)
	}
	return &r, err
}

// orConflict turns fault.KeyExists into fault.Conflict if t was changed concurrently. The new rows may have the key, so
// INSERT … ON CONFLICT and MERGE must retry to see them.
func (n *Node) orConflict(ctx context.Context, t *catalog.Snapshot, err error) error {
	if !fault.IsCode(err, fault.KeyExists) {
		return err
	}
	view, failed := n.Ingester.Catalog.Read(ctx)
	if failed != nil {
		return err
	}
	now, failed := view.TableByID(t.ID)
	if failed != nil || now.Version == t.Version {
		return err
	}
	e := fault.FromError(err)
	return fault.Errorf(fault.Conflict, "%s", e.Message).WithHint("%s", e.Hint)
}

// checkName returns fault.Conflict if table t was renamed or dropped, or the version being read expired, during a DML
// statement: its query may then have read the wrong table. err is that query's error.
func (n *Node) checkName(ctx context.Context, t *catalog.Snapshot, err error) error {
	if n.mayLag || err != nil {
		if _, failed := n.Ingester.Catalog.Read(ctx); failed != nil {
			return failed
		}
	}
	view := n.Ingester.Catalog.ViewIn(ctx)
	if now, failed := view.Table(t.Name); failed != nil || now.ID != t.ID {
		return fault.Errorf(fault.Conflict, "table %q was renamed or dropped concurrently", t.Name)
	}
	if !fault.IsCode(err, fault.VersionNotFound) {
		return nil
	}
	if _, expired := view.Snapshot(t.Name, expr.At{Version: int64(t.Version)}); expired != nil {
		return fault.Errorf(fault.Conflict, "version %d of table %q has expired before it was read", t.Version, t.Name).
			WithHint("keep more versions: tarn table alter %s set retain-versions=100", fault.ShellWord(t.Name))
	}
	return nil
}

// modify runs DELETE, UPDATE or TRUNCATE.
func (n *Node) modify(ctx context.Context, sess session.Session, m *sql.Modify, sent wire.Sent) (*wire.Receipt, error) {
	if m.Set != nil {
		if err := n.Tables.CheckSpace(); err != nil {
			return nil, err
		}
	}
	return n.untilCommitted(ctx, m.Table, sent, needOf(m), func(load *ingest.Load) (int64, error) {
		return n.modifyRows(ctx, sess, load, m)
	})
}

// modifyRows adds the changes of a DELETE, UPDATE or TRUNCATE to a load, and returns the affected row count.
func (n *Node) modifyRows(
	ctx context.Context, sess session.Session, load *ingest.Load, m *sql.Modify,
) (count int64, err error) {
	t := load.Table()
	load.Effect = &catalog.RowEffect{
		Deletes:   m.Set == nil && !m.Truncate,
		Updates:   assignedColumns(t, m.Set),
		Truncated: m.Truncated,
	}
	if m.Truncate && !slices.ContainsFunc(slices.Collect(t.InVaults()), (*catalog.Segment).IsArchived) {
		// otherwise the scan names the rows to restore
		// An empty table may have tombstones in old versions, and a transaction's commit must detect a concurrent
		// reload.
		n.markLoads(ctx, load, catalog.TruncatedLoads)
		hasHistory := len(t.Options.PrimaryKey) > 0 || load.Positions != nil
		if t.SegmentCount() > 0 || hasHistory || replica.TransactionOf(ctx) != nil {
			load.Truncate()
		}
		return t.Commit.TotalRows, nil
	}

	if m.RevertedLoad != 0 {
		if err := n.CheckRevert(ctx, t, m.RevertedLoad); err != nil {
			return 0, err
		}
	}
	load.ChangesRowsRead = true
	columns := n.returnedColumns(t.Schema.Fields)
	if m.Set != nil {
		columns = t.Schema.Fields
		load.KeepsKeys = !assignsKey(t, m.Set)
	}
	switch isRestricted := !n.access.ReadsAll() || !n.access.Has(needOf(m).Privileges()); {
	case isRestricted && n.isGroup():
		return 0, errNotIndependent
	case isRestricted:
		return n.modifyRestricted(ctx, sess, load, m, columns)
	case n.isGroup():
		return n.modifyGroup(ctx, sess, load, m)
	}

	if c := n.columnUpdate(ctx, sess, load, m); c != nil {
		load.ChangesAllRowsRead = true
		return t.Commit.TotalRows, c.copy(ctx, t.Segments())
	}

	plan, err := n.planRows(ctx, t, columns, m.Set, oldValues(m.Alias))
	if err != nil {
		return 0, err
	}
	if err := n.beginAnswer(ctx, sess, columns); err != nil {
		return 0, err
	}

	_, err = n.each(ctx, sess, n.generated(m.Query(plan.computed)), func(batch arrow.RecordBatch) error {
		count += batch.NumRows()
		ids := batch.Column(0).(*array.Int64).Int64Values()
		if err := deleteRows(ctx, load, ids, m.Set == nil); err != nil || columns == nil {
			return err
		}
		rows, err := plan.rows(batch.Columns()[1:], int(batch.NumRows()))
		if err == nil {
			err = n.answer.add(ctx, sess, rows)
		}
		if err != nil || m.Set == nil {
			return err
		}
		return load.WriteUpdated(ctx, rows, t, ids)
	})
	load.ChangesAllRowsRead = !n.mayLag // DuckDB may check more than it pushes down
	return count, err
}

// markLoads makes a statement move catalog.TruncatedLoads or catalog.CopiedLoads.
func (n *Node) markLoads(ctx context.Context, load *ingest.Load, mark string) {
	load.Positions = n.Ingester.Catalog.ViewIn(ctx).MarkLoads(load.Table(), mark, n.Ingester.Catalog.View())
}

// columnUpdate returns the copier for an UPDATE of all rows that need not encode the other columns, or nil.
func (n *Node) columnUpdate(ctx context.Context, sess session.Session, load *ingest.Load, m *sql.Modify) *rowCopier {
	t := load.Table()
	updatesAllRows := m.Set != nil && m.Where == nil
	onlyWrites := n.returning == nil && !n.DryRun
	if !updatesAllRows || !onlyWrites || m.MayRead() {
		return nil
	}
	assigned, err := targetColumns(t, columnsOf(m.Set), len(m.Set))
	if err != nil { // the ordinary plan reports it
		return nil
	}
	plan, err := n.planRows(ctx, t, assigned, m.Set, nil)
	if err != nil {
		return nil
	}

	c := newRowCopier(sess, load, t, m.Alias, plan)
	mayHaveSuccessor := func(seg *catalog.Segment) bool { return load.MayHaveSuccessor(ctx, seg) }
	if c.encoded == nil || !slices.ContainsFunc(t.Segments(), mayHaveSuccessor) {
		return nil
	}
	if n.bindProjection(ctx, c.query, &schema.Schema{Fields: c.inputs}) == nil {
		return nil // DuckDB is faster with all rows at once
	}
	return c
}

// deleteRows removes the rows that a statement deletes, or else the old versions of the rows that it updates.
func deleteRows(ctx context.Context, load *ingest.Load, ids []int64, isDelete bool) error {
	if isDelete {
		return load.DeleteKeys(ctx, ids)
	}
	return load.Delete(ids)
}

// checkColumns rejects a table with a column name that UPDATE, DELETE and MERGE reserve for their generated query, such
// as the row id.
func checkColumns(t *catalog.Snapshot) error {
	for _, f := range t.Schema.Fields {
		name := ident.Fold(f.Name)
		if name == transport.RowID || name == naming.LoadColumn || strings.HasPrefix(name, transport.KeptMark) {
			return fault.Errorf(fault.Unsupported, "rows of table %q cannot be changed, because it has a column %q",
				t.Name, f.Name).
				WithHint("ALTER TABLE %s RENAME COLUMN %q TO …", expr.Col(t.Name), f.Name)
		}
	}
	return nil
}

// assignsKey reports whether a SET clause assigns to a column of the primary key or of a unique key.
func assignsKey(t *catalog.Snapshot, set []sql.Assignment) bool {
	var assigned []schema.Field
	for _, name := range assignedColumns(t, set) {
		assigned = append(assigned, schema.Field{Name: name})
	}
	return t.IsKeyed(assigned)
}

// assignedColumns returns the columns of a SET clause that the table has, as it spells them.
func assignedColumns(t *catalog.Snapshot, set []sql.Assignment) (names []string) {
	for _, a := range set {
		if i := t.Schema.Index(a.Column); i >= 0 {
			names = append(names, t.Schema.Fields[i].Name)
		}
	}
	return names
}
