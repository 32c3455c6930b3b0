package statement

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

var mergePrivileges = map[sql.MergeAction]wire.Privileges{
	sql.MergeInsert: wire.Insert,
	sql.MergeUpdate: wire.Update,
	sql.MergeDelete: wire.Delete,
}

// mergeChecks has the commands whose policies the new rows of an action must pass.
var mergeChecks = map[sql.MergeAction]wire.Privileges{
	sql.MergeInsert: wire.Insert,
	sql.MergeUpdate: wire.Update | wire.Select,
}

// merge runs MERGE.
func (n *Node) merge(ctx context.Context, sess session.Session, m *sql.Merge, sent wire.Sent) (*wire.Receipt, error) {
	privileges := wire.Select
	for _, c := range m.Clauses {
		privileges |= mergePrivileges[c.Action]
	}
	addsRows := privileges&(wire.Insert|wire.Update) != 0
	if err := n.Tables.CheckSpace(); err != nil && addsRows {
		return nil, err
	}
	need := access.Changing(privileges).WithPolicies().WithColumns()
	return n.untilCommitted(ctx, m.Table, sent, need, func(load *ingest.Load) (int64, error) {
		return n.mergeInto(ctx, sess, load, m)
	})
}

// mergeInto adds the changes of a MERGE to a load, and returns the affected row count.
func (n *Node) mergeInto(
	ctx context.Context, sess session.Session, load *ingest.Load, m *sql.Merge,
) (count int64, err error) {
	t := load.Table()
	load.VerifiesPolicies = true
	load.Effect = &catalog.RowEffect{}
	if len(m.Clauses)*len(t.Schema.Fields) > expr.MaxNodes {
		return 0, fault.Errorf(fault.LimitExceeded, "MERGE has %d WHEN clauses for %d columns; the limit is %d values",
			len(m.Clauses), len(t.Schema.Fields), expr.MaxNodes).WithHint("combine clauses with CASE")
	}
	plans := make([]*rowPlan, len(m.Clauses))
	values := make([][]syntax.Expr, len(m.Clauses))
	for i, c := range m.Clauses {
		plans[i], err = n.planClause(ctx, sess, load, m, c)
		if err != nil {
			return 0, err
		}
		values[i] = plans[i].computed
	}
	if err := n.beginAnswer(ctx, sess, append(slices.Clip(t.Schema.Fields), mergeAction)); err != nil {
		return 0, err
	}

	_, err = n.each(ctx, sess, n.mergeRequest(m.Query(values)), func(batch arrow.RecordBatch) error {
		count += batch.NumRows()
		byClause := make([][]int32, len(m.Clauses))
		for row, clause := range batch.Column(0).(*array.Int32).Int32Values() {
			byClause[clause] = append(byClause[clause], int32(row))
		}

		rest := batch.Columns()[2:]
		for i, rows := range byClause {
			columns := append([]arrow.Array{batch.Column(1)}, rest[:len(values[i])]...)
			rest = rest[len(values[i]):]
			if err := n.applyClause(ctx, sess, load, m.Clauses[i].Action, plans[i], columns, rows); err != nil {
				return err
			}
		}
		return nil
	})
	return count, err
}

func (n *Node) mergeRequest(query *syntax.Query) transport.Forwarded {
	return inDuckDB(n.generated(query), "MERGE", "use INSERT … ON CONFLICT, UPDATE and DELETE")
}

// planClause plans the rows that a WHEN clause writes or returns, and adds to the load's Effect. An ERROR clause
// computes only its message.
func (n *Node) planClause(
	ctx context.Context, sess session.Session, load *ingest.Load, m *sql.Merge, c sql.WhenClause,
) (*rowPlan, error) {
	t := load.Table()
	load.Effect.Deletes = load.Effect.Deletes || c.Action == sql.MergeDelete
	unchanged := oldValues(m.Alias)
	if !n.access.ReadsAll() {
		unchanged = storedValues
	}
	switch {
	case c.Action == sql.MergeError && c.Message != nil:
		return &rowPlan{computed: []syntax.Expr{c.Message}}, nil
	case c.Action == sql.MergeDelete && n.returning != nil:
		return n.planRows(ctx, t, t.Schema.Fields, nil, unchanged)
	case c.Action != sql.MergeUpdate && c.Action != sql.MergeInsert:
		return &rowPlan{}, nil
	}

	set, err := n.assignmentsOf(ctx, sess, t, m, c)
	if err != nil {
		return nil, err
	}
	if c.Action == sql.MergeUpdate {
		keepsValue := func(a sql.Assignment) bool { return c.Rows == syntax.Matched && m.KeepsValue(a) }
		changing := slices.DeleteFunc(slices.Clone(set), keepsValue)
		load.Effect.Updates = append(load.Effect.Updates, assignedColumns(t, changing)...)
	}

	check := n.checkAssignments
	if c.Action == sql.MergeInsert {
		unchanged = (*rowPlan).defaults
		check = n.checkInsertedValues
	}
	plan, err := n.planRows(ctx, t, t.Schema.Fields, withOverriding(set, c.Overriding), unchanged)
	if err != nil {
		return nil, err
	}
	return plan, check(t, set)
}

func withOverriding(set []sql.Assignment, overriding syntax.Overriding) []sql.Assignment {
	set = slices.Clone(set)
	for i := range set {
		set[i].Overriding = overriding
	}
	return set
}

// assignmentsOf returns the assignments of a MERGE's UPDATE or INSERT, also if it does not name its columns.
func (n *Node) assignmentsOf(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, m *sql.Merge, c sql.WhenClause,
) (set []sql.Assignment, err error) {
	if c.Set != nil {
		return c.Set, nil
	}

	var names []string
	values := c.Values
	if values == nil {
		source, err := n.each(ctx, sess, n.mergeRequest(m.SourceQuery()), func(arrow.RecordBatch) error { return nil })
		if err != nil {
			return nil, err
		}
		for _, name := range resultset.ColumnNames(source) {
			values = append(values, m.SourceColumn(name))
		}
		if c.ByName {
			names = resultset.ColumnNames(source)
		}
	}

	fields, err := targetColumns(t, names, len(values))
	if err != nil && c.Values == nil {
		return nil, fault.FromError(err).WithHint(
			"%s copies all columns of the source by position, and %[1]s BY NAME by name; select or list the columns",
			c.Action)
	}
	for i, f := range fields {
		set = append(set, sql.Assignment{Column: f.Name, Value: values[i]})
	}
	return set, err
}

// applyClause applies a WHEN clause to some rows of a result batch. columns has the row ids and then the clause's
// values.
func (n *Node) applyClause(
	ctx context.Context, sess session.Session, load *ingest.Load, action sql.MergeAction, plan *rowPlan,
	columns []arrow.Array, rows []int32,
) error {
	if len(rows) == 0 {
		return nil
	}
	columns, err := schema.TakeColumns(columns, rows)
	if err != nil {
		return err
	}
	if action == sql.MergeError {
		return n.mergeError(columns[1:])
	}
	var ids []int64
	var stored []arrow.Array
	if action != sql.MergeInsert {
		ids, err = n.plainIDs(ctx, load.Table(), columns[0])
		if err != nil {
			return err
		}
		stored, err = n.deleteMatched(ctx, sess, load, plan.fields, ids, mergePrivileges[action])
	}
	if err != nil || plan.fields == nil {
		return err
	}

	changed, err := plan.rows(slices.Concat(columns[1:], stored), len(rows))
	if err == nil && action != sql.MergeDelete {
		err = load.VerifyPolicy(ctx, mergeChecks[action], changed.Columns())
	}
	if err == nil {
		err = n.answer.addMerged(ctx, sess, changed, action)
	}
	if err != nil || action == sql.MergeDelete {
		return err
	}
	return n.writeChanged(ctx, load, changed, ids)
}

// deleteMatched deletes the rows that a WHEN clause updates or deletes. For a restricted caller, it returns their
// stored columns.
func (n *Node) deleteMatched(
	ctx context.Context, sess session.Session, load *ingest.Load, columns []schema.Field, ids []int64,
	command wire.Privileges,
) ([]arrow.Array, error) {
	err := deleteRows(ctx, load, ids, command == wire.Delete)
	if err != nil || n.access.ReadsAll() {
		return nil, err
	}
	return n.fetchMatched(ctx, sess, load.Table(), columns, ids, command)
}

// mergeError returns the error of WHEN … THEN ERROR. messages has one column, or none if the clause has no message.
func (n *Node) mergeError(messages []arrow.Array) error {
	if len(messages) == 0 || messages[0].IsNull(0) {
		return fault.Errorf(fault.InvalidArgument, "a row matches a WHEN clause of MERGE whose action is ERROR")
	}
	text, err := n.assignment().Array(mem, messages[0], arrow.BinaryTypes.String)
	if err != nil {
		return err
	}
	return fault.Errorf(fault.InvalidArgument, "%s", text.ValueStr(0))
}
