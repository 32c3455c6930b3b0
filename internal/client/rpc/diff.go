package rpc

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Diff is the difference between two versions of a table.
//
// The node skips rows that both versions have in the same segment. A merge in between writes rows to another segment,
// so they appear as removed and as added. The client leaves out such pairs of equal rows. For that it keeps a hash of
// 16 bytes for each added row, at most for maxMoved rows.
type Diff struct {
	From, To int64 // versions

	removed, added side
}

// side is one half of a diff: the rows that the other version does not have in the same segment.
type side struct {
	mark string
	rows *Result
	size int64 // number of rows
}

const maxMoved = 10_000_000

// Diff compares two versions of a table. The zero value of to is the newest version.
func (c *Client) Diff(ctx context.Context, table string, from, to expr.At) (*Diff, error) {
	v, err := Call(ctx, c, wire.ActionDiff, wire.Diff{Name: table, From: from, To: to})
	if err != nil {
		return nil, err
	}
	d := &Diff{From: v.From, To: v.To}
	earlier := expr.At{Version: v.From, Table: v.Table}
	later := expr.At{Version: v.To, Table: v.Table}
	d.removed, err = c.side(ctx, "-", expr.Query{Table: table, At: earlier, Except: later})
	if err != nil {
		return nil, err
	}
	d.added, err = c.side(ctx, "+", expr.Query{Table: table, At: later, Except: earlier})
	return d, err
}

func (c *Client) side(ctx context.Context, mark string, q expr.Query) (s side, err error) {
	s.mark = mark
	count := q
	count.Select = []expr.Item{{Expr: expr.New(expr.Count, expr.New(expr.Star))}}
	counted, err := c.Query(ctx, &count)
	if err != nil {
		return s, err
	}
	for batch, err := range counted.Batches() {
		if err != nil {
			return s, err
		}
		s.size = batch.Column(0).(*array.Int64).Value(0)
	}
	s.rows, err = c.Query(ctx, &q)
	return s, err
}

// Schema returns the schema of the diff rows: a column with "-" or "+" (transport.ChangeMark), then the later version's
// columns.
func (d *Diff) Schema() *arrow.Schema {
	fields := []arrow.Field{{Name: transport.ChangeMark, Type: arrow.BinaryTypes.String}}
	return arrow.NewSchema(append(fields, d.added.rows.Schema().Fields()...), nil)
}

// Batches yields the rows removed between the two versions, and then the added rows. A batch is valid until the next
// iteration.
func (d *Diff) Batches() iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		moved, err := d.moved()
		if err != nil {
			yield(nil, err)
			return
		}
		removed := func(row schema.RowHash) bool {
			if moved[row] == 0 {
				return true
			}
			moved[row]--
			return false
		}
		added := func(row schema.RowHash) bool { // moved now counts the rows that were not found among the removed ones
			if moved[row] == 0 {
				return false
			}
			moved[row]--
			return true
		}
		if moved == nil {
			removed = nil
			added = nil
		}
		if d.removed.each(d.Schema(), removed, yield) {
			d.added.each(d.Schema(), added, yield)
		}
	}
}

// Count returns how many rows were removed and added between the two versions.
func (d *Diff) Count() (removed, added int64, err error) {
	if d.removed.size == 0 || d.added.size == 0 {
		return d.removed.size, d.added.size, nil
	}
	for batch, err := range d.Batches() {
		if err != nil {
			return 0, 0, err
		}
		if batch.Column(0).ValueStr(0) == d.removed.mark {
			removed += batch.NumRows()
		} else {
			added += batch.NumRows()
		}
	}
	return removed, added, nil
}

// moved counts the later version's candidate rows by hash, to recognize rows that a merge has only moved to another
// segment. It returns nil if rows were only added or only removed.
func (d *Diff) moved() (map[schema.RowHash]int32, error) {
	if d.removed.size == 0 || d.added.size == 0 {
		return nil, nil
	}
	if d.added.size > maxMoved {
		return nil, fault.Errorf(fault.LimitExceeded,
			"between versions %d and %d, %d rows were added or moved by merges; the limit is %d",
			d.From, d.To, d.added.size, maxMoved).
			WithHint("compare versions that are closer together")
	}

	moved := make(map[schema.RowHash]int32, d.added.size)
	for batch, err := range d.added.rows.Batches() {
		if err != nil {
			return nil, err
		}
		for _, row := range schema.HashRows(batch.Columns()) {
			moved[row]++
		}
	}
	return moved, nil
}

// each yields one half of a diff, with "-" or "+" as the first column. differs selects rows by hash; nil selects all
// rows. It returns false if yield did, or after an error.
func (s side) each(
	as *arrow.Schema, differs func(schema.RowHash) bool, yield func(arrow.RecordBatch, error) bool,
) bool {
	for batch, err := range s.rows.Batches() {
		columns := []arrow.Array(nil)
		if err == nil {
			columns, err = chosen(batch, differs)
		}
		if err != nil {
			yield(nil, err)
			return false
		}
		if columns[0].Len() == 0 {
			continue
		}

		marks := array.NewStringBuilder(memory.DefaultAllocator)
		for range columns[0].Len() {
			marks.Append(s.mark)
		}
		marked := append([]arrow.Array{marks.NewArray()}, columns...)
		if !yield(array.NewRecordBatch(as, marked, int64(columns[0].Len())), nil) {
			return false
		}
	}
	return true
}

// chosen filters a batch down to the rows whose hash satisfies differs, and returns its columns. A nil differs keeps
// all rows.
func chosen(batch arrow.RecordBatch, differs func(schema.RowHash) bool) ([]arrow.Array, error) {
	if differs == nil {
		return batch.Columns(), nil
	}
	var rows []int32
	for i, row := range schema.HashRows(batch.Columns()) {
		if differs(row) {
			rows = append(rows, int32(i))
		}
	}
	columns := make([]arrow.Array, batch.NumCols())
	for i, c := range batch.Columns() {
		var err error
		columns[i], err = schema.Take(memory.DefaultAllocator, c, rows)
		if err != nil {
			return nil, err
		}
	}
	return columns, nil
}
