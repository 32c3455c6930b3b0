package collections

import (
	"cmp"
	"iter"

	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

// Map is an ordered map with copy-on-write clones. Change only a map from [NewMap] or [Edit], before readers can see
// it.
type Map[K cmp.Ordered, V any] = interface {
	Cloner

	// Get returns the value of a key.
	Get(key K) (V, bool)

	// Contains reports whether the map has the key.
	Contains(key K) bool

	// Set stores a value and returns the previous value of the key.
	Set(key K, value V) (V, bool)

	// Delete removes a key and returns its value.
	Delete(key K) (V, bool)

	// Len returns the number of keys.
	Len() int

	// Keys returns the keys in ascending order.
	Keys() []K

	// Values returns the values in the order of their keys.
	Values() []V

	// Min returns the smallest key, or the zero key if the map is empty.
	Min() K

	// Max returns the largest key, or the zero key if the map is empty.
	Max() K

	// Scan yields the entries in ascending order. It can be the operand of range.
	Scan(yield func(K, V) bool)

	// Reverse yields the entries in descending order. It can be the operand of range.
	Reverse(yield func(K, V) bool)

	// From returns the entries whose keys are not less than first, in ascending order.
	From(first K) iter.Seq2[K, V]

	// Diff calls changed for each key that was set or deleted since an earlier state of the map, which may be nil. The
	// zero value stands for a missing key. It skips the subtrees that both share, so its cost follows the changes.
	Diff(earlier Cloner, changed func(old, now V))

	// StateHash returns the hash of the list of Pair(key, value). It hashes each entry only once, for all clones, so
	// the values must not change afterwards.
	StateHash() statehash.Hash
}
