package scan

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/index"
)

// outRows are some rows of a result. If they have keys and are sorted by them, they are a run.
type outRows struct {
	n      int
	nth    int     // index of the rows' segment in the scan
	nths   []int32 // segment index per row, if the rows come from several segments
	arrays []arrow.Array
	keys   index.RowKeys
	bytes  int64
}

// Size implements ordered.Sized.
func (r *outRows) Size() int64 {
	if r == nil {
		return 0
	}
	return r.bytes
}

// nthOf returns the index of a row's segment.
func (r *outRows) nthOf(row int) int32 {
	if r.nths == nil {
		return int32(r.nth)
	}
	return r.nths[row]
}

// measure adds the memory of the rows to their size.
func (r *outRows) measure() {
	for _, a := range r.arrays {
		r.bytes += eval.ArrayBytes(a)
	}
	r.bytes += r.keys.Bytes() + 4*int64(len(r.nths))
}

// take returns a copy of the given rows.
func (r *outRows) take(rows []int32) *outRows {
	out := &outRows{n: len(rows)}
	for _, a := range r.arrays {
		out.arrays = append(out.arrays, eval.TakeArray(a, rows))
	}
	if r.keys.Len() > 0 {
		out.keys = r.keys.Take(rows)
	}
	if r.nths != nil {
		out.nths = eval.Gather(r.nths, rows)
	}
	out.measure()
	return out
}

// joined concatenates rows, without their sort keys.
func joined(results []*outRows) (*outRows, error) {
	if len(results) == 1 {
		return results[0], nil
	}

	out := &outRows{}
	for _, r := range results {
		out.n += r.n
	}

	for col := range results[0].arrays {
		parts := make([]arrow.Array, len(results))
		for i, r := range results {
			parts[i] = r.arrays[col]
		}
		a, err := array.Concatenate(parts, eval.Mem)
		if err != nil {
			return nil, fmt.Errorf("join %d rows: %w", out.n, err)
		}
		out.arrays = append(out.arrays, a)
	}

	return out, nil
}
