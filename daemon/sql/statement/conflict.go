package statement

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// conflictUpdate evaluates ON CONFLICT DO UPDATE for pairs of an existing and a proposed row. The node copies plain
// columns and constants itself. Its engine evaluates other expressions and the condition if it can, or else tarn-sqld.
type conflictUpdate struct {
	node   *Node
	insert *sql.Insert
	key    []string // the columns in which both rows are equal
	plan   *rowPlan
	pair   schema.Schema // the table's columns, the sql.Excluded columns, and the assigned parameters

	parameters parameterColumns

	copied        []int32 // for each of the plan's values, its position in pair
	needsQuery    bool    // copied does not apply
	hasQueried    bool
	readsExisting bool // the update needs more of the existing row than its key
}

func (n *Node) planUpdate(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, i *sql.Insert, key []string, set []sql.Assignment,
) (u *conflictUpdate, err error) {
	u = &conflictUpdate{node: n, insert: i, key: key, needsQuery: i.Conflict.Where != nil}
	u.pair.Fields = slices.Clone(t.Schema.Fields)
	for _, f := range t.Schema.Fields {
		u.pair.Fields = append(u.pair.Fields, schema.Field{Name: sql.Excluded + f.Name, Type: f.Type})
	}
	if n.isGroup() {
		u.parameters.node = n
		u.insert = &sql.Insert{Alias: i.Alias, Conflict: &sql.OnConflict{Where: u.parameters.replace(i.Conflict.Where)}}
		set, err = u.parameters.replaceInSet(ctx, sess, t, set)
		if err != nil {
			return nil, err
		}
		u.pair.Fields = append(u.pair.Fields, u.parameters.assignedFields...)
	}

	u.plan, err = n.planRows(ctx, t, t.Schema.Fields, set, u.unchanged)
	if err == nil {
		err = n.checkUpsert(t, key, set)
	}
	if err != nil {
		return nil, err
	}
	for _, e := range u.plan.computed {
		at := u.pair.Index(sql.ColumnOf(e, i.Alias))
		u.copied = append(u.copied, int32(at))
		u.needsQuery = u.needsQuery || at < 0
		u.readsExisting = u.readsExisting || at < len(t.Schema.Fields)
	}
	u.readsExisting = u.readsExisting || u.needsQuery
	return u, nil
}

// unchanged plans a column that keeps its value.
func (u *conflictUpdate) unchanged(p *rowPlan, f schema.Field) columnSource {
	u.readsExisting = u.readsExisting || !slices.Contains(u.key, f.Name)
	return storedValues(p, f)
}

// apply calls f with the new values and the numbers of the pairs that satisfy the condition. Unassigned columns come
// from stored, because the existing rows in pairs may be masked. In a group, executions has the execution of each pair.
func (u *conflictUpdate) apply(
	ctx context.Context, sess session.Session, pairs, stored []arrow.Array, executions []int32,
	f func(updated arrow.RecordBatch, rows []int32) error,
) error {
	update := func(computed []arrow.Array, rows []int32) error {
		existing, err := schema.TakeColumns(stored, rows)
		if err != nil {
			return err
		}
		updated, err := u.plan.rows(slices.Concat(computed, existing), len(rows))
		if err != nil {
			return err
		}
		return f(updated, rows)
	}

	assigned, err := schema.TakeColumns(u.parameters.assigned, executions)
	if err != nil {
		return err
	}
	numbers := rowNumbers(len(executions))
	columns := slices.Concat(pairs, assigned, []arrow.Array{numbers})
	if !u.needsQuery {
		return update(pick(columns, u.copied), numbers.Int32Values())
	}

	updateBatch := func(batch arrow.RecordBatch) error {
		return update(batch.Columns()[1:], batch.Column(0).(*array.Int32).Int32Values())
	}
	lists := u.parameters.byTypes(executions)
	if len(lists) <= 1 {
		return u.query(ctx, sess, columns, executions, updateBatch)
	}
	for _, rows := range lists {
		some, err := schema.TakeColumns(columns, rows)
		if err != nil {
			return err
		}
		if err := u.query(ctx, sess, some, pick(executions, rows), updateBatch); err != nil {
			return err
		}
	}
	return nil
}

// query evaluates the condition and the values over the columns of pair and sql.RowNumber.
func (u *conflictUpdate) query(
	ctx context.Context, sess session.Session, columns []arrow.Array, executions []int32,
	f func(arrow.RecordBatch) error,
) error {
	u.hasQueried = true
	fields := append(slices.Clip(u.pair.Fields), schema.Field{Name: sql.RowNumber, Type: arrow.PrimitiveTypes.Int32})
	if u.parameters.operands != nil {
		operandFields, operands, err := u.parameters.operandsOf(executions)
		if err != nil {
			return err
		}
		fields = append(fields, operandFields...)
		columns = slices.Concat(columns, operands)
	}
	input := batchOf(fields, columns, len(executions))
	return u.node.project(ctx, sess, u.insert.ConflictQuery(u.plan.computed), fields, input, f)
}

// validate reports errors in the expressions, even though no row has had a conflict.
func (u *conflictUpdate) validate(ctx context.Context, sess session.Session) error {
	if u.hasQueried {
		return nil
	}
	stored := noRows(u.plan.fields).Columns()
	return u.apply(ctx, sess, slices.Concat(stored, stored), stored, nil,
		func(arrow.RecordBatch, []int32) error { return nil })
}
