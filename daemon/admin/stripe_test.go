package admin

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
)

// TestStripeStates checks the state of a shard for each state of the catalog.
func TestStripeStates(t *testing.T) {
	m := func(change func(*topology.Location)) string {
		view := shardstest.StateWith(t, "d1", catalog.Segment{
			ID:       base.NewSegmentID(1, 1),
			SchemaID: 1,
			Rows:     1,
			Bytes:    1,
			Hash:     strings.Repeat("0", 32),
		})
		at := topology.Location{
			Stripe: &topology.Stripe{ID: 1, Data: []topology.Shard{{Segment: 1}}},
			Group:  topology.Group{Slots: []topology.Slot{{Disk: "d1"}}},
		}
		change(&at)
		state, reason := stateOfShard(view, at, 0)
		return strings.TrimSpace(state + " " + reason)
	}
	for want, change := range map[string]func(*topology.Location){
		"present": func(*topology.Location) {},
		"missing": func(at *topology.Location) { at.Missing = 1 },
		"moving": func(at *topology.Location) {
			at.Missing = 1
			at.Group.Slots[0] = topology.Slot{Disk: "d2", From: "d1"}
		},
		"away": func(at *topology.Location) { at.Group.Slots[0].Disk = "d2" },
		"quarantined why": func(at *topology.Location) {
			at.Missing = 1
			at.Quarantined = []topology.Quarantined{{Slot: 0, Reason: "why"}}
		},
	} {
		if got := m(change); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}
