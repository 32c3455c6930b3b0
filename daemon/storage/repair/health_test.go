package repair

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/tiering"
	"pgregory.net/rapid"
)

func setNode(node string, state topology.NodeState) catalog.Command {
	return catalog.Command{Change: &catalog.SetNodeState{Node: node, State: state, Reason: "test"}}
}

func setDisk(disk string, state topology.DiskState) catalog.Command {
	return catalog.Command{Change: &catalog.SetDiskState{Disk: disk, State: state, Reason: "test"}}
}

// move assigns other disks to the slots of a group.
func move(r *shardstest.TestCluster, id topology.GroupID, disks ...string) catalog.Command {
	g := r.State().Topology.Groups()[id-1]
	return catalog.Command{Change: &catalog.SetGroup{
		ID:      id,
		IfIndex: g.Index,
		Tier:    g.Tier,
		Scheme:  g.Scheme,
		Disks:   disks,
	}}
}

// TestHealth checks what the cluster can lose after failures of disks and nodes.
func TestHealth(t *testing.T) {
	for _, c := range []struct {
		name    string
		do      func(r *shardstest.TestCluster) []catalog.Command
		says    string
		classes []Class
	}{
		{"nothing", func(*shardstest.TestCluster) []catalog.Command { return nil },
			"any 2 disks or 2 nodes may be lost", []Class{{2, 2, 5, 150}}},
		{"a node is down", func(*shardstest.TestCluster) []catalog.Command {
			return []catalog.Command{setNode("n3", topology.NodeDown)}
		},
			"any 1 disk or 1 node may be lost", []Class{{1, 2, 5, 150}}},
		{"a node of the parity is down", func(*shardstest.TestCluster) []catalog.Command {
			return []catalog.Command{setNode("n5", topology.NodeDown)}
		},
			"any 1 disk or 1 node may be lost", []Class{{1, 1, 4, 100}, {2, 1, 1, 50}}},
		{"three nodes are down", func(*shardstest.TestCluster) []catalog.Command {
			return []catalog.Command{
				setNode("n1", topology.NodeDown), setNode("n2", topology.NodeDown), setNode("n3", topology.NodeDown),
			}
		}, "ROWS CANNOT BE READ for now: 2 stripes have too many shards on unreachable disks; bring these disks back",
			[]Class{{-1, 2, 5, 150}}},
		{"a disk is lost", func(*shardstest.TestCluster) []catalog.Command {
			return []catalog.Command{setDisk("n4d1", topology.DiskLost)}
		},
			"any 1 disk or 1 node may be lost; 1 shard is being moved or rebuilt, 1 of them from other shards",
			[]Class{{1, 1, 4, 100}, {2, 1, 1, 50}}},
		{"three disks are lost", func(*shardstest.TestCluster) []catalog.Command {
			return []catalog.Command{
				setDisk("n4d1", topology.DiskLost), setDisk("n5d1", topology.DiskLost),
				setDisk("n6d1", topology.DiskLost),
			}
		},
			"ROWS CANNOT BE READ: 1 stripe has lost more shards than can be rebuilt; bring the missing disks back; " +
				"3 shards are being moved or rebuilt, 3 of them from other shards",
			[]Class{{-1, 1, 4, 100}, {2, 1, 1, 50}}},
		{"a dead disk is replaced", func(r *shardstest.TestCluster) []catalog.Command {
			return []catalog.Command{move(r, 1, "n1d1", "n2d1", "n4d1"), setDisk("n3d1", topology.DiskDown)}
		},
			"any 1 disk or 1 node may be lost; 1 shard is being moved or rebuilt, 1 of them from other shards",
			[]Class{{1, 2, 5, 150}}},
		{"a slot moves", func(r *shardstest.TestCluster) []catalog.Command {
			return []catalog.Command{move(r, 1, "n1d1", "n2d1", "n4d1")}
		},
			"any 2 disks or 2 nodes may be lost; 1 shard is being moved or rebuilt", []Class{{2, 2, 5, 150}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := shardstest.New(t, 6, 1)
			r.Stripe(r.Group(copies3, three...), content(1, 50))
			r.Stripe(r.Group(four2, six...), content(2, 10), content(3, 20), content(4, 30), content(5, 40))
			for _, cmd := range c.do(r) {
				r.Apply(cmd)
			}
			h := HealthOf(r.State())
			if h.String() != c.says {
				t.Errorf("got %q; want %q", h, c.says)
			}
			if !slices.Equal(h.Classes, c.classes) {
				t.Errorf("got classes %v; want %v", h.Classes, c.classes)
			}
		})
	}
}

func TestHealthOnDevices(t *testing.T) {
	r := shardstest.New(t, 3, 2)
	r.Stripe(r.Group(four2, "n1d1", "n1d2", "n2d1", "n2d2", "n3d1", "n3d2"),
		content(2, 10), content(3, 20), content(4, 30), content(5, 40))
	devices := map[string]Device{"n1d1": {"n1", "sda"}, "n1d2": {"n1", "sdb"}, "n2d1": {"n2", "sda"}}
	if got, want := HealthOnDevices(r.State(), devices).String(), "any 2 disks or 1 node may be lost"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}

	devices["n2d2"] = devices["n2d1"]
	want := "any 1 disk or 1 node may be lost (the disks on device sda of node n2 count as one)"
	if got := HealthOnDevices(r.State(), devices).String(); got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

// TestHealthOfWork checks kind, disk and size of pending shards, and how much is left on
// the old disk.
func TestHealthOfWork(t *testing.T) {
	r := shardstest.New(t, 6, 1)
	g := r.Group(copies3, three...)
	r.Stripe(g, content(1, 50))
	at := r.Stripe(g, content(2, 70))
	r.Apply(setDisk("n2d1", topology.DiskDraining))
	r.Apply(move(r, g, "n1d1", "n4d1", "n3d1"))
	h := HealthOf(r.State())
	if want := []PendingShards{{"n4d1", Drain, 2, 2, 120}}; !slices.Equal(h.Pending, want) {
		t.Errorf("got %v on its way; want %v", h.Pending, want)
	}
	if got, want := h.Held["n2d1"], (Held{1, 120}); got != want {
		t.Errorf("got %v held by the disk that drains; want %v", got, want)
	}
	r.Apply(catalog.Command{Change: &catalog.PlaceShards{Shards: []topology.ShardAt{{
		Stripe: at.ID,
		Slot:   1,
		Disk:   "n4d1",
	}}}})
	r.Apply(setDisk("n2d1", topology.DiskDown))
	h = HealthOf(r.State())
	if want := []PendingShards{{"n4d1", Rebuild, 1, 1, 50}}; !slices.Equal(h.Pending, want) {
		t.Errorf("got %v on its way; want %v", h.Pending, want)
	}
	if got, want := h.Held["n2d1"], (Held{1, 50}); got != want {
		t.Errorf("got %v held by the disk that drains; want %v", got, want)
	}
	r.Apply(catalog.Command{Change: &catalog.QuarantineShard{Stripe: at.ID - 1, Slot: 1, Reason: "in vain"}})
	h = HealthOf(r.State())
	if len(h.Pending) != 0 || h.Quarantined != 1 || len(h.QuarantinedShards) != 1 ||
		h.QuarantinedShards[0].Disk != "n4d1" || h.QuarantinedShards[0].Reason != "in vain" {
		t.Errorf("got %v on its way and %+v aside; want none and one", h.Pending, h.QuarantinedShards)
	}
}

// TestHealthOfSilentNodes expects that disks of silent nodes count as unreadable.
func TestHealthOfSilentNodes(t *testing.T) {
	r := shardstest.New(t, 6, 1)
	r.Stripe(r.Group(copies3, three...), content(1, 50))
	h := HealthOf(r.State(), "n2", "n3")
	if want := []Class{{0, 1, 1, 50}}; !slices.Equal(h.Classes, want) || h.Spare.Disks != 0 {
		t.Errorf("two of three nodes are silent: %+v, %+v; want %+v and no disk to spare", h.Classes, h.Spare, want)
	}
}

// TestUnplaceable drains a disk although the stripes need all disks.
func TestUnplaceable(t *testing.T) {
	for _, c := range []struct {
		disks string // that are lost or drained, of six
		cmd   catalog.Command
		want  map[string]int
	}{
		{"none", catalog.Command{}, map[string]int{}},
		{"one is lost", setDisk("n2d1", topology.DiskLost), map[string]int{"n2d1": 1}},
		{"one is drained", setDisk("n3d1", topology.DiskDraining), map[string]int{"n3d1": 1}},
		{"one is down, and may come back", setDisk("n3d1", topology.DiskDown), map[string]int{}},
	} {
		r := shardstest.New(t, 6, 1)
		r.Stripe(r.Group(four2, six...), contents()...)
		r.Group(four2, six...) // without stripes: it is removed
		r.Stripe(r.Group(copies3, three...), content(1, 50))
		if c.cmd.Change != nil {
			r.Apply(c.cmd)
		}
		if h := HealthOf(r.State()); !maps.Equal(h.Unplaceable, c.want) {
			t.Errorf("%s: got %v; want %v", c.disks, h.Unplaceable, c.want)
		}
	}
}

// TestHealthAgainstWalk compares the totals of groups with a count of all stripes.
func TestHealthAgainstWalk(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := shardstest.New(t, 6, 2)
		r.Group(copies3, three...)
		r.Group(four2, six...)
		r.Group(tiering.Scheme{Data: 1, Parity: 1}, "n5d2", "n6d2")
		node := rapid.SampledFrom([]string{"n1", "n2", "n3", "n4", "n5", "n6"})
		disk := rapid.Custom(func(t *rapid.T) string {
			return node.Draw(t, "node") + rapid.SampledFrom([]string{"d1", "d2"}).Draw(t, "disk")
		})
		rt.Repeat(map[string]func(*rapid.T){
			"": func(t *rapid.T) { checkHealth(t, r.State()) },
			"stripe": func(t *rapid.T) {
				var data [][]byte
				id := topology.GroupID(rapid.IntRange(1, 3).Draw(t, "group"))
				n := 1
				if id == 2 {
					n = rapid.IntRange(2, 4).Draw(t, "shards")
				}
				for i := range n {
					data = append(data, content(uint64(i), rapid.IntRange(1, 40).Draw(t, "size")))
				}
				if slices.ContainsFunc(r.State().Topology.Groups()[id-1].Slots, func(s topology.Slot) bool {
					d, _ := r.State().Topology.Disk(s.Disk)
					return d.State == topology.DiskLost
				}) {
					t.Skip("it would be refused")
				}
				r.Stripe(id, data...)
			},
			"node": func(t *rapid.T) {
				_ = r.Try(setNode(
					node.Draw(t, "n"),
					rapid.SampledFrom([]topology.NodeState{topology.NodeUp, topology.NodeDown}).Draw(t, "state"),
				))
			},
			"disk": func(t *rapid.T) {
				_ = r.Try(setDisk(
					disk.Draw(t, "d"),
					rapid.SampledFrom([]topology.DiskState{
						topology.DiskUp, topology.DiskDown, topology.DiskDraining, topology.DiskLost,
					}).Draw(t, "state"),
				))
			},
			"move": func(t *rapid.T) {
				id := topology.GroupID(rapid.IntRange(1, 3).Draw(t, "group"))
				disks := slotsOf(r.State().Topology.Groups()[id-1])
				disks[rapid.IntRange(0, len(disks)-1).Draw(t, "slot")] = disk.Draw(t, "to")
				_ = r.Try(move(r, id, disks...))
			},
		})
	})
}

// checkHealth computes the health from every stripe and compares it with HealthOf.
func checkHealth(t *rapid.T, view *catalog.State) {
	silent := rapid.SliceOfNDistinct(
		rapid.SampledFrom(view.Topology.Nodes()), 0, 2, func(n *topology.Node) string { return n.ID },
	).Draw(t, "silent")
	var ids []string
	for _, n := range silent {
		ids = append(ids, n.ID)
	}
	h := HealthOf(view, ids...)
	want := map[int]Class{}
	missing := 0
	away := UnreadableDisks(view, ids...)
	for _, g := range view.Topology.Groups() {
		view.Topology.Stripes(g.ID, 0, func(at topology.Location) bool {
			spare := g.Scheme.Parity
			c := Class{Stripes: 1}
			for i := range g.Slots {
				_, used := at.Shard(g.Scheme, i)
				if used && !slices.ContainsFunc(at.DisksOf(i), func(d string) bool { return !away[d] }) {
					spare--
				}
				missing += btoi(at.Missing.Has(i))
			}
			for _, m := range at.Data {
				c.Bytes += m.Bytes
				c.Rows++
			}
			sum := want[spare]
			want[spare] = Class{spare, sum.Stripes + 1, sum.Rows + c.Rows, sum.Bytes + c.Bytes}
			return true
		})
	}
	got := map[int]Class{}
	for _, c := range h.Classes {
		got[c.Spare] = c
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("got classes %v; want %v", got, want)
	}
	if h.Missing != missing {
		t.Fatalf("got %d missing; want %d", h.Missing, missing)
	}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
