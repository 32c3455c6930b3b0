package commit

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/test/kit"
)

// TestDraftHasTheFormOfItsCommand: buckets send drafts to nodes of other releases.
func TestDraftHasTheFormOfItsCommand(t *testing.T) {
	c, node := newCommitter(t)
	_, d := writeOneRow(c, node)
	d.ReadAt = 7
	want := string(kit.Must(json.Marshal(d.Command().Change)))
	kit.WantEqual(t, "the draft", string(kit.Must(json.Marshal(d))), want)

	var received Draft
	kit.NoError(t, json.Unmarshal([]byte(want), &received))
	kit.WantEqual(t, "the received command", string(kit.Must(json.Marshal(received.Command().Change))), want)
}

func TestSeenFollowsRemove(t *testing.T) {
	var d Draft
	d.RemoveIntact(1)
	if d.Seen != nil {
		t.Errorf("without a deletion file: got %v; want nil", d.Seen)
	}

	d.RemoveSegment(&catalog.Segment{ID: 2, Deleted: &mvcc.Deleted{File: 9}})
	d.RemoveIntact(3)
	if want := []catalog.SegmentID{0, 9, 0}; !slices.Equal(d.Seen, want) {
		t.Errorf("got %v; want %v", d.Seen, want)
	}
}
