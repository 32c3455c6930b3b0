package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// SavedTable is a table in a backup, without its segments. It extends the table's record in a Raft snapshot, so a new
// field of a table is backed up too. Its JSON is part of the vault format.
type SavedTable struct {
	tableRecord

	// These fields describe the newest version; see Commit.
	Version      Version   `json:"version"`
	Time         time.Time `json:"time,omitzero"`
	Rows         int64     `json:"rows"`
	TotalDeleted int64     `json:"total_deleted,omitempty"`

	Kept []Commit `json:"kept,omitempty"` // the held and named versions, oldest first; may include the newest

	Positions    []wire.Position `json:"positions,omitempty"` // replaces the record's field, which has Raft indexes
	Loads        Loads           `json:"loads,omitzero"`
	FailedPurges []string        `json:"failed_purges,omitempty"` // see FailedPurgesOf
}

// SaveTable returns what a backup has of a table, which must exist. The results share memory with the state.
func SaveTable(s *State, id TableID) (SavedTable, SavedTree) {
	t, _ := s.TableStore.tables.Get(id)
	record := t.record(nil)
	record.Leases = nil // leases end with their processes
	record.Positions = nil
	record.Named = t.lastingNames(s.ExpiryTime())
	hasEnded := func(h legalHold) bool { return !h.Active(s.ExpiryTime()) }
	record.Legal = slices.DeleteFunc(slices.Clone(t.legalHolds), hasEnded)

	saved := SavedTable{
		tableRecord:  record,
		Version:      t.newest.Version,
		Time:         t.newest.Commit.Time,
		Rows:         t.newest.Commit.TotalRows,
		TotalDeleted: t.newest.Commit.TotalDeleted,
		Positions:    s.TableStore.Positions(id),
		Loads:        s.TableStore.Loads(id),
		FailedPurges: FailedPurgesOf(s, t.newest),
	}
	var kept []Version
	for _, v := range record.heldAndNamedVersions() {
		if c, err := t.commitOf(v); err == nil { // a name may end before the state's time has advanced
			saved.Kept = append(saved.Kept, c)
			kept = append(kept, v)
		}
	}
	return saved, t.Saved(kept, s.TableStore.RemovedTombstones(t.newest))
}

func (r tableRecord) heldAndNamedVersions() (versions []Version) {
	for _, n := range r.Named {
		versions = append(versions, Version(n.Version))
	}
	for _, h := range r.Legal {
		if h.Version != 0 {
			versions = append(versions, Version(h.Version))
		}
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// LegalHolds returns the holds that were active at the backup. It returns none for an invalid table, which cannot be
// restored.
func (t *SavedTable) LegalHolds() (all []wire.Hold) {
	if len(t.Legal) == 0 {
		return nil
	}
	table, err := t.RestoredTable(t.ID)
	if err != nil {
		return nil
	}
	for _, h := range t.Legal {
		all = append(all, h.describe(table))
	}
	return all
}

// SubtractRows corrects the row counts of the versions that contain an entry, after a purge has erased some of its live
// rows. The table must not share memory with a state.
func (t *SavedTable) SubtractRows(seg *Segment, rows int64) {
	subtractRows(t.Kept, seg, rows)
	if seg.Removed == 0 {
		t.Rows -= rows
	}
	for _, h := range t.Legal {
		if h.Commit != nil && seg.IsIn(h.Commit.Version) {
			h.Commit.TotalRows -= rows
		}
	}
}

// SavedTree is a subtree of a table's history as a backup has it: with the entries of the newest version and of the
// kept versions, and with the tombstones that still apply. It is safe for concurrent use.
type SavedTree struct {
	tree       *Tree
	kept       []Version  // those that may have removed entries of the subtree
	tombstones []*Segment // the results of RemovedTombstones within the subtree's range
}

// Saved returns the entries for a backup that keeps some old versions, which are sorted, and some removed tombstones.
func (h *History) Saved(kept []Version, tombstones []*Segment) SavedTree {
	return SavedTree{h.all, kept, tombstones}.narrowedTo(h.all)
}

// narrowedTo returns a subtree with only the versions and tombstones that can affect it, so that others do not change
// its digest.
func (t SavedTree) narrowedTo(sub *Tree) SavedTree {
	sum := sub.Totals()
	if sum.removed == 0 {
		return SavedTree{tree: sub}
	}
	firstKept, _ := slices.BinarySearch(t.kept, sub.First.Added)
	endKept, _ := slices.BinarySearch(t.kept, sum.changed)
	first, _ := slices.BinarySearchFunc(
		t.tombstones, &Segment{ID: sub.First.ID, Added: sub.First.Added}, compareSegments,
	)
	end, _ := slices.BinarySearchFunc(
		t.tombstones, &Segment{ID: sum.last.ID + 1, Added: sum.last.Added}, compareSegments,
	)
	return SavedTree{sub, t.kept[firstKept:endKept], t.tombstones[first:end]}
}

// IsEmpty reports whether the subtree is known to have no entries, without reading it.
func (t SavedTree) IsEmpty() bool {
	return t.tree.Totals().removed == t.tree.Len() && len(t.kept)+len(t.tombstones) == 0
}

// First returns a lower bound of the entries in table order, unless IsEmpty. Only its id and versions are valid.
func (t SavedTree) First() *Segment { return t.tree.First }

// Digest identifies the entries. It reads no page.
func (t SavedTree) Digest() TreeDigest {
	return treeDigestOf(func(c *manifest.Codec) {
		t.tree.digest().Code(c)
		for _, v := range manifest.Slice(c, &t.kept) {
			manifest.Int(c, &v)
		}
		for _, seg := range t.tombstones {
			manifest.Int(c, &seg.ID)
			manifest.Int(c, &seg.From)
		}
	})
}

// Items returns the subtrees of an inner node, or the entries of a leaf. Do not change the entries.
func (t SavedTree) Items() (children []SavedTree, entries []*Segment) {
	subtrees, all := t.tree.node().Items()
	for _, sub := range subtrees {
		if child := t.narrowedTo((*Tree)(sub)); !child.IsEmpty() {
			children = append(children, child)
		}
	}
	for _, seg := range all {
		i := slices.IndexFunc(t.tombstones, func(other *Segment) bool { return other.ID == seg.ID })
		switch {
		case i >= 0 && t.tombstones[i].From == seg.From:
			entries = append(entries, seg.AllDeleted())
		case i >= 0: // another entry has the tombstones, and there are no live rows
		case seg.Removed == 0 || slices.ContainsFunc(t.kept, seg.IsIn):
			entries = append(entries, seg)
		}
	}
	return children, entries
}
