package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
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
func SaveTable(s *State, id TableID) (SavedTable, mvcc.SavedTree) {
	t, _ := s.TableStore.tables.Get(id)
	record := t.record(nil)
	record.Leases = nil  // leases end with their processes
	record.Rewrite = nil // its shadow table is not backed up
	record.Positions = nil
	record.TombstoneMerges = nil
	record.TombstoneMark = retention.Mark{} // restored tombstones count as new
	record.Named = retention.LastingNames(t.namedVersions, s.ExpiryTime())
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
	mvcc.SubtractRows(t.Kept, seg, rows)
	if seg.Removed == 0 {
		t.Rows -= rows
	}
	for _, h := range t.Legal {
		if h.Commit != nil && seg.IsIn(h.Commit.Version) {
			h.Commit.TotalRows -= rows
		}
	}
}
