package topology

import (
	"fmt"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/filemap"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// The methods named Load decode a Raft snapshot. They change a result of New in place, before readers see it.

// GroupRecord is a placement group in a Raft snapshot.
type GroupRecord struct {
	Group
	groupLoad
}

// GarbageRecord is a stripe without references in a Raft snapshot.
type GarbageRecord struct {
	Stripe
	Slots    Slots `json:"slots"`
	Replaced bool  `json:"replaced,omitempty"`
}

// GroupRecords yields the placement groups, ordered by id.
func (top *Topology) GroupRecords(yield func(GroupRecord) bool) {
	top.groups.Scan(func(_ GroupID, g *groupState) bool { return yield(GroupRecord{g.Group, g.load}) })
}

// GarbageRecords yields the stripes without references, ordered by id.
func (top *Topology) GarbageRecords(yield func(GarbageRecord) bool) {
	top.garbage.Scan(func(_ base.SegmentID, d *garbageStripe) bool {
		return yield(GarbageRecord{d.Stripe, d.slots, d.replaced})
	})
}

// IncompleteIDs returns the ids of the stripes with missing shards, in ascending order. It reads no manifest.
func (top *Topology) IncompleteIDs() []base.SegmentID { return top.incomplete.Keys() }

// RemovedNodes returns the ids of the removed nodes, oldest first. Do not change the slice, because it is shared.
func (top *Topology) RemovedNodes() []string { return top.removedNodes }

// LoadRemovedNodes sets the result of RemovedNodes.
func (top *Topology) LoadRemovedNodes(ids []string) { top.removedNodes = ids }

// LoadNode adds a node.
func (top *Topology) LoadNode(n *Node) error {
	_, twice := top.nodes.Set(n.ID, n)
	if twice || n.ID == "" || !n.State.isValid() {
		return fmt.Errorf("node %q in state %q is invalid or a duplicate", n.ID, n.State)
	}
	return nil
}

// LoadDisk adds a disk, after its node.
func (top *Topology) LoadDisk(k *Disk) error {
	if _, ok := top.nodes.Get(k.Node); !ok {
		return fmt.Errorf("disk %q belongs to node %q, which does not exist", k.ID, k.Node)
	}
	if _, twice := top.disks.Set(k.ID, k); twice || k.ID == "" || !k.State.isValid() {
		return fmt.Errorf("disk %q in state %q is invalid or a duplicate", k.ID, k.State)
	}
	return nil
}

// LoadGroup adds a placement group, after its disks. index is the Raft index of the snapshot.
func (top *Topology) LoadGroup(g GroupRecord, index uint64) error {
	if err := checkScheme(g.Scheme); err != nil {
		return err
	}
	matchesScheme := len(g.Slots) == g.Scheme.Width() && len(g.Missing) == len(g.Slots)
	hasValidIndex := g.Index != 0 && g.Index <= index
	if g.ID == 0 || !matchesScheme || !hasValidIndex {
		return fmt.Errorf("placement group %d of scheme %s with %d slots is invalid", g.ID, g.Scheme, len(g.Slots))
	}

	seen := map[string]bool{"": true}
	isFree := func(disk string) bool { return top.disks.Contains(disk) && !seen[disk] }
	for _, slot := range g.Slots {
		if !isFree(slot.Disk) || (slot.From != "" && !isFree(slot.From)) {
			return fmt.Errorf("placement group %d: slot %+v is invalid", g.ID, slot)
		}
		seen[slot.Disk] = true
		seen[slot.From] = true
	}

	if _, twice := top.groups.Set(g.ID, &groupState{g.Group, g.groupLoad}); twice {
		return fmt.Errorf("placement group %d is a duplicate", g.ID)
	}

	return nil
}

// LoadIncomplete adds a result of IncompleteIDs.
func (top *Topology) LoadIncomplete(id base.SegmentID) error {
	return takeStripe(top.incomplete, id, struct{}{})
}

// LoadGarbage adds a stripe without references.
func (top *Topology) LoadGarbage(r GarbageRecord) error {
	return takeStripe(top.garbage, r.ID, &garbageStripe{Stripe: r.Stripe, slots: r.Slots, replaced: r.Replaced})
}

func takeStripe[V any](to collections.Map[base.SegmentID, V], id base.SegmentID, value V) error {
	if _, twice := to.Set(id, value); twice {
		return fmt.Errorf("stripe %s is a duplicate", id)
	}
	return nil
}

// FileMaps returns the trees with an entry for each file, to encode or decode them. Their order is part of the disk
// format.
func (top *Topology) FileMaps() (stripes, shards, members filemap.Tree) {
	return top.stripes, top.shards, top.members
}

// Spill returns an equal topology whose file maps are in manifests.
func (top Topology) Spill(w *manifest.Writer) Topology {
	collections.Edit(&top.stripes).Spill(w)
	collections.Edit(&top.shards).Spill(w)
	collections.Edit(&top.members).Spill(w)
	return top
}

func codeStripe(p **stripeState, c *manifest.Codec) {
	st := manifest.Pointer(c, p)
	manifest.Int(c, &st.ID)
	manifest.Int(c, &st.Group)
	manifest.Int(c, &st.live)
	manifest.Int(c, &st.missing)
	manifest.Int(c, &st.gone)
	for _, shards := range []*[]Shard{&st.Data, &st.Parity} {
		for i := range manifest.Slice(c, shards) {
			shard := &(*shards)[i]
			manifest.Int(c, &shard.Segment)
			manifest.Int(c, &shard.Bytes)
			c.String(&shard.Hash)
		}
	}
	for i := range manifest.Slice(c, &st.quarantined) {
		c.JSON(&st.quarantined[i])
	}
}
