package catalog

import "github.com/tarnlake/tarn/daemon/catalog/statehash"

// Hash returns the canonical hash of the logical state, including its index. Replicas at one index have equal hashes,
// whatever their builds, and whether they have replayed the log or read a snapshot. It reads no manifest.
//
// It covers every field that the state can reach, except those with the tag `hash:"-"` or `json:"-"`. Exclude a field
// only if it is derived, physical or not stored. testdata/hashed_fields.txt lists all fields.
//
// If the same cache was used for an earlier state, the cost follows the changes since then. The cache may be nil. Call
// Hash only on a published state.
func (s *State) Hash(cache *statehash.Cache) statehash.Hash {
	if cache == nil {
		cache = new(statehash.Cache)
	}
	return cache.Of(*s) // not the pointer, because the cache would keep s and its manifests
}
