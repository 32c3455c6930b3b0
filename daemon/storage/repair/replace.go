package repair

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// moveToReplacements plans up to most shard moves from disks that an operator is replacing to their replacement disks,
// and returns the unused part of the limit. Further moves wait for a later plan.
func (p *placementPlanner) moveToReplacements(most int) (left int) {
	for i, g := range p.groups {
		if g.Slots == nil || p.isMoving(g) {
			continue
		}
		disks := slotsOf(g)
		moves := 0
		for slot := range disks {
			if by := p.replacement(g, slot, disks); by != "" {
				disks[slot] = by
				moves++
			}
		}
		if moves == 0 {
			continue
		}
		p.groups[i].Slots = nil // excludes the group from the rest of this plan
		if moves <= most {
			most -= moves
			p.changed = append(p.changed, catalog.SetGroup{
				ID:      g.ID,
				IfIndex: g.Index,
				Tier:    g.Tier,
				Scheme:  g.Scheme,
				Disks:   disks,
			})
		}
	}

	return most
}

// replacement returns the disk that an operator has named to replace a placement group's disk at position slot, or ""
// if there is none or it is unsuitable. disks lists the group's disks in shard order.
func (p *placementPlanner) replacement(g topology.Group, slot int, disks []string) string {
	old, ok := p.view.Topology.Disk(disks[slot])
	if !ok || old.ReplacedBy == "" || slices.Contains(disks, old.ReplacedBy) {
		return ""
	}
	by, ok := p.view.Topology.Disk(old.ReplacedBy)
	if !ok || !p.writable[by.ID] || by.ReplacedBy != "" || by.Tier != g.Tier {
		return ""
	}
	n, _ := p.view.Topology.Node(by.Node)
	if n.State != topology.NodeUp || p.reducesSafety(by, old, disks) {
		return ""
	}
	return by.ID
}

// reducesSafety reports whether replacing disk old with disk by would put more of a placement group's shards in one
// node or zone.
func (p *placementPlanner) reducesSafety(by, old *topology.Disk, disks []string) bool {
	if by.Node == old.Node {
		return false
	}

	to, _ := p.view.Topology.Node(by.Node)
	from, known := p.view.Topology.Node(old.Node)
	for _, other := range disks {
		d, ok := p.view.Topology.Disk(other)
		if !ok || other == old.ID || d.State == topology.DiskLost {
			continue
		}
		n, _ := p.view.Topology.Node(d.Node)
		staysInZone := known && from.Zone == to.Zone
		sameZone := to.Zone != "" && n.Zone == to.Zone && !staysInZone
		if d.Node == by.Node || sameZone {
			return true
		}
	}

	return false
}
