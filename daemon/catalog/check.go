package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Check returns an error if companions, segment entries, references, stripes and placement groups contradict each
// other. It reads all manifests.
func (s *State) Check() error {
	retired := s.purges.RetiredFiles()
	isLive := func(id SegmentID) bool { return s.TableStore.IsReferenced(id) || retired[id] }
	if err := s.Topology.Check(isLive); err != nil {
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
		if err := t.CheckTrees(); err != nil {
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
	for seg := range t.Entries().All() {
		isSameSegment := last != nil && last.ID == seg.ID
		isUnsorted := last != nil && mvcc.CompareSegments(last, seg) >= 0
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
