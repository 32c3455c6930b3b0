package catalog

import (
	"errors"
	"fmt"

	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// takeStorage decodes a Raft snapshot record for a node, disk, placement group or stripe.
func (d *stateDecoder) takeStorage(r stateRecord) error {
	if err := d.finishTable(); err != nil {
		return err
	}
	switch {
	case r.Node != nil:
		return d.takeNode(r.Node)
	case r.Disk != nil:
		return d.takeDisk(r.Disk)
	case r.Group != nil:
		return d.takeGroup(*r.Group)
	case r.Files != nil:
		return d.takeFiles(r.Files)
	case r.Incomplete != 0:
		return takeStripe(d.s.Topology.incomplete, r.Incomplete, struct{}{})
	}
	garbage := &garbageStripe{Stripe: r.Garbage.Stripe, slots: r.Garbage.Slots, replaced: r.Garbage.Replaced}
	return takeStripe(d.s.Topology.garbage, garbage.ID, garbage)
}

func (d *stateDecoder) takeNode(n *Node) error {
	_, twice := d.s.Topology.nodes.Set(n.ID, n)
	if twice || n.ID == "" || !n.State.isValid() {
		return fmt.Errorf("node %q in state %q is invalid or a duplicate", n.ID, n.State)
	}
	return nil
}

func (d *stateDecoder) takeDisk(k *Disk) error {
	if _, ok := d.s.Topology.nodes.Get(k.Node); !ok {
		return fmt.Errorf("disk %q belongs to node %q, which does not exist", k.ID, k.Node)
	}
	if _, twice := d.s.Topology.disks.Set(k.ID, k); twice || k.ID == "" || !k.State.isValid() {
		return fmt.Errorf("disk %q in state %q is invalid or a duplicate", k.ID, k.State)
	}
	return nil
}

func (d *stateDecoder) takeGroup(g groupRecord) error {
	if err := checkScheme(g.Scheme); err != nil {
		return err
	}
	matchesScheme := len(g.Slots) == g.Scheme.Width() && len(g.Missing) == len(g.Slots)
	hasValidIndex := g.Index != 0 && g.Index <= d.s.index
	if g.ID == 0 || !matchesScheme || !hasValidIndex {
		return fmt.Errorf("placement group %d of scheme %s with %d slots is invalid", g.ID, g.Scheme, len(g.Slots))
	}

	seen := map[string]bool{"": true}
	isFree := func(disk string) bool { return d.s.Topology.disks.Contains(disk) && !seen[disk] }
	for _, slot := range g.Slots {
		if !isFree(slot.Disk) || (slot.From != "" && !isFree(slot.From)) {
			return fmt.Errorf("placement group %d: slot %+v is invalid", g.ID, slot)
		}
		seen[slot.Disk] = true
		seen[slot.From] = true
	}

	if _, twice := d.s.Topology.groups.Set(g.ID, &groupState{g.Group, g.groupLoad}); twice {
		return fmt.Errorf("placement group %d is a duplicate", g.ID)
	}

	return nil
}

func (d *stateDecoder) takeFiles(encoded []byte) error {
	if d.hasFiles {
		return errors.New("the files record is a duplicate")
	}
	d.hasFiles = true
	return d.s.manifests.Decode(encoded, d.s.codeFileMaps)
}

func takeStripe[V any](to collections.Map[SegmentID, V], id SegmentID, value V) error {
	if _, twice := to.Set(id, value); twice {
		return fmt.Errorf("stripe %s is a duplicate", id)
	}
	return nil
}
