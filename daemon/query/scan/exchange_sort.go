package scan

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/index"
)

// sortPlace is a row's position in a distributed ORDER BY: its sort key, then its segment index. All rows of a segment
// come from one node, which sends them in order.
type sortPlace struct {
	key []byte
	nth int32
}

func (a sortPlace) before(b sortPlace) bool {
	c := bytes.Compare(a.key, b.key)
	return c < 0 || (c == 0 && a.nth < b.nth)
}

// sortedRows is a batch of sorted rows from one node in a distributed scan, with their sort keys.
type sortedRows struct {
	n      int
	arrays []arrow.Array // without the sort columns
	keys   *array.Binary
	nths   *array.Int32
}

func sortedRowsOf(batch arrow.RecordBatch) sortedRows {
	columns := batch.Columns()
	own := len(columns) - sortColumns
	return sortedRows{int(batch.NumRows()), columns[:own], columns[own].(*array.Binary), columns[own+1].(*array.Int32)}
}

// place returns row i's sort key and segment index, which determine its position in the ORDER BY result.
func (r sortedRows) place(i int) sortPlace { return sortPlace{r.keys.Value(i), r.nths.Value(i)} }

// asRun returns the rows as a run. Each key ends with the index of the row's segment in the whole plan, which places
// has, so rows of different nodes never tie.
func (r sortedRows) asRun(places []int) *sorting.Rows {
	data := make([]byte, 0, len(r.keys.ValueBytes())+4*r.n)
	ends := make([]int, r.n)
	for i := range ends {
		data = append(data, r.keys.Value(i)...)
		data = binary.BigEndian.AppendUint32(data, uint32(places[r.nths.Value(i)]))
		ends[i] = len(data)
	}
	run := &sorting.Rows{N: r.n, Arrays: r.arrays, Keys: index.NewRowKeys(data, ends)}
	run.Measure()
	return run
}

// mergeSorted merges all nodes' sorted rows into the query result.
func (g *gather) mergeSorted(ctx context.Context, w *writer) error {
	sources := eval.Convert(g.fragments, func(c *remoteFragment) sorting.RunSource {
		return func() (*sorting.Rows, error) { return c.nextRun(ctx) }
	})
	for part, err := range sorting.MergeStreams(g.p.limits(g.budget), sources, g.p.window()) {
		if err != nil {
			return err
		}
		if err := g.writeMerged(part, w); err != nil {
			return err
		}
	}
	return nil
}

// nextRun consumes the fragment's next sorted rows, or returns nil at its end.
func (c *remoteFragment) nextRun(ctx context.Context) (*sorting.Rows, error) {
	it, err := c.peek(ctx)
	if it == nil || err != nil {
		return nil, err
	}
	c.take()
	return it.run, it.err
}

// writeMerged adds merged rows to the query result. For a top-N it computes the output, but not for the rows that
// OFFSET skips.
func (g *gather) writeMerged(part *sorting.Rows, w *writer) error {
	if !g.p.isTop() {
		return w.writeSorted(part)
	}

	skipped := min(w.skip, int64(part.N))
	w.skip -= skipped
	n := part.N - int(skipped)
	if n == 0 {
		return nil
	}
	arrays, err := projectShown(w.ctx, g.p, eval.SliceArrays(part.Arrays, skipped, int64(part.N)), n)
	if err != nil {
		return err
	}
	return w.write(arrays, n)
}
