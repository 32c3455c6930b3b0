package topology

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// NewStripe is a stripe being committed. Placed lists, by shard position, the disk on which the shard is durable; an
// empty or missing element means none.
type NewStripe struct {
	Stripe
	Placed []string `json:"placed"`
}

// AdmitStripes rejects new stripes that do not match their placement group's scheme, or that are durable on too few
// disks.
func (top *Topology) AdmitStripes(stripes []NewStripe) error {
	for _, st := range stripes {
		g, ok := top.groups.Get(st.Group)
		if !ok {
			return fault.Errorf(fault.Conflict, "stripe %s: placement group %d does not exist", st.ID, st.Group).
				WithHint("try again")
		}
		parity := g.Scheme.Parity
		if g.Scheme.Copies() {
			parity = 0 // copies are not listed as parity shards
		}
		fits := len(st.Data) <= g.Scheme.Data && (g.Scheme.Copies() || len(st.Data) > 1)
		if !fits || len(st.Parity) != parity || len(st.Placed) > len(g.Slots) {
			return fault.Errorf(fault.Conflict, "stripe %s does not match the scheme %s of group %d",
				st.ID, g.Scheme, st.Group)
		}
		if err := top.checkDurable(g, st); err != nil {
			return err
		}
	}

	return nil
}

// checkDurable rejects a new stripe that is on too few disks. A replicated stripe needs two copies on two nodes, or
// fewer if its placement group has no more. An erasure-coded stripe needs every shard, because the merge inputs are
// dropped.
func (top *Topology) checkDurable(g *groupState, st NewStripe) error {
	durable, nodes := top.durableSlots(g, st)
	want := st.UsedSlots(g.Scheme).Len()
	wantNodes := 1
	if g.Scheme.Copies() {
		want = top.CopiesNeeded(g.ID)
		_, on := top.countSurviving(g)
		wantNodes = min(2, on)
	}

	if failpoint.On(failpoint.AckOneCopy) {
		want = 1
		wantNodes = 1
	}
	if durable.Len() < want || nodes < wantNodes {
		return fault.Errorf(fault.Unavailable, "stripe %s is durable on %s of %s; a commit needs %d disks on %d nodes",
			st.ID, fault.Count(durable.Len(), "disk"), fault.Count(nodes, "node"), want, wantNodes)
	}

	return nil
}

// IsDurable reports whether a stripe is on enough disks of its placement group to be committed.
func (top *Topology) IsDurable(st NewStripe) bool {
	return top.AdmitStripes([]NewStripe{st}) == nil
}

// CopiesNeeded returns how many durable copies, 1 or 2, a segment in a replicated placement group needs before its
// commit.
func (top *Topology) CopiesNeeded(id GroupID) int {
	g, ok := top.groups.Get(id)
	if !ok {
		return 1
	}
	disks, _ := top.countSurviving(g)
	return min(2, max(1, disks))
}

// durableSlots returns the slots (shard positions) at which a new stripe's shard is on its assigned disk, and how many
// nodes these disks span.
func (top *Topology) durableSlots(g *groupState, st NewStripe) (slots Slots, nodes int) {
	on := map[string]bool{}
	used := st.UsedSlots(g.Scheme)
	for i, disk := range st.Placed {
		if disk == "" || !used.Has(i) {
			continue
		}
		isAssigned := disk == g.Slots[i].Disk || disk == g.Slots[i].From
		if !isAssigned || !top.diskHolds(disk) {
			continue
		}
		d, _ := top.disks.Get(disk)
		slots |= slotBit(i)
		on[d.Node] = true
	}
	return slots, len(on)
}

// countSurviving counts a placement group's disks that are not lost, and their nodes.
func (top *Topology) countSurviving(g *groupState) (disks, nodes int) {
	on := map[string]bool{}
	for _, slot := range g.Slots {
		if d, ok := top.disks.Get(slot.Disk); ok && d.State != DiskLost {
			disks++
			on[d.Node] = true
		}
	}
	return disks, len(on)
}

// AddStripes adds a commit's stripes. Shards that did not reach their assigned disks are marked as missing.
func (top Topology) AddStripes(stripes []NewStripe) Topology {
	for _, ns := range stripes {
		g := top.editGroup(ns.Group)
		st := &stripeState{Stripe: ns.Stripe, live: len(ns.Data)}
		g.load.count(st, 1)
		collections.Edit(&top.members).Add(uint32(st.Group), st.ID)
		top.changeStripe(g, st, func(st *stripeState) {
			for i, slot := range g.Slots {
				if !st.UsedSlots(g.Scheme).Has(i) {
					continue
				}
				isDurable := ns.placedOn(i, slot.Disk) && top.diskHolds(slot.Disk)
				if !isDurable && !failpoint.On(failpoint.IgnoreLate) {
					st.missing |= slotBit(i)
				}
				if slot.From != "" && !ns.placedOn(i, slot.From) {
					st.gone |= slotBit(i)
				}
			}
		})
		ids := make([]base.SegmentID, len(ns.Data))
		for i, m := range ns.Data {
			ids[i] = m.Segment
		}
		collections.Edit(&top.shards).SetAll(ids, st.ID)
	}
	return top
}

func (ns NewStripe) placedOn(slot int, disk string) bool {
	return slot < len(ns.Placed) && ns.Placed[slot] == disk
}

// changeStripe replaces a stripe with a changed copy, and updates the missing shard counts of its placement group g, an
// unpublished copy.
func (top *Topology) changeStripe(g *groupState, st *stripeState, change func(*stripeState)) {
	next := *st
	change(&next)
	before := Slots(0)
	if old, ok := top.stripes.Get(st.ID); ok {
		before = old.missing
	}

	g.load.countMissing(before, next.missing)
	next.quarantined = slices.DeleteFunc(slices.Clone(next.quarantined), func(p Quarantined) bool {
		return !next.missing.Has(p.Slot)
	})
	collections.Edit(&top.stripes).Set(next.ID, &next)
	switch {
	case next.missing != 0 && before == 0:
		collections.Edit(&top.incomplete).Set(next.ID, struct{}{})
	case next.missing == 0 && before != 0:
		collections.Edit(&top.incomplete).Delete(next.ID)
	}
}

// editGroup replaces a placement group with a copy that may be changed until readers can see the new catalog state.
func (top *Topology) editGroup(id GroupID) *groupState {
	g, _ := top.groups.Get(id)
	next := *g
	next.Slots = slices.Clone(g.Slots)
	next.load.Missing = slices.Clone(g.load.Missing)
	collections.Edit(&top.groups).Set(id, &next)
	return &next
}
