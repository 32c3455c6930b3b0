package topology

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/tiering"
)

// ShardFile identifies a file on a disk: a segment, or a parity shard of the stripe ID.
type ShardFile struct {
	ID     base.SegmentID
	Parity int // parity shard number, from 0; -1: the file is the segment itself
}

// SegmentFile returns the shard file that holds a segment itself, as opposed to parity.
func SegmentFile(id base.SegmentID) ShardFile { return ShardFile{id, -1} }

// FileOf returns the stripe's file at a shard position (slot), for a placement group with the given scheme.
func (s *Stripe) FileOf(scheme tiering.Scheme, slot int) ShardFile {
	switch {
	case scheme.Copies():
		return SegmentFile(s.ID)
	case slot < len(s.Data):
		return SegmentFile(s.Data[slot].Segment)
	}
	return ShardFile{s.ID, slot - scheme.Data}
}

// String returns the file name: "0000000a-0000002f.seg" for a segment, "0000000a-0000002f.p0" for
// the first parity shard.
func (f ShardFile) String() string {
	if f.Parity < 0 {
		return f.ID.String() + ".seg"
	}
	return f.ID.String() + ".p" + strconv.Itoa(f.Parity)
}

// ParseShardFile parses a shard file name, the inverse of ShardFile.String.
func ParseShardFile(name string) (ShardFile, error) {
	id, kind, _ := strings.Cut(name, ".")
	f := ShardFile{Parity: -1}
	var err error
	f.ID, err = base.ParseSegmentID(id)
	if err != nil {
		return f, fmt.Errorf("%q is not the name of a shard", name)
	}
	if digits, parity := strings.CutPrefix(kind, "p"); parity {
		f.Parity, err = strconv.Atoi(digits)
	}
	if err != nil || f.String() != name {
		return f, fmt.Errorf("%q is not the name of a shard", name)
	}
	return f, nil
}

// Location describes where the shards of a stripe are.
type Location struct {
	*Stripe           // shared, not to be changed
	Group       Group // its slots are shared, too
	Slot        int   // the slot of the requested segment
	Missing     Slots // shards that are not on the slot's Disk
	Gone        Slots // shards that are not on the slot's old disk (From)
	Quarantined []Quarantined
}

// Lost returns the stripe's slots (shard positions) whose shard is on no disk.
func (l *Location) Lost() Slots {
	lost := l.Missing
	for i, slot := range l.Group.Slots {
		if slot.From != "" && !l.Gone.Has(i) {
			lost &^= slotBit(i)
		}
	}
	return lost
}

// DisksOf returns the disks that have the stripe's shard at a position (slot), in order of preference. It is empty if
// the shard is lost.
func (l *Location) DisksOf(slot int) []string {
	var disks []string
	s := l.Group.Slots[slot]
	if !l.Missing.Has(slot) {
		disks = append(disks, s.Disk)
	}
	if s.From != "" && !l.Gone.Has(slot) {
		disks = append(disks, s.From)
	}
	return disks
}

// Unread returns the stripe's slots (shard positions) whose shard is on no readable disk.
func (l *Location) Unread(readable func(disk string) bool) (slots Slots) {
	used := l.UsedSlots(l.Group.Scheme)
	for i := range l.Group.Slots {
		if used.Has(i) && !slices.ContainsFunc(l.DisksOf(i), readable) {
			slots |= slotBit(i)
		}
	}
	return slots
}

// DataIndex returns the index, among the stripe's data shards, of the segment that was passed to Locate.
func (l *Location) DataIndex() int {
	if l.Group.Scheme.Copies() {
		return 0
	}
	return l.Slot
}

// DataCopies returns the disk locations of all copies of the segment that was passed to Locate.
func (l *Location) DataCopies() []ShardAt {
	slots := []int{l.Slot}
	if l.Group.Scheme.Copies() {
		slots = nil
		for i := range l.Group.Slots {
			slots = append(slots, i)
		}
	}
	var all []ShardAt
	for _, slot := range slots {
		for _, disk := range l.DisksOf(slot) {
			all = append(all, ShardAt{Stripe: l.ID, Slot: slot, Disk: disk})
		}
	}
	return all
}

// Spare returns how many more shards the stripe can lose. A negative number means that rows are unreadable.
func (l *Location) Spare() int { return l.Group.Scheme.Parity - l.Lost().Len() }

// Locate returns a segment's stripe and disks. It also finds expired segments, as long as their stripe has other live
// segments.
func (top *Topology) Locate(id base.SegmentID) (Location, bool) {
	at, ok := top.shards.Get(id)
	if !ok {
		return Location{}, false
	}
	st, ok := top.stripes.Get(at)
	if !ok {
		return Location{}, false
	}
	return top.location(st, max(0, st.slotOf(id))), true
}

// LocateOn returns the location of a segment in a stripe outside of all placement groups. disks has the disk of each
// shard, or "" for a missing shard.
func (s *Stripe) LocateOn(scheme tiering.Scheme, disks []string, id base.SegmentID) Location {
	at := Location{Stripe: s, Group: Group{Scheme: scheme}, Slot: s.slotOf(id)}
	for i, disk := range disks {
		at.Group.Slots = append(at.Group.Slots, Slot{Disk: disk})
		if disk == "" {
			at.Missing |= slotBit(i)
		}
	}
	return at
}

func (top *Topology) location(st *stripeState, slot int) Location {
	g, _ := top.groups.Get(st.Group)
	return Location{
		Stripe:      &st.Stripe,
		Group:       g.Group,
		Slot:        slot,
		Missing:     st.missing,
		Gone:        st.gone,
		Quarantined: st.quarantined,
	}
}

// HasFile reports whether a segment or deletion file is in a stripe, which may be garbage.
func (top *Topology) HasFile(id base.SegmentID) bool {
	_, ok := top.shards.Get(id)
	return ok
}

// BytesOf returns the size of a segment or deletion file, if it is on the cluster's disks.
func (top *Topology) BytesOf(id base.SegmentID) (bytes int64, onDisk bool) {
	at, _ := top.shards.Get(id)
	if st, ok := top.stripes.Get(at); ok {
		for _, shard := range st.Data {
			if shard.Segment == id {
				return shard.Bytes, true
			}
		}
	}
	return 0, false
}

// Incomplete calls f for every stripe with missing shards, ordered by id, until f returns false.
func (top *Topology) Incomplete(f func(Location) bool) {
	top.incomplete.Scan(func(id base.SegmentID, _ struct{}) bool {
		st, _ := top.stripes.Get(id)
		return f(top.location(st, 0))
	})
}

// IncompleteDisks yields the disk of each slot with missing shards.
func (top *Topology) IncompleteDisks(yield func(string) bool) {
	if top.incomplete.Len() == 0 {
		return
	}
	for _, g := range top.groups.Scan {
		for i, slot := range g.Slots {
			if g.load.Missing[i] > 0 && !yield(slot.Disk) {
				return
			}
		}
	}
}

// StripeCount returns the number of stripes that are not garbage.
func (top *Topology) StripeCount() int { return top.stripes.Len() }

// Stripes calls f for every stripe of a placement group, ordered by id and starting at from, until f returns false.
func (top *Topology) Stripes(id GroupID, from base.SegmentID, f func(Location) bool) {
	for id := range top.members.From(uint32(id), from) {
		if st, _ := top.stripes.Get(id); !f(top.location(st, 0)) {
			return
		}
	}
}

// Verdict tells a node whether to keep or delete a file on a disk.
type Verdict int

// Garbage collection decisions for a shard file on a disk; see State.Verdict.
const (
	Keep  Verdict = iota // the shard is needed on this disk
	Trash                // the shard is not needed and never will be
	Wait                 // the shard may be needed later, or the catalog cannot know
)

// Verdict decides about a file of a stripe, or of garbage. Other files are not known. recovering means that the catalog
// was recovered recently.
func (top *Topology) Verdict(disk string, f ShardFile, recovering bool) (_ Verdict, isKnown bool) {
	at := f.ID
	if f.Parity < 0 {
		at, _ = top.shards.Get(f.ID)
	}
	if st, ok := top.stripes.Get(at); ok {
		return top.shardVerdict(disk, st, f, recovering), true
	}
	if top.garbage.Contains(at) {
		return Trash, true
	}
	return Wait, false
}

// shardVerdict decides whether to keep a shard file of a stripe that is in use. A shard on the wrong disk may still be
// needed: an evicted disk can return with shards that were not rebuilt yet, or a catalog recovery may have lost a move
// between disks. So the file stays until the stripe is complete on readable disks, and until all nodes had time to
// report missing shards after a recovery.
func (top *Topology) shardVerdict(disk string, st *stripeState, f ShardFile, recovering bool) Verdict {
	g, _ := top.groups.Get(st.Group)
	for i, slot := range g.Slots {
		if slot.Disk != disk && slot.From != disk {
			continue
		}
		if st.UsedSlots(g.Scheme).Has(i) && st.FileOf(g.Scheme, i) == f {
			return Keep
		}
	}
	if at := top.location(st, 0); at.Missing != 0 || at.Unread(top.Readable) != 0 || recovering {
		return Wait
	}
	return Trash
}
