package repair

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
)

func replaceBy(disk, by string) catalog.Command {
	return catalog.Command{Change: &catalog.ReplaceDisk{Disk: disk, By: topology.DiskFacts{ID: by}}}
}

// place plans and executes until nothing more is planned, and returns how many slots got
// another disk.
func place(t *testing.T, r *shardstest.TestCluster, nodes ...string) (moved int) {
	t.Helper()
	for range 100 {
		plan, err := PlanPlacement(r.State(), 2, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, cmd := range plan {
			if set, ok := cmd.Change.(*catalog.SetGroup); ok && set.IfIndex != 0 {
				moved++
			}
			r.Apply(cmd)
		}
		done := 0
		for _, node := range nodes {
			placed, err := bench(r, node).Pass(t.Context(), r.State())
			if err != nil {
				t.Fatal(err)
			}
			done += placed
		}
		if len(plan) == 0 && done == 0 {
			return moved
		}
	}
	t.Fatal("it does not come to an end")
	return 0
}

// TestReplace expects that a replaced disk gives each slot to its replacement, once,
// whether it is up, down or lost.
func TestReplace(t *testing.T) {
	for name, before := range map[string]catalog.Command{
		"up":   setDisk("n1d1", topology.DiskUp),
		"down": setDisk("n1d1", topology.DiskDown),
		"lost": setDisk("n1d1", topology.DiskLost),
	} {
		t.Run(name, func(t *testing.T) {
			r := shardstest.New(t, 4, 1)
			for i := range 5 {
				r.Stripe(r.Group(copies3, three...), content(uint64(i), 100+i))
			}
			if name != "up" {
				r.Wipe("n1d1")
			}
			r.Apply(before)
			r.Apply(replaceBy("n1d1", "n4d1"))
			if got := place(t, r, "n1", "n2", "n3", "n4"); name != "lost" && got < 5 {
				t.Errorf("%d slots moved; want those of 5 groups", got)
			}
			for _, g := range r.State().Topology.Groups()[:5] {
				got := slotsOf(g)
				want := []string{"n4d1", "n2d1", "n3d1"}
				if !slices.Equal(got, want) || movingSlots(g) > 0 {
					t.Errorf("group %d is on %v; want %v", g.ID, g.Slots, want)
				}
			}
			h := HealthOf(r.State())
			if h.Missing != 0 || h.Held["n1d1"] != (Held{}) || h.Classes[0].Spare != 2 {
				t.Errorf("got %+v; want all of it whole and nothing on the old disk", h)
			}
			r.Apply(catalog.Command{Change: &catalog.RemoveDisk{Disk: "n1d1"}})
		})
	}
}

// TestUnsuitableReplacement expects other disks for the slots if the replacement is
// unsuitable or lost, and the end of the replacement if the old disk is used again.
func TestUnsuitableReplacement(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	r.Stripe(r.Group(copies3, three...), content(1, 100))
	r.Apply(replaceBy("n1d1", "n2d1")) // which has a slot already
	place(t, r, "n1", "n2", "n3", "n4")
	if got := slotsOf(r.State().Topology.Groups()[0]); got[0] != "n4d1" {
		t.Errorf("the group is on %v; want the other disk in the place of n1d1", got)
	}
	r.Apply(setDisk("n1d1", topology.DiskUp))
	if d, _ := r.State().Topology.Disk("n1d1"); d.ReplacedBy != "" || d.State != topology.DiskUp {
		t.Errorf("got %+v; want a disk that is up and stays", d)
	}
	for _, c := range []catalog.ReplaceDisk{
		{Disk: "n1d1", By: topology.DiskFacts{ID: "n1d1"}},
		{Disk: "n1d1", By: topology.DiskFacts{ID: "n9d1"}},
		{Disk: "n9d1", By: topology.DiskFacts{ID: "n1d1"}},
		{Disk: "n1d1", By: topology.DiskFacts{ID: "new", Tier: "cold"}, Node: "n1"},
		{Disk: "n1d1", By: topology.DiskFacts{ID: "new", Tier: "hot"}, Node: "n9"},
		{Disk: "n1d1", By: topology.DiskFacts{ID: "n2d1", Tier: "hot"}, Node: "n1"},
		{Disk: "n1d1", By: topology.DiskFacts{}, Node: "n1"},
	} {
		if err := r.Try(catalog.Command{Change: &c}); err == nil {
			t.Errorf("%+v was taken", c)
		}
	}
	r.Apply(setDisk("n4d1", topology.DiskLost))
	if err := r.Try(replaceBy("n1d1", "n4d1")); err == nil {
		t.Error("a lost disk may replace another")
	}
}

// TestReplacedDiskComesBack expects that a replaced disk is read when it returns, but
// gets no new shards.
func TestReplacedDiskComesBack(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	r.Stripe(r.Group(copies3, three...), content(1, 100))
	r.Apply(setDisk("n1d1", topology.DiskDown))
	r.Apply(replaceBy("n1d1", "n4d1"))
	r.Apply(catalog.Command{Change: &catalog.RegisterNode{
		Node:    "n1",
		Name:    "n1",
		Address: "n1:1",
		Disks:   []topology.DiskFacts{{ID: "n1d1", Tier: "hot", Bytes: 1 << 40}},
	}})
	if d, _ := r.State().Topology.Disk("n1d1"); d.State != topology.DiskDraining || d.ReplacedBy != "n4d1" {
		t.Errorf("got %+v; want it to drain", d)
	}
}

// TestDrainSurvivesFailure expects that a disk stays draining when it fails, is lost with
// its node and returns, until an operator uses it again.
func TestDrainSurvivesFailure(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	start := func(node string, disks ...topology.DiskFacts) {
		r.Apply(catalog.Command{Change: &catalog.RegisterNode{
			Node:      node,
			Name:      node,
			Address:   node + ":1",
			Protocols: protocols.BuildProtocols(),
			Disks:     disks,
		}})
	}
	disk := func(id string) topology.DiskFacts { return topology.DiskFacts{ID: id, Tier: "hot", Bytes: 1 << 40} }
	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		start(node, disk(node+"d1"))
	}
	is := func(when string, want topology.DiskState, leaves bool) {
		t.Helper()
		if d, _ := r.State().Topology.Disk("n1d1"); d.State != want || d.Leaves() != leaves {
			t.Errorf("%s: it is %s and leaves: %v; want %s, %v", when, d.State, d.Leaves(), want, leaves)
		}
	}
	r.Apply(setDisk("n1d1", topology.DiskDraining))
	r.Apply(setDisk("n1d1", topology.DiskDown))
	is("it has failed", topology.DiskDown, true)
	start("n1")
	is("its node has started without it", topology.DiskDown, true)
	start("n1", disk("n1d1"))
	is("it is back", topology.DiskDraining, true)
	r.Apply(setNode("n1", topology.NodeLost))
	start("n1", disk("n1d1"))
	is("its node was lost and is back", topology.DiskDraining, true)
	r.Apply(setDisk("n1d1", topology.DiskUp))
	start("n1", disk("n1d1"))
	is("it is used again", topology.DiskUp, false)
}
