package collections

import (
	"fmt"

	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

// Window is a map that knows the age of its entries, so that the oldest can be dropped. Change only a window from
// [NewWindow] or [Edit], before readers can see it.
type Window[V any] = interface {
	Cloner

	// Get returns the value of a key.
	Get(key string) (V, bool)

	// Oldest returns the value of the oldest entry.
	Oldest() (V, bool)

	// Each calls f for every entry, oldest first.
	Each(f func(key string, value V))

	// Len returns the number of entries.
	Len() int

	// Put sets an entry and makes it the newest.
	Put(key string, value V)

	// Delete removes an entry, if it exists.
	Delete(key string)

	// Update replaces each value with the result of f, and keeps the order. It removes the entries for which f returns
	// false.
	Update(f func(V) (V, bool))

	// Trim drops the oldest entries until keep entries are left, or until mustStay is true for the oldest.
	Trim(keep int, mustStay func(V) bool)
}

// agedMap implements Window.
type agedMap[V any] struct {
	byKey Map[string, agedValue[V]]
	byAge Map[entryAge, string]
}

type agedValue[V any] struct {
	age   entryAge
	value V
}

// entryAge is a counter; greater is newer.
type entryAge uint64

// StateHash ignores the counter, which starts again after a snapshot. agedMap.byAge has the order of the entries.
func (entryAge) StateHash() statehash.Hash { return 0 }

// NewWindow returns an empty map that tracks the age of its entries.
func NewWindow[V any]() Window[V] {
	return &agedMap[V]{NewMap[string, agedValue[V]](), NewMap[entryAge, string]()}
}

// Clone implements Cloner.
func (w *agedMap[V]) Clone() any {
	next := *w
	Edit(&next.byKey)
	Edit(&next.byAge)
	return &next
}

// Get implements Window.
func (w *agedMap[V]) Get(key string) (V, bool) {
	e, ok := w.byKey.Get(key)
	return e.value, ok
}

// Oldest implements Window.
func (w *agedMap[V]) Oldest() (v V, ok bool) {
	key, ok := w.byAge.Get(w.byAge.Min())
	if ok {
		v, _ = w.Get(key)
	}
	return v, ok
}

// Put implements Window.
func (w *agedMap[V]) Put(key string, value V) {
	newest := w.byAge.Max()
	old, replaced := w.byKey.Set(key, agedValue[V]{newest + 1, value})
	if replaced {
		w.byAge.Delete(old.age)
	}
	w.byAge.Set(newest+1, key)
}

// Delete implements Window.
func (w *agedMap[V]) Delete(key string) {
	if e, ok := w.byKey.Get(key); ok {
		w.byAge.Delete(e.age)
		w.byKey.Delete(key)
	}
}

// Update implements Window.
func (w *agedMap[V]) Update(f func(V) (V, bool)) {
	w.Each(func(key string, old V) {
		if value, keep := f(old); keep {
			w.Put(key, value)
		} else {
			w.Delete(key)
		}
	})
}

// Trim implements Window.
func (w *agedMap[V]) Trim(keep int, mustStay func(V) bool) {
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

// Each implements Window.
func (w *agedMap[V]) Each(f func(key string, value V)) {
	w.byAge.Scan(func(_ entryAge, key string) bool {
		e, _ := w.byKey.Get(key)
		f(key, e.value)
		return true
	})
}

// Len implements Window.
func (w *agedMap[V]) Len() int { return w.byAge.Len() }

// PutNew is Window.Put for a decoder. It rejects an empty key and a duplicate.
func PutNew[V any](w Window[V], key string, value V) error {
	if _, exists := w.Get(key); exists || key == "" {
		return fmt.Errorf("the entry key %q is empty or a duplicate", key)
	}
	w.Put(key, value)
	return nil
}
