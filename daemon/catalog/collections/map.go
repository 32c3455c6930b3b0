package collections

import (
	"cmp"
	"iter"

	"github.com/tidwall/btree"
)

// Map is an ordered map with copy-on-write clones. Change only a map from [NewMap] or [Map.Clone], before readers can
// see it.
//
// Go compiles all methods of a generic type again in each package that can reach the type, even through unexported
// fields. So the B-tree is behind an interface, and its values have one type (docs/internals/build.md).
type Map[K cmp.Ordered, V any] struct{ tree mapTree[K] }

type mapTree[K cmp.Ordered] interface {
	Get(K) (any, bool)
	Set(K, any) (any, bool)
	Delete(K) (any, bool)
	Len() int
	Keys() []K
	Min() (K, any, bool)
	Max() (K, any, bool)
	Scan(func(K, any) bool)
	Ascend(K, func(K, any) bool)
	Reverse(func(K, any) bool)
	clone() mapTree[K]
}

type btreeMap[K cmp.Ordered] struct{ *btree.Map[K, any] }

func (m btreeMap[K]) clone() mapTree[K] { return btreeMap[K]{m.Copy()} }

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return Map[K, V]{btreeMap[K]{new(btree.Map[K, any])}} }

// Clone returns a copy that may be changed. It takes constant time.
func (m Map[K, V]) Clone() Map[K, V] { return Map[K, V]{m.tree.clone()} }

// Get returns the value of a key.
func (m Map[K, V]) Get(key K) (V, bool) { return typedValue[V](m.tree.Get(key)) }

// Contains reports whether the map has the key.
func (m Map[K, V]) Contains(key K) bool {
	_, ok := m.tree.Get(key)
	return ok
}

// Set stores a value and returns the previous value of the key.
func (m Map[K, V]) Set(key K, value V) (V, bool) { return typedValue[V](m.tree.Set(key, value)) }

// Delete removes a key and returns its value.
func (m Map[K, V]) Delete(key K) (V, bool) { return typedValue[V](m.tree.Delete(key)) }

// Len returns the number of keys.
func (m Map[K, V]) Len() int { return m.tree.Len() }

// Keys returns the keys in ascending order.
func (m Map[K, V]) Keys() []K { return m.tree.Keys() }

// Values returns the values in the order of their keys.
func (m Map[K, V]) Values() []V {
	values := make([]V, 0, m.Len())
	m.tree.Scan(func(_ K, v any) bool {
		values = append(values, v.(V))
		return true
	})
	return values
}

// Min returns the smallest key, or the zero key if the map is empty.
func (m Map[K, V]) Min() K {
	key, _, _ := m.tree.Min()
	return key
}

// Max returns the largest key, or the zero key if the map is empty.
func (m Map[K, V]) Max() K {
	key, _, _ := m.tree.Max()
	return key
}

// Scan yields the entries in ascending order. It can be the operand of range.
func (m Map[K, V]) Scan(yield func(K, V) bool) { m.tree.Scan(untypedYield(yield)) }

// Reverse yields the entries in descending order. It can be the operand of range.
func (m Map[K, V]) Reverse(yield func(K, V) bool) { m.tree.Reverse(untypedYield(yield)) }

// From returns the entries whose keys are not less than first, in ascending order.
func (m Map[K, V]) From(first K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.tree.Ascend(first, untypedYield(yield)) }
}

func typedValue[V any](value any, found bool) (V, bool) {
	v, _ := value.(V)
	return v, found
}

func untypedYield[K, V any](yield func(K, V) bool) func(K, any) bool {
	return func(key K, value any) bool { return yield(key, value.(V)) }
}
