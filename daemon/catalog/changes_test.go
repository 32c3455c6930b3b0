package catalog

import (
	"slices"

	"pgregory.net/rapid"
)

// checkChanges compares ChangesSince, and the lookups in an old version, with the lists of segments.
func checkChanges(t *rapid.T, old, newest *Snapshot) {
	added, removed, ok := newest.ChangesSince(old.Version)
	if !ok || !slices.Equal(added, difference(newest.Segments(), old.Segments())) || !slices.Equal(removed, difference(old.Segments(), newest.Segments())) {
		t.Fatalf("from version %d to %d: added %v, removed %v, %v", old.Version, newest.Version, added, removed, ok)
	}
	for i, seg := range old.Segments() {
		inPartition := old.InPartition(seg.Partition, func(Totals) bool { return true })
		if old.SegmentAt(i) != seg || old.Segment(seg.ID) != seg || old.IndexOf(seg) != i || !slices.Contains(inPartition, seg) {
			t.Fatalf("segment %s is not found at index %d of version %d", seg.ID, i, old.Version)
		}
	}
}

// checkChangedTables checks that exactly the changed tables are reported.
func checkChangedTables(t *rapid.T, before, after *State) {
	if before == nil {
		return
	}
	ids, ok := after.ChangedTables(before.Index())
	for _, table := range append(before.Tables(), after.Tables()...) {
		old, _ := before.TableStore.tables.Get(table.ID)
		now, _ := after.TableStore.tables.Get(table.ID)
		if ok && slices.Contains(ids, table.ID) != (old != now) {
			t.Fatalf("changed tables: %v; table %d has changed: %v", ids, table.ID, old != now)
		}
	}
}
