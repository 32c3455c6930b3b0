package collections

import (
	"iter"
	"sync/atomic"

	"github.com/tidwall/btree"
)

// Sorted is an ordered copy-on-write set. A small change copies only a few tree nodes.
//
// View builds a slice of all items on first use. A set that only appends items shares that slice with its predecessor, so a
// reader that follows steady appends never waits for a rebuild.
type Sorted[T any] struct {
	tree sortedTree[T]
	flat *atomic.Pointer[List[T]] // nil inside: View was not called yet
}

// sortedTree is the B-tree behind a sorted set. As an interface, it keeps importing packages from compiling the generic tree again.
type sortedTree[T any] interface {
	Load(T) (T, bool)
	Delete(T) (T, bool)
	Max() (T, bool)
	Less(a, b T) bool
	Len() int
	Scan(func(T) bool)
	Ascend(T, func(T) bool)
	clone() sortedTree[T]
}

type btreeSet[T any] struct{ *btree.BTreeG[T] }

func (s btreeSet[T]) clone() sortedTree[T] { return btreeSet[T]{s.Copy()} }

// NewSorted returns a set of items in the order of less.
func NewSorted[T any](less func(a, b T) bool, items []T) Sorted[T] {
	s := Sorted[T]{btreeSet[T]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}, new(atomic.Pointer[List[T]])}
	for _, item := range items {
		s.tree.Load(item)
	}
	return s
}

// With returns the set with more items. A new item replaces an equal item.
func (s Sorted[T]) With(items ...T) Sorted[T] {
	if len(items) == 0 {
		return s
	}

	next := Sorted[T]{s.tree.clone(), new(atomic.Pointer[List[T]])}
	last, some := s.tree.Max()
	appended := true
	for _, item := range items {
		appended = appended && (!some || s.tree.Less(last, item))
		last = item
		some = true
		next.tree.Load(item)
	}

	if before := s.flat.Load(); before != nil && appended {
		all := before.Append(items...)
		next.flat.Store(&all)
	}
	return next
}

// Without returns the set without the given items.
func (s Sorted[T]) Without(items ...T) Sorted[T] {
	if len(items) == 0 {
		return s
	}
	next := Sorted[T]{s.tree.clone(), new(atomic.Pointer[List[T]])}
	for _, item := range items {
		next.tree.Delete(item)
	}
	return next
}

// Len returns the number of items.
func (s Sorted[T]) Len() int { return s.tree.Len() }

// All returns the items in order.
func (s Sorted[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) { s.tree.Scan(yield) }
}

// From returns the items that are not less than first, in order.
func (s Sorted[T]) From(first T) iter.Seq[T] {
	return func(yield func(T) bool) { s.tree.Ascend(first, yield) }
}

// View returns the items as a slice. Do not change it, because it is shared.
func (s Sorted[T]) View() []T {
	if known := s.flat.Load(); known != nil {
		return known.View()
	}
	items := make([]T, 0, s.tree.Len()*9/8+8) // with space for the next appends
	s.tree.Scan(func(item T) bool {
		items = append(items, item)
		return true
	})
	all := withSpare(items)
	s.flat.CompareAndSwap(nil, &all)
	return s.flat.Load().View()
}
