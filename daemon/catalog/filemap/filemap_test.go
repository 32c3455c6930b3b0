package filemap

import (
	"maps"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/test/kit"
)

// squares returns a map from the ids below n to their squares.
func squares(n int) Map[int] {
	m := New(func(v *int, c *manifest.Codec) { manifest.Int(c, v) })
	for i := range n {
		m.Set(base.SegmentID(i), i*i)
	}
	return m
}

func TestSpillKeepsTheEntriesAndTheHash(t *testing.T) {
	inMemory := squares(1000)
	spilled := inMemory
	w := manifest.Set{}.NewWriter(manifest.Offline(nil), 0)
	collections.Edit(&spilled).Spill(w)
	w.Finish(spilled.AppendPages(nil)...)

	if spilled.Unspilled() != 0 || inMemory.Unspilled() == 0 {
		t.Errorf("%d nodes are in memory, and %d of the original", spilled.Unspilled(), inMemory.Unspilled())
	}
	kit.WantEqual(t, "the entries", maps.Equal(maps.Collect(spilled.Scan), maps.Collect(inMemory.Scan)), true)
	kit.WantEqual(t, "the hash", statehash.Of(spilled), statehash.Of(squares(1000)))
}

func TestEditLeavesTheOriginal(t *testing.T) {
	original := squares(3)
	changed := original
	collections.Edit(&changed).Delete(2)
	kit.WantEqual(t, "the length", changed.Len(), 2)
	kit.WantEqual(t, "that of the original", original.Len(), 3)
}

func TestMembersOfOneGroup(t *testing.T) {
	members := NewGroupMembers()
	for id := range base.SegmentID(6) {
		members.Add(uint32(1+id%2), id)
	}
	members.Remove(1, 4)
	if got := slices.Collect(members.From(1, 1)); !slices.Equal(got, []base.SegmentID{2}) {
		t.Errorf("got %v; want only the stripe 2", got)
	}
}
