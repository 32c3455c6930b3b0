package shards

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// StorageClass says how segments are stored: on which tier, and in stripes of which
// scheme.
type StorageClass struct {
	Tier   string
	Scheme tiering.Scheme

	// Purpose lets new segments use the reserve of full disks.
	Purpose tiering.Purpose

	// IsRestored is set for the segments of a backup, which must fit on disks like those that they come from. They may
	// fill a disk as far as new rows, and do not prefer the disks of their writer, which may be the only node that
	// reaches the vault.
	IsRestored bool
}

// fillLimit returns the fill level from which a disk gets no merged segments of the class.
func (c StorageClass) fillLimit() tiering.Fill {
	if c.IsRestored {
		return freshFillLimit
	}
	if c.Purpose == tiering.ForData {
		return mergedFillLimit
	}
	return noFillLimit
}

// IngestTiers returns the tiers that may receive new L0 segments: those with the most redundancy, the fastest first. A
// single fast disk could lose rows that two slow disks keep.
func IngestTiers(view *catalog.State) []string {
	kept := tiersWithCopies(view)
	if len(kept) == 0 {
		return disktier.Names[:1]
	}
	safe := quorumsByTier(view)
	safest := slices.MaxFunc(kept, func(a, b string) int { return safe[a].compare(safe[b]) })
	return slices.DeleteFunc(kept, func(tier string) bool { return safe[tier].compare(safe[safest]) < 0 })
}

// tiersWithCopies returns the tiers that have replicated placement groups, the fastest first.
func tiersWithCopies(view *catalog.State) (tiers []string) {
	groups := view.Topology.Groups()
	for _, tier := range disktier.Names {
		if slices.ContainsFunc(groups, func(g topology.Group) bool { return g.Tier == tier && g.Scheme.Copies() }) {
			tiers = append(tiers, tier)
		}
	}
	return tiers
}

// TierOf returns the tier for a table's merged segments: the tier in its options, if that is as redundant as the ingest
// tier, and otherwise the ingest tier.
func TierOf(view *catalog.State, o wire.TableOptions) string {
	if o.Tier != "" && slices.Contains(tiersWithCopies(view), o.Tier) && SafeTier(view, o.Tier) {
		return o.Tier
	}
	return IngestTiers(view)[0]
}

// SafeTier reports whether a tier has enough disks and nodes to store rows as redundantly as the ingest tier does.
func SafeTier(view *catalog.State, tier string) bool {
	safe := quorumsByTier(view)
	return safe[tier].compare(safe[IngestTiers(view)[0]]) >= 0
}

// quorumsByTier returns each tier's write quorum: its copies and nodes, both capped at two, because a commit waits for
// no more.
func quorumsByTier(view *catalog.State) map[string]writeQuorum {
	nodes := map[[2]string]bool{}
	safe := map[string]writeQuorum{}
	for _, d := range view.Topology.Disks() {
		if d.State == topology.DiskLost || d.Leaves() {
			continue
		}
		q := safe[d.Tier]
		if on := [2]string{d.Tier, d.Node}; !nodes[on] {
			nodes[on] = true
			q.nodes = min(q.nodes+1, 2)
		}
		q.copies = min(q.copies+1, 2)
		safe[d.Tier] = q
	}
	return safe
}

// SpansNodes reports whether a tier has disks on two nodes, so that new rows get copies on two nodes.
func SpansNodes(view *catalog.State) bool {
	return slices.ContainsFunc(disktier.Names, func(tier string) bool { return nodesOf(view, tier) > 1 })
}

// CheckSecondNode rejects a change of the topology after which one node would store all copies of new rows, although
// the cluster has other nodes. A cluster becomes a single node only by draining or evicting the other nodes.
func CheckSecondNode(before, after *catalog.State) error {
	isEvicted := func(n *topology.Node) bool { return n.LockedOut() }
	members := slices.DeleteFunc(after.Topology.Nodes(), isEvicted)
	if !SpansNodes(before) || SpansNodes(after) || len(members) < 2 {
		return nil
	}
	return fault.Errorf(fault.Conflict, "no tier would have disks on two nodes, so one node would store all new rows").
		WithHint("first add a disk: tarn disk add PATH --node NODE; " +
			"to continue with a single node, drain or evict the other nodes, first those without a disk")
}

func (q writeQuorum) compare(p writeQuorum) int {
	return cmp.Or(cmp.Compare(q.nodes, p.nodes), cmp.Compare(q.copies, p.copies))
}

// MergeTier returns the tier to which a merge can write now: the table's tier or, while its disks are too full, an
// ingest tier, from where the rows move later. It returns false if no tier accepts merged segments.
func (s *Store) MergeTier(view *catalog.State, o wire.TableOptions) (tier string, ok bool) {
	preferred := append([]string{TierOf(view, o)}, IngestTiers(view)...)
	for _, tier := range preferred {
		if s.AcceptsMerged(view, tier) {
			return tier, true
		}
	}
	return TierOf(view, o), false
}
