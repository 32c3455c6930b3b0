package catalog

import (
	"fmt"

	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// takeStorage decodes a Raft snapshot record for a node, disk, placement group or stripe.
func (d *decoder) takeStorage(r record) error {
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
	case r.Stripe != nil:
		return d.takeStripe(*r.Stripe)
	}
	return d.takeGarbage(*r.Garbage)
}

func (d *decoder) takeNode(n *Node) error {
	if _, twice := d.s.Topology.nodes.Set(n.ID, n); twice || n.ID == "" || n.State != NodeUp && n.State != NodeDown && n.State != NodeLost {
		return fmt.Errorf("node %q in state %q is invalid or a duplicate", n.ID, n.State)
	}
	return nil
}

func (d *decoder) takeDisk(k *Disk) error {
	if _, ok := d.s.Topology.nodes.Get(k.Node); !ok {
		return fmt.Errorf("disk %q belongs to node %q, which does not exist", k.ID, k.Node)
	}
	if _, twice := d.s.Topology.disks.Set(k.ID, k); twice || k.ID == "" || !k.State.known() {
		return fmt.Errorf("disk %q in state %q is invalid or a duplicate", k.ID, k.State)
	}
	return nil
}

func (d *decoder) takeGroup(g Group) error {
	if err := checkScheme(g.Scheme); err != nil {
		return err
	}
	if g.ID == 0 || len(g.Slots) != g.Scheme.Width() || g.Index == 0 || g.Index > d.s.index {
		return fmt.Errorf("placement group %d of scheme %s with %d slots is invalid", g.ID, g.Scheme, len(g.Slots))
	}

	seen := map[string]bool{"": true}
	for _, slot := range g.Slots {
		_, there := d.s.Topology.disks.Get(slot.Disk)
		_, thereFrom := d.s.Topology.disks.Get(slot.From)
		if !there || seen[slot.Disk] || slot.From != "" && (!thereFrom || seen[slot.From]) {
			return fmt.Errorf("placement group %d: slot %+v is invalid", g.ID, slot)
		}
		seen[slot.Disk] = true
		seen[slot.From] = true
	}

	entry := &group{Group: g, stripes: collections.NewMap[SegmentID, struct{}](), missing: make([]int, len(g.Slots))}
	if _, twice := d.s.Topology.groups.Set(g.ID, entry); twice {
		return fmt.Errorf("placement group %d is a duplicate", g.ID)
	}

	return nil
}

func (d *decoder) takeStripe(r stripeRecord) error {
	g, err := d.groupOf(r.Stripe)
	if err != nil {
		return err
	}

	st := &stripe{Stripe: r.Stripe, missing: r.Missing, gone: r.Gone, quarantined: r.Quarantined}
	if used := st.used(g.Scheme); r.Missing&^used != 0 || r.Gone&^used != 0 {
		return fmt.Errorf("stripe %s lists missing shards in slots that it does not use", r.ID)
	}

	for _, m := range r.Data {
		if _, referred := d.s.TableStore.segments.Get(m.Segment); referred {
			st.live++
		}
	}

	for _, p := range r.Quarantined {
		if p.Slot < 0 || p.Slot >= maxWidth || !r.Missing.Has(p.Slot) {
			return fmt.Errorf("stripe %s: shard %d is quarantined but not missing", r.ID, p.Slot)
		}
	}

	if st.live == 0 {
		return fmt.Errorf("stripe %s has no live segment but is not garbage", r.ID)
	}

	for i := range g.Slots {
		g.missing[i] += btoi(r.Missing.Has(i))
		if g.Slots[i].From == "" && r.Gone.Has(i) {
			return fmt.Errorf("stripe %s: slot %d has move state but is not moving to another disk", r.ID, i)
		}
	}

	if r.Missing != 0 {
		d.s.Topology.incomplete.Set(r.ID, struct{}{})
	}

	g.add(st)
	d.s.Topology.stripes.Set(r.ID, st)
	return nil
}

// groupOf validates a decoded stripe, maps its segments to it, and returns its placement group.
func (d *decoder) groupOf(st Stripe) (*group, error) {
	g, ok := d.s.Topology.groups.Get(st.Group)
	if !ok || len(st.Data) == 0 || st.Data[0].Segment != st.ID || len(st.Data) > g.Scheme.Data {
		return nil, fmt.Errorf("stripe %s of group %d is invalid", st.ID, st.Group)
	}
	if parity := g.Scheme.Parity; len(st.Parity) != parity && (g.Scheme.Data > 1 || len(st.Parity) != 0) {
		return nil, fmt.Errorf("stripe %s has %d parity shards; want %d", st.ID, len(st.Parity), parity)
	}
	for _, m := range st.Data {
		if _, twice := d.s.Topology.shards.Set(m.Segment, st.ID); twice {
			return nil, fmt.Errorf("segment %s is in two stripes", m.Segment)
		}
	}
	return g, nil
}

func (d *decoder) takeGarbage(r garbageRecord) error {
	g, err := d.groupOf(r.Stripe)
	if err != nil {
		return err
	}
	for _, m := range r.Data {
		if _, referred := d.s.TableStore.segments.Get(m.Segment); referred {
			return fmt.Errorf("segment %s is garbage but is referenced", m.Segment)
		}
	}
	if r.Slots == 0 || r.Slots&^r.Stripe.used(g.Scheme) != 0 {
		return fmt.Errorf("garbage stripe %s lists slots that it does not use", r.ID)
	}
	d.s.Topology.garbage.Set(r.ID, &garbageStripe{r.Stripe, r.Slots, r.Replaced})
	return nil
}

// checkShards checks that every decoded segment is in a stripe or archived.
func (d *decoder) checkShards() error {
	var err error
	d.s.TableStore.segments.Scan(func(id SegmentID, _ segmentRef) bool {
		if _, ok := d.s.Topology.shards.Get(id); !ok && !d.archived[id] {
			err = fmt.Errorf("segment %s is in no stripe", id)
		}
		return err == nil
	})
	return err
}
