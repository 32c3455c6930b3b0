package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// minZones is the smallest number of zones in which none has a majority of the voters.
const minZones = 3

// votersByZone counts the voters of each zone that has a node. As in placement, the nodes without a zone form one.
func (f Facts) votersByZone() map[string]int {
	voters := map[string]int{}
	for _, n := range f.Nodes {
		if f.isVoter(n) {
			voters[n.Zone]++
		} else if n.State != topology.NodeLost {
			voters[n.Zone] += 0
		}
	}
	return voters
}

// zones returns the problems of a cluster that has several zones, but does not survive the failure of each. They are
// about its layout: the consequences of failed nodes and disks are other problems.
func (f Facts) zones() (all []wire.Problem) {
	voters := f.votersByZone()
	if len(voters) < 2 {
		return nil
	}

	next := "join nodes until each zone has about as many nodes, and disks of each tier: tarn cluster token create"
	if len(voters) < minZones {
		next = "join a node in a third zone: tarn cluster token create; " +
			"or accept the risk, and start all nodes without --zone"
	}
	warn := func(text string) {
		all = append(all, wire.Problem{Code: ZoneRisk, Level: wire.LevelWarning, Text: text, Next: next})
	}

	total := f.votes().Voters
	for _, zone := range slices.Sorted(maps.Keys(voters)) {
		if total > 0 && total-voters[zone] <= total/2 {
			warn(fmt.Sprintf("zone %q has %d of %d voters: if it fails, reads and writes stop",
				zone, voters[zone], total))
		}
	}
	if f.Shards.Stripes > 0 && f.Shards.Spare.Zones == 0 && f.hasAllShards() {
		warn("some rows have too many shards in one zone: if it fails, they cannot be read")
	}
	return all
}

func (f Facts) hasAllShards() bool {
	isAway := func(d *topology.Disk) bool {
		_, reported := f.report(d)
		return !reported || d.State == topology.DiskDown
	}
	return f.Shards.Missing == 0 && !slices.ContainsFunc(f.Disks, isAway)
}
