package scan

import (
	"bytes"
	"container/heap"
	"fmt"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/index"
)

// ORDER BY takes two steps, both in all workers. Each block becomes a run: its output rows, sorted by their normalized
// keys. Then the runs are merged; see sort_merge.go.

// forSort is the clause that out-of-memory errors name for sorting.
const forSort = "ORDER BY"

// sortKeys encodes each row's ORDER BY values as one byte string, so that byte order is the requested order.
func sortKeys(p *Plan, b *eval.Batch) (index.RowKeys, error) {
	columns := make([]eval.SortColumn, len(p.order))
	for i, o := range p.order {
		v, err := b.Materialize(o.n)
		if err != nil {
			return index.RowKeys{}, err
		}
		columns[i] = eval.SortColumn{Values: v, Desc: o.desc, NullsFirst: o.nullsFirst}
	}
	return eval.SortKeys(columns, b.N), nil
}

// outputRows computes the output of some rows or groups. With ORDER BY the result is a run, without the rows beyond
// LIMIT + OFFSET.
func (p *Plan) outputRows(rows *eval.Batch) (out *blockResult, err error) {
	out = &blockResult{}
	if len(p.order) > 0 {
		out.keys, err = sortKeys(p, rows)
		if err != nil {
			return nil, err
		}
		if (p.grouped || p.isTop()) && int64(rows.N) > p.window() {
			top := smallest(out.keys, int(p.window()))
			rows = rows.Take(top)
			out.keys = out.keys.Take(top)
		}
	}

	out.n = rows.N
	out.arrays, err = p.project(rows)
	if err != nil {
		return nil, err
	}
	if len(p.order) == 0 {
		out.measure()
		return out, nil
	}
	return out.take(out.keys.Sort()[:min(int64(out.n), p.window())]), nil
}

// smallest returns the rows with the n smallest sort keys, in row order. Among equal keys, the earlier row counts as
// smaller.
func smallest(keys index.RowKeys, n int) []int32 {
	if n == 0 {
		return nil
	}
	h := &topHeap{keys: keys}
	for i := range keys.Len() {
		switch {
		case len(h.rows) < n:
			heap.Push(h, int32(i))
		case bytes.Compare(keys.At(i), keys.At(int(h.rows[0]))) < 0: // a later row with an equal key is larger
			h.rows[0] = int32(i)
			heap.Fix(h, 0)
		}
	}
	slices.Sort(h.rows)
	return h.rows
}

// topHeap is a max-heap of rows by sort key.
type topHeap struct {
	keys index.RowKeys
	rows []int32
}

func (h *topHeap) Len() int { return len(h.rows) }
func (h *topHeap) Less(i, j int) bool {
	a := h.rows[i]
	b := h.rows[j]
	if c := bytes.Compare(h.keys.At(int(a)), h.keys.At(int(b))); c != 0 {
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

// sorter is the in-memory sort for ORDER BY. It holds runs, up to about twice LIMIT + OFFSET rows. It is not safe for
// concurrent use.
type sorter struct {
	p      *Plan
	budget *quota.Query

	runs []runRange
	rows int64
	held int64
}

// add takes a run; see outputRows. Among equal keys, its rows follow those of earlier runs.
func (s *sorter) add(run *blockResult) error {
	if err := s.hold(run); err != nil {
		return err
	}
	if s.rows/2-defaultBatchRows > s.p.window() { // avoids an overflow of 2*window
		return s.compact()
	}
	return nil
}

func (s *sorter) hold(run *blockResult) error {
	if run.n == 0 {
		return nil
	}
	s.runs = append(s.runs, wholeRun(run))
	s.rows += int64(run.n)
	s.held += run.bytes
	return s.budget.Take(run.bytes, forSort)
}

// sorted yields the first LIMIT + OFFSET rows in order, in several parts. withKeys makes each part a run.
func (s *sorter) sorted(withKeys bool) iter.Seq2[*blockResult, error] {
	if len(s.runs) == 1 {
		return ordered.WithoutErrors([]*blockResult{s.runs[0].run})
	}
	m := &runMerge{p: s.p, budget: s.budget, inputs: s.runs, withKeys: withKeys}
	return m.results(s.p.window())
}

// compact drops the rows beyond LIMIT + OFFSET.
func (s *sorter) compact() error {
	kept := sorter{p: s.p, budget: s.budget}
	for run, err := range s.sorted(true /* withKeys */) {
		if err != nil {
			return err
		}
		if err := kept.hold(run); err != nil {
			return err
		}
	}
	freed := s.held
	*s = kept
	return s.budget.Take(-freed, forSort)
}

// emit writes all rows in order.
func (s *sorter) emit(w *writer) error {
	for part, err := range s.sorted(false /* withKeys */) {
		if err != nil {
			return err
		}
		if err := w.writeSorted(part); err != nil {
			return err
		}
	}
	return nil
}

// writeSorted writes a part of a sorted result at once. Collecting several would copy them on one core.
func (w *writer) writeSorted(part *blockResult) error {
	if err := w.write(part.arrays, part.n); err != nil {
		return err
	}
	return w.flush()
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
