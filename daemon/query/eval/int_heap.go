package eval

import (
	"container/heap"
	"slices"
)

// RowValue is a value with its row number.
type RowValue struct {
	V   int64
	Row int32
}

// IntHeap is a bounded max-heap for top-N: it keeps the n smallest values with their rows. Values[0] is the largest
// value, and among equal values has the highest row.
type IntHeap struct{ Values []RowValue }

func (r RowValue) before(o RowValue) bool { return r.V < o.V || (r.V == o.V && r.Row < o.Row) }

// Len implements heap.Interface.
func (h *IntHeap) Len() int { return len(h.Values) }

// Less implements heap.Interface: the larger value comes first.
func (h *IntHeap) Less(i, j int) bool { return h.Values[j].before(h.Values[i]) }

// Swap implements heap.Interface.
func (h *IntHeap) Swap(i, j int) { h.Values[i], h.Values[j] = h.Values[j], h.Values[i] }

// Push implements heap.Interface. Use Offer instead.
func (h *IntHeap) Push(x any) { h.Values = append(h.Values, x.(RowValue)) }

// Pop implements heap.Interface.
func (h *IntHeap) Pop() any {
	last := h.Values[len(h.Values)-1]
	h.Values = h.Values[:len(h.Values)-1]
	return last
}

// Offer adds v if it is among the n smallest values so far. In a tie, the lower row wins.
func (h *IntHeap) Offer(v RowValue, n int) {
	switch {
	case len(h.Values) < n:
		heap.Push(h, v)
	case n > 0 && v.before(h.Values[0]):
		h.Values[0] = v
		heap.Fix(h, 0)
	}
}

// Rows returns the heap's row numbers in ascending order.
func (h *IntHeap) Rows() []int32 {
	out := Convert(h.Values, func(r RowValue) int32 { return r.Row })
	slices.Sort(out)
	return out
}
