package daemon

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/tiering"
)

// TestHealthCache expects the cached result only while the same disks are readable.
func TestHealthCache(t *testing.T) {
	t.Parallel()
	r := shardstest.New(t, 6, 1)
	r.Stripe(r.Group(tiering.Scheme{Data: 1, Parity: 2}, "n1d1", "n2d1", "n3d1"), []byte("abc"))
	var j healthCache
	if h := j.healthOf(r.State(), nil, nil); h.Spare.Disks != 2 {
		t.Fatalf("%d disks to spare; want 2", h.Spare.Disks)
	}
	j.expires = time.Now().Add(time.Hour) // as if it had taken minutes
	if h := j.healthOf(r.State(), nil, []string{"n2"}); h.Spare.Disks != 1 {
		t.Errorf("a node is silent: %d disks to spare; want 1", h.Spare.Disks)
	}
	j.expires = time.Now().Add(time.Hour)
	r.Apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n3d1", State: topology.DiskLost, Reason: "test"}})
	if h := j.healthOf(r.State(), nil, []string{"n2"}); h.Spare.Disks != 0 {
		t.Errorf("and a disk is lost: %d disks to spare; want 0", h.Spare.Disks)
	}
}
