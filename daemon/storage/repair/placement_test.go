package repair

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// cluster is a state to which commands are applied.
type cluster struct {
	t    *testing.T
	view *catalog.State
	fill func(disk string) tiering.Fill
}

func (c *cluster) apply(cmd catalog.Command) {
	c.t.Helper()
	next, r := c.view.Apply(cmd.ByNode(), c.view.Index()+1)
	if r.Err != nil {
		c.t.Fatal(r.Err)
	}
	c.view = next
}

func (c *cluster) node(name, tier string, disks int) {
	c.t.Helper()
	reg := &catalog.RegisterNode{Node: name, Name: name, Protocols: protocols.BuildProtocols()}
	for i := range disks {
		reg.Disks = append(reg.Disks, topology.DiskFacts{ID: fmt.Sprint(name, "-", i), Tier: tier, Bytes: 1 << 40})
	}
	c.apply(catalog.Command{Change: reg})
}

// place executes plans until there is nothing left to do.
func (c *cluster) place() {
	c.t.Helper()
	for range 50 {
		plan, err := PlanPlacement(c.view, 16, c.fill)
		if err != nil {
			c.t.Fatal(err)
		}
		if len(plan) == 0 {
			return
		}
		for _, cmd := range plan {
			c.apply(cmd)
		}
	}
	c.t.Fatal("plans do not end")
}

// schemes counts the groups of a tier by their scheme.
func (c *cluster) schemes(tier string) map[tiering.Scheme]int {
	all := map[tiering.Scheme]int{}
	for _, g := range c.view.Topology.Groups() {
		if g.Tier == tier {
			all[g.Scheme]++
		}
	}
	return all
}

// TestPlacementOfMerged expects groups for fresh and for merged segments that fit the
// cluster, and the removal of empty groups with an outdated scheme.
func TestPlacementOfMerged(t *testing.T) {
	c := &cluster{t: t, view: catalog.NewState()}
	for _, step := range []struct {
		disks  int
		merged tiering.Scheme
	}{
		{3, tiering.Scheme{Data: 1, Parity: 2}},
		{4, tiering.Scheme{Data: 2, Parity: 2}},
		{5, tiering.Scheme{Data: 3, Parity: 2}},
		{6, tiering.Scheme{Data: 4, Parity: 2}},
		{8, tiering.Scheme{Data: 4, Parity: 2}},
	} {
		c.node("n", "hot", step.disks)
		c.place()
		got := c.schemes("hot")
		copies := tiering.Scheme{Data: 1, Parity: 2}
		if got[copies] == 0 || got[step.merged] == 0 || len(got) > 2 || (step.merged != copies && len(got) != 2) {
			t.Errorf("%d disks: groups of %v; want %s and %s", step.disks, got, copies, step.merged)
		}
		if want := StorageClassOf(c.view, wire.TableOptions{}).Scheme; want != step.merged {
			t.Errorf("%d disks: merged segments are to be kept as %s; want %s", step.disks, want, step.merged)
		}
	}
}

// TestPlacementOfTables expects additional groups for a table with its own scheme, as
// long as there are enough disks.
func TestPlacementOfTables(t *testing.T) {
	c := &cluster{t: t, view: catalog.NewState()}
	c.node("n", "hot", 8)
	own := wire.TableOptions{Scheme: "6+2"}
	c.apply(catalog.Command{Change: &catalog.CreateTable{CreateTable: wire.CreateTable{
		Name:    "t",
		Fields:  []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
		Options: own,
	}}})
	usual := tiering.Scheme{Data: 4, Parity: 2}
	asked := tiering.Scheme{Data: 6, Parity: 2}
	check := func(when string, scheme tiering.Scheme, groups bool) {
		t.Helper()
		c.place()
		got := c.schemes("hot")
		if got[usual] == 0 || got[asked] > 0 != groups {
			t.Errorf("%s: groups of %v; want of %v: %v", when, got, asked, groups)
		}
		if got := StorageClassOf(c.view, own).Scheme; got != scheme {
			t.Errorf("%s: got %v; want %v", when, got, scheme)
		}
	}
	check("with eight disks", asked, true)
	if err := CheckStorageClass(c.view, own); err != nil {
		t.Error(err)
	}
	if err := CheckStorageClass(c.view, wire.TableOptions{Scheme: "10+4"}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("14 shards for 8 disks: got %v", err)
	}
	c.apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n-2", State: topology.DiskDraining}})
	check("with one of them drained", usual, false)
	c.apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n-2", State: topology.DiskUp}})
	check("with eight again", asked, true)
	c.apply(catalog.Command{Change: &catalog.AlterTable{Name: "t", Options: &wire.TableOptions{Scheme: wire.Auto}}})
	check("not asked for any more", asked, false)
}

// TestPlacementDrained expects that a draining disk leaves all its groups, even if the
// remaining disks are too few for the old scheme.
func TestPlacementDrained(t *testing.T) {
	c := &cluster{t: t, view: catalog.NewState()}
	c.node("n", "hot", 4)
	c.place()
	c.apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n-2", State: topology.DiskDraining}})
	c.place()
	for _, g := range c.view.Topology.Groups() {
		for _, slot := range g.Slots {
			if slot.Disk == "n-2" || slot.From == "n-2" {
				t.Errorf("group %+v is still on the disk", g)
			}
		}
	}
}

// TestPlacementTiers expects separate groups with unique ids for each tier.
func TestPlacementTiers(t *testing.T) {
	c := &cluster{t: t, view: catalog.NewState()}
	c.node("a", "hot", 2)
	c.node("b", "warm", 6)
	c.place()
	for tier, n := range map[string]int{"hot": 1, "warm": 2} {
		if got := c.schemes(tier); len(got) != n {
			t.Errorf("tier %s: groups of %v", tier, got)
		}
	}
}

// TestGroupLocations expects fresh segments on the fastest disks that are as safe as any,
// and merged ones on the tier of their table if it is as safe.
func TestGroupLocations(t *testing.T) {
	c := &cluster{t: t, view: catalog.NewState()}
	check := func(when string, fresh []string, cold shards.StorageClass) {
		t.Helper()
		c.place()
		if got := shards.IngestTiers(c.view); !slices.Equal(got, fresh) {
			t.Errorf("%s: fresh segments go to %v; want %v", when, got, fresh)
		}
		if got := StorageClassOf(c.view, wire.TableOptions{Tier: "cold"}); got != cold {
			t.Errorf("%s: merged ones that are to be cold go to %v; want %v", when, got, cold)
		}
		if err := CheckStorageClass(c.view, wire.TableOptions{Tier: "cold"}); (err == nil) != (cold.Tier == "cold") {
			t.Errorf("%s: a table that is to be cold: got %v", when, err)
		}
	}
	check("without disks", []string{"hot"}, shards.StorageClass{Tier: "hot", Scheme: tiering.Scheme{Data: 1}})
	c.node("a", "warm", 6)
	check("with warm ones", []string{"warm"}, shards.StorageClass{
		Tier:   "warm",
		Scheme: tiering.Scheme{Data: 4, Parity: 2},
	})
	c.node("b", "hot", 1)
	check("with a single hot one", []string{"warm"}, shards.StorageClass{
		Tier:   "warm",
		Scheme: tiering.Scheme{Data: 4, Parity: 2},
	})
	c.node("b", "hot", 4)
	check("with several hot ones", []string{"hot", "warm"}, shards.StorageClass{
		Tier:   "hot",
		Scheme: tiering.Scheme{Data: 2, Parity: 2},
	})
	c.node("c", "cold", 5)
	check("with cold ones", []string{"hot", "warm", "cold"}, shards.StorageClass{
		Tier:   "cold",
		Scheme: tiering.Scheme{Data: 3, Parity: 2},
	})
	c.node("d", "hot", 1)
	check("with hot ones on two nodes", []string{"hot"}, shards.StorageClass{
		Tier:   "hot",
		Scheme: tiering.Scheme{Data: 1, Parity: 1},
	})
	c.apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "d-0", State: topology.DiskLost}})
	check("with one of them lost", []string{"hot", "warm", "cold"}, shards.StorageClass{
		Tier:   "cold",
		Scheme: tiering.Scheme{Data: 3, Parity: 2},
	})
}

// TestPlacementFromAnywhere starts with random slots, as after failures. The catalog
// accepts every plan, and the plans come to an end.
func TestPlacementFromAnywhere(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		c := &cluster{t: t, view: catalog.NewState()}
		var disks []string
		for n := range 3 {
			c.node(fmt.Sprint("n", n), "hot", 2)
			disks = append(disks, fmt.Sprintf("n%d-0", n), fmt.Sprintf("n%d-1", n))
		}
		c.place()
		for _, g := range c.view.Topology.Groups() {
			rng.Shuffle(len(disks), func(i, k int) { disks[i], disks[k] = disks[k], disks[i] })
			if g.Scheme.Copies() && !slices.ContainsFunc(disks[:3], func(d string) bool {
				return slices.ContainsFunc(g.Slots, func(s topology.Slot) bool { return s.Disk == d })
			}) {
				c.apply(catalog.Command{Change: &catalog.SetGroup{
					ID:      g.ID,
					IfIndex: g.Index,
					Tier:    g.Tier,
					Scheme:  g.Scheme,
					Disks:   slices.Clone(disks[:3]),
				}})
			}
		}
		c.place()
	}
}

// TestPlacementHeedsFill expects that a full disk gets only slots of leaving disks, and a
// fuller one none.
func TestPlacementHeedsFill(t *testing.T) {
	fills := map[string]tiering.Fill{}
	c := &cluster{t: t, view: catalog.NewState(), fill: func(disk string) tiering.Fill { return fills[disk] }}
	c.node("n", "hot", 3)
	c.place()
	c.node("n", "hot", 4)
	fills["n-3"] = tiering.FillNoGroups
	c.place()
	if got := c.on("n-3"); got != 0 {
		t.Errorf("a disk that takes no groups has %d slots; want 0", got)
	}
	fills["n-3"] = tiering.FillNoRepair
	c.apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n-1", State: topology.DiskLost}})
	c.place()
	if got := c.on("n-3"); got != 0 {
		t.Errorf("a disk that takes no repair has %d slots of a lost one; want 0", got)
	}
	fills["n-3"] = tiering.FillNoMerges
	c.place()
	if lost, got := c.on("n-1"), c.on("n-3"); lost != 0 || got == 0 {
		t.Errorf("%d slots are left on the lost disk and %d went to the one with room for repair; want 0, and some",
			lost, got)
	}
}

// on counts the slots of a disk.
func (c *cluster) on(disk string) (n int) {
	for _, g := range c.view.Topology.Groups() {
		for _, s := range g.Slots {
			if s.Disk == disk {
				n++
			}
		}
	}
	return n
}

// TestLostSlotsFirst expects new disks for all slots of a lost disk at once, although the
// maximum number of slots is already moving.
func TestLostSlotsFirst(t *testing.T) {
	r := shardstest.New(t, 7, 1)
	plan := func() {
		t.Helper()
		plan, err := PlanPlacement(r.State(), 16, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, cmd := range plan {
			r.Apply(cmd)
		}
	}
	moving := func() (n int) {
		for _, g := range r.State().Topology.Groups() {
			n += movingSlots(g)
		}
		return n
	}
	plan()
	for _, g := range r.State().Topology.Groups() { // without a stripe a slot has moved at once
		if g.Scheme.Copies() {
			r.Stripe(g.ID, []byte("abc"))
		}
	}
	r.Apply(setDisk("n1d1", topology.DiskDraining))
	plan()
	if got := moving(); got != 16 {
		t.Fatalf("%d slots move; want as many as may", got)
	}
	r.Apply(setDisk("n2d1", topology.DiskLost))
	if got := HealthOf(r.State()).Held["n2d1"].Slots; got <= 16 {
		t.Fatalf("the lost disk has %d slots; want more than may move", got)
	}
	plan()
	if got := HealthOf(r.State()).Held["n2d1"].Slots; got != 0 {
		t.Errorf("%d slots are still on the lost disk; want none", got)
	}
	if got := moving(); got > 16 {
		t.Errorf("%d slots move; want no more than may", got)
	}
}

// TestMoveToADeadNode expects another disk for a slot at once if the node or the disk that it moves
// to fails, whatever has arrived there, and no change of the other slots.
func TestMoveToADeadNode(t *testing.T) {
	for name, fails := range map[string]func(disk string) catalog.Command{
		"node": func(disk string) catalog.Command { return setNode(disk[:2], topology.NodeDown) },
		"disk": func(disk string) catalog.Command { return setDisk(disk, topology.DiskSuspect) },
	} {
		r := shardstest.New(t, 5, 1)
		g := r.Group(copies3, three...)
		first := r.Stripe(g, content(1, 100))
		r.Stripe(g, content(2, 100))
		r.Apply(setDisk("n1d1", topology.DiskDraining))
		plan := func() topology.Group {
			t.Helper()
			cmds, err := PlanPlacement(r.State(), 16, nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, cmd := range cmds {
				r.Apply(cmd)
			}
			now, _ := r.State().Topology.Group(g)
			return now
		}
		to := plan().Slots[0]
		if to.From != "n1d1" {
			t.Fatalf("%s: slot 0 is %+v; want it on its way from the disk that drains", name, to)
		}
		r.Apply(catalog.Command{Change: &catalog.PlaceShards{Shards: []topology.ShardAt{{
			Stripe: first.ID,
			Slot:   0,
			Disk:   to.Disk,
		}}}})

		r.Apply(fails(to.Disk))
		if now := plan(); now.Slots[0] != (topology.Slot{Disk: "n1d1"}) {
			t.Errorf("%s: slot 0 is %+v; want it back on its old disk", name, now.Slots[0])
		}
		now := plan()
		if now.Slots[0].Disk == to.Disk || now.Slots[0].From != "n1d1" || now.Slots[1].Disk != "n2d1" ||
			now.Slots[2].Disk != "n3d1" {
			t.Errorf("%s: the slots are %+v; want the first one on its way to another disk than %s",
				name, now.Slots, to.Disk)
		}
		if h := HealthOf(r.State()); h.Lost != 0 {
			t.Errorf("%s: %d shards are lost; want none", name, h.Lost)
		}
	}
}

// TestMoveThatMustGoOn expects that a slot stays on its way to a dead node if that may have the
// only shard of a stripe, or if an operator has chosen it.
func TestMoveThatMustGoOn(t *testing.T) {
	copies2 := tiering.Scheme{Data: 1, Parity: 1}
	r := shardstest.New(t, 4, 1)
	g := r.Group(copies2, "n1d1", "n2d1")
	r.Stripe(g, content(1, 100))
	r.Apply(setDisk("n1d1", topology.DiskDraining))
	r.Apply(move(r, g, "n3d1", "n2d1"))
	written := r.Stripe(g, content(2, 100)) // on the new disk only
	miss(r, written, "n2d1")
	r.Apply(setNode("n3", topology.NodeDown))
	if p, err := newPlacementPlanner(r.State(), "hot", nil); err != nil || p.canReturn(p.groups[0], 0) {
		t.Errorf("%v: the slot returns; want it to wait for the last shard of stripe %s", err, written.ID)
	}

	r = shardstest.New(t, 4, 1)
	r.Stripe(r.Group(copies3, three...), content(1, 100))
	r.Apply(replaceBy("n1d1", "n4d1"))
	place(t, r) // without rebuilding anything
	r.Apply(setNode("n4", topology.NodeDown))
	place(t, r)
	if now := r.State().Topology.Groups()[0].Slots[0]; now != (topology.Slot{Disk: "n4d1", From: "n1d1"}) {
		t.Errorf("slot 0 is %+v; want it to wait for the replacement", now)
	}
}

// TestBlockedMoves has the maximum number of slots moving to a disk that accepts nothing.
// Slots of a draining disk still move.
func TestBlockedMoves(t *testing.T) {
	r := shardstest.New(t, 7, 1)
	full := ""
	fill := func(disk string) tiering.Fill {
		if disk == full {
			return tiering.FillNoRepair
		}
		return tiering.FillOpen
	}
	plan := func() {
		t.Helper()
		plan, err := PlanPlacement(r.State(), 16, fill)
		if err != nil {
			t.Fatal(err)
		}
		for _, cmd := range plan {
			r.Apply(cmd)
		}
	}
	moving := func(is func(s topology.Slot) bool) (n int) {
		for _, g := range r.State().Topology.Groups() {
			for _, s := range g.Slots {
				if s.From != "" && is(s) {
					n++
				}
			}
		}
		return n
	}
	toFull := func(s topology.Slot) bool { return s.Disk == "n7d1" }
	r.Apply(setDisk("n7d1", topology.DiskDraining)) // so that it is empty
	plan()
	for _, g := range r.State().Topology.Groups() {
		if g.Scheme.Copies() {
			r.Stripe(g.ID, []byte("abc"))
		}
	}
	r.Apply(setDisk("n7d1", topology.DiskUp))
	r.Apply(catalog.Command{Change: &catalog.ReplaceDisk{
		Disk: "n1d1",
		By:   topology.DiskFacts{ID: "n7d1", Tier: "hot", Bytes: 1 << 40},
	}})
	plan()
	if got := moving(toFull); got != 16 {
		t.Fatalf("%d slots are on their way to the new disk; want as many as may", got)
	}
	full = "n7d1"
	r.Apply(setDisk("n2d1", topology.DiskDraining))
	plan()
	if got := moving(func(s topology.Slot) bool { return s.From == "n2d1" }); got == 0 {
		t.Error("nothing moves off the disk that is drained")
	}
	if got := moving(toFull); got != 16 {
		t.Errorf("%d slots are on their way to the full disk; want no more than before", got)
	}
}

// TestLessSafe expects old stripes to be written again only if they survive the loss of fewer nodes
// than fresh rows and new stripes.
func TestLessSafe(t *testing.T) {
	scheme := func(text string) tiering.Scheme {
		s, err := tiering.ParseScheme(text)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for _, c := range []struct {
		nodes, disks int
		old          string
		want         bool
	}{
		{5, 2, "4+2", true},  // two shards on a node, and 3+2 has one
		{5, 2, "3+2", false}, // it is the default
		{4, 2, "3+2", false}, // no scheme survives two nodes
		{6, 1, "3+2", false}, // as safe as 4+2, and only larger
		{12, 1, "4+2", false},
		{2, 6, "4+2", true}, // of a node that was alone
		{1, 6, "2+2", false},
	} {
		c2 := &cluster{t: t, view: catalog.NewState()}
		for n := range c.nodes {
			c2.node(fmt.Sprint("n", n), "hot", c.disks)
		}
		merged := StorageClassOf(c2.view, wire.TableOptions{}).Scheme
		if got := LessSafe(c2.view, "hot", scheme(c.old), merged); got != c.want {
			t.Errorf("%s beside %s on %d nodes of %d disks: %v; want %v", c.old, merged, c.nodes, c.disks, got, c.want)
		}
	}
}
