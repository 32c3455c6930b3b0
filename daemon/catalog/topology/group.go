package topology

import (
	"iter"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// GroupChange describes a placement group as it should be. IfIndex is its Group.Index, or 0 for a new group.
type GroupChange struct {
	ID      GroupID        `json:"id"`
	IfIndex uint64         `json:"if_index,omitempty"`
	Tier    string         `json:"tier"`
	Scheme  tiering.Scheme `json:"scheme"`
	Disks   []string       `json:"disks"` // the disk of each slot
}

// SetGroup creates a placement group, or changes its disks, at a Raft index. Shards count as missing on a new disk
// until they were copied there.
func (top Topology) SetGroup(c GroupChange, index uint64) (Topology, error) {
	old, exists := top.groups.Get(c.ID)
	if err := top.checkGroup(c, old); err != nil {
		return top, err
	}

	var g *groupState
	if exists {
		g = top.editGroup(c.ID)
	} else {
		g = &groupState{Group: Group{ID: c.ID, Tier: c.Tier}}
		collections.Edit(&top.groups).Set(g.ID, g)
	}

	g.Tier = c.Tier
	g.Scheme = c.Scheme
	g.Index = index
	for i, disk := range c.Disks {
		switch {
		case i == len(g.Slots):
			g.Slots = append(g.Slots, Slot{Disk: disk})
			g.load.Missing = append(g.load.Missing, 0)
			top.markSlotMissing(g, i)
		case disk == g.Slots[i].From:
			top.revertSlot(g, i)
		case disk != g.Slots[i].Disk:
			top.moveSlot(g, i, disk)
		}
	}

	top.readmit(g)
	return top, nil
}

// RemoveGroup removes an empty placement group, if its last change was at the Raft index ifIndex. A later commit that
// has already chosen this group is rejected.
func (top Topology) RemoveGroup(id GroupID, ifIndex uint64) (Topology, error) {
	g, ok := top.groups.Get(id)
	if !ok || g.Index != ifIndex {
		return top, fault.Errorf(fault.Conflict, "placement group %d has changed since catalog index %d", id, ifIndex)
	}
	if g.load.Stripes > 0 || top.HasGarbage(id) {
		return top, fault.Errorf(fault.Conflict, "placement group %d cannot be removed: it still has stripes", id)
	}
	collections.Edit(&top.groups).Delete(id)
	return top, nil
}

// checkGroup validates a placement group's scheme and disks. old is nil for a new group.
func (top *Topology) checkGroup(c GroupChange, old *groupState) error {
	if err := checkScheme(c.Scheme); err != nil {
		return err
	}
	switch {
	case c.ID == 0 || len(c.Disks) != c.Scheme.Width():
		return fault.Errorf(fault.InvalidArgument, "placement group %d has scheme %s but %d disks",
			c.ID, c.Scheme, len(c.Disks))
	case (old == nil) != (c.IfIndex == 0), old != nil && old.Index != c.IfIndex:
		return fault.Errorf(fault.Conflict, "placement group %d has changed since catalog index %d", c.ID, c.IfIndex)
	case old != nil && !isSchemeGrowth(old.Scheme, c.Scheme):
		return fault.Errorf(fault.InvalidArgument, "placement group %d cannot change its scheme from %s to %s",
			c.ID, old.Scheme, c.Scheme)
	}
	return top.checkSlots(c, old)
}

func (top *Topology) checkSlots(c GroupChange, old *groupState) error {
	seen := map[string]bool{}
	for i, id := range c.Disks {
		if seen[id] {
			return fault.Errorf(fault.InvalidArgument, "placement group %d has disk %s twice", c.ID, id)
		}
		if id == "" { // "" would match the From of a slot that is not moving
			return fault.Errorf(fault.InvalidArgument, "slot %d of placement group %d has no disk", i, c.ID)
		}
		seen[id] = true

		hadSlot := old != nil && i < len(old.Slots)
		if hadSlot && (id == old.Slots[i].Disk || id == old.Slots[i].From) {
			continue
		}
		if d, ok := top.disks.Get(id); !ok || d.State != DiskUp || d.Tier != c.Tier {
			return fault.Errorf(fault.Conflict,
				"placement group %d: disk %s does not exist, is not up or is not in tier %s", c.ID, id, c.Tier)
		}
		if hadSlot && old.Slots[i].From != "" {
			return fault.Errorf(fault.Conflict, "placement group %d: slot %d is still moving from disk %s",
				c.ID, i, old.Slots[i].From)
		}
		if old != nil && old.usesDisk(id) {
			return fault.Errorf(fault.Conflict, "placement group %d: disk %s already has another slot", c.ID, id)
		}
	}

	return nil
}

// WithPlacement takes the nodes and disks from a newer topology, and the placement groups of some new stripes.
func (top Topology) WithPlacement(newer *Topology, stripes []NewStripe) Topology {
	top.nodes = newer.nodes
	top.disks = newer.disks
	for _, st := range stripes {
		now, exists := newer.groups.Get(st.Group)
		old, isKnown := top.groups.Get(st.Group)
		if !exists || (isKnown && slices.Equal(old.Slots, now.Slots)) {
			continue
		}
		g := &groupState{Group: now.Group}
		if isKnown {
			g.load = old.load
		}
		oldSlots := len(g.load.Missing)
		newSlots := max(0, len(g.Slots)-oldSlots)
		g.load.Missing = append(slices.Clone(g.load.Missing), make([]int, newSlots)...)
		collections.Edit(&top.groups).Set(g.ID, g)
		for i := oldSlots; i < len(g.Slots); i++ {
			top.markSlotMissing(g, i)
		}
	}
	return top
}

// isSchemeGrowth reports whether a placement group can change its scheme in place: only the number of copies can
// increase.
func isSchemeGrowth(from, to tiering.Scheme) bool {
	addsCopies := from.Data == 1 && to.Data == 1 && to.Parity > from.Parity
	return from == to || addsCopies
}

func checkScheme(sc tiering.Scheme) error {
	if err := sc.Check(); err != nil {
		return base.Invalid(err)
	}
	return nil
}

// moveSlot assigns a placement group's slot (shard position) to another disk. The old disk keeps its shards until all
// have moved.
func (top *Topology) moveSlot(g *groupState, i int, disk string) {
	old := g.Slots[i].Disk
	g.Slots[i] = Slot{Disk: disk}
	if top.diskHolds(old) {
		g.Slots[i].From = old
	}
	top.eachStripe(g, i, func(st *stripeState) {
		if g.Slots[i].From != "" {
			st.gone |= st.missing & slotBit(i)
		}
		st.missing |= slotBit(i)
	})
	top.finishMove(g, i)
}

// revertSlot cancels the move of a placement group's slot (shard position), and assigns it to its old disk again.
func (top *Topology) revertSlot(g *groupState, i int) {
	g.Slots[i] = Slot{Disk: g.Slots[i].From}
	top.eachStripe(g, i, func(st *stripeState) {
		st.missing = (st.missing &^ slotBit(i)) | (st.gone & slotBit(i))
		st.gone &^= slotBit(i)
	})
}

// markSlotMissing marks shard i of every stripe in a placement group as missing.
func (top *Topology) markSlotMissing(g *groupState, i int) {
	top.eachStripe(g, i, func(st *stripeState) { st.missing |= slotBit(i) })
}

// endMove forgets the old disk of a placement group's moving slot (shard position), because that disk is lost or no
// longer needed.
func (top *Topology) endMove(g *groupState, i int) {
	g.Slots[i].From = ""
	top.eachStripe(g, i, func(st *stripeState) { st.gone &^= slotBit(i) })
}

// finishMove completes the move of a placement group's slot (shard position) if the new disk has all its shards.
func (top *Topology) finishMove(g *groupState, i int) {
	if g.load.Missing[i] == 0 && g.Slots[i].From != "" {
		top.endMove(g, i)
	}
}

// eachStripe applies change to every stripe of a placement group that has a shard at the position slot.
func (top *Topology) eachStripe(g *groupState, slot int, change func(*stripeState)) {
	for id := range top.members.From(uint32(g.ID), 0) {
		if st, _ := top.stripes.Get(id); st.UsedSlots(g.Scheme).Has(slot) {
			top.changeStripe(g, st, change)
		}
	}
}

// markDiskMissing marks all shards on a lost disk as missing. Moves of shards to that disk are canceled.
func (top *Topology) markDiskMissing(id string) {
	if failpoint.On(failpoint.KeepLostDisk) {
		return
	}

	for _, old := range top.groupsOn(id) {
		g := top.editGroup(old.ID)
		for i, slot := range g.Slots {
			switch {
			case slot.From == id:
				top.endMove(g, i)
			case slot.Disk == id && slot.From != "":
				top.revertSlot(g, i)
			case slot.Disk == id:
				top.markSlotMissing(g, i)
			}
		}
	}

	top.dropGarbageOn(id)
}

// groupsOn returns the placement groups that use a disk, or are still moving shards off it.
func (top *Topology) groupsOn(disk string) []*groupState {
	var on []*groupState
	for _, g := range top.groups.Values() {
		if g.usesDisk(disk) {
			on = append(on, g)
		}
	}
	return on
}

func (g *groupState) usesDisk(disk string) bool {
	return slices.ContainsFunc(g.Slots, func(s Slot) bool { return s.Disk == disk || s.From == disk })
}

// Groups returns all placement groups, ordered by id. Do not change their disk lists (Slots), which are shared.
func (top *Topology) Groups() []Group {
	return slices.AppendSeq(make([]Group, 0, top.groups.Len()), top.GroupsFrom(0))
}

// GroupsFrom iterates over the placement groups with an id of at least first, ordered by id. Do not change their disk
// lists.
func (top *Topology) GroupsFrom(first GroupID) iter.Seq[Group] {
	return func(yield func(Group) bool) {
		for _, g := range top.groups.From(first) {
			if !yield(g.Group) {
				return
			}
		}
	}
}

// Group returns a placement group. Do not change its disk list (Slots), which is shared.
func (top *Topology) Group(id GroupID) (Group, bool) {
	g, ok := top.groups.Get(id)
	if !ok {
		return Group{}, false
	}
	return g.Group, true
}

// GroupLoad returns a placement group's stripe count, its bytes per disk, and the number of missing shards at each
// shard position.
func (top *Topology) GroupLoad(id GroupID) (stripes int, bytes int64, missing []int) {
	g, ok := top.groups.Get(id)
	if !ok {
		return 0, 0, nil
	}
	return g.load.Stripes, g.load.Bytes, slices.Clone(g.load.Missing)
}

// GroupData returns the bytes of all segments in a placement group, without copies and parity.
func (top *Topology) GroupData(id GroupID) int64 {
	g, ok := top.groups.Get(id)
	if !ok {
		return 0
	}
	return g.load.Data
}
