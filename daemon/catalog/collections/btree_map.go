package collections

import (
	"cmp"
	"iter"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

// btreeMap implements Map with the catalog's own tree, because that remembers the hashes of its subtrees. The tree's
// values have the type any, so that it is compiled only once for each type of key.
type btreeMap[K cmp.Ordered, V any] struct{ root *mapNode[K] }

type mapNode[K cmp.Ordered] = btree.Node[*mapEntry[K], struct{}]

// mapEntry remembers its hash, so that the change of a table does not hash the other tables in its leaf.
type mapEntry[K cmp.Ordered] struct {
	key   K
	value any
	hash  atomic.Uint64 // 0: not computed yet
}

// StateHash implements statehash.Hasher.
func (e *mapEntry[K]) StateHash() statehash.Hash {
	if e.hash.Load() == 0 {
		e.hash.Store(uint64(statehash.Pair(statehash.Of(e.key), statehash.Of(e.value))))
	}
	return statehash.Hash(e.hash.Load())
}

// mapLayout is the btree.Layout of a tree that stays in memory.
type mapLayout[K cmp.Ordered] struct{}

// Compare implements btree.Layout.
func (mapLayout[K]) Compare(a, b *mapEntry[K]) int { return cmp.Compare(a.key, b.key) }

// CodeEntry implements btree.Layout.
func (mapLayout[K]) CodeEntry(*manifest.Codec, **mapEntry[K]) { panic("BUG: a Map has no pages") }

// CodeSummary implements btree.Layout.
func (mapLayout[K]) CodeSummary(*manifest.Codec, *mapNode[K]) { panic("BUG: a Map has no pages") }

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] {
	return &btreeMap[K, V]{btree.New[*mapEntry[K], struct{}](mapLayout[K]{}, nil)}
}

// Clone implements Cloner.
func (m *btreeMap[K, V]) Clone() any { return &btreeMap[K, V]{m.root} }

// Len implements Map.
func (m *btreeMap[K, V]) Len() int { return m.root.Entries }

// StateHash implements Map.
func (m *btreeMap[K, V]) StateHash() statehash.Hash { return m.root.StateHash() }

// Get implements Map.
func (m *btreeMap[K, V]) Get(key K) (value V, found bool) {
	if e := findEntry(m.root, key); e != nil {
		return e.value.(V), true
	}
	return value, false
}

// Contains implements Map.
func (m *btreeMap[K, V]) Contains(key K) bool { return findEntry(m.root, key) != nil }

// Set implements Map.
func (m *btreeMap[K, V]) Set(key K, value V) (V, bool) {
	old, found := m.Get(key)
	m.root = m.root.Update(nil, []*mapEntry[K]{{key: key, value: value}})
	return old, found
}

// Delete implements Map.
func (m *btreeMap[K, V]) Delete(key K) (value V, found bool) {
	e := findEntry(m.root, key)
	if e == nil {
		return value, false
	}
	m.root = m.root.Update([]*mapEntry[K]{e}, nil)
	return e.value.(V), true
}

// Keys implements Map.
func (m *btreeMap[K, V]) Keys() []K {
	keys := make([]K, 0, m.Len())
	for key := range m.Scan {
		keys = append(keys, key)
	}
	return keys
}

// Values implements Map.
func (m *btreeMap[K, V]) Values() []V {
	values := make([]V, 0, m.Len())
	for _, value := range m.Scan {
		values = append(values, value)
	}
	return values
}

// Min implements Map.
func (m *btreeMap[K, V]) Min() K { return m.keyAt(0) }

// Max implements Map.
func (m *btreeMap[K, V]) Max() K { return m.keyAt(m.Len() - 1) }

func (m *btreeMap[K, V]) keyAt(i int) (key K) {
	if m.Len() == 0 {
		return key
	}
	return m.root.At(i).key
}

// Scan implements Map.
func (m *btreeMap[K, V]) Scan(yield func(K, V) bool) {
	m.root.Walk(func(*mapNode[K]) bool { return true }, yieldEntry(yield))
}

// From implements Map.
func (m *btreeMap[K, V]) From(first K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.From(&mapEntry[K]{key: first}, yieldEntry(yield)) }
}

// Reverse implements Map.
func (m *btreeMap[K, V]) Reverse(yield func(K, V) bool) { walkBackward(m.root, yieldEntry(yield)) }

// Diff implements Map.
func (m *btreeMap[K, V]) Diff(earlier Cloner, changed func(old, now V)) {
	var old []*mapNode[K]
	if earlier != nil {
		old = append(old, earlier.(*btreeMap[K, V]).root)
	}
	diffNodes(old, []*mapNode[K]{m.root}, func(a, b any) {
		old, _ := a.(V)
		now, _ := b.(V)
		changed(old, now)
	})
}

// diffNodes compares two lists of subtrees, one level at a time. Trees of different heights are compared in full.
func diffNodes[K cmp.Ordered](old, now []*mapNode[K], changed func(old, now any)) {
	var nodes [2][]*mapNode[K]
	var entries [2][]*mapEntry[K]
	descend := func(side int, n *mapNode[K]) {
		children, own := n.Items()
		nodes[side] = concat(nodes[side], children)
		entries[side] = concat(entries[side], own)
	}
	for len(old)+len(now) > 0 {
		switch {
		case len(old) > 0 && len(now) > 0 && old[0] == now[0]:
			old = old[1:]
			now = now[1:]
		case len(now) == 0 || (len(old) > 0 && isBefore(old[0].First, now[0].First)):
			descend(0, old[0])
			old = old[1:]
		default:
			descend(1, now[0])
			now = now[1:]
		}
		if len(old)+len(now) == 0 {
			old, now = nodes[0], nodes[1]
			nodes = [2][]*mapNode[K]{}
		}
	}

	for a, b := entries[0], entries[1]; len(a)+len(b) > 0; {
		switch {
		case len(b) == 0 || (len(a) > 0 && a[0].key < b[0].key):
			changed(a[0].value, nil)
			a = a[1:]
		case len(a) == 0 || b[0].key < a[0].key:
			changed(nil, b[0].value)
			b = b[1:]
		default:
			if a[0] != b[0] {
				changed(a[0].value, b[0].value)
			}
			a = a[1:]
			b = b[1:]
		}
	}
}

// isBefore compares the first entries of two trees. That of an empty tree is nil.
func isBefore[K cmp.Ordered](a, b *mapEntry[K]) bool { return a == nil || (b != nil && a.key < b.key) }

// concat is append, but shares b if a is empty.
func concat[T any](a, b []T) []T {
	if len(a) == 0 {
		return slices.Clip(b)
	}
	return append(a, b...)
}

func yieldEntry[K cmp.Ordered, V any](yield func(K, V) bool) func(*mapEntry[K]) bool {
	return func(e *mapEntry[K]) bool { return yield(e.key, e.value.(V)) }
}

// findEntry returns the entry of a key, or nil. Node.Get would allocate an entry for the key.
func findEntry[K cmp.Ordered](root *mapNode[K], key K) *mapEntry[K] {
	children, entries := root.Items()
	for children != nil {
		i := sort.Search(len(children)-1, func(i int) bool { return key < children[i+1].First.key })
		children, entries = children[i].Items()
	}
	i := sort.Search(len(entries), func(i int) bool { return key <= entries[i].key })
	if i == len(entries) || entries[i].key != key {
		return nil
	}
	return entries[i]
}

// walkBackward reports whether yield wants more.
func walkBackward[K cmp.Ordered](n *mapNode[K], yield func(*mapEntry[K]) bool) bool {
	children, entries := n.Items()
	for _, e := range slices.Backward(entries) {
		if !yield(e) {
			return false
		}
	}
	for _, child := range slices.Backward(children) {
		if !walkBackward(child, yield) {
			return false
		}
	}
	return true
}
