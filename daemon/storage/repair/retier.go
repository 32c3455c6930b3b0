package repair

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
	"github.com/tarnlake/tarn/tiering/policy"
)

// An operator can give a disk another tier while it has shards. The placement groups of its old tier then leave it, as
// if it were draining:
//
//	hot: A B C    tarn disk alter C tier=cold    hot: A B, and groups that move from C    cold: C
//
// A tier whose last disk leaves in this way, or drains, gives its groups to another tier.

// formerDisks returns the disks that were moved to another tier but still hold shards of this tier, as draining
// placement candidates.
func formerDisks(view *catalog.State, tier string) (all []tiering.Candidate) {
	seen := map[string]bool{}
	for _, g := range view.Topology.Groups() {
		if g.Tier != tier {
			continue
		}
		for _, s := range g.Slots {
			for _, id := range []string{s.Disk, s.From} {
				d, ok := view.Topology.Disk(id)
				hasLeftTier := ok && d.Tier != tier && d.State != topology.DiskLost
				if !hasLeftTier || seen[id] {
					continue
				}
				seen[id] = true
				n, _ := view.Topology.Node(d.Node)
				all = append(all, tiering.Candidate{
					ID:     d.ID,
					Node:   d.Node,
					Zone:   n.Zone,
					Tier:   tier,
					Weight: max(d.Bytes, 1),
					State:  tiering.DiskLeaving,
				})
			}
		}
	}
	return all
}

// retierGroups moves the placement groups of tiers without disks to another tier. Replicated groups on a draining disk
// also go to a faster tier if their tier has too few disks left: with two cold and two hot disks, the second cold disk
// would otherwise never become empty.
func retierGroups(view *catalog.State) (all []catalog.Command) {
	staying := map[string]int{} // disks of each tier
	for _, tier := range disktier.Names {
		for _, d := range disksOf(view, tier) {
			if d.State != tiering.DiskLeaving {
				staying[tier]++
			}
		}
	}
	for _, g := range view.Topology.Groups() {
		hasDisks := staying[g.Tier] > 0
		blocksDrain := g.Scheme.Copies() && staying[g.Tier] < g.Scheme.Width() && drains(view, g)
		if hasDisks && !blocksDrain {
			continue
		}
		to := successorOf(view, g, staying)
		if to == "" {
			continue
		}
		fitsFasterTier := policy.Slower(g.Tier, to) && staying[to] >= g.Scheme.Width()
		if !hasDisks || fitsFasterTier {
			all = append(all, catalog.Command{Change: &catalog.SetGroup{
				ID:      g.ID,
				IfIndex: g.Index,
				Tier:    to,
				Scheme:  g.Scheme,
				Disks:   slotsOf(g),
			}})
		}
	}
	return all
}

// drains reports whether an operator is draining or replacing any disk of a placement group.
func drains(view *catalog.State, g topology.Group) bool {
	return slices.ContainsFunc(g.Slots, func(s topology.Slot) bool {
		d, ok := view.Topology.Disk(s.Disk)
		return ok && d.Leaves()
	})
}

// successorOf returns the tier that takes over a placement group whose tier has too few disks left, or "" if no other
// tier has disks. It prefers tiers with enough disks, then the tier of most of the group's disks, then the nearest
// tier.
func successorOf(view *catalog.State, g topology.Group, staying map[string]int) string {
	now := map[string]int{}
	for _, s := range g.Slots {
		if d, ok := view.Topology.Disk(s.Disk); ok && !d.Leaves() {
			now[d.Tier]++
		}
	}

	at := slices.Index(disktier.Names, g.Tier)
	best := ""
	bestRank := []int{}
	for i, tier := range disktier.Names {
		if staying[tier] == 0 || tier == g.Tier {
			continue
		}
		lackingDisks := max(0, g.Scheme.Width()-staying[tier])
		distance := max(at-i, i-at)
		rank := []int{lackingDisks, -now[tier], distance}
		if best == "" || slices.Compare(rank, bestRank) < 0 {
			best = tier
			bestRank = rank
		}
	}
	return best
}
