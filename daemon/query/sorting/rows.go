package sorting

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/index"
)

// Rows are some rows of a result. If they have keys and are sorted by them, they are a run.
type Rows struct {
	N        int
	Segment  int     // index of the rows' segment in the scan
	Segments []int32 // segment index per row, if the rows come from several segments
	Arrays   []arrow.Array
	Keys     index.RowKeys
	Bytes    int64
}

// Size implements ordered.Sized.
func (r *Rows) Size() int64 {
	if r == nil {
		return 0
	}
	return r.Bytes
}

// SegmentOf returns the index of a row's segment.
func (r *Rows) SegmentOf(row int) int32 {
	if r.Segments == nil {
		return int32(r.Segment)
	}
	return r.Segments[row]
}

// Measure adds the memory of the rows to their size.
func (r *Rows) Measure() {
	r.Bytes += eval.ArrayBytes(r.Arrays...) + r.Keys.Bytes() + 4*int64(len(r.Segments))
}

// Take returns a copy of the given rows.
func (r *Rows) Take(rows []int32) *Rows {
	out := &Rows{N: len(rows)}
	for _, a := range r.Arrays {
		out.Arrays = append(out.Arrays, eval.TakeArray(a, rows))
	}
	if r.Keys.Len() > 0 {
		out.Keys = r.Keys.Take(rows)
	}
	if r.Segments != nil {
		out.Segments = eval.Gather(r.Segments, rows)
	}
	out.Measure()
	return out
}

// Concat concatenates rows, without their sort keys.
func Concat(results []*Rows) (*Rows, error) {
	if len(results) == 1 {
		return results[0], nil
	}

	out := &Rows{}
	for _, r := range results {
		out.N += r.N
	}

	for col := range results[0].Arrays {
		parts := make([]arrow.Array, len(results))
		for i, r := range results {
			parts[i] = r.Arrays[col]
		}
		a, err := array.Concatenate(parts, eval.Mem)
		if err != nil {
			return nil, fmt.Errorf("join %d rows: %w", out.N, err)
		}
		out.Arrays = append(out.Arrays, a)
	}

	return out, nil
}
