package topology

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// GarbageShards identifies shards of a stripe that no table version references.
type GarbageShards struct {
	Stripe base.SegmentID `json:"stripe"`
	Slots  Slots          `json:"slots"`
}

// ForgetShards removes trashed shards from the list of files to delete. Unknown ids are ignored, because an interrupted
// sweep is repeated.
func (top Topology) ForgetShards(shards []GarbageShards) Topology {
	for _, m := range shards {
		top.forgetGarbage(m.Stripe, m.Slots)
	}
	return top
}

// Release removes the last references to segments. A stripe becomes garbage when none of its segments has references.
// replaced says whether newer segments have their rows.
func (top Topology) Release(ids []base.SegmentID, replaced bool) Topology {
	for _, id := range ids {
		top.release(id, replaced)
	}
	return top
}

func (top *Topology) release(id base.SegmentID, replaced bool) {
	at, onDisks := top.shards.Get(id)
	if !onDisks { // it is archived
		return
	}
	old, _ := top.stripes.Get(at)
	if old.live > 1 {
		next := *old
		next.live--
		collections.Edit(&top.stripes).Set(at, &next)
		return
	}

	g := top.editGroup(old.Group)
	top.changeStripe(g, old, func(st *stripeState) {
		st.missing = 0
		st.gone = 0
	})

	collections.Edit(&top.members).Remove(uint32(old.Group), old.ID)
	g.load.count(old, -1)
	collections.Edit(&top.stripes).Delete(at)
	for i := range g.Slots {
		top.finishMove(g, i)
	}

	collections.Edit(&top.garbage).Set(at, &garbageStripe{old.Stripe, old.UsedSlots(g.Scheme), replaced})
	top.forgetGarbage(at, top.lostSlots(g))
}

// lostSlots returns a placement group's slots (shard positions) on lost disks, where no file needs to be deleted.
func (top *Topology) lostSlots(g *groupState) Slots {
	var lost Slots
	for i, slot := range g.Slots {
		if !top.diskHolds(slot.Disk) {
			lost |= slotBit(i)
		}
	}
	return lost
}

func (top *Topology) forgetGarbage(id base.SegmentID, slots Slots) {
	d, ok := top.garbage.Get(id)
	if !ok {
		return
	}
	left := *d
	left.slots &^= slots
	if left.slots != 0 {
		collections.Edit(&top.garbage).Set(id, &left)
		return
	}
	collections.Edit(&top.garbage).Delete(id)
	for _, m := range left.Data {
		collections.Edit(&top.shards).Delete(m.Segment)
	}
}

// dropGarbageOn removes a lost disk's shards from the list of files to delete.
func (top *Topology) dropGarbageOn(disk string) {
	for _, d := range top.garbage.Values() {
		g, ok := top.groups.Get(d.Group)
		if !ok {
			continue
		}
		for i, slot := range g.Slots {
			if slot.Disk == disk {
				top.forgetGarbage(d.ID, slotBit(i))
			}
		}
	}
}

// GarbageCount returns the number of stripes that are garbage.
func (top *Topology) GarbageCount() int { return top.garbage.Len() }

// HasGarbage reports whether files of deleted stripes may still be on a placement group's disks.
func (top *Topology) HasGarbage(id GroupID) bool {
	return slices.ContainsFunc(top.garbage.Values(), func(d *garbageStripe) bool { return d.Group == id })
}

// GarbageStripe is a stripe that no table version refers to, with the slots (shard positions) whose files may still
// exist.
type GarbageStripe struct {
	*Stripe
	Group    Group
	Slots    Slots
	Replaced bool // its rows are in newer segments, because retention has dropped old versions
}

// Garbage returns the stripes that no table version refers to and whose files may still exist, ordered by id.
func (top *Topology) Garbage() []GarbageStripe {
	all := make([]GarbageStripe, 0, top.garbage.Len())
	for _, d := range top.garbage.Values() {
		g, _ := top.groups.Get(d.Group)
		all = append(all, GarbageStripe{&d.Stripe, g.Group, d.slots, d.replaced})
	}
	return all
}
