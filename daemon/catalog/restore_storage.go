package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/tiering"
)

// checkFound validates a stripe that a catalog recovery has found, because file contents cannot be trusted.
func (a *restoration) checkFound(f FoundStripe) error {
	if err := checkScheme(f.Scheme); err != nil {
		return err
	}

	parity := f.Scheme.Parity
	if f.Scheme.Copies() {
		parity = 0 // equals data
	}
	if len(f.Data) != f.Scheme.Data || len(f.Parity) != parity || len(f.Disks) != f.Scheme.Width() || f.Data[0].Segment != f.ID {
		return fmt.Errorf("stripe %s does not match scheme %s", f.ID, f.Scheme)
	}

	seen := map[string]bool{}
	for _, disk := range f.Disks {
		if _, known := a.s.Topology.disks.Get(disk); disk != "" && (!known || seen[disk]) {
			return fmt.Errorf("stripe %s is on disk %q, which does not exist or has two of its shards", f.ID, disk)
		}
		seen[disk] = true
	}

	for _, m := range f.Data {
		if _, known := a.s.Topology.shards.Get(m.Segment); known {
			return fmt.Errorf("stripe %s has segment %s, which is in another stripe", f.ID, m.Segment)
		}
	}

	return nil
}

// store adds the stripes of recovered segments to the catalog. Stripes with the most shards come first, so that stripes found on fewer
// disks join their placement groups.
func (a *restoration) store(stripes []FoundStripe) {
	needed := slices.DeleteFunc(slices.Clone(stripes), func(f FoundStripe) bool { return a.live[f.ID] == 0 })
	slices.SortStableFunc(needed, func(a, b FoundStripe) int {
		return cmp.Or(cmp.Compare(b.found(), a.found()), cmp.Compare(a.ID, b.ID))
	})
	for _, f := range needed {
		a.storeFound(f, a.live[f.ID])
	}
}

// found counts the disks on which a catalog recovery found a shard of the stripe.
func (f FoundStripe) found() int {
	return len(f.Disks) - len(slices.DeleteFunc(slices.Clone(f.Disks), func(disk string) bool { return disk != "" }))
}

func (a *restoration) storeFound(f FoundStripe, live int) {
	g := a.s.Topology.editGroup(a.groupFor(f))
	st := &stripe{Stripe: f.Stripe, live: live}
	st.Group = g.ID
	g.add(st)
	a.s.Topology.change(g, st, func(st *stripe) {
		for i, slot := range g.Slots {
			if st.used(g.Scheme).Has(i) && !f.on(i, slot.Disk) {
				st.missing |= slotBit(i)
			}
		}
	})
	for _, m := range f.Data {
		edit(&a.s.Topology.shards).Set(m.Segment, st.ID)
	}
}

// on reports whether a catalog recovery found the stripe's shard at a position (slot) on a disk. For replicated stripes any copy counts.
func (f FoundStripe) on(slot int, disk string) bool {
	if f.Scheme.Copies() {
		return slices.Contains(f.Disks, disk)
	}
	return f.Disks[slot] == disk
}

// groupFor returns a placement group with the disks of a recovered stripe. It creates the group if necessary.
func (a *restoration) groupFor(f FoundStripe) GroupID {
	last := GroupID(0)
	for _, g := range a.s.Topology.groups.Values() {
		if g.takes(f) {
			return g.ID
		}
		last = g.ID
	}

	g := Group{ID: last + 1, Tier: a.tierOf(f), Scheme: f.Scheme, Index: a.s.index}
	for i, disk := range f.Disks {
		if disk == "" {
			disk = a.lostDisk(i, g.Tier)
		}
		g.Slots = append(g.Slots, Slot{Disk: disk})
	}

	edit(&a.s.Topology.groups).Set(g.ID, &group{Group: g, stripes: collections.NewMap[SegmentID, struct{}](), missing: make([]int, len(g.Slots))})
	return g.ID
}

// takes reports whether a recovered stripe fits the placement group: each shard was found on the group's disk for its position.
func (g *group) takes(f FoundStripe) bool {
	if g.Scheme != f.Scheme && !(g.Scheme.Copies() && f.Scheme.Copies()) {
		return false
	}
	for i, disk := range f.Disks {
		there := slices.ContainsFunc(g.Slots, func(s Slot) bool { return s.Disk == disk && s.From == "" })
		if disk != "" && (!there || !f.Scheme.Copies() && g.Slots[i].Disk != disk) {
			return false
		}
	}
	return true
}

func (a *restoration) tierOf(f FoundStripe) string {
	for _, disk := range f.Disks {
		if d, ok := a.s.Topology.disks.Get(disk); ok {
			return d.Tier
		}
	}
	return ""
}

// lostNode is a placeholder node for disks that a catalog recovery did not find. Its disks count as lost, so their shards are rebuilt.
const lostNode = "lost"

func (a *restoration) lostDisk(slot int, tier string) string {
	id := fmt.Sprintf("%s-%s-%d", lostNode, tier, slot)
	const reason = "it was missing when the catalog was rebuilt from disks"
	if _, ok := a.s.Topology.nodes.Get(lostNode); !ok {
		edit(&a.s.Topology.nodes).Set(lostNode, &Node{ID: lostNode, Name: lostNode, State: NodeLost, Reason: reason, Since: a.s.time})
	}
	if _, ok := a.s.Topology.disks.Get(id); !ok {
		edit(&a.s.Topology.disks).Set(id, &Disk{ID: id, Node: lostNode, Tier: tier, State: DiskLost, Reason: reason, Since: a.s.time})
	}
	return id
}

// CopiesOf returns the replication scheme with one copy on each of the given number of disks.
func CopiesOf(disks int) tiering.Scheme { return tiering.Scheme{Data: 1, Parity: max(0, disks-1)} }
