package collections

import "sync/atomic"

// List is a slice that shares its array with the lists from which it was derived. The first append to a list uses the
// array's spare capacity. A second append to the same list copies the items.
type List[T any] struct {
	items []T
	free  *atomic.Int64 // unused elements of the array after items
}

// Append returns the list with more items.
func (l List[T]) Append(more ...T) List[T] {
	unused := int64(cap(l.items) - len(l.items))
	n := int64(len(more))
	if l.free != nil && n <= unused && l.free.CompareAndSwap(unused, unused-n) {
		return List[T]{append(l.items, more...), l.free}
	}
	items := make([]T, 0, (len(l.items)+len(more))*3/2+4)
	items = append(items, l.items...)
	return withSpare(append(items, more...))
}

// ListOf returns a list backed by items, which the caller must not change afterwards.
func ListOf[T any](items []T) List[T] { return List[T]{items: items} }

// withSpare returns a list whose next appends use the spare capacity of items.
func withSpare[T any](items []T) List[T] {
	l := List[T]{items, new(atomic.Int64)}
	l.free.Store(int64(cap(items) - len(items)))
	return l
}

// From returns the list without its first n items.
func (l List[T]) From(n int) List[T] { return List[T]{l.items[n:], l.free} }

// Len returns the number of items.
func (l List[T]) Len() int { return len(l.items) }

// View returns the items as a slice without spare capacity, so that an append by the caller copies it. Do not change
// them, because they are shared.
func (l List[T]) View() []T { return l.items[:len(l.items):len(l.items)] }
