package repair

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// tiersOf returns the tiers of all groups, and whether each of their slots is on a disk of its tier that does not
// leave.
func (c *cluster) tiersOf() (tiers []string, fit bool) {
	fit = true
	for _, g := range c.view.Topology.Groups() {
		tiers = append(tiers, g.Tier)
		for _, s := range g.Slots {
			d, ok := c.view.Topology.Disk(s.Disk)
			fit = fit && ok && d.Tier == g.Tier && !d.Leaves()
		}
	}
	slices.Sort(tiers)
	return slices.Compact(tiers), fit
}

// TestOtherTier: disks get another tier while they have slots. The last disk of a tier leaves its groups to another
// one.
func TestOtherTier(t *testing.T) {
	c := &cluster{t: t, view: catalog.NewState()}
	for _, n := range []string{"n1", "n2", "n3"} {
		c.node(n, "hot", 2)
	}
	c.place()
	set := func(disk, tier string) {
		c.apply(catalog.Command{Change: &catalog.DescribeDisk{Disk: disk, Tier: tier}})
		c.place()
	}
	check := func(when string, want ...string) {
		t.Helper()
		if got, fit := c.tiersOf(); !slices.Equal(got, want) || !fit {
			t.Errorf("%s: the groups are on %v, and all slots on disks of their tier: %v; want %v",
				when, got, fit, want)
		}
	}

	check("at first", "hot")
	set("n1-0", "cold")
	check("one disk is cold", "cold", "hot")
	for _, d := range []string{"n1-1", "n2-0", "n2-1", "n3-0", "n3-1"} {
		set(d, "cold")
	}
	check("all are cold", "cold")
	set("n2-1", "warm")
	c.apply(catalog.Command{Change: &catalog.SetDiskState{
		Disk:   "n2-1",
		State:  topology.DiskDraining,
		Reason: topology.OperatorSaid,
	}})
	c.place()
	check("the only warm disk drains", "cold")
	if class := StorageClassOf(c.view, wire.TableOptions{}); class.Tier != "cold" {
		t.Errorf("rows go to %s", class.Tier)
	}
}

// TestDrainToFasterTier: two of three cold disks are too few for three copies, so the third one drains to the hot
// disks.
func TestDrainToFasterTier(t *testing.T) {
	c := &cluster{t: t, view: catalog.NewState()}
	for _, n := range []string{"n1", "n2", "n3"} {
		c.node(n, "hot", 2)
	}
	for _, d := range []string{"n1-0", "n2-0", "n3-0"} {
		c.apply(catalog.Command{Change: &catalog.DescribeDisk{Disk: d, Tier: "cold"}})
	}
	c.place()
	if tiers, fit := c.tiersOf(); !slices.Equal(tiers, []string{"cold", "hot"}) || !fit {
		t.Fatalf("the groups are on %v, and all slots on disks of their tier: %v", tiers, fit)
	}
	c.apply(catalog.Command{Change: &catalog.SetDiskState{
		Disk:   "n1-0",
		State:  topology.DiskDraining,
		Reason: topology.OperatorSaid,
	}})
	c.place()
	for _, g := range c.view.Topology.Groups() {
		if slices.Contains(slotsOf(g), "n1-0") {
			t.Errorf("group %d of %s on %s still has the disk that drains", g.ID, g.Scheme, g.Tier)
		}
	}
}
