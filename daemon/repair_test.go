package daemon

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// TestRepairRate expects the rate of the fastest tier of the node, unless it is
// configured.
func TestRepairRate(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		given int64
		tiers []string
		want  int64
	}{
		{0, []string{"hot"}, 256 << 20},
		{0, []string{"archive", "warm", "cold"}, 128 << 20},
		{0, []string{"archive"}, 32 << 20},
		{1000, []string{"hot"}, 1000},
	} {
		n := &Node{id: &nodedir.Dir{}, cfg: Config{RepairRate: c.given}}
		n.linkParts()
		for _, tier := range c.tiers {
			n.id.Disks = append(n.id.Disks, nodedir.DiskEntry{Tier: tier})
		}
		if got := n.disks.repairRate(); got != c.want {
			t.Errorf("%v with %d given: got %d; want %d", c.tiers, c.given, got, c.want)
		}
	}
	for _, tier := range disktier.Names {
		if RepairRates[tier] == 0 {
			t.Errorf("tier %s has no rate", tier)
		}
	}
}

// TestRepairThrottle expects no limit for lost shards, unless it is configured.
func TestRepairThrottle(t *testing.T) {
	t.Parallel()
	node := &Node{id: &nodedir.Dir{Identity: nodedir.Identity{Disks: []nodedir.DiskEntry{{Tier: "archive"}}}}}
	node.linkParts()
	latency := node.disks.repairThrottle()
	if err := latency(t.Context(), true, 1<<60); err != nil { // a thousand years, if it waited
		t.Error(err)
	}
}
