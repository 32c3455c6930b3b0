package iceberg

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/wire"
)

// trie is an immutable binary trie of ledger entries by segment id. nil is empty. A leaf has at most manifestFiles
// segments, and manifests are cut at the bits of ids too, so no cut goes through a leaf.
type trie struct {
	low, high *trie

	// Only for a leaf:
	entries   []wire.Entry // ordered by compareEntries
	changed   int64        // the last version that added or ended an entry
	hasEnded  bool
	manifests atomic.Pointer[leafManifests]
}

const rootBit = 1 << 63

func compareEntries(a, b wire.Entry) int {
	return cmp.Or(cmp.Compare(a.Segment, b.Segment), cmp.Compare(a.Since, b.Since))
}

// newTrie returns a trie of sorted entries whose ids are equal above bit.
func newTrie(entries []wire.Entry, bit uint64) *trie {
	if len(entries) == 0 {
		return nil
	}
	if len(entries) > manifestFiles && bit != 0 {
		low, high := splitAt(entries, bit)
		return &trie{low: newTrie(low, bit>>1), high: newTrie(high, bit>>1)}
	}

	leaf := &trie{entries: slices.Clone(entries)}
	for _, e := range entries {
		leaf.changed = max(leaf.changed, e.Since, e.Until)
		leaf.hasEnded = leaf.hasEnded || e.Until != 0
	}
	return leaf
}

func splitAt(entries []wire.Entry, bit uint64) (low, high []wire.Entry) {
	cut := sort.Search(len(entries), func(i int) bool { return entries[i].Segment&bit != 0 })
	return entries[:cut], entries[cut:]
}

// with returns the trie with entries removed and added. Both lists are sorted. It copies only the changed paths.
func (n *trie) with(added, removed []wire.Entry, bit uint64) *trie {
	switch {
	case len(added)+len(removed) == 0:
		return n
	case n == nil:
		return newTrie(added, bit)
	case n.entries != nil:
		entries := append(
			slices.DeleteFunc(slices.Clone(n.entries), func(e wire.Entry) bool { return contains(removed, e) }),
			added...,
		)
		slices.SortFunc(entries, compareEntries)
		return newTrie(entries, bit)
	}

	addedLow, addedHigh := splitAt(added, bit)
	removedLow, removedHigh := splitAt(removed, bit)
	next := &trie{low: n.low.with(addedLow, removedLow, bit>>1), high: n.high.with(addedHigh, removedHigh, bit>>1)}
	if next.low == nil && next.high == nil {
		return nil
	}
	return next
}

func contains(sorted []wire.Entry, e wire.Entry) bool {
	_, found := slices.BinarySearchFunc(sorted, e, compareEntries)
	return found
}

// leaves returns, in order, the leaves of a root that may have segments from first to last.
func (n *trie) leaves(first, last uint64) iter.Seq[*trie] {
	return func(yield func(*trie) bool) { n.walk(0, math.MaxUint64, first, last, yield) }
}

// walk is leaves for a node that covers the ids from low to high.
func (n *trie) walk(low, high, first, last uint64, yield func(*trie) bool) bool {
	switch {
	case n == nil || high < first || last < low:
		return true
	case n.entries != nil:
		return yield(n)
	}
	middle := low + (high-low)/2
	return n.low.walk(low, middle, first, last, yield) && n.high.walk(middle+1, high, first, last, yield)
}
