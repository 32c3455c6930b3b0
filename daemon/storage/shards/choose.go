package shards

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// Disk usage levels at which a disk stops accepting newly ingested (L0) segments and merged segments.
const (
	freshFillLimit  = tiering.FillNoWrites
	mergedFillLimit = tiering.FillNoMerges

	// noFillLimit ignores the known fill levels, and leaves the decision to each disk.
	noFillLimit = tiering.FillNoWrites + 1
)

// writeQuorum counts a segment's durable copies and the nodes that hold them.
type writeQuorum struct{ copies, nodes int }

func (q writeQuorum) reaches(want writeQuorum) bool {
	return q.copies >= want.copies && q.nodes >= want.nodes
}

// quorumOf returns how many replicas of a segment, on how many nodes, must be durable before it can be committed. If
// the tier has disks on several nodes, that is two replicas on two nodes; a placement group on a single node must then
// wait for a disk on another. Otherwise it is two replicas, or one if the group has no second disk. tierNodes is the
// result of nodesOf.
func quorumOf(view *catalog.State, g topology.Group, tierNodes int) writeQuorum {
	if failpoint.On(failpoint.AckOneCopy) {
		return writeQuorum{1, 1}
	}
	if tierNodes > 1 {
		return writeQuorum{2, 2}
	}
	nodes := map[string]bool{}
	for _, slot := range g.Slots {
		if d, ok := view.Topology.Disk(slot.Disk); ok && d.State != topology.DiskLost {
			nodes[d.Node] = true
		}
	}
	return writeQuorum{view.Topology.CopiesNeeded(g.ID), min(2, len(nodes))}
}

// nodesOf counts the nodes with a disk of a tier that is neither evicted nor leaving. A disk that is down counts,
// because a failure must not lower the write quorum.
func nodesOf(view *catalog.State, tier string) int {
	nodes := map[string]bool{}
	for _, d := range view.Topology.Disks() {
		if d.Tier == tier && d.State != topology.DiskLost && !d.Leaves() {
			nodes[d.Node] = true
		}
	}
	return len(nodes)
}

// groupScore compares placement groups for a new segment.
type groupScore struct {
	hasEnoughDisks bool // its writable disks suffice for a commit
	writableDisks  int
	fullDisks      int    // writable disks that have only their reserve left
	hasLocalDisk   bool   // a writable disk is local and needs no network
	weight         uint64 // rendezvous weight, to break ties
}

func (p groupScore) compare(q groupScore) int {
	return cmp.Or(
		compareBools(p.hasEnoughDisks, q.hasEnoughDisks),
		cmp.Compare(p.writableDisks, q.writableDisks),
		cmp.Compare(q.fullDisks, p.fullDisks),
		compareBools(p.hasLocalDisk, q.hasLocalDisk),
		cmp.Compare(p.weight, q.weight),
	)
}

// groupFor chooses the replicated placement group for a new segment, preferring more writable disks and then a local
// disk. Ties are broken by a hash of the segment id.
func (s *Store) groupFor(
	view *catalog.State, class StorageClass, id catalog.SegmentID, kind tiering.Fill,
) (topology.Group, error) {
	tier := class.Tier
	groups := s.groupsOf(view, tier, kind)
	if len(groups) == 0 {
		if kind == mergedFillLimit && len(s.groupsOf(view, tier, freshFillLimit)) > 0 {
			return topology.Group{}, fmt.Errorf(
				"%w: no placement group of tier %s has room for merged segments on all of its disks",
				tiering.ErrDiskFull, tier)
		}
		return topology.Group{}, fault.Errorf(fault.Unavailable, "there is no placement group of copies on tier %s",
			tier).
			WithHint("tarn status")
	}

	best := groups[0]
	most := groupScore{writableDisks: -1}
	tierNodes := nodesOf(view, tier)
	for _, g := range groups {
		// On healthy disks, most groups lose by their weight alone. That saves looking at each of their disks.
		atBest := groupScore{
			hasEnoughDisks: true,
			writableDisks:  len(g.Slots),
			hasLocalDisk:   !class.IsRestored,
			weight:         rendezvousWeight(id, g),
		}
		if atBest.compare(most) <= 0 {
			continue
		}
		p := s.scoreGroup(view, g, tierNodes, kind, nil)
		p.hasLocalDisk = p.hasLocalDisk && !class.IsRestored
		p.weight = atBest.weight
		if p.compare(most) > 0 {
			best = g
			most = p
		}
	}
	return best, nil
}

// rendezvousWeight returns the rendezvous weight of a placement group for a segment.
func rendezvousWeight(id catalog.SegmentID, g topology.Group) uint64 {
	return xxh3.HashSeed(binary.LittleEndian.AppendUint64(make([]byte, 0, 8), uint64(id)), uint64(g.ID))
}

// groupsOf returns a tier's replicated placement groups that may receive a new L0 or merged segment, as kind says. For
// a merged segment all disks must have space, because missing replicas would have to be rebuilt.
func (s *Store) groupsOf(view *catalog.State, tier string, kind tiering.Fill) []topology.Group {
	return slices.DeleteFunc(view.Topology.Groups(), func(g topology.Group) bool {
		if g.Tier != tier || !g.Scheme.Copies() {
			return true
		}
		full := func(slot topology.Slot) bool { return s.Fill(slot.Disk) >= kind }
		return kind == mergedFillLimit && slices.ContainsFunc(g.Slots, full)
	})
}

// scoreGroup rates a placement group for a new segment by its writable disks, ignoring slow disks and those in avoid.
func (s *Store) scoreGroup(
	view *catalog.State, g topology.Group, tierNodes int, kind tiering.Fill, avoid map[string]bool,
) (p groupScore) {
	nodes := map[string]bool{}
	for _, slot := range g.Slots {
		isLastResort := avoid[slot.Disk] || s.avoids(slot.Disk, kind) || s.isSlow(slot.Disk)
		if isLastResort || !s.acceptsShards(view, slot.Disk, kind) {
			continue
		}
		d, _ := view.Topology.Disk(slot.Disk)
		nodes[d.Node] = true
		p.writableDisks++
		if kind == noFillLimit && (s.currentFill(slot.Disk) >= freshFillLimit || s.failures.has(slot.Disk)) {
			p.fullDisks++
		}
		if _, here := s.LocalDisk(slot.Disk); here {
			p.hasLocalDisk = true
		}
	}
	p.hasEnoughDisks = writeQuorum{p.writableDisks, len(nodes)}.reaches(quorumOf(view, g, tierNodes))
	return p
}

// acceptsShards reports whether a disk is known to accept new shards.
func (s *Store) acceptsShards(view *catalog.State, disk string, kind tiering.Fill) bool {
	d, ok := view.Topology.Disk(disk)
	if !ok || d.State != topology.DiskUp || s.currentFill(disk) >= kind {
		return false
	}
	n, _ := view.Topology.Node(d.Node)
	return s.worksHere(view, disk) || (s.reaches(view, disk) && !n.IsAway())
}

// avoids reports whether a disk is used only if there is no alternative, because it has
// failed or stalled recently.
func (s *Store) avoids(disk string, kind tiering.Fill) bool {
	m, here := s.LocalDisk(disk)
	hasFailed := s.failures.has(disk) && (kind != noFillLimit || !s.failures.isFull(disk))
	return hasFailed || (here && m.RecentlyStalled() != nil)
}

// isSlow reports whether a disk is slower than comparable disks.
func (s *Store) isSlow(disk string) bool {
	if m, here := s.LocalDisk(disk); here {
		return m.Slow() != nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.slow != nil && s.slow(disk)
}

// hasAlternative reports whether any placement group can take a new L0 segment now, without using the given disks.
func (s *Store) hasAlternative(view *catalog.State, without map[string]bool) bool {
	return slices.ContainsFunc(IngestTiers(view), func(tier string) bool { return s.tierAccepts(view, tier, without) })
}

// tierAccepts is hasAlternative for one tier.
func (s *Store) tierAccepts(view *catalog.State, tier string, without map[string]bool) bool {
	tierNodes := nodesOf(view, tier)
	return slices.ContainsFunc(s.groupsOf(view, tier, freshFillLimit), func(g topology.Group) bool {
		return s.scoreGroup(view, g, tierNodes, freshFillLimit, without).hasEnoughDisks
	})
}

// AcceptsFresh reports whether any placement group can take a new L0 segment now, so that a failed write is worth a
// retry.
func (s *Store) AcceptsFresh(view *catalog.State) bool { return s.hasAlternative(view, nil) }

// CanIngest reports whether some placement group reaches the write quorum for new rows with the disks that accept them.
func CanIngest(view *catalog.State, accepts func(*topology.Disk) bool) bool {
	for _, tier := range IngestTiers(view) {
		tierNodes := nodesOf(view, tier)
		for _, g := range view.Topology.Groups() {
			isCandidate := g.Tier == tier && g.Scheme.Copies()
			if isCandidate && countDisks(view, g, accepts).reaches(quorumOf(view, g, tierNodes)) {
				return true
			}
		}
	}
	return false
}

// countDisks counts the disks of a placement group that satisfy a condition, and their distinct nodes.
func countDisks(view *catalog.State, g topology.Group, which func(*topology.Disk) bool) writeQuorum {
	disks := 0
	nodes := map[string]bool{}
	for _, slot := range g.Slots {
		if d, ok := view.Topology.Disk(slot.Disk); ok && which(d) {
			disks++
			nodes[d.Node] = true
		}
	}
	return writeQuorum{disks, len(nodes)}
}

// AcceptsMerged reports whether some placement group of a tier has space for merged
// segments on all of its disks. If not, merges have to wait for disk space.
func (s *Store) AcceptsMerged(view *catalog.State, tier string) bool {
	return len(s.groupsOf(view, tier, mergedFillLimit)) > 0
}

// avoid keeps new segments away from a disk for a while after a failed write. A timeout suggests a node failure, so all
// disks of that node are then avoided.
func (s *Store) avoid(view *catalog.State, disk string, err error, timedOut bool) {
	s.failures.recordFailure(disk, err)
	d, ok := view.Topology.Disk(disk)
	if !ok || !timedOut {
		return
	}
	for _, other := range view.Topology.Disks() {
		if _, here := s.LocalDisk(other.ID); !here && other.Node == d.Node && other.ID != disk {
			s.failures.recordFailure(other.ID, err)
		}
	}
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
