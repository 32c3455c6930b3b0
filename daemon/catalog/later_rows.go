package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

func init() { register(&MarkLaterRowsLoaded{}, &DiscardLaterRows{}) }

// LaterTable lists the files of one table that a catalog recovery found on the disks, and that are newer than the
// recovered state. No version refers to them, and they are not repaired. They stay until DiscardLaterRows, because
// their epochs are in doubt. Its JSON is part of the disk format.
type LaterTable struct {
	wire.LaterRows // its ID is also the idempotency key of the load

	TableID TableID        `json:"table_id"`
	Kind    wire.TableKind `json:"kind"`
	Version Version        `json:"version,omitempty"` // the table's version in the recovered state; 0: it was not there

	Definition wire.CreateTable `json:"definition,omitzero"` // the newest in any file; its fields have their ids
	Segments   []LaterSegment   `json:"segments,omitempty"`  // in the order in which they were written
	Stripes    []LaterStripe    `json:"stripes,omitempty"`   // they hold the segments and their deletion files
}

// HistoryID returns the ID of the later rows of the table's load history.
func (t *LaterTable) HistoryID() string { return t.ID + " history" }

// LaterSegment is a segment that is newer than a recovered catalog state.
type LaterSegment struct {
	ID      SegmentID     `json:"id"`
	Rows    int64         `json:"rows"`
	Deleted *mvcc.Deleted `json:"deleted,omitempty"`
	Updates bool          `json:"updates,omitempty"` // its rows may be new versions of other rows
	Key     string        `json:"key,omitempty"`     // idempotency key of its load
}

// LaterStripe is a stripe outside of all placement groups, with the disk of each shard; "" if the shard was not found.
type LaterStripe struct {
	topology.Stripe
	Scheme tiering.Scheme `json:"scheme"`
	Disks  []string       `json:"disks"`
}

// Locate returns the location of one of the stripe's segments.
func (st *LaterStripe) Locate(id SegmentID) topology.Location {
	return st.LocateOn(st.Scheme, st.Disks, id)
}

// WithLaterRows returns a recovered state (see Recovered) that also lists these later rows, and never assigns their
// table ids again.
func (s *State) WithLaterRows(tables []LaterTable) *State {
	next := *s
	next.recovery.Later = slices.Concat(s.recovery.Later, tables)
	for _, t := range tables {
		next.TableStore.lastID = max(next.TableStore.lastID, t.TableID)
	}
	return &next
}

// LaterRows summarizes the later rows of all tables, under their current names. It omits the load histories, which are
// loaded with their tables.
func (s *State) LaterRows() []wire.LaterRows {
	all := make([]wire.LaterRows, 0, len(s.recovery.Later))
	for _, later := range s.recovery.Later {
		if later.Kind == wire.KindLoadHistory {
			continue
		}
		rows := later.LaterRows
		t, exists := s.TableStore.tables.Get(later.TableID)
		rows.New = !exists
		if exists {
			rows.Table = t.name
		}
		all = append(all, rows)
	}
	return all
}

// IsDropped reports whether a table was dropped and can still be undropped.
func (ts *TableStore) IsDropped(id TableID) bool {
	_, dropped := ts.dropped.Get(id)
	return dropped
}

// Knows reports whether a segment or deletion file was committed and is not yet forgotten.
func (s *State) Knows(id SegmentID) bool {
	return s.Topology.HasFile(id) || s.TableStore.IsReferenced(id)
}

// MayCommit reports whether a commit after this state can refer to the file as a new one.
func (s *State) MayCommit(f topology.ShardFile) bool {
	return !s.Knows(f.ID) && (s.Epochs.IsOpen(f.ID.Epoch()) || f.ID.Epoch() > s.Epochs.Last())
}

// MarkLaterRowsLoaded records that the later rows of a table were loaded, for longer than the table remembers the
// idempotency key.
type MarkLaterRowsLoaded struct {
	ID string `json:"id"`
}

func (*MarkLaterRowsLoaded) kind() changeKind { return changeKind{"mark_later_rows_loaded", 0} }

func (*MarkLaterRowsLoaded) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *MarkLaterRowsLoaded) apply(s *State) (Result, error) {
	s.recovery.Later = slices.Clone(s.recovery.Later)
	for i := range s.recovery.Later {
		if s.recovery.Later[i].ID == c.ID {
			s.recovery.Later[i].Loaded = true
		}
	}
	return Result{}, nil
}

// DiscardLaterRows turns all files that recoveries have left in doubt into garbage, also on disks that they did not
// see.
type DiscardLaterRows struct{}

func (*DiscardLaterRows) kind() changeKind {
	return changeKind{"discard_later_rows", onFollower | onFullDisk}
}

func (*DiscardLaterRows) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "recover discard"}
}

func (*DiscardLaterRows) apply(s *State) (Result, error) {
	s.recovery.Later = nil
	s.recovery.InDoubt = nil
	return Result{}, nil
}
