package catalog

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"pgregory.net/rapid"
)

// checkChanges compares ChangesSince, and the lookups in an old version, with the lists of segments.
func checkChanges(t *rapid.T, old, newest *Snapshot) {
	added, removed, ok := newest.ChangesSince(old.Version)
	if !ok || !reflect.DeepEqual(added, onlyIn(newest, old)) || !reflect.DeepEqual(removed, onlyIn(old, newest)) {
		t.Fatalf("from version %d to %d: added %s, removed %s, %v; want %s and %s", old.Version, newest.Version,
			describe(added), describe(removed), ok, describe(onlyIn(newest, old)), describe(onlyIn(old, newest)))
	}
	for i, seg := range old.Segments() {
		inPartition := old.InPartition(seg.Partition, func(mvcc.Totals) bool { return true })
		same := func(other *Segment) bool { return reflect.DeepEqual(other, seg) }
		if !same(old.SegmentAt(i)) || !same(old.Segment(seg.ID)) || old.IndexOf(seg) != i ||
			!slices.ContainsFunc(inPartition, same) {
			t.Fatalf("segment %s is not found at index %d of version %d", seg.ID, i, old.Version)
		}
	}
}

func describe(entries []*Segment) []byte {
	text, _ := json.Marshal(entries)
	return text
}

// onlyIn returns the entries that a has and b lacks.
func onlyIn(a, b *Snapshot) (entries []*Segment) {
	other := b.Segments()
	for seg := range a.All() {
		if !slices.ContainsFunc(other, func(o *Segment) bool { return reflect.DeepEqual(o, seg) }) {
			entries = append(entries, seg)
		}
	}
	return entries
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

func TestChangeLogForgetsOldChanges(t *testing.T) {
	s := NewState()
	for s.index < 2*keptChanges+5 {
		s = s.tick(Command{}, s.index+1)
		s.TableStore.changes.add(TableID(s.index), false)
	}
	for after, want := range map[uint64]int{
		keptChanges - 1: -1,
		keptChanges:     keptChanges + 5,
		s.index - 1:     1,
		s.index:         0,
		s.index + 1:     -1,
	} {
		if ids, ok := s.ChangedTables(after); ok != (want >= 0) || len(ids) != max(0, want) {
			t.Errorf("after index %d: %d tables, %v; want %d", after, len(ids), ok, want)
		}
	}
}
