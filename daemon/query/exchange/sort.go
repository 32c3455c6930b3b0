package exchange

import (
	"bytes"
	"context"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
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

// Sorted yields the first window rows of all nodes in order, without their sort columns.
func (g *Gather) Sorted(ctx context.Context, window int64) iter.Seq2[*sorting.Rows, error] {
	sources := eval.Convert(g.fragments, func(c *remoteFragment) sorting.RunSource {
		return func() (*sorting.Rows, error) { return c.nextRun(ctx) }
	})
	return sorting.MergeStreams(g.limits, sources, window)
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

// sortColumns is the number of extra columns in sorted rows sent between nodes: the sort key and the segment index.
const sortColumns = 2

func withSortColumns(columns *arrow.Schema) *arrow.Schema {
	return arrow.NewSchema(append(columns.Fields(),
		arrow.Field{Name: "sort_key", Type: arrow.BinaryTypes.Binary},
		arrow.Field{Name: "segment", Type: arrow.PrimitiveTypes.Int32}), nil)
}

// SortedChunk returns the rows [from, to) of a run with their sort columns. columns describes its arrays.
func SortedChunk(columns *arrow.Schema, run *sorting.Rows, from, to int) Chunk {
	nths := make([]int32, to-from)
	for i := range nths {
		nths[i] = run.SegmentOf(from + i)
	}
	data, offsets := index.KeyRange{Keys: &run.Keys, From: from, To: to}.Binary()
	arrays := append(slices.Clone(eval.SliceArrays(run.Arrays, int64(from), int64(to))),
		arrayOfBuffers(arrow.BinaryTypes.Binary, to-from, arrow.GetBytes(offsets), data),
		arrayOfBuffers(arrow.PrimitiveTypes.Int32, to-from, arrow.GetBytes(nths)))
	return RowsChunk(0, withSortColumns(columns), arrays, to-from)
}

// arrayOfBuffers returns an array of n values without nulls.
func arrayOfBuffers(t arrow.DataType, n int, buffers ...[]byte) arrow.Array {
	withValidity := append([]*memory.Buffer{nil}, eval.Convert(buffers, memory.NewBufferBytes)...)
	return array.MakeFromData(array.NewData(t, n, withValidity, nil, 0, 0))
}
