package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/daemon/engine/leader"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestDiskStaysDown expects the announced eviction of a disk that stays down, and the
// rebuild of its shards. When the disk returns it is used again.
func TestDiskStaysDown(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 4)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		gone := r.Disk(r.Config.Disks[1].Path).ID
		path := r.Config.Disks[1].Path
		r.Stop()
		if err := os.Rename(path, path+".away"); err != nil {
			t.Fatal(err)
		}
		r.Start()
		r.Commit(&catalog.SetMaintenance{Node: r.ID.Node, For: time.Hour})
		watchDownDisks(r, 30*time.Minute)
		if pending := *r.LeaderJobs().Evictions(); len(pending) > 0 {
			t.Errorf("evictions during maintenance: %v", pending)
		}
		r.Commit(&catalog.SetMaintenance{Node: r.ID.Node})
		wantEviction(r, 10*time.Minute, "it is evicted in 5m0s")
		r.Until("the eviction of the disk", func(view *catalog.State) bool {
			watchDownDisks(r, 16*time.Minute) // it is held as long as the only disk for a slot gives another one away
			d, _ := view.Topology.Disk(gone)
			return d.State == topology.DiskLost
		})
		r.Until("all copies elsewhere", func(view *catalog.State) bool {
			return slotsOn(view, gone) == 0 && testnode.IsRepaired(view)
		})
		checkRows(r, 100)
		r.Stop()
		if err := os.Rename(path+".away", path); err != nil {
			t.Fatal(err)
		}
		r.Start()
		r.Until("the disk in use again", func(view *catalog.State) bool {
			d, _ := view.Topology.Disk(gone)
			return d.State == topology.DiskUp && slotsOn(view, gone) > 0
		})
		checkRows(r, 100)
	})
}

// TestDiskIsKept expects no eviction if no other disk can have the shards.
func TestDiskIsKept(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 3)
	makeTable(t, r.Client)
	appendRows(r, 0, 10)
	gone := r.Disk(r.Config.Disks[1].Path).ID
	r.Stop()
	if err := os.RemoveAll(r.Config.Disks[1].Path); err != nil {
		t.Fatal(err)
	}
	r.Start()
	wantEviction(r, time.Hour, "no other disk has space")
	if d, _ := r.Engine.Catalog.View().Topology.Disk(gone); d.State != topology.DiskDown {
		t.Errorf("the disk is %s; want down", d.State)
	}
}

// TestSecondNodeKeepsADisk expects that only the end of the other nodes lets one node store all new rows.
func TestSecondNodeKeepsADisk(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Configure: func(i int, cfg *daemon.Config) {
			for disk := range []int{3, 1, 1}[i] {
				path := filepath.Join(cfg.Dir, fmt.Sprint("disk", disk))
				cfg.Disks = append(cfg.Disks, nodedir.DiskConfig{Path: path, Tier: "hot"})
			}
		}}
		c.Form(3)
		n := c.Nodes[0]
		diskOf := func(i int) string { return c.Nodes[i].Engine.Shards.LocalDisks()[0].ID() }
		testnode.Call(t, n.Client, wire.ActionSetDisk, wire.SetDisk{ID: diskOf(2), Change: wire.DiskEvict})

		for _, req := range []wire.SetDisk{
			{ID: diskOf(1), Change: wire.DiskEvict, Force: true},
			{ID: diskOf(1), Change: wire.DiskDrain},
			{ID: diskOf(1), Change: wire.DiskDescribe, Tier: "cold"},
		} {
			n.WantCode(rpc.Do(t.Context(), n.Client, wire.ActionSetDisk, req), fault.Conflict)
		}
		replace := wire.ReplaceDisk{ID: diskOf(1), By: diskOf(0)}
		n.WantCode(rpc.Do(t.Context(), n.Client, wire.ActionReplaceDisk, replace), fault.Conflict)
		evict := wire.NodeName{Node: "node1", Force: true}
		n.WantCode(rpc.Do(t.Context(), n.Client, wire.ActionEvictNode, evict), fault.Conflict)
		kit.WantEqual(t, "warnings with disks on two nodes", len(problemTexts(n, health.OneNodeStores)), 0)

		testnode.Call(t, n.Client, wire.ActionDrainNode, wire.NodeName{Node: "node1"})
		kit.WantEqual(t, "warnings after the drain of a node", len(problemTexts(n, health.OneNodeStores)), 1)
	})
}

// TestLastDiskOfSecondNodeIsKept expects no automatic eviction, although the first node has room for the shards.
func TestLastDiskOfSecondNodeIsKept(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Disks: 4}
		c.Form(1)
		c.Disks = 2
		c.Configure = func(_ int, cfg *daemon.Config) { cfg.Disks[1].Tier = "cold" }
		c.Join(1)
		path := c.Nodes[1].Config.Disks[0].Path
		cfg := c.SameAddresses(1)
		c.Stop(1)
		kit.NoError(t, os.RemoveAll(path))
		c.StartWith(1, cfg)
		wantEviction(c.Nodes[c.Leader()], time.Hour, "one node would store all new rows")
	})
}

// watchDownDisks runs a detector for down disks with simulated time.
func watchDownDisks(r *testnode.Node, d time.Duration) {
	evaluate := liveness.NewDiskDetector(liveness.DiskConfig{})
	for now := time.Duration(0); now <= d; now += leader.EvictInterval {
		r.LeaderJobs().EvictDisks(r.T.Context(), evaluate, now)
	}
}

// wantEviction waits until the health contains text for a disk that has been down for
// that time. The detector of the node itself may replace the result now and then.
func wantEviction(r *testnode.Node, after time.Duration, text string) {
	r.T.Helper()
	said := ""
	for range 10 {
		watchDownDisks(r, after)
		for _, p := range r.Health(r.T.Context()).Problems {
			if p.Code != health.DiskDown {
				continue
			}
			said = p.Text
			if strings.Contains(said, text) {
				return
			}
		}
	}
	r.T.Errorf("after %v it is said: %q; want %q", after, said, text)
}
