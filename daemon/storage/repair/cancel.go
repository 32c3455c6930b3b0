package repair

import "github.com/tarnlake/tarn/daemon/catalog/topology"

// cancelMoves cancels a placement group's shard moves whose destination disk has failed or is down: it may never
// return, and the group's other moves wait meanwhile. No data is lost, because the old disk keeps its shards until all
// have moved. A move to a replacement disk that an operator has chosen is not canceled.
func (p *placementPlanner) cancelMoves() {
	for _, g := range p.groups {
		for slot, s := range g.Slots {
			isStalled := s.From != "" && p.isAway(s.Disk)
			if isStalled && !p.isReplacement(s) && p.canReturn(g, slot) {
				p.assign(g, slot, s.From)
			}
		}
	}
}

// isAway reports whether a disk has failed or is down, and so accepts no shards until an operator acts.
func (p *placementPlanner) isAway(disk string) bool {
	d, ok := p.view.Topology.Disk(disk)
	if !ok || d.State == topology.DiskDown || d.State == topology.DiskSuspect {
		return true
	}
	n, ok := p.view.Topology.Node(d.Node)
	return !ok || n.State != topology.NodeUp
}

func (p *placementPlanner) isReplacement(s topology.Slot) bool {
	from, ok := p.view.Topology.Disk(s.From)
	return ok && from.ReplacedBy == s.Disk
}

// canReturn reports whether the move of a placement group's slot (shard position) can be canceled: the old disk is
// readable, and no stripe loses data. Stripes that were written during the move may have their shard only on the new
// disk.
func (p *placementPlanner) canReturn(g topology.Group, slot int) bool {
	if !p.view.Topology.Readable(g.Slots[slot].From) {
		return false
	}
	safe := true
	p.view.Topology.Stripes(g.ID, 0, func(at topology.Location) bool {
		safe = !at.Gone.Has(slot) || at.Missing.Has(slot) || at.Spare() > 0
		return safe
	})
	return safe
}
