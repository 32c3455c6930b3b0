package catalog

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&ReserveLoads{}) }

// The catalog numbers the loads of a table's files. Their records are rows of the load history, so the catalog's size
// does not depend on them. See docs/internals/load-history.md.

// The positions of a table whose loads have ids. The value of each is a load id.
const (
	// LoadsPosition has the last reserved id. It outlives the history, because rows keep their ids.
	LoadsPosition = "$loads"

	// TruncatedLoads marks the loads before the last TRUNCATE.
	TruncatedLoads = LoadsPosition + ".truncated"

	// CopiedLoads marks the loads before the last INSERT OVERWRITE that has read the table. The table may still have
	// their rows, but without their ids.
	CopiedLoads = LoadsPosition + ".copied"
)

// LoadMark is the value of one of these positions, and the time of its last move. It is zero if the table lacks it.
type LoadMark struct {
	Load  int64
	Moved time.Time
}

// LoadMark returns LoadsPosition, TruncatedLoads or CopiedLoads of a table.
func (ts *TableStore) LoadMark(table TableID, name string) LoadMark {
	p := ts.Position(table, name)
	load, _ := strconv.ParseInt(p.Value, 10, 64) // 0 without the position
	return LoadMark{load, p.Moved}
}

// ListedPositions is Positions without the load ids and their marks, which no user can move or drop.
func (ts *TableStore) ListedPositions(table TableID) []wire.Position {
	return slices.DeleteFunc(ts.Positions(table), func(p wire.Position) bool {
		return strings.HasPrefix(p.Name, LoadsPosition)
	})
}

// HasLoadIDs reports whether the rows of a table may have the column mvcc.LoadColumn.
func (ts *TableStore) HasLoadIDs(t *Snapshot) bool {
	return ts.Position(t.FileOwner(), LoadsPosition).Value != ""
}

// CanRecordLoads reports whether a table can have a load history with ids.
func (s *State) CanRecordLoads(t *Snapshot) bool {
	hasRoomForSuffix := len(t.Name+naming.FilesSuffix) <= schema.MaxNameBytes
	return s.Protocol() >= protocols.LoadIDProtocol && t.Traits().Allows(tablekind.Copy) && hasRoomForSuffix &&
		t.Schema.Index(naming.LoadColumn) < 0
}

// MarkLoads returns the move that sets TruncatedLoads or CopiedLoads of a table, or nil if it has loaded no files.
// newest is the cluster's state, which has the ids that were reserved after a transaction began.
func (s *State) MarkLoads(t *Snapshot, name string, newest *State) []MovePosition {
	stored, exists := s.TableStore.tables.Get(t.ID)
	if !exists || !stored.remembersLoads() || !s.CanRecordLoads(t) {
		return nil
	}

	own := s.TableStore.LoadMark(t.ID, LoadsPosition).Load
	reserved := newest.TableStore.LoadMark(t.ID, LoadsPosition).Load
	from := s.TableStore.Position(t.ID, name).Value
	return []MovePosition{{Name: name, From: from, To: strconv.FormatInt(max(own, reserved), 10), IsCleanup: true}}
}

// remembersLoads reports whether a table has idempotency keys or a load history.
func (t *tableState) remembersLoads() bool {
	return t.keys.Len() > 0 || t.positions.Contains(FilesPosition)
}

// checkLoadColumn rejects a column that would hide the load ids of a table's rows. Its history would be ignored, and
// its files would load again.
func (t *tableState) checkLoadColumn() error {
	if t.newest.Schema.Index(naming.LoadColumn) < 0 {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument,
		"table %q cannot have a column %q, because a hidden column of that name has the load of each row",
		t.name, naming.LoadColumn).
		WithHint("give the column another name")
}

// dropLoadMarksAfter removes from t, a copy of a table, those of some marks that were set after a version.
func (t *tableState) dropLoadMarksAfter(at *Snapshot, names ...string) {
	for _, name := range names {
		if p, exists := t.positions.Get(name); exists && p.Index > at.Commit.Index {
			collections.Edit(&t.positions).Delete(name)
		}
	}
}

// ReserveLoads reserves the load ids from After+1 to After+Count, unless the table has reserved another id since After.
// It also creates the table's load history, or adds the columns that one of protocol 1 lacks.
type ReserveLoads struct {
	Table TableID `json:"table"`
	After int64   `json:"after,omitempty"`
	Count int64   `json:"count,omitempty"`

	// History is an id from ReserveTable for a new history, with which a transaction can write to it. 0: the next id.
	History TableID `json:"history,omitempty"`
}

func (*ReserveLoads) kind() changeKind {
	return changeKind{"reserve_loads", transactional | onFullDisk}
}

func (*ReserveLoads) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *ReserveLoads) apply(s *State) (Result, error) {
	old, exists := s.TableStore.tables.Get(c.Table)
	if !exists {
		return Result{}, fault.Errorf(fault.TableNotFound, "table id %d does not exist or was dropped", c.Table)
	}
	if err := old.newest.Check(tablekind.Copy); err != nil {
		return Result{}, err
	}
	if c.Count < 0 || c.After+c.Count < c.After {
		return Result{}, fault.Errorf(fault.InvalidArgument, "cannot reserve %d load ids", c.Count)
	}
	isCreatedTwice := c.History != 0 && old.positions.Contains(FilesPosition)
	if isCreatedTwice || s.TableStore.LoadMark(c.Table, LoadsPosition).Load != c.After {
		return Result{}, fault.Errorf(fault.Conflict, "another session is loading files into table %q", old.name).
			WithHint("try again")
	}
	if c.History != 0 {
		if err := s.TableStore.checkReserved(c.History); err != nil {
			return Result{}, err
		}
	}

	t := *old
	t.setPosition(s, LoadsPosition, strconv.FormatInt(c.After+c.Count, 10))
	if !t.positions.Contains(FilesPosition) {
		t.setPosition(s, FilesPosition, filesLoaded)
	}
	s.TableStore.set(&t)
	sync := companionSync{State: s, before: s, reserved: c.History}
	return Result{Table: t.newest}, sync.attach(t.id, tablekind.Of(wire.KindLoadHistory))
}

// setPosition sets a writer's position in t, a copy of a table.
func (t *tableState) setPosition(s *State, name, value string) {
	moved := wire.Position{Name: name, Value: value, Moved: s.time}
	collections.Edit(&t.positions).Set(name, storedPosition{Position: moved, Index: s.index})
}

// cloneLoads gives t, a new clone of a table version, the load ids and the newest load history of its source. The
// proposer deletes the records of later loads, because the history keeps no old versions.
func (s *State) cloneLoads(t, from *tableState, at *Snapshot) error {
	if s.Protocol() < protocols.LoadIDProtocol {
		return nil
	}
	for _, name := range []string{LoadsPosition, TruncatedLoads, CopiedLoads} {
		if p, exists := from.positions.Get(name); exists {
			t.positions.Set(name, p)
		}
	}
	t.dropLoadMarksAfter(at, TruncatedLoads, CopiedLoads)

	source := s.TableStore.companion(from.id, wire.KindLoadHistory)
	if source == nil || !t.traits().Allows(tablekind.Copy) {
		return nil
	}
	if err := checkCopyable(source.newest, "a clone"); err != nil {
		return err
	}
	files, _ := from.positions.Get(FilesPosition)
	t.positions.Set(FilesPosition, files)

	history := source.branch(source.newest)
	s.TableStore.lastID++
	history.id = s.TableStore.lastID
	history.name = t.name + naming.FilesSuffix
	history.parent = t.id
	s.Namespace = s.Namespace.WithTable(history.name, history.id)
	s.commitClone(history, source.newest)
	return nil
}
