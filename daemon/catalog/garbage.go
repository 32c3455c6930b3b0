package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&ForgetShards{}) }

// ForgetShards removes shards from the garbage list, after their files were moved to the trash.
type ForgetShards struct {
	Shards []GarbageShards `json:"shards"`
}

func (*ForgetShards) kind() kind { return kind{"forget_shards", onFollower | onFullDisk} }

func (*ForgetShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

// apply removes trashed files from the garbage list. Unknown ids are ignored, because an
// interrupted sweep is repeated.
func (c *ForgetShards) apply(s *State) (Result, error) {
	for _, m := range c.Shards {
		s.forget(m.Stripe, m.Slots)
	}
	return Result{}, nil
}

// GarbageShards are shards of a stripe that no version refers to.
type GarbageShards struct {
	Stripe SegmentID `json:"stripe"`
	Slots  Slots     `json:"slots"`
}

// release removes the last reference to a segment. If no segment of its stripe has references, the
// stripe becomes garbage. replaced says whether newer segments have its rows.
func (s *State) release(id SegmentID, replaced bool) {
	edit(&s.copies).Delete(id)
	edit(&s.wanted).Delete(id)
	at, onDisks := s.shards.Get(id)
	if !onDisks { // it is archived
		return
	}
	old, _ := s.stripes.Get(at)
	if old.live > 1 {
		next := *old
		next.live--
		edit(&s.stripes).Set(at, &next)
		return
	}

	g := s.editGroup(old.Group)
	s.change(g, old, func(st *stripe) {
		st.missing = 0
		st.gone = 0
	})

	g.stripes.Delete(at)
	g.bytes -= old.slotBytes()
	g.data -= old.dataBytes()
	edit(&s.stripes).Delete(at)
	for i := range g.Slots {
		s.finishMove(g, i)
	}

	edit(&s.garbage).Set(at, &garbageStripe{old.Stripe, old.used(g.Scheme), replaced})
	s.forget(at, s.lostSlots(g))
}

// lostSlots returns the slots of a group on lost disks, where no file needs to be deleted.
func (s *State) lostSlots(g *group) Slots {
	var lost Slots
	for i, slot := range g.Slots {
		if !s.diskHolds(slot.Disk) {
			lost |= slotBit(i)
		}
	}
	return lost
}

func (s *State) forget(id SegmentID, slots Slots) {
	d, ok := s.garbage.Get(id)
	if !ok {
		return
	}
	left := *d
	left.slots &^= slots
	if left.slots != 0 {
		edit(&s.garbage).Set(id, &left)
		return
	}
	edit(&s.garbage).Delete(id)
	for _, m := range left.Data {
		edit(&s.shards).Delete(m.Segment)
	}
}

// dropGarbageOn removes the garbage on a lost disk from the list.
func (s *State) dropGarbageOn(disk string) {
	for _, d := range s.garbage.Values() {
		g, ok := s.groups.Get(d.Group)
		if !ok {
			continue
		}
		for i, slot := range g.Slots {
			if slot.Disk == disk {
				s.forget(d.ID, slotBit(i))
			}
		}
	}
}

// HasGarbage reports whether files of deleted stripes may still be on the disks of a group.
func (s *State) HasGarbage(id GroupID) bool {
	return slices.ContainsFunc(s.garbage.Values(), func(d *garbageStripe) bool { return d.Group == id })
}

// GarbageStripe is a stripe that no version refers to, with the slots whose files may still exist.
type GarbageStripe struct {
	*Stripe
	Group    Group
	Slots    Slots
	Replaced bool // its rows are in newer segments, because retention has dropped old versions
}

// Garbage returns the stripes that no version refers to and whose files may still exist, ordered by
// id.
func (s *State) Garbage() []GarbageStripe {
	all := make([]GarbageStripe, 0, s.garbage.Len())
	for _, d := range s.garbage.Values() {
		g, _ := s.groups.Get(d.Group)
		all = append(all, GarbageStripe{&d.Stripe, g.Group, d.slots, d.replaced})
	}
	return all
}
