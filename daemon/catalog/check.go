package catalog

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// Check returns an error if companions, segment entries, references, stripes and placement groups contradict each
// other. It reads all manifests.
func (s *State) Check() error {
	if err := s.checkStripes(); err != nil {
		return err
	}
	if err := s.TableStore.checkCompanions(); err != nil {
		return err
	}

	references := 0
	for t := range s.TableStore.referrers {
		files, err := s.checkEntries(t)
		if err != nil {
			return fmt.Errorf("table %q: %w", t.name, err)
		}
		if staged, ok := s.TableStore.staged.Get(t.id); !ok || staged.tableState == t { // it has the files of its base
			references += files
		}

		if s.TableStore.purging.Contains(t.id) { // it has no live trees any more
			continue
		}
		if err := t.checkTrees(); err != nil {
			return fmt.Errorf("table %q: %w", t.name, err)
		}
	}

	for _, tables := range s.TableStore.shared.Scan {
		references -= len(tables) - 1
	}
	if references != s.TableStore.segments.Len() {
		return fmt.Errorf("tables have %d files, but %d are referenced", references, s.TableStore.segments.Len())
	}
	return nil
}

// checkEntries checks the segment entries of all versions of a table, and returns the number of their files.
func (s *State) checkEntries(t *tableState) (files int, _ error) {
	deletions := map[SegmentID]bool{}
	var last *Segment
	for seg := range t.all.All() {
		isSameSegment := last != nil && last.ID == seg.ID
		isUnsorted := last != nil && compareSegments(last, seg) >= 0
		overlaps := isSameSegment && (last.Removed == 0 || last.Removed > seg.Since())
		if isUnsorted || overlaps {
			return 0, fmt.Errorf("segment %s is out of order after segment %s", seg.ID, last.ID)
		}
		if ref, _ := s.TableStore.segments.Get(seg.ID); !t.isValidEntry(seg) || ref.added != seg.Added {
			return 0, fmt.Errorf("segment %s does not match its table", seg.ID)
		}
		for _, id := range seg.Files() {
			_, onDisks := s.Topology.Locate(id)
			isStored := onDisks || seg.IsArchived()
			if !isStored || !slices.Contains(s.TableStore.tablesOf(id), t.id) {
				return 0, fmt.Errorf("file %s is in no stripe, or is not referenced", id)
			}
		}
		for d := range seg.Deleted.Chain() {
			deletions[d.File] = true
		}
		files += base.Btoi(!isSameSegment)
		last = seg
	}
	return files + len(deletions), nil
}

// isValidEntry reports whether an entry's versions, schema and partition are possible in the table.
func (t *tableState) isValidEntry(s *Segment) bool {
	newest := t.newest.Version
	if s.Added < 1 || s.Added > newest || s.From > newest {
		return false
	}
	if s.From != 0 && s.From <= s.Added {
		return false
	}
	if s.Removed != 0 && (s.Removed <= s.Since() || s.Removed > newest) {
		return false
	}

	if d := s.Deleted; d != nil {
		hasValidVersion := s.Added <= d.Version && d.Version <= s.Since()
		hasValidRows := 1 <= d.Rows && d.Rows <= s.Rows
		hasFile := d.File != 0 || s.IsArchived()
		if !hasValidVersion || !hasValidRows || !hasFile {
			return false
		}
	}
	return t.schemas[s.SchemaID] != nil && len(s.Partition) == len(t.partitionAt(s.SchemaID))
}

// checkTrees checks that each tree of the newest version has exactly the live entries.
func (t *tableState) checkTrees() error {
	live := 0
	for seg := range t.all.All() {
		if seg.Removed != 0 {
			continue
		}
		live++
		for _, tree := range t.live {
			same, _, found := tree.node().Find(seg)
			if !found || same.Hash != seg.Hash || !reflect.DeepEqual(same.Deleted, seg.Deleted) {
				return fmt.Errorf("segment %s differs between the trees", seg.ID)
			}
		}
	}
	if slices.ContainsFunc(t.live[:], func(tree *Tree) bool { return tree.Len() != live }) {
		return fmt.Errorf("a tree has more than the %d live segments", live)
	}
	return nil
}

// checkStripes checks all stripes, and the maps and counts that are derived from them.
func (s *State) checkStripes() error {
	top := &s.Topology
	retired := retiredFiles(s)
	var stripes, incomplete, shards int
	for _, g := range top.groups.Values() {
		load := groupLoad{Missing: make([]int, len(g.Slots))}
		for id := range top.members.From(uint32(g.ID), 0) {
			st, ok := top.stripes.Get(id)
			isMember := ok && st.ID == id && st.Group == g.ID
			if !isMember || !s.isValidStripe(&st.Stripe, st.live, retired) || !top.hasValidShards(g, st) {
				return fmt.Errorf("stripe %s of group %d is invalid", id, g.ID)
			}
			load.count(st, 1)
			load.countMissing(0, st.missing)
			incomplete += base.Btoi(st.missing != 0)
			shards += len(st.Data)
		}
		stripes += load.Stripes
		if !reflect.DeepEqual(load, g.load) {
			return fmt.Errorf("placement group %d counts %+v, but has %+v", g.ID, g.load, load)
		}
	}

	for _, d := range top.garbage.Values() {
		g, _ := top.groups.Get(d.Group)
		if !s.isValidStripe(&d.Stripe, 0, retired) || d.slots == 0 || d.slots&^d.usedSlots(g.Scheme) != 0 {
			return fmt.Errorf("garbage stripe %s is invalid", d.ID)
		}
		shards += len(d.Data)
	}

	hasAllStripes := stripes == top.stripes.Len() && stripes == top.members.Len()
	if !hasAllStripes || incomplete != top.incomplete.Len() || shards != top.shards.Len() {
		return fmt.Errorf("the catalog lists more than the %d stripes of its placement groups", stripes)
	}
	return nil
}

// isValidStripe reports whether a stripe matches its placement group, and has the given number of referenced or retired
// segments.
func (s *State) isValidStripe(st *Stripe, live int, retired map[SegmentID]bool) bool {
	g, ok := s.Topology.groups.Get(st.Group)
	startsWithOwnID := len(st.Data) > 0 && st.Data[0].Segment == st.ID
	if !ok || !startsWithOwnID || len(st.Data) > g.Scheme.Data {
		return false
	}
	for _, m := range st.Data {
		if at, _ := s.Topology.shards.Get(m.Segment); at != st.ID {
			return false
		}
		live -= base.Btoi(s.TableStore.IsReferenced(m.Segment) || retired[m.Segment])
	}
	hasValidParity := len(st.Parity) == g.Scheme.Parity || (g.Scheme.Copies() && len(st.Parity) == 0)
	return live == 0 && hasValidParity
}

// hasValidShards reports whether the missing, moving and quarantined shards of a live stripe are possible in its
// placement group.
func (top *Topology) hasValidShards(g *groupState, st *stripeState) bool {
	for i, slot := range g.Slots {
		if slot.From == "" && st.gone.Has(i) {
			return false
		}
	}
	for _, q := range st.quarantined {
		if q.Slot < 0 || !st.missing.Has(q.Slot) {
			return false
		}
	}

	unusedSlots := (st.missing | st.gone) &^ st.usedSlots(g.Scheme)
	isIncomplete := st.missing != 0
	return st.live > 0 && unusedSlots == 0 && top.incomplete.Contains(st.ID) == isIncomplete
}
