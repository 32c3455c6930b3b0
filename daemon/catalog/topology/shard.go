package topology

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// ShardAt identifies a shard by its stripe and position, and names the disk that has it.
type ShardAt struct {
	Stripe base.SegmentID `json:"stripe"`
	Slot   int            `json:"slot"`
	Disk   string         `json:"disk"`
}

// PlaceShards marks shards as present on their assigned disks. It ignores shards whose disk has changed since, or whose
// stripe is gone.
func (top Topology) PlaceShards(shards []ShardAt) Topology {
	for _, m := range shards {
		st, g := top.shardAt(m)
		if st == nil || !st.missing.Has(m.Slot) {
			continue
		}
		if g.Slots[m.Slot].Disk != m.Disk || !top.diskHolds(m.Disk) {
			continue
		}
		g = top.editGroup(g.ID)
		top.changeStripe(g, st, func(st *stripeState) { st.missing &^= slotBit(m.Slot) })
		top.finishMove(g, m.Slot)
	}
	return top
}

// MissShards marks shards as damaged or missing on their disks.
func (top Topology) MissShards(shards []ShardAt) Topology {
	for _, m := range shards {
		st, g := top.shardAt(m)
		if st == nil {
			continue
		}
		g = top.editGroup(g.ID)
		top.changeStripe(g, st, func(st *stripeState) {
			switch m.Disk {
			case g.Slots[m.Slot].Disk:
				st.missing |= slotBit(m.Slot)
			case g.Slots[m.Slot].From:
				st.gone |= slotBit(m.Slot)
			}
		})
	}

	return top
}

// QuarantineShard stops further attempts to rebuild a missing shard.
func (top Topology) QuarantineShard(stripe base.SegmentID, slot int, reason string, now time.Time) (Topology, error) {
	st, ok := top.stripes.Get(stripe)
	isValidSlot := 0 <= slot && slot < maxWidth
	if !ok || !isValidSlot || !st.missing.Has(slot) {
		return top, fault.Errorf(fault.Conflict, "shard %d of stripe %s is not missing", slot, stripe)
	}
	if len(reason) > base.MaxKeyBytes {
		reason = strings.ToValidUTF8(reason[:base.MaxKeyBytes], "")
	}
	next := *st
	isSameSlot := func(q Quarantined) bool { return q.Slot == slot }
	next.quarantined = slices.DeleteFunc(slices.Clone(st.quarantined), isSameSlot)
	next.quarantined = append(next.quarantined, Quarantined{Slot: slot, Reason: reason, Since: now})
	collections.Edit(&top.stripes).Set(next.ID, &next)
	return top, nil
}

// ReadmitShards ends the quarantine of all shards.
func (top Topology) ReadmitShards() Topology {
	top.readmitIncomplete()
	return top
}

// shardAt returns a shard's stripe and placement group, or nil if it does not exist.
func (top *Topology) shardAt(m ShardAt) (*stripeState, *groupState) {
	st, ok := top.stripes.Get(m.Stripe)
	isValidSlot := 0 <= m.Slot && m.Slot < maxWidth
	if !ok || !isValidSlot || m.Disk == "" {
		return nil, nil
	}
	g, _ := top.groups.Get(st.Group)
	if !st.UsedSlots(g.Scheme).Has(m.Slot) {
		return nil, nil
	}
	return st, g
}

// readmit is endQuarantine for the stripes of a placement group.
func (top *Topology) readmit(g *groupState) {
	if slices.Max(g.load.Missing) > 0 {
		top.endQuarantine(top.members.From(uint32(g.ID), 0))
	}
}

// endQuarantine ends the quarantine of shards whose rebuild has failed, so that it is tried again.
func (top *Topology) endQuarantine(stripes iter.Seq[base.SegmentID]) {
	for id := range stripes {
		if st, _ := top.stripes.Get(id); len(st.quarantined) > 0 {
			next := *st
			next.quarantined = nil
			collections.Edit(&top.stripes).Set(id, &next)
		}
	}
}

// readmitIncomplete is endQuarantine for all stripes. It visits only stripes with missing shards.
func (top *Topology) readmitIncomplete() { top.endQuarantine(slices.Values(top.incomplete.Keys())) }
