package statement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
)

// DELETE, UPDATE and MERGE read the rows that they change from one version of the table, with a query like those of clients.
// The first column has their ids:
//
//	UPDATE orders SET price = 2 * price WHERE id = 7
//	SELECT "tarn.rowid", id, 2 * price AS price FROM orders AS OF VERSION 42 WHERE id = 7
//
// One commit deletes these rows and adds the new ones. It is rejected if another commit has changed the same segments
// meanwhile. The statement is then retried. After a conflict with a merge, the retry blocks merges, because they would starve a
// long statement.

// maxConflicts limits the retries of a statement after write conflicts.
const maxConflicts = 50

// untilCommitted runs a statement that changes rows, and retries it after write conflicts. collect reads the affected rows and
// returns their number.
func (n *Node) untilCommitted(ctx context.Context, table string, sent wire.Sent, collect func(*ingest.Load) (rows int64, err error)) (*wire.Receipt, error) {
	lostToMerge := false
	for try := 0; ; try++ {
		var read *catalog.Snapshot
		r, err := n.tryOnce(ctx, table, sent, func(load *ingest.Load) (int64, error) {
			read = load.Table()
			if lostToMerge {
				if err := load.HoldMerges(ctx); err != nil {
					return 0, err
				}
			}
			return collect(load)
		})
		if !fault.IsCode(err, fault.Conflict) || try == maxConflicts || replica.TransactionOf(ctx) != nil {
			return r, err
		}
		lostToMerge = read != nil && n.Ingester.Catalog.View().TableStore.MergedSince(read.ID, read.Version)
		if retry.Sleep(ctx, time.Duration(min(try, 20))*5*time.Millisecond) != nil {
			return nil, ctx.Err()
		}
	}
}

func (n *Node) tryOnce(ctx context.Context, table string, sent wire.Sent, collect func(*ingest.Load) (rows int64, err error)) (*wire.Receipt, error) {
	load, before, err := n.Ingester.NewStatement(ctx, table, sent)
	if err != nil || before != nil {
		return before, err
	}
	n.target = &wire.Target{Table: load.Table().Name, Version: int64(load.Table().Version)}
	err = checkColumns(load.Table())
	var rows int64
	if err == nil {
		rows, err = collect(load)
		if moved := n.checkName(ctx, load.Table(), err); moved != nil {
			err = moved
		}
	}
	if err == nil {
		err = n.CheckCaller(ctx)
	}
	if err != nil || n.DryRun {
		load.Abort()
		return &wire.Receipt{Rows: rows}, err
	}
	r, err := load.Commit()
	r.Rows = rows
	return &r, n.orConflict(ctx, load.Table(), err)
}

// orConflict turns fault.KeyExists into fault.Conflict if t was changed concurrently. The new rows may have the key, so INSERT
// … ON CONFLICT and MERGE must retry to see them.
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
	view, failed := n.Ingester.Catalog.Read(ctx)
	if failed != nil {
		return failed
	}
	if now, failed := view.Table(t.Name); failed != nil || now.ID != t.ID {
		return fault.Errorf(fault.Conflict, "table %q was renamed or dropped concurrently", t.Name)
	}
	if !fault.IsCode(err, fault.VersionNotFound) {
		return nil
	}
	if _, expired := view.Snapshot(t.Name, expr.At{Version: int64(t.Version)}); expired != nil {
		return fault.Errorf(fault.Conflict, "version %d of table %q has expired before it was read", t.Version, t.Name).
			WithHint("keep more versions: tarn table alter %s set retain-versions=100", t.Name)
	}
	return nil
}

// modify runs DELETE, UPDATE or TRUNCATE.
func (n *Node) modify(ctx context.Context, m *sql.Modify, sent wire.Sent) (*wire.Receipt, error) {
	return n.untilCommitted(ctx, m.Table, sent, func(load *ingest.Load) (int64, error) {
		t := load.Table()
		if err := checkAssignments(t, m.Set); err != nil {
			return 0, err
		}

		columns := n.returnedColumns(t.Schema.Fields)
		if m.Set != nil {
			if err := n.CheckSpace(); err != nil {
				return 0, err
			}
			columns = t.Schema.Fields
			load.KeepsKeys = !assignsKey(t, m.Set)
		}
		if err := n.beginAnswer(ctx, columns); err != nil {
			return 0, err
		}

		to := &target{table: t.Name, fields: columns}
		return n.each(ctx, m.Query(int64(t.Version), columns), func(batch arrow.RecordBatch) error {
			if err := deleteRows(load, batch.Column(0)); err != nil || columns == nil {
				return err
			}
			rows, err := to.changed(batch, 1)
			if err == nil {
				err = n.answer.add(ctx, rows)
			}
			if err != nil || m.Set == nil {
				return err
			}
			return load.Write(ctx, rows, 0)
		})
	})
}

// merge runs MERGE.
func (n *Node) merge(ctx context.Context, m *sql.Merge, sent wire.Sent) (*wire.Receipt, error) {
	if err := n.CheckSpace(); err != nil {
		return nil, err
	}
	return n.untilCommitted(ctx, m.Table, sent, func(load *ingest.Load) (int64, error) { return n.mergeInto(ctx, load, m) })
}

// mergeInto runs a MERGE's query, adds the resulting deletes and new rows to the uncommitted load, and returns the affected row
// count.
func (n *Node) mergeInto(ctx context.Context, load *ingest.Load, m *sql.Merge) (int64, error) {
	t := load.Table()
	m.Returning = n.returning != nil
	if err := n.checkMerge(ctx, m, t); err != nil {
		return 0, err
	}
	if err := n.beginAnswer(ctx, append(slices.Clip(t.Schema.Fields), mergeAction)); err != nil {
		return 0, err
	}

	to := &target{table: t.Name, fields: t.Schema.Fields}
	return n.each(ctx, m.Query(int64(t.Version), t.Schema.Fields), func(batch arrow.RecordBatch) error {
		if err := checkActions(m, batch.Column(0)); err != nil {
			return err
		}
		if err := deleteRows(load, batch.Column(1)); err != nil {
			return err
		}
		if err := n.answerMerge(ctx, to, batch); err != nil {
			return err
		}
		kept, err := withoutDeleted(batch)
		if err != nil || kept.NumRows() == 0 {
			return err
		}
		rows, err := to.changed(kept, 2)
		if err != nil {
			return err
		}
		return load.Write(ctx, rows, 0)
	})
}

// checkMerge rejects a MERGE whose WHEN clauses do not fit the table's columns.
func (n *Node) checkMerge(ctx context.Context, m *sql.Merge, t *catalog.Snapshot) error {
	if err := m.Bind(t.Schema.Fields); err != nil {
		return err
	}
	for _, c := range m.Cases {
		if err := checkAssignments(t, c.Set); err != nil {
			return err
		}
	}
	for _, query := range m.Checks(int64(t.Version)) {
		if _, err := n.each(ctx, query, func(arrow.RecordBatch) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// checkActions fails if any row of a MERGE matches a WHEN … THEN ERROR clause.
func checkActions(m *sql.Merge, actions arrow.Array) error {
	for _, action := range actions.(*array.Int32).Int32Values() {
		if i := action - int32(sql.MergeError); i >= 0 {
			return fault.Errorf(fault.InvalidArgument, "%s", cmp.Or(m.Cases[i].Message, fmt.Sprintf("a row matches WHEN clause %d of MERGE, whose action is ERROR", i+1)))
		}
	}
	return nil
}

// each runs a query, calls f for each result batch, and returns the row count.
func (n *Node) each(ctx context.Context, query string, f func(arrow.RecordBatch) error) (count int64, err error) {
	rows, err := n.run(ctx, query, nil)
	if err != nil {
		return 0, withoutPlace(err)
	}
	defer rows.close()

	for {
		next, err := rows.Next()
		if errors.Is(err, io.EOF) {
			return count, nil
		}
		if err == nil {
			count += next.Batch.NumRows()
			err = f(next.Batch)
		}
		if err != nil {
			return 0, withoutPlace(err)
		}
	}
}

// withoutPlace removes the query position from an error, because the query is generated and not the user's text.
func withoutPlace(err error) error {
	e := fault.FromError(err)
	text, _, found := strings.Cut(e.Message, "\nLINE ")
	if !found {
		return err
	}
	return fault.Errorf(e.Code, "%s", text).WithHint("%s", e.Hint)
}

// deleteRows deletes the rows with these ids. Null ids are skipped.
func deleteRows(load *ingest.Load, ids arrow.Array) error {
	numbers, ok := ids.(*array.Int64)
	if !ok {
		return fault.Errorf(fault.Internal, "row ids have unexpected type %s", ids.DataType())
	}
	if numbers.NullN() == 0 {
		return load.Delete(numbers.Int64Values())
	}

	var there []int64
	for i, id := range numbers.Int64Values() {
		if numbers.IsValid(i) {
			there = append(there, id)
		}
	}
	return load.Delete(there)
}

// withoutDeleted returns the rows that a MERGE inserts or updates, omitting the rows that it only deletes.
func withoutDeleted(batch arrow.RecordBatch) (arrow.RecordBatch, error) {
	actions := batch.Column(0).(*array.Int32)
	var kept []int32
	for i, action := range actions.Int32Values() {
		if sql.MergeAction(action) != sql.MergeDelete {
			kept = append(kept, int32(i))
		}
	}
	if len(kept) == actions.Len() {
		return batch, nil
	}

	return takeRows(batch, kept)
}

// takeRows returns the given rows of a batch.
func takeRows(batch arrow.RecordBatch, rows []int32) (arrow.RecordBatch, error) {
	columns := make([]arrow.Array, batch.NumCols())
	for i, c := range batch.Columns() {
		var err error
		columns[i], err = schema.Take(memory.DefaultAllocator, c, rows)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(batch.Schema(), columns, int64(len(rows))), nil
}

// changed extracts the new table rows from an UPDATE's or MERGE's query result, where they start at column from. Any later
// columns (marked with wire.KeptMark) hold old values that stay unchanged.
func (to *target) changed(batch arrow.RecordBatch, from int) (arrow.RecordBatch, error) {
	end := from + len(to.fields)
	values := array.NewRecordBatch(arrow.NewSchema(batch.Schema().Fields()[from:end], nil), batch.Columns()[from:end], batch.NumRows())
	rows, err := to.convert(values)
	if err != nil || end == int(batch.NumCols()) {
		return rows, err
	}

	columns := slices.Clone(rows.Columns())
	for i, f := range to.fields {
		places := batch.Schema().FieldIndices(wire.KeptMark + f.Name)
		if len(places) == 0 {
			continue
		}
		columns[i], err = withKept(columns[i], batch.Column(places[0]))
		if err != nil {
			return nil, to.misfit(f, err)
		}
	}
	return array.NewRecordBatch(rows.Schema(), columns, rows.NumRows()), nil
}

// withKept combines a column's new values with the old values that MERGE leaves unchanged (kept). A non-null old value wins.
func withKept(values, kept arrow.Array) (arrow.Array, error) {
	old, err := source.Convert(kept, values.DataType())
	if err != nil {
		return nil, err
	}
	both, err := array.Concatenate([]arrow.Array{values, old}, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	from := make([]int32, old.Len())
	for row := range from {
		from[row] = int32(row)
		if old.IsValid(row) {
			from[row] += int32(old.Len())
		}
	}
	return schema.Take(memory.DefaultAllocator, both, from)
}

// checkColumns rejects a table with a column name that UPDATE, DELETE and MERGE reserve for their generated query, such as the
// row id.
func checkColumns(t *catalog.Snapshot) error {
	for _, f := range t.Schema.Fields {
		if name := strings.ToLower(f.Name); name == wire.RowID || strings.HasPrefix(name, wire.KeptMark) {
			return fault.Errorf(fault.Unsupported, "rows of table %q cannot be changed, because it has a column %q", t.Name, f.Name).
				WithHint("ALTER TABLE %s RENAME COLUMN %q TO …", expr.Col(t.Name), f.Name)
		}
	}
	return nil
}

// assignsKey reports whether a SET clause assigns to a primary key column.
func assignsKey(t *catalog.Snapshot, set []sql.Assignment) bool {
	return slices.ContainsFunc(set, func(a sql.Assignment) bool {
		i := t.Schema.Index(a.Column)
		return i >= 0 && slices.Contains(t.Options.PrimaryKey, t.Schema.Fields[i].Name)
	})
}

// checkAssignments rejects a SET clause that names an unknown column or assigns a column twice.
func checkAssignments(t *catalog.Snapshot, set []sql.Assignment) error {
	seen := map[int]bool{}
	for _, a := range set {
		i := t.Schema.Index(a.Column)
		if i < 0 {
			return missingColumn(t.Name, a.Column, t.Schema.Fields)
		}
		if seen[i] {
			return fault.Errorf(fault.InvalidArgument, "column %q is assigned more than once", t.Schema.Fields[i].Name)
		}
		seen[i] = true
	}
	return nil
}
