package collections

import (
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

// List is a slice that shares its array with the lists from which it was derived. The first append to a list uses the
// array's spare capacity. A second append to the same list copies the items.
type List[T any] struct {
	items []T
	array *listArray // nil only in the zero value
}

// listArray describes the array that several lists share.
type listArray struct {
	free   atomic.Int64 // unused elements at its end
	hashed atomic.Value // a *listPrefix; each importer would compile an atomic.Pointer
}

// listPrefix is the hash of the first items of an array, which never change.
type listPrefix struct {
	items int
	hash  statehash.Hash
}

// Append returns the list with more items.
func (l List[T]) Append(more ...T) List[T] {
	unused := int64(cap(l.items) - len(l.items))
	n := int64(len(more))
	if l.array != nil && n <= unused && l.array.free.CompareAndSwap(unused, unused-n) {
		return List[T]{append(l.items, more...), l.array}
	}

	items := make([]T, 0, (len(l.items)+len(more))*3/2+4)
	items = append(items, l.items...)
	next := ListOf(append(items, more...))
	next.array.free.Store(int64(cap(next.items) - len(next.items)))
	next.array.hashed.Store(new(l.array.prefixWithin(len(l.items))))
	return next
}

// ListOf returns a list backed by items, which the caller must not change afterwards.
func ListOf[T any](items []T) List[T] { return List[T]{items, new(listArray)} }

// Len returns the number of items.
func (l List[T]) Len() int { return len(l.items) }

// View returns the items as a slice without spare capacity, so that an append by the caller copies it. Do not change
// them, because they are shared.
func (l List[T]) View() []T { return l.items[:len(l.items):len(l.items)] }

// StateHash returns the hash of the items. After an append it hashes only the new items.
func (l List[T]) StateHash() statehash.Hash {
	known := l.array.prefixWithin(len(l.items))
	for ; known.items < len(l.items); known.items++ {
		known.hash = known.hash.Append(statehash.Of(l.items[known.items]))
	}
	if l.array != nil {
		l.array.hashed.Store(&known)
	}
	return known.hash
}

// prefixWithin returns a hashed prefix of at most n items, which may be empty. a may be nil.
func (a *listArray) prefixWithin(n int) listPrefix {
	if a == nil {
		return listPrefix{}
	}
	if known, ok := a.hashed.Load().(*listPrefix); ok && known.items <= n {
		return *known
	}
	return listPrefix{}
}
