package sorting

import (
	"bytes"
	"container/heap"
	"iter"
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/index"
)

// Clause is the clause that out-of-memory errors name for sorting.
const Clause = "ORDER BY"

// EncodeKeys encodes each row's ORDER BY values as one byte string, so that byte order is the requested order.
func EncodeKeys(order []Key, b *eval.Batch) (index.RowKeys, error) {
	columns := make([]eval.SortColumn, len(order))
	for i, o := range order {
		v, err := b.Materialize(o.Node)
		if err != nil {
			return index.RowKeys{}, err
		}
		columns[i] = eval.SortColumn{Values: v, Desc: o.Desc, NullsFirst: o.NullsFirst}
	}
	return eval.SortKeys(columns, b.N), nil
}

// Smallest returns the rows with the n smallest sort keys, in row order. Among equal keys, the earlier row counts as
// smaller.
func Smallest(keys index.RowKeys, n int) []int32 {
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

// Sorter is the in-memory sort for ORDER BY. It holds runs, up to about twice LIMIT + OFFSET rows. It is not safe for
// concurrent use.
type Sorter struct {
	limits ordered.Limits
	window int64

	inputs []runRange
	count  int64 // rows in runs
	held   int64
}

// NewSorter returns a sorter for the first window rows: LIMIT + OFFSET.
func NewSorter(limits ordered.Limits, window int64) *Sorter {
	return &Sorter{limits: limits, window: window}
}

// compactSlack keeps a sorter with a small window from compacting after each run.
const compactSlack = 16 << 10

// Add takes a run. Among equal keys, its rows follow those of earlier runs.
func (s *Sorter) Add(run *Rows) error {
	if err := s.hold(run); err != nil {
		return err
	}
	if s.count/2-compactSlack > s.window { // avoids an overflow of 2*window
		return s.compact()
	}
	return nil
}

func (s *Sorter) hold(run *Rows) error {
	if run.N == 0 {
		return nil
	}
	s.inputs = append(s.inputs, wholeRun(run))
	s.count += int64(run.N)
	s.held += run.Bytes
	return s.limits.Budget.Take(run.Bytes, Clause)
}

// Rows yields the first LIMIT + OFFSET rows in order, in several parts.
func (s *Sorter) Rows() iter.Seq2[*Rows, error] { return s.sorted(false /* withKeys */) }

// Runs is like Rows, but each part is a run.
func (s *Sorter) Runs() iter.Seq2[*Rows, error] { return s.sorted(true /* withKeys */) }

func (s *Sorter) sorted(withKeys bool) iter.Seq2[*Rows, error] {
	if len(s.inputs) == 1 {
		return ordered.WithoutErrors([]*Rows{s.inputs[0].run})
	}
	m := &runMerge{limits: s.limits, inputs: s.inputs, withKeys: withKeys}
	return m.results(s.window)
}

// compact drops the rows beyond LIMIT + OFFSET.
func (s *Sorter) compact() error {
	kept := Sorter{limits: s.limits, window: s.window}
	for run, err := range s.Runs() {
		if err != nil {
			return err
		}
		if err := kept.hold(run); err != nil {
			return err
		}
	}
	freed := s.held
	*s = kept
	return s.limits.Budget.Take(-freed, Clause)
}

// Key is one key of ORDER BY.
type Key struct {
	Node             eval.Node
	Desc, NullsFirst bool
}
