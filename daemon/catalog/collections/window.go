// Package collections has copy-on-write collections. A change creates a new collection that shares memory with the
// original, so readers need no lock. Only one goroutine at a time may change collections with a common history.
package collections

import "github.com/tarnlake/tarn/daemon/catalog/statehash"

// Window is a map that knows the age of its entries, so that the oldest can be dropped. Change only a copy-on-write
// clone from Edit, before readers can see it.
type Window[V any] struct {
	byKey Map[string, agedValue[V]]
	byAge Map[entryAge, string]
}

type agedValue[V any] struct {
	age   entryAge
	value V
}

// entryAge is a counter; greater is newer.
type entryAge uint64

// StateHash ignores the counter, which starts again after a snapshot. Window.byAge has the order of the entries.
func (entryAge) StateHash() statehash.Hash { return 0 }

// NewWindow returns an empty map that tracks the age of its entries.
func NewWindow[V any]() Window[V] {
	return Window[V]{NewMap[string, agedValue[V]](), NewMap[entryAge, string]()}
}

// Edit returns a copy-on-write clone that may be changed.
func (w Window[V]) Edit() Window[V] { return Window[V]{w.byKey.Clone(), w.byAge.Clone()} }

// Get returns the value of a key.
func (w Window[V]) Get(key string) (V, bool) {
	e, ok := w.byKey.Get(key)
	return e.value, ok
}

// Oldest returns the value of the oldest entry.
func (w Window[V]) Oldest() (v V, ok bool) {
	key, ok := w.byAge.Get(w.byAge.Min())
	if ok {
		v, _ = w.Get(key)
	}
	return v, ok
}

// Put sets an entry and makes it the newest.
func (w Window[V]) Put(key string, value V) {
	newest := w.byAge.Max()
	old, replaced := w.byKey.Set(key, agedValue[V]{newest + 1, value})
	if replaced {
		w.byAge.Delete(old.age)
	}
	w.byAge.Set(newest+1, key)
}

// Delete removes an entry, if it exists.
func (w Window[V]) Delete(key string) {
	if e, ok := w.byKey.Get(key); ok {
		w.byAge.Delete(e.age)
		w.byKey.Delete(key)
	}
}

// Map returns a new window with the results of f, in the same order. It omits the entries for which f returns false.
func (w Window[V]) Map(f func(V) (V, bool)) Window[V] {
	next := w.Edit() // with NewWindow, each package that can reach a Window would compile its trees
	w.Each(func(key string, old V) {
		if value, keep := f(old); keep {
			next.Put(key, value)
		} else {
			next.Delete(key)
		}
	})
	return next
}

// Trim drops the oldest entries until keep entries are left, or until mustStay is true for the oldest.
func (w Window[V]) Trim(keep int, mustStay func(V) bool) {
	for w.byAge.Len() > keep {
		age := w.byAge.Min()
		key, _ := w.byAge.Get(age)
		if e, _ := w.byKey.Get(key); mustStay(e.value) {
			return
		}
		w.byAge.Delete(age)
		w.byKey.Delete(key)
	}
}

// Each calls f for every entry, oldest first.
func (w Window[V]) Each(f func(key string, value V)) {
	w.byAge.Scan(func(_ entryAge, key string) bool {
		e, _ := w.byKey.Get(key)
		f(key, e.value)
		return true
	})
}

// Len returns the number of entries.
func (w Window[V]) Len() int { return w.byAge.Len() }
