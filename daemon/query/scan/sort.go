package scan

import (
	"bytes"
	"container/heap"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
)

// sortKeys encodes each row's ORDER BY values as one byte string, so that byte order is the requested order.
func sortKeys(p *Plan, b *eval.Batch) ([][]byte, error) {
	vecs := make([]*eval.Vec, len(p.order))
	for i, o := range p.order {
		var err error
		vecs[i], err = b.Materialize(o.n)
		if err != nil {
			return nil, err
		}
	}

	var arena []byte
	ends := make([]int, b.N)
	for row := range b.N {
		for i, o := range p.order {
			arena = eval.AppendSortKey(arena, vecs[i], row, o.desc, o.nullsFirst)
		}
		ends[row] = len(arena)
	}

	keys := make([][]byte, b.N)
	start := 0
	for i, end := range ends {
		keys[i] = arena[start:end:end]
		start = end
	}

	return keys, nil
}

// smallest returns the rows with the n smallest sort keys, in row order. Among equal keys, the earlier row counts as
// smaller.
func smallest(keys [][]byte, n int) []int32 {
	if n == 0 {
		return nil
	}
	h := &topHeap{keys: keys}
	for i := range keys {
		switch {
		case len(h.rows) < n:
			heap.Push(h, int32(i))
		case bytes.Compare(keys[i], keys[h.rows[0]]) < 0: // an equal key belongs to a later row, so it is larger
			h.rows[0] = int32(i)
			heap.Fix(h, 0)
		}
	}
	slices.Sort(h.rows)
	return h.rows
}

// topHeap is a max-heap of rows by sort key.
type topHeap struct {
	keys [][]byte
	rows []int32
}

func (h *topHeap) Len() int { return len(h.rows) }
func (h *topHeap) Less(i, j int) bool {
	a := h.rows[i]
	b := h.rows[j]
	if c := bytes.Compare(h.keys[a], h.keys[b]); c != 0 {
		return c > 0
	}
	return a > b
}
func (h *topHeap) Swap(i, j int) { h.rows[i], h.rows[j] = h.rows[j], h.rows[i] }
func (h *topHeap) Push(x any)    { h.rows = append(h.rows, x.(int32)) }
func (h *topHeap) Pop() any {
	last := h.rows[len(h.rows)-1]
	h.rows = h.rows[:len(h.rows)-1]
	return last
}

// sorter is the in-memory sort for ORDER BY: it buffers the blocks' result rows, up to about twice LIMIT + OFFSET.
type sorter struct {
	window int64
	budget *quota.Query

	results []*blockResult
	rows    int64
	held    int64
}

func (s *sorter) add(p *blockResult) error {
	s.results = append(s.results, p)
	s.rows += int64(p.n)
	s.held += p.bytes
	if err := s.budget.Take(p.bytes, "ORDER BY"); err != nil {
		return err
	}
	if s.rows/2-defaultBatchRows > s.window { // avoids an overflow of 2*window
		return s.compact()
	}
	return nil
}

// ref identifies a row in the sorter's buffered results.
type ref struct{ result, row int32 }

// refBytes is the size of a row reference.
const refBytes = 8

// order returns the first LIMIT + OFFSET rows, sorted.
func (s *sorter) order() ([]ref, error) {
	if err := s.budget.Take(refBytes*s.rows, "ORDER BY"); err != nil {
		return nil, err
	}

	refs := make([]ref, 0, s.rows)
	for i, p := range s.results {
		for row := range p.n {
			refs = append(refs, ref{int32(i), int32(row)})
		}
	}

	canceled := s.budget.Canceled()
	slices.SortStableFunc(refs, func(a, b ref) int {
		if canceled() {
			return 0 // ends the sort early
		}
		return bytes.Compare(s.key(a), s.key(b))
	})

	return refs[:min(s.rows, s.window)], s.budget.Err()
}

func (s *sorter) key(r ref) []byte { return s.results[r.result].keys[r.row] }

// compact merges the buffered results into one sorted result with at most LIMIT + OFFSET rows.
func (s *sorter) compact() error {
	refs, err := s.order()
	if err != nil {
		return err
	}

	out := &blockResult{n: len(refs), keys: make([][]byte, len(refs)), nths: make([]int32, len(refs))}
	for i, r := range refs {
		out.keys[i] = bytes.Clone(s.key(r)) // so that the memory of the other keys can be freed
		out.nths[i] = s.results[r.result].nthOf(r.row)
	}

	out.arrays, err = s.gather(refs)
	if err != nil {
		return err
	}

	out.measure()
	freed := s.held - out.bytes + refBytes*s.rows
	s.results = []*blockResult{out}
	s.rows = int64(out.n)
	s.held = out.bytes
	return s.budget.Take(-freed, "ORDER BY")
}

// emit writes all rows in order. It copies one batch at a time, because a copy of all rows
// would double the memory.
func (s *sorter) emit(w *writer) error {
	refs, err := s.order()
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(refs, w.p.opts.BatchRows) {
		arrays, err := s.gather(batch)
		if err != nil {
			return err
		}
		if err := w.write(arrays, len(batch)); err != nil {
			return err
		}
	}
	return nil
}

// gather copies the referenced rows from the sorter's buffers into new columns, in the order of refs.
func (s *sorter) gather(refs []ref) ([]arrow.Array, error) {
	rows := make([][]int32, len(s.results)) // by result: the rows to take
	for _, r := range refs {
		rows[r.result] = append(rows[r.result], r.row)
	}

	next := make([]int32, len(s.results)) // by result: the position of its next row
	for i, at := 1, 0; i < len(rows); i++ {
		at += len(rows[i-1])
		next[i] = int32(at)
	}

	places := make([]int32, len(refs)) // by ref: the position of its row
	for i, r := range refs {
		places[i] = next[r.result]
		next[r.result]++
	}

	parts := make([]*blockResult, 0, len(s.results))
	for i, p := range s.results {
		if len(rows[i]) > 0 {
			parts = append(parts, p.take(rows[i]))
		}
	}

	all, err := joined(parts)
	if err != nil {
		return nil, err
	}

	if len(parts) == 1 {
		return all.arrays, nil
	}

	return all.take(places).arrays, nil
}

// take returns the given rows without their sort keys.
func (p *blockResult) take(rows []int32) *blockResult {
	out := &blockResult{n: len(rows), arrays: make([]arrow.Array, len(p.arrays))}
	for i, a := range p.arrays {
		out.arrays[i] = eval.TakeArray(a, rows)
	}
	return out
}

// joined concatenates block results, without their sort keys.
func joined(results []*blockResult) (*blockResult, error) {
	if len(results) == 1 {
		return results[0], nil
	}

	out := &blockResult{}
	for _, p := range results {
		out.n += p.n
	}

	for col := range results[0].arrays {
		parts := make([]arrow.Array, len(results))
		for i, p := range results {
			parts[i] = p.arrays[col]
		}
		a, err := array.Concatenate(parts, eval.Mem)
		if err != nil {
			return nil, fmt.Errorf("join %d rows: %w", out.n, err)
		}
		out.arrays = append(out.arrays, a)
	}

	return out, nil
}
