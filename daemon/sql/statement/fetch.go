package statement

import (
	"context"
	"fmt"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// block identifies a block by its segment's position in a table version.
type block struct{ segment, number int }

// scanFunc is Queries.Rows in one session.
type scanFunc = func(context.Context, *expr.Query) iter.Seq2[arrow.RecordBatch, error]

func (n *Node) rowsIn(sess session.Session) scanFunc {
	return func(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
		return n.Queries.Rows(ctx, sess, q)
	}
}

// Fetch returns all columns of the rows with the given distinct ids, in that order.
func Fetch(
	ctx context.Context,
	scan scanFunc,
	t *catalog.Snapshot,
	ids []int64,
) ([]arrow.Array, error) {
	if err := checkColumns(t); err != nil {
		return nil, err
	}
	return fetch(ctx, scan, t, ids, nil)
}

// fetch returns all columns of the rows with the given distinct ids, in that order. r may be nil, and must hide none of
// these rows.
func fetch(
	ctx context.Context, scan scanFunc, t *catalog.Snapshot, ids []int64, r *expr.Restriction,
) ([]arrow.Array, error) {
	found, err := fetchSome(ctx, scan, t, t.Schema.Fields, ids, r)
	if err != nil {
		return nil, err
	}
	if len(found.positions) != len(ids) {
		return nil, fault.Errorf(fault.Archived, "%d of the conflicting rows of table %q cannot be read",
			len(ids)-len(found.positions), t.Name).
			WithHint("restore the archived rows: tarn tier restore %s --for 7d", fault.ShellWord(t.Name))
	}
	return found.gather(len(ids))
}

// fetchSome returns columns of those rows with the given distinct ids that pass a restriction, which may be nil. It
// decodes only these rows.
func fetchSome(
	ctx context.Context, scan scanFunc, t *catalog.Snapshot, columns []schema.Field, ids []int64, r *expr.Restriction,
) (*scattered, error) {
	positions := make(map[int64]int32, len(ids))
	blocks := map[block][]uint16{}
	for i, id := range ids {
		positions[id] = int32(i)
		segment, row := deletion.PlaceOf(id)
		b := block{segment, int(row / format.BlockRows)}
		blocks[b] = append(blocks[b], uint16(row%format.BlockRows))
	}

	var found scattered
	for b, wanted := range blocks {
		q := blockQuery(t, columns, b, r)
		q.OnlyRows = wanted
		for batch, err := range scan(ctx, q) {
			if err == nil {
				err = addWanted(&found, batch, positions)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return &found, nil
}

// blockQuery returns the query for the ids and some columns of a block's rows.
func blockQuery(t *catalog.Snapshot, columns []schema.Field, b block, r *expr.Restriction) *expr.Query {
	q := &expr.Query{
		Table:       t.Name,
		At:          expr.At{Version: int64(t.Version), Table: fmt.Sprint(t.ID)},
		Select:      []expr.Item{{Expr: expr.Col(transport.RowID)}},
		Segments:    []string{t.SegmentAt(b.segment).ID.String()},
		Blocks:      &expr.Blocks{First: b.number, End: b.number + 1},
		Restriction: r,
	}
	for _, f := range columns {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(f.Name)})
	}
	return q
}

// addWanted adds the rows of a blockQuery whose ids have a position.
func addWanted(found *scattered, batch arrow.RecordBatch, positions map[int64]int32) error {
	var rows, at []int32
	for row, id := range batch.Column(0).(*array.Int64).Int64Values() {
		if position, ok := positions[id]; ok {
			rows = append(rows, int32(row))
			at = append(at, position)
		}
	}
	columns, err := schema.TakeColumns(batch.Columns()[1:], rows)
	if err != nil {
		return err
	}
	found.add(columns, at)
	return schema.CheckExpansion("the existing rows", found.bytes)
}
