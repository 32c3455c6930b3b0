package topology

import (
	"fmt"
	"reflect"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// Check checks all stripes, and the maps and counts that are derived from them. isLive reports whether a segment has
// not been released. It reads all manifests.
func (top *Topology) Check(isLive func(base.SegmentID) bool) error {
	var stripes, incomplete, shards int
	for _, g := range top.groups.Values() {
		load := groupLoad{Missing: make([]int, len(g.Slots))}
		for id := range top.members.From(uint32(g.ID), 0) {
			st, ok := top.stripes.Get(id)
			isMember := ok && st.ID == id && st.Group == g.ID
			if !isMember || !top.isValidStripe(&st.Stripe, st.live, isLive) || !top.hasValidShards(g, st) {
				return fmt.Errorf("stripe %s of group %d is invalid", id, g.ID)
			}
			load.count(st, 1)
			load.countMissing(0, st.missing)
			incomplete += base.Btoi(st.missing != 0)
			shards += len(st.Data)
		}
		stripes += load.Stripes
		if !reflect.DeepEqual(load, g.load) {
			return fmt.Errorf("placement group %d counts %+v, but has %+v", g.ID, g.load, load)
		}
	}

	for _, d := range top.garbage.Values() {
		g, _ := top.groups.Get(d.Group)
		if !top.isValidStripe(&d.Stripe, 0, isLive) || d.slots == 0 || d.slots&^d.UsedSlots(g.Scheme) != 0 {
			return fmt.Errorf("garbage stripe %s is invalid", d.ID)
		}
		shards += len(d.Data)
	}

	hasAllStripes := stripes == top.stripes.Len() && stripes == top.members.Len()
	if !hasAllStripes || incomplete != top.incomplete.Len() || shards != top.shards.Len() {
		return fmt.Errorf("the catalog lists more than the %d stripes of its placement groups", stripes)
	}
	return nil
}

// isValidStripe reports whether a stripe matches its placement group, and has the given number of live segments.
func (top *Topology) isValidStripe(st *Stripe, live int, isLive func(base.SegmentID) bool) bool {
	g, ok := top.groups.Get(st.Group)
	startsWithOwnID := len(st.Data) > 0 && st.Data[0].Segment == st.ID
	if !ok || !startsWithOwnID || len(st.Data) > g.Scheme.Data {
		return false
	}
	for _, m := range st.Data {
		if at, _ := top.shards.Get(m.Segment); at != st.ID {
			return false
		}
		live -= base.Btoi(isLive(m.Segment))
	}
	hasValidParity := len(st.Parity) == g.Scheme.Parity || (g.Scheme.Copies() && len(st.Parity) == 0)
	return live == 0 && hasValidParity
}

// hasValidShards reports whether the missing, moving and quarantined shards of a live stripe are possible in its
// placement group.
func (top *Topology) hasValidShards(g *groupState, st *stripeState) bool {
	for i, slot := range g.Slots {
		if slot.From == "" && st.gone.Has(i) {
			return false
		}
	}
	for _, q := range st.quarantined {
		if q.Slot < 0 || !st.missing.Has(q.Slot) {
			return false
		}
	}

	unusedSlots := (st.missing | st.gone) &^ st.UsedSlots(g.Scheme)
	isIncomplete := st.missing != 0
	return st.live > 0 && unusedSlots == 0 && top.incomplete.Contains(st.ID) == isIncomplete
}
