package lifecycle

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/policy"
)

// When rows take more than fullAt of a tier's capacity, the oldest partitions move to the next tier of their policy early. They
// return when space is free again. The remaining capacity is for old versions, merges and repair.
const (
	fullAt = 0.75
	roomAt = 0.65 // lower than fullAt, so that partitions do not oscillate
)

// member is a group that competes for space on a tier.
type member struct {
	*Group
	at     readKey
	policy *policy.Policy
	on     string // its tier now
	bytes  int64  // on disks, with redundancy
}

// makeRoom returns the groups that have to leave the tier of their policy, and where they go.
func (p *Placer) makeRoom(view *catalog.State) map[readKey]string {
	size := map[string]float64{} // capacity of each tier, in bytes
	for _, d := range view.Topology.Disks() {
		if d.State != catalog.DiskLost && !d.Leaves() {
			size[d.Tier] += float64(d.Bytes)
		}
	}

	members, used := p.members(view)
	return fit(members, used, size)
}

// fit demotes groups until the rest fits, and returns the new tiers of the demoted groups. used has the bytes of other tables
// by tier, and size the capacities.
func fit(members []*member, used, size map[string]float64) map[readKey]string {
	moved := map[readKey]string{}
	for _, tier := range tiering.Tiers { // a demoted group needs space on the next tier
		for _, m := range members {
			if m.Tier != tier {
				continue
			}
			bytes := float64(m.bytes)
			most := fullAt * size[tier]
			if policy.Slower(m.on, tier) { // it would return
				bytes *= 2 // slow tiers compress more
				most = roomAt * size[tier]
			}
			next := m.policy.After(tier)
			if used[tier]+bytes > most && size[tier] > 0 && next != "" {
				m.Tier = next
				moved[m.at] = next
				continue
			}
			used[tier] += bytes
		}
	}
	return moved
}

// members returns the groups of all tables with a policy, in the order of priority: frequently read groups, then the newest.
// used has the bytes of the other tables by tier.
func (p *Placer) members(view *catalog.State) (members []*member, used map[string]float64) {
	used = map[string]float64{}
	for _, t := range view.Tables() {
		by := catalog.PolicyOf(t.Options)
		if by == nil {
			for _, seg := range t.Segments() {
				on, bytes := storedOn(view, seg)
				used[on] += float64(bytes)
			}
			continue
		}
		for _, g := range p.decided(context.Background(), t, by) {
			m := &member{Group: g, at: readKey{t.ID, groupKey(g.Segments[0])}, policy: by}
			for _, seg := range g.Segments {
				on, bytes := storedOn(view, seg)
				m.on = on
				m.bytes += bytes
			}
			members = append(members, m)
		}
	}
	slices.SortStableFunc(members, func(a, b *member) int {
		return cmp.Or(before(a.Kept != nil, b.Kept != nil), before(a.Newest.IsZero(), b.Newest.IsZero()), b.Newest.Compare(a.Newest))
	})
	return members, used
}

// before orders true before false.
func before(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// storedOn returns the tier of a segment, and its bytes on disks with its part of the redundancy.
func storedOn(view *catalog.State, seg *catalog.Segment) (tier string, bytes int64) {
	at, ok := view.Topology.Locate(seg.ID)
	if !ok {
		return "", 0
	}
	s := at.Group.Scheme
	return at.Group.Tier, seg.Bytes * int64(s.Width()) / int64(s.Data)
}
