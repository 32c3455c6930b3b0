package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/external"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
)

func init() { register(&MovePosition{}) }

// MovePosition changes a named value of a table by compare-and-set; see wire.MovePosition. It adds no table version. A
// Transaction commits it together with rows. See docs/internals/catalog.md.
type MovePosition struct {
	Table  TableID `json:"table"`
	Name   string  `json:"name"`
	From   string  `json:"from,omitempty"`
	To     string  `json:"to,omitempty"`
	Retain Version `json:"retain,omitempty"`

	// Supersedes makes an open transaction that has overwritten the table override concurrent changes of its rows and
	// of this position, instead of conflicting with them. The commit resolves it, so it is never in the log.
	Supersedes bool `json:"-"`

	// IsCleanup marks a move that is part of a delete. It is allowed on a full disk.
	IsCleanup bool `json:"is_cleanup,omitempty"`
}

// Limits for positions.
const (
	maxPositions     = 1000     // per table
	maxPositionBytes = 4096     // per value
	maxSyncLogBytes  = 64 << 10 // for the value of naming.SyncLog, because a GTID set can be long
)

// MaxTopicPositions limits the positions of a topic, which has several for each partition and consumer group, and of
// the state table of a replication, which has a position for each table.
const MaxTopicPositions = 25_000

func (t *tableState) maxPositions() int {
	if t.traits().HasManyPositions {
		return MaxTopicPositions
	}
	return maxPositions
}

// IsOwnPosition reports whether a position belongs to a change feed, a typed topic or a load history, so that no client
// may move it.
func IsOwnPosition(name string) bool { return strings.HasPrefix(name, "$") }

// dropPositions removes the positions with a prefix from t, a copy of a table.
func (t *tableState) dropPositions(prefix string) {
	for _, name := range t.positions.Keys() {
		if strings.HasPrefix(name, prefix) {
			collections.Edit(&t.positions).Delete(name)
		}
	}
}

func newPositions() collections.Map[string, storedPosition] {
	return collections.NewMap[string, storedPosition]()
}

// storedPosition is a table's record of a wire.Position.
type storedPosition struct {
	wire.Position
	Index uint64 `json:"index"` // Raft index of its last move
}

// AsCleanup returns the move with IsCleanup set.
func (c MovePosition) AsCleanup() MovePosition {
	c.IsCleanup = true
	return c
}

func (c *MovePosition) kind() changeKind {
	if c.To == "" || c.IsCleanup {
		return changeKind{"move_position", transactional | onFullDisk}
	}
	return changeKind{"move_position", transactional}
}

func (c *MovePosition) audit(_ *State, r Result) audit.Entry {
	isOffset := r.Table.Traits().HasOffsets
	isAutomatic := IsOwnPosition(c.Name) && c.Name != FilesPosition
	switch {
	case isOffset || isAutomatic || naming.IsSyncInternal(r.Table.Name):
		return audit.Entry{}
	case c.From == "":
		return audit.Entry{Change: "position create", Object: r.Table.Name, Detail: c.Name}
	case c.To == "":
		return audit.Entry{Change: "position drop", Object: r.Table.Name, Detail: c.Name}
	}
	return audit.Entry{}
}

func (c *MovePosition) apply(s *State) (Result, error) {
	old, ok := s.TableStore.tables.Get(c.Table)
	if !ok {
		return Result{}, fault.Errorf(fault.TableNotFound, "position %q cannot move, because its table was dropped",
			c.Name)
	}
	t := *old
	if err := c.applyTo(s, &t); err != nil {
		return Result{}, err
	}
	s.TableStore.set(&t)
	return Result{Table: t.newest, Version: t.newest.Version}, nil
}

// applyTo moves the position in t, a copy of a table.
func (c *MovePosition) applyTo(s *State, t *tableState) error {
	if err := c.check(); err != nil {
		return err
	}
	if c.Name == FilesPosition {
		if err := t.newest.Check(tablekind.Copy); err != nil {
			return err
		}
	}
	current, _ := t.positions.Get(c.Name)
	if err := c.admit(t, current); err != nil {
		return err
	}

	if c.To != "" {
		moved := wire.Position{Name: c.Name, Value: c.To, Moved: s.time, Retain: int64(c.Retain)}
		collections.Edit(&t.positions).Set(c.Name, storedPosition{Position: moved, Index: s.index})
		return nil
	}

	loadsTable := func(j external.CopyJob) bool { return j.Table == t.id }
	if c.Name == FilesPosition && slices.ContainsFunc(s.External.Jobs, loadsTable) {
		return fault.Errorf(fault.InvalidArgument, "a copy job of table %q needs its load history", t.name).
			WithState(fault.DependentObjects).
			WithHint("DROP COPY JOB")
	}
	collections.Edit(&t.positions).Delete(c.Name)
	return nil
}

func (c *MovePosition) check() error {
	if c.To == "" && c.Retain != 0 {
		return fault.Errorf(fault.InvalidArgument, "a dropped position cannot retain a version")
	}
	if err := base.CheckText("position name", c.Name, base.MaxIDBytes); err != nil {
		return err
	}

	limit := maxPositionBytes
	if c.Name == naming.SyncLog {
		limit = maxSyncLogBytes
	}
	return base.CheckText("position value", cmp.Or(c.To, c.From), limit)
}

// admit compares the move with the current position, which is zero if it does not exist.
func (c *MovePosition) admit(t *tableState, current storedPosition) error {
	var err *fault.Error
	switch {
	case current.Value == "" && c.From != "":
		err = fault.Errorf(fault.Conflict, "table %q has no position %q", t.name, c.Name)
	case current.Value != "" && c.From == "":
		err = fault.Errorf(fault.Conflict, "position %q of table %q already exists, at %.100q",
			c.Name, t.name, current.Value)
	case current.Value != c.From:
		err = fault.Errorf(fault.Conflict, "position %q of table %q is at %.100q, not at %.100q",
			c.Name, t.name, current.Value, c.From)
	case current.Value == "" && t.positions.Len() >= t.maxPositions():
		err = fault.Errorf(fault.LimitExceeded, "table %q has reached the limit of %d positions",
			t.name, t.maxPositions())
	case current.Lost && c.To != "":
		return fault.Errorf(fault.VersionNotFound,
			"position %q of table %q is lost: its versions have expired, or the table was restored from a backup",
			c.Name, t.name).
			WithHint("tarn position drop %s %s; then read a new snapshot", fault.ShellWord(t.name), c.Name)
	case current.Retain != 0 && c.To != "" && c.Retain == 0:
		return fault.Errorf(fault.InvalidArgument,
			"position %q of table %q belongs to a reader, so each move must retain a version", c.Name, t.name).
			WithHint("add --retain VERSION")
	case current.Value != "" && current.Retain == 0 && c.Retain != 0:
		return fault.Errorf(fault.InvalidArgument,
			"position %q of table %q belongs to a writer, so it cannot retain a version", c.Name, t.name).
			WithHint("omit --retain")
	case c.Retain != 0 && !t.keepsAllFrom(c.Retain):
		return fault.Errorf(fault.VersionNotFound, "position %q cannot retain version %d of table %q: "+
			"it does not exist, or later versions have expired; the newest version is %d", c.Name, c.Retain, t.name,
			t.newest.Version).
			WithHint("tarn table history %s", fault.ShellWord(t.name))
	default:
		return nil
	}
	return err.WithHint("tarn position list %s", fault.ShellWord(t.name))
}

// keepsAllFrom reports whether the table has a version and all later versions.
func (t *tableState) keepsAllFrom(v Version) bool {
	commits := t.Commits()
	i, found := mvcc.FindVersion(commits, v)
	if !found {
		return false
	}
	missing := t.newest.Version - v - Version(len(commits)-1-i)
	for j := len(commits) - 1; j > i && missing > 0; j-- {
		missing -= commits[j].Skipped
	}
	return missing == 0
}

// readers yields the positions that retain versions.
func (t *tableState) readers(yield func(retention.Reader) bool) {
	for _, p := range t.positions.Scan {
		r := retention.Reader{Version: Version(p.Retain)}
		if p.Name == feedPosition {
			r.For = feedRetention(t.newest.Options)
		}
		if !p.Lost && !yield(r) {
			return
		}
	}
}

// markLostPositions updates the positions of t, a copy of a table, after versions have expired.
func (t *tableState) markLostPositions() {
	for _, p := range t.positions.Scan {
		if !p.Lost && p.Retain != 0 && !t.keepsAllFrom(Version(p.Retain)) {
			p.Lost = true
			collections.Edit(&t.positions).Set(p.Name, p)
		}
	}
}

// checkRollbackPositions rejects a rollback past the last move of a writer's position, because the writer would never
// send the removed rows again. The files of a load history are not meant to load again.
func (t *tableState) checkRollbackPositions(to *Snapshot, protocol protocols.Protocol) error {
	for _, p := range t.positions.Scan {
		switch {
		case p.Retain != 0 || p.Index <= to.Commit.Index:
		case p.Name == naming.SyncLock: // checkReplicas rejects every rollback
		case strings.HasPrefix(p.Name, LoadsPosition):
		case p.Name == FilesPosition && protocol >= protocols.LoadIDProtocol:
		case p.Name == FilesPosition:
			return fault.Errorf(fault.InvalidArgument,
				"table %q cannot be rolled back to version %d, because COPY has loaded objects since",
				t.name, to.Version).
				WithHint(
					"first drop its load history, after which COPY loads all objects again: tarn position drop %s '%s'",
					fault.ShellWord(t.name), p.Name)
		case IsOwnPosition(p.Name):
			return fault.Errorf(fault.InvalidArgument,
				"table %q cannot be rolled back to version %d, because its topic has received records since",
				t.name, to.Version).
				WithHint("clone the version: tarn table clone %s NEW --at %d", fault.ShellWord(t.name), to.Version)
		case t.wasNewestAt(to.Version, p.Index):
		default:
			return fault.Errorf(fault.InvalidArgument,
				"table %q cannot be rolled back to version %d, because position %q has moved since",
				t.name, to.Version, p.Name).
				WithHint("stop the writer, run tarn position drop %s %s, roll back, "+
					"and create the position again with the value for that version", fault.ShellWord(t.name), p.Name)
		}
	}
	return nil
}

// wasNewestAt reports whether a version is known to have had no successor at a Raft index.
func (t *tableState) wasNewestAt(v Version, index uint64) bool {
	if v == t.newest.Version {
		return true
	}
	commits := t.Commits()
	i, _ := mvcc.FindVersion(commits, v+1)
	return i < len(commits) && commits[i].Previous() == v && commits[i].Index > index
}

// restorePositions replaces the positions of t, a copy of a table, with a backup's positions. Readers' positions are
// lost, because a restored table lacks the versions that they retain.
func (t *tableState) restorePositions(all []wire.Position, index uint64) error {
	var restored []storedPosition
	for _, p := range all {
		p.Lost = p.Retain != 0
		restored = append(restored, storedPosition{p, index})
	}
	return t.setPositions(restored)
}

// setPositions validates positions from a backup or a Raft snapshot, and gives them to t, a copy of a table.
func (t *tableState) setPositions(all []storedPosition) error {
	t.positions = newPositions()
	for i, p := range all { // a former topic, or a table with a change feed, may have more than maxPositions
		isUnsorted := i > 0 && p.Name <= all[i-1].Name
		if isUnsorted || !encodable(p.Moved) {
			return fault.Errorf(fault.InvalidArgument, "position %.100q of table %q is invalid or out of order",
				p.Name, t.name)
		}
	}

	for _, p := range all {
		move := MovePosition{Name: p.Name, To: p.Value}
		if err := move.check(); err != nil {
			return err
		}
		t.positions.Set(p.Name, p)
	}
	return nil
}

// Position returns a position of a table, which may be dropped or missing. The result is zero if there is no such
// position.
func (ts *TableStore) Position(id TableID, name string) (p wire.Position) {
	if t := ts.tableEvenDropped(id); t != nil {
		found, _ := t.positions.Get(name)
		p = found.Position
	}
	return p
}

// PositionCount returns the number of positions of a table, which must exist.
func (ts *TableStore) PositionCount(id TableID) int { return ts.tableEvenDropped(id).positions.Len() }

// Positions returns the positions of a table, sorted by name. The table may be dropped, or missing.
func (ts *TableStore) Positions(id TableID) []wire.Position { return ts.PositionsWith(id, "") }

// PositionsWith is like Positions, for the names with a prefix.
func (ts *TableStore) PositionsWith(id TableID, prefix string) (all []wire.Position) {
	if t := ts.tableEvenDropped(id); t != nil {
		for name, p := range t.positions.From(prefix) {
			if !strings.HasPrefix(name, prefix) {
				break
			}
			all = append(all, p.Position)
		}
	}
	return all
}

// HasPositions reports whether a table has exactly these positions, whether they are lost or not.
func (ts *TableStore) HasPositions(id TableID, all []wire.Position) bool {
	return slices.EqualFunc(ts.Positions(id), all, func(a, b wire.Position) bool {
		return a.Name == b.Name && a.Value == b.Value && a.Retain == b.Retain
	})
}
