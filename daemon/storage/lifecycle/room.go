package lifecycle

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering/disktier"
	"github.com/tarnlake/tarn/tiering/policy"
)

// When rows take more than fullAt of a tier's capacity, the oldest partitions move to the next tier of their policy
// early. They return when space is free again. The remaining capacity is for old versions, merges and repair.
const (
	fullAt = 0.75
	roomAt = 0.65 // lower than fullAt, so that partitions do not oscillate
)

// tierMember is a partition (see Group) that competes for space on a storage tier.
type tierMember struct {
	*Group
	partitionKey readKey
	policy       *policy.Policy
	currentTier  string
	bytes        int64 // its size on disks, with redundancy
}

// makeRoom returns the partitions that must move to a slower tier for lack of space, with their new tiers.
func (p *Placer) makeRoom(view *catalog.State) (moved map[readKey]string, cutoffs map[catalog.TableID][]*Group) {
	size := map[string]float64{} // capacity of each tier, in bytes
	for _, d := range view.Topology.Disks() {
		if d.State != topology.DiskLost && !d.Leaves() {
			size[d.Tier] += float64(d.Bytes)
		}
	}

	members, used := p.members(view)
	moved = demoteToFit(members, used, size)
	return moved, cutoffsOf(members, moved)
}

// cutoffsOf returns for each table the group of the highest priority that was demoted to each tier.
func cutoffsOf(members []*tierMember, moved map[readKey]string) map[catalog.TableID][]*Group {
	all := map[catalog.TableID][]*Group{}
	for _, m := range members {
		if moved[m.partitionKey] == "" {
			continue
		}
		known := all[m.partitionKey.table]
		if known == nil || policy.Slower(m.Tier, known[len(known)-1].Tier) {
			all[m.partitionKey.table] = append(known, m.Group)
		}
	}
	return all
}

// demotedTo returns the tier to which a group moves for lack of space, or "". The caller holds p.mu.
func (p *Placer) demotedTo(t *catalog.Snapshot, g *Group) (tier string) {
	if !t.Whole().IsLarge() {
		return p.moved[readKey{t.ID, groupKey(g.Segments[0])}]
	}
	for _, cutoff := range p.cutoffs[t.ID] {
		if byPriority(cutoff, g) <= 0 {
			tier = cutoff.Tier
		}
	}
	return tier
}

// demoteToFit demotes partitions to slower tiers until no tier is overfull, and returns their new tiers. used has the
// bytes of tables without a storage policy by tier, and size the tier capacities.
func demoteToFit(members []*tierMember, used, size map[string]float64) map[readKey]string {
	moved := map[readKey]string{}
	for _, tier := range disktier.Names { // a demoted group needs space on the next tier
		for _, m := range members {
			if m.Tier != tier {
				continue
			}
			bytes := float64(m.bytes)
			most := fullAt * size[tier]
			if policy.Slower(m.currentTier, tier) { // it would return
				bytes *= 2 // slow tiers compress more
				most = roomAt * size[tier]
			}
			next := m.policy.After(tier)
			overflows := size[tier] > 0 && used[tier]+bytes > most
			if overflows && next != "" {
				m.Tier = next
				moved[m.partitionKey] = next
				continue
			}
			used[tier] += bytes
		}
	}
	return moved
}

// members returns the partitions of all tables with a storage policy, by priority: frequently read, then newest. used
// has the bytes of the other tables by tier.
func (p *Placer) members(view *catalog.State) (members []*tierMember, used map[string]float64) {
	used = map[string]float64{}
	samples := map[catalog.TableID]spaceSample{}
	for _, t := range view.Tables() {
		s := p.sampleOf(view, t)
		if t.IsLarge() {
			samples[t.ID] = s
		}
		for tier, bytes := range s.used {
			used[tier] += bytes
		}
		for _, m := range s.members {
			m.Group = new(*m.Group) // a copy, because demoteToFit changes it
			members = append(members, &m)
		}
	}
	slices.SortStableFunc(members, func(a, b *tierMember) int { return byPriority(a.Group, b.Group) })

	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples = samples
	return members, used
}

func byPriority(a, b *Group) int {
	return cmp.Or(
		trueFirst(a.Kept != nil, b.Kept != nil),
		trueFirst(a.Newest.IsZero(), b.Newest.IsZero()),
		b.Newest.Compare(a.Newest),
	)
}

// The space of a large table is estimated from about sampleSize evenly spaced segments.
const (
	sampleSize  = 1024
	sampleEvery = 10 * time.Minute
)

// spaceSample is the disk space of a table. It is exact for a small table.
type spaceSample struct {
	members   []tierMember       // the partitions of a table with a storage policy
	used      map[string]float64 // the bytes by tier of a table without one
	policy    string
	sampledAt time.Time
}

func (p *Placer) sampleOf(view *catalog.State, t *catalog.Snapshot) spaceSample {
	if !t.IsLarge() {
		return p.measure(view, t, 1)
	}
	p.mu.Lock()
	last := p.samples[t.ID]
	p.mu.Unlock()
	if last.policy == t.Options.StoragePolicy && p.Now().Sub(last.sampledAt).Abs() < sampleEvery {
		return last
	}

	var segments []*catalog.Segment
	stride := t.SegmentCount() / sampleSize
	for i := stride / 2; i < t.SegmentCount(); i += stride {
		segments = append(segments, t.SegmentAt(i))
	}
	return p.measure(view, t.Subset(segments), int64(stride))
}

// measure returns the space of t's segments, each of which counts weight times.
func (p *Placer) measure(view *catalog.State, t *catalog.Snapshot, weight int64) spaceSample {
	s := spaceSample{used: map[string]float64{}, policy: t.Options.StoragePolicy, sampledAt: p.Now()}
	by := tablerules.PolicyOf(t.Options)
	if by == nil {
		for seg := range t.All() {
			on, bytes := storedOn(view, seg)
			s.used[on] += float64(weight * bytes)
		}
		return s
	}

	for _, g := range p.groupsByPolicy(context.Background(), t, by) {
		m := tierMember{Group: g, partitionKey: readKey{t.ID, groupKey(g.Segments[0])}, policy: by}
		for _, seg := range g.Segments {
			on, bytes := storedOn(view, seg)
			m.currentTier = on
			m.bytes += weight * bytes
		}
		g.Segments = nil // frees the entries
		s.members = append(s.members, m)
	}
	return s
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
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
