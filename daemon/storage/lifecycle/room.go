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

// member is a partition (see Group) that competes for space on a storage tier.
type member struct {
	*Group
	at     readKey
	policy *policy.Policy
	on     string // its tier now
	bytes  int64  // on disks, with redundancy
}

// makeRoom returns the partitions that must move to a slower tier for lack of space, with their new tiers.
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

// fit demotes partitions to slower tiers until no tier is overfull, and returns their new tiers. used has the bytes of tables
// without a storage policy by tier, and size the tier capacities.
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

// members returns the partitions of all tables with a storage policy, by priority: frequently read, then newest. used has the
// bytes of the other tables by tier.
func (p *Placer) members(view *catalog.State) (members []*member, used map[string]float64) {
	used = map[string]float64{}
	for _, t := range view.Tables() {
		by := catalog.PolicyOf(t.Options)
		if by == nil {
			for seg := range t.All() {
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

// storedOn returns a segment's tier and its bytes on disk, including its share of copies or parity.
func storedOn(view *catalog.State, seg *catalog.Segment) (tier string, bytes int64) {
	at, ok := view.Topology.Locate(seg.ID)
	if !ok {
		return "", 0
	}
	s := at.Group.Scheme
	return at.Group.Tier, seg.Bytes * int64(s.Width()) / int64(s.Data)
}
