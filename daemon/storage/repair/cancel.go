package repair

import "github.com/tarnlake/tarn/daemon/catalog"

// cancelMoves gives slots back to their old disk if the new one has failed or is away: it may
// never come back, and the other slots of the group wait for the move. Nothing is lost with
// that, because the old disk keeps its shards until all have moved. A slot that an operator has
// given to a replacement waits for it.
func (p *planner) cancelMoves() {
	for _, g := range p.groups {
		for slot, s := range g.Slots {
			if s.From != "" && p.isAway(s.Disk) && !p.isReplacement(s) && p.canReturn(g, slot) {
				p.assign(g, slot, s.From)
			}
		}
	}
}

// isAway reports whether a disk accepts no shards until somebody repairs or restarts something.
func (p *planner) isAway(disk string) bool {
	d, ok := p.view.Disk(disk)
	if !ok || d.State == catalog.DiskDown || d.State == catalog.DiskSuspect {
		return true
	}
	n, ok := p.view.Node(d.Node)
	return !ok || n.State != catalog.NodeUp
}

func (p *planner) isReplacement(s catalog.Slot) bool {
	from, ok := p.view.Disk(s.From)
	return ok && from.ReplacedBy == s.Disk
}

// canReturn reports whether the old disk of a slot is there, and whether all stripes survive
// that the slot returns to it: those that were written meanwhile may have their shard only on
// the new disk.
func (p *planner) canReturn(g catalog.Group, slot int) bool {
	if !p.view.Readable(g.Slots[slot].From) {
		return false
	}
	safe := true
	p.view.Stripes(g.ID, 0, func(at catalog.Location) bool {
		safe = !at.Gone.Has(slot) || at.Missing.Has(slot) || at.Spare() > 0
		return safe
	})
	return safe
}
