package daemon

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/daemon/jobs/leader"
)

// TestDiskStaysDown expects the announced eviction of a disk that stays down, and the
// rebuild of its shards. When the disk returns it is used again.
func TestDiskStaysDown(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 4)
	makeTable(t, r.c)
	r.append(0, 100)
	gone := r.disk(r.disks[1].Path).ID
	path := r.disks[1].Path
	r.stop()
	if err := os.Rename(path, path+".away"); err != nil {
		t.Fatal(err)
	}
	r.start()
	r.must(&catalog.SetMaintenance{Node: r.node.id.Node, For: time.Hour})
	r.watchDownDisks(30 * time.Minute)
	if pending := *r.node.leader.Evictions(); len(pending) > 0 {
		t.Errorf("evictions during maintenance: %v", pending)
	}
	r.must(&catalog.SetMaintenance{Node: r.node.id.Node})
	r.wantEviction(10*time.Minute, "it is evicted in 5m0s")
	r.until("the eviction of the disk", func(view *catalog.State) bool {
		r.watchDownDisks(16 * time.Minute) // it is held as long as the only disk for a slot gives another one away
		d, _ := view.Topology.Disk(gone)
		return d.State == catalog.DiskLost
	})
	r.until("all copies elsewhere", func(view *catalog.State) bool { return slotsOn(view, gone) == 0 && complete(view) })
	r.checkRows(100)
	r.stop()
	if err := os.Rename(path+".away", path); err != nil {
		t.Fatal(err)
	}
	r.start()
	r.until("the disk in use again", func(view *catalog.State) bool {
		d, _ := view.Topology.Disk(gone)
		return d.State == catalog.DiskUp && slotsOn(view, gone) > 0
	})
	r.checkRows(100)
}

// TestDiskIsKept expects no eviction if no other disk can have the shards.
func TestDiskIsKept(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 3)
	makeTable(t, r.c)
	r.append(0, 10)
	gone := r.disk(r.disks[1].Path).ID
	r.stop()
	if err := os.RemoveAll(r.disks[1].Path); err != nil {
		t.Fatal(err)
	}
	r.start()
	r.wantEviction(time.Hour, "no other disk has space")
	if d, _ := r.node.engine.Catalog.View().Topology.Disk(gone); d.State != catalog.DiskDown {
		t.Errorf("the disk is %s; want down", d.State)
	}
}

// watchDownDisks runs a detector for down disks with simulated time.
func (r *testNode) watchDownDisks(d time.Duration) {
	evaluate := liveness.NewDiskDetector(liveness.DiskConfig{})
	for now := time.Duration(0); now <= d; now += leader.EvictInterval {
		r.node.leader.EvictDisks(r.t.Context(), evaluate, now)
	}
}

// wantEviction waits until the health contains text for a disk that has been down for
// that time. The detector of the node itself may replace the result now and then.
func (r *testNode) wantEviction(after time.Duration, text string) {
	r.t.Helper()
	said := ""
	for range 10 {
		r.watchDownDisks(after)
		for _, p := range r.node.monitor.health(r.t.Context()).Problems {
			if p.Code != health.DiskDown {
				continue
			}
			said = p.Text
			if strings.Contains(said, text) {
				return
			}
		}
	}
	r.t.Errorf("after %v it is said: %q; want %q", after, said, text)
}
