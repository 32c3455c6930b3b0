package mvcc

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/test/kit"
)

// threeVersions returns a table that adds the segment 1, then adds the segment 2, and then deletes rows of the first.
func threeVersions() History {
	first := &Segment{ID: 1, Added: 1, Rows: 10}
	changed := &Segment{ID: 1, Added: 1, From: 3, Rows: 10, Deleted: &Deleted{Version: 3, File: 9, Rows: 4}}
	h := History{}.WithLive([]*Segment{first}).SortedFor(&Snapshot{})
	h = h.Replace(nil, []*Segment{{ID: 2, Added: 2, Rows: 5}})
	h = h.End([]*Segment{first}, []*Segment{changed}, 3)
	return h.Append(Commit{Version: 1}, Commit{Version: 2}, Commit{Version: 3})
}

func TestOldVersionsUndoLaterChanges(t *testing.T) {
	h := threeVersions()
	kit.NoError(t, h.CheckTrees())
	for version, want := range map[base.Version]int64{1: 10, 2: 15, 3: 11} {
		rows := int64(0)
		for seg := range h.Attach(&Snapshot{Version: version}).All() {
			rows += seg.LiveRows()
		}
		kit.WantEqual(t, fmt.Sprint("the rows of version ", version), rows, want)
	}
}

func TestSegmentThatLostRowsIsAddedAndRemoved(t *testing.T) {
	h := threeVersions()
	added, removed, ok := h.Attach(&Snapshot{Version: 3}).ChangesSince(2)
	if !ok || len(added) != 1 || len(removed) != 1 || added[0].ID != removed[0].ID {
		t.Errorf("got %v and %v, %v; want two entries of one segment", added, removed, ok)
	}
}

func TestExpiredEntryKeepsTheFilesOfItsSuccessor(t *testing.T) {
	before := threeVersions()
	gone := slices.Collect(before.RemovedEntries())
	after := before.Replace(gone, nil)
	kit.NoError(t, after.CheckTrees())
	kit.WantEqual(t, "the garbage", len(UnreferencedFiles(gone, after.SharingFiles(gone))), 0)
	if after.HasOldEntries() || !before.HasOldEntries() {
		t.Error("only the earlier history must have the old entry")
	}
}
