package catalog

import (
	"iter"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

func init() { register(&PlaceShards{}, &MissShards{}, &QuarantineShard{}, &ReadmitShards{}) }

// ShardAt identifies a shard by its stripe and position, and names the disk that has it.
type ShardAt struct {
	Stripe SegmentID `json:"stripe"`
	Slot   int       `json:"slot"`
	Disk   string    `json:"disk"`
}

// PlaceShards records that rebuilt or moved shards are durable on their assigned disks, and were read back.
type PlaceShards struct {
	Shards []ShardAt `json:"shards"`
}

func (*PlaceShards) kind() changeKind { return changeKind{"place_shards", routine | onFollower} }

func (*PlaceShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

// apply marks shards as present on their assigned disks. It ignores shards whose disk has changed since, or whose
// stripe is gone.
func (c *PlaceShards) apply(s *State) (Result, error) {
	for _, m := range c.Shards {
		st, g := s.Topology.shardAt(m)
		if st == nil || !st.missing.Has(m.Slot) {
			continue
		}
		if g.Slots[m.Slot].Disk != m.Disk || !s.Topology.diskHolds(m.Disk) {
			continue
		}
		g = s.Topology.editGroup(g.ID)
		s.Topology.changeStripe(g, st, func(st *stripeState) { st.missing &^= slotBit(m.Slot) })
		s.Topology.finishMove(g, m.Slot)
	}
	return Result{}, nil
}

// MissShards reports shards as damaged or missing on a disk.
type MissShards struct {
	Shards []ShardAt `json:"shards"`
}

func (*MissShards) kind() changeKind { return changeKind{"miss_shards", routine | onFollower} }

func (*MissShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *MissShards) apply(s *State) (Result, error) {
	for _, m := range c.Shards {
		st, g := s.Topology.shardAt(m)
		if st == nil {
			continue
		}
		g = s.Topology.editGroup(g.ID)
		s.Topology.changeStripe(g, st, func(st *stripeState) {
			switch m.Disk {
			case g.Slots[m.Slot].Disk:
				st.missing |= slotBit(m.Slot)
			case g.Slots[m.Slot].From:
				st.gone |= slotBit(m.Slot)
			}
		})
	}

	return Result{}, nil
}

// QuarantineShard stops further attempts to rebuild a shard whose rebuild has failed.
type QuarantineShard struct {
	Stripe SegmentID `json:"stripe"`
	Slot   int       `json:"slot"`
	Reason string    `json:"reason"`
}

func (*QuarantineShard) kind() changeKind { return changeKind{"quarantine_shard", onFollower} }

func (*QuarantineShard) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *QuarantineShard) apply(s *State) (Result, error) {
	st, ok := s.Topology.stripes.Get(c.Stripe)
	isValidSlot := 0 <= c.Slot && c.Slot < maxWidth
	if !ok || !isValidSlot || !st.missing.Has(c.Slot) {
		return Result{}, fault.Errorf(fault.Conflict, "shard %d of stripe %s is not missing", c.Slot, c.Stripe)
	}
	reason := c.Reason
	if len(reason) > base.MaxKeyBytes {
		reason = strings.ToValidUTF8(reason[:base.MaxKeyBytes], "")
	}
	next := *st
	isSameSlot := func(q Quarantined) bool { return q.Slot == c.Slot }
	next.quarantined = slices.DeleteFunc(slices.Clone(st.quarantined), isSameSlot)
	next.quarantined = append(next.quarantined, Quarantined{Slot: c.Slot, Reason: reason, Since: s.time})
	collections.Edit(&s.Topology.stripes).Set(next.ID, &next)
	return Result{}, nil
}

// ReadmitShards ends the quarantine of all shards whose rebuild has failed, so that it is tried again.
type ReadmitShards struct{}

func (*ReadmitShards) kind() changeKind { return changeKind{"readmit_shards", onFollower} }

func (*ReadmitShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (*ReadmitShards) apply(s *State) (Result, error) {
	s.Topology.readmitIncomplete()
	return Result{}, nil
}

// shardAt returns a shard's stripe and placement group, or nil if it does not exist.
func (top *Topology) shardAt(m ShardAt) (*stripeState, *groupState) {
	st, ok := top.stripes.Get(m.Stripe)
	isValidSlot := 0 <= m.Slot && m.Slot < maxWidth
	if !ok || !isValidSlot || m.Disk == "" {
		return nil, nil
	}
	g, _ := top.groups.Get(st.Group)
	if !st.usedSlots(g.Scheme).Has(m.Slot) {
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
func (top *Topology) endQuarantine(stripes iter.Seq[SegmentID]) {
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
