package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/client/wire"
)

// Tombstones returns the segments that a table version no longer has, but whose deleted rows still reject late changes by their sequence
// values (see KeptSegments). Clones and backups keep them, because they have no other versions. The entries are copies, in table order.
func (ts *TableStore) Tombstones(at *Snapshot) (found []*Segment) {
	t, ok := ts.tables.Get(at.ID)
	if !ok || len(at.Options.PrimaryKey) == 0 {
		return nil
	}

	isUndone := t.undoneAt(at.Version)
	for seg := range t.all.where(func(sum Totals) bool { return sum.removed > 0 }) {
		isGone := seg.Removed <= at.Version && at.Segment(seg.ID) == nil
		isListed := len(found) > 0 && found[len(found)-1].ID == seg.ID
		hasTombstones := seg.LiveRows() == 0 || at.Options.SequenceBy != "" && t.mayDeleteKeys(seg.Removed)
		if isGone && !isListed && hasTombstones && !isUndone(seg) && !seg.IsArchived() && t.checkOlder(seg, at.Schema.ID) == nil {
			found = append(found, new(*seg))
		}
	}
	return found
}

// mayDeleteKeys reports whether a version may have deleted rows without replacing them. It is true if the version has expired.
func (t *table) mayDeleteKeys(v Version) bool {
	i, kept := findVersion(t.commits.View(), v)
	return !kept || !slices.Contains([]string{OperationMerge, OperationRestore, wire.ModeUpsert}, t.commits.View()[i].Operation)
}

// isInherited reports whether an entry has tombstones from a clone's source table. They stay as long as the clone's first version.
func (t *table) isInherited(seg *Segment) bool {
	first := &t.commits.View()[0]
	return first.Operation == operationClone && seg.Removed != 0 && seg.Removed < first.Version
}

// IsAllDeleted reports whether an entry is from AllDeleted.
func (s *Segment) IsAllDeleted() bool {
	return s.Deleted != nil && s.Deleted.File == 0 && !s.IsArchived()
}

// AllDeleted returns the entry of a backup for a segment with tombstones: all rows are deleted, without a deletion file.
func (s Segment) AllDeleted() *Segment {
	s.Deleted = &Deleted{Version: s.Removed, Rows: s.Rows}
	s.Removed = 0
	return &s
}
