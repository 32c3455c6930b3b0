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
	pair   schema.Schema // the table's columns, and then the sql.Excluded columns

	copied        []int32 // for each of the plan's values, its position in pair
	needsQuery    bool    // copied does not apply
	hasQueried    bool
	readsExisting bool // the update needs more of the existing row than its key
}

func (n *Node) planUpdate(
	ctx context.Context, t *catalog.Snapshot, i *sql.Insert, key []string, set []sql.Assignment,
) (u *conflictUpdate, err error) {
	u = &conflictUpdate{node: n, insert: i, key: key, needsQuery: i.Conflict.Where != nil}
	u.pair.Fields = slices.Clone(t.Schema.Fields)
	for _, f := range t.Schema.Fields {
		u.pair.Fields = append(u.pair.Fields, schema.Field{Name: sql.Excluded + f.Name, Type: f.Type})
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
// from stored, because the existing rows in pairs may be masked.
func (u *conflictUpdate) apply(
	ctx context.Context, sess session.Session, pairs, stored []arrow.Array,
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

	numbers := rowNumbers(pairs[0].Len())
	if !u.needsQuery {
		return update(pick(pairs, u.copied), numbers.Int32Values())
	}

	u.hasQueried = true
	fields := append(slices.Clip(u.pair.Fields), schema.Field{Name: sql.RowNumber, Type: numbers.DataType()})
	input := batchOf(fields, append(slices.Clip(pairs), numbers), numbers.Len())
	return u.node.project(ctx, sess, u.insert.ConflictQuery(u.plan.computed), fields, input,
		func(batch arrow.RecordBatch) error {
			return update(batch.Columns()[1:], batch.Column(0).(*array.Int32).Int32Values())
		})
}

// validate reports errors in the expressions, even though no row has had a conflict.
func (u *conflictUpdate) validate(ctx context.Context, sess session.Session) error {
	if u.hasQueried {
		return nil
	}
	return u.apply(
		ctx, sess, noRows(u.pair.Fields).Columns(), noRows(u.plan.fields).Columns(),
		func(arrow.RecordBatch, []int32) error { return nil },
	)
}
