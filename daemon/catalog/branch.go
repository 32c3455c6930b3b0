package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/immutable"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/schema"
)

// RollbackTable gives a table the rows of an earlier version again, as a new version. Its columns and options
// stay as they are.
type RollbackTable struct {
	Name string  `json:"name"`
	To   Version `json:"to"`
}

// rollbackDetail is the Commit.Detail of a rollback, which wire.Commit.RolledBackTo reads.
const rollbackDetail = "to version %d"

// rollbackTable ends the entries that the earlier version does not have, and gives its other segments new
// entries. Nothing is written again, because the kept versions refer to all these segments.
func (s *State) rollbackTable(c RollbackTable) (Result, error) {
	before, err := s.Snapshot(c.Name, expr.At{Version: int64(c.To)})
	if err != nil {
		return Result{}, err
	}
	old, err := s.tableNamed(c.Name)
	if err != nil {
		return Result{}, err
	}

	before = s.WithRestored(before)
	if err := cmp.Or(old.checkRollback(before), s.checkVaultsKnown(before)); err != nil {
		return Result{}, err
	}

	t := *old
	version := t.newest.Version + 1
	entry := Commit{Operation: "rollback", Detail: fmt.Sprintf(rollbackDetail, c.To), SchemaID: t.lastCommit().SchemaID}
	wanted := map[SegmentID]*Segment{}
	for _, seg := range before.Segments() {
		wanted[seg.ID] = seg
	}

	var ended, again []*Segment
	for seg := range t.live.All() {
		if seg.sameRows(wanted[seg.ID]) {
			delete(wanted, seg.ID)
			continue
		}
		ended = append(ended, seg)
		entry.TotalRows -= seg.LiveRows()
	}
	for _, seg := range wanted {
		next := *seg
		next.From = version
		next.Removed = 0
		again = append(again, &next)
		entry.TotalRows += seg.LiveRows()
		entry.Segments++
	}

	if err := t.checkHeldRollback(s.time, c.To, ended, again); err != nil {
		return Result{}, err
	}

	slices.SortFunc(again, compareSegments)
	t.replace(ended, again, version)
	return s.commitTo(&t, entry), nil
}

// sameRows reports whether two entries of a segment have the same rows. Other may be nil.
func (s *Segment) sameRows(other *Segment) bool {
	return other != nil && s.DeletedFile() == other.DeletedFile()
}

// CloneTable creates a table that begins with the rows, columns and options that another one has at a version. Both
// have the same segments, until one of them changes.
type CloneTable struct {
	Name string  `json:"name"`
	As   string  `json:"as"` // name of the new table
	At   Version `json:"at"`

	// KeepOld leaves out when the storage policy deletes rows: those of an older version would be gone after minutes.
	KeepOld bool `json:"keep_old,omitempty"`
}

// cloneTable copies the entries of a version. The clone goes on with the numbers of versions, so that its entries are
// those of the source: they stay in the same order, and each names the same commit.
func (s *State) cloneTable(c CloneTable) (Result, error) {
	if err := checkTableName(c.As); err != nil {
		return Result{}, err
	}
	if err := s.checkFree(c.As); err != nil {
		return Result{}, err
	}
	before, err := s.Snapshot(c.Name, expr.At{Version: int64(c.At)})
	if err != nil {
		return Result{}, err
	}
	if err := s.checkVaultsKnown(before); err != nil {
		return Result{}, err
	}
	from, err := s.tableNamed(c.Name)
	if err != nil {
		return Result{}, err
	}

	s.lastTable++
	t := from.branch(before)
	t.id = s.lastTable
	t.name = c.As
	if by := PolicyOf(t.options); by != nil && c.KeepOld {
		by.Delete = 0
		t.options.StoragePolicy = by.String()
	}

	all := make([]*Segment, len(before.Segments()))
	edit(&s.segments)
	edit(&s.shared)
	for i, seg := range before.Segments() {
		entry := *seg
		entry.Removed = 0
		all[i] = &entry
		s.refer(seg.ID, t.id, seg.Added)
		if file := seg.DeletedFile(); file != 0 {
			s.refer(file, t.id, seg.Deleted.Version)
		}
	}
	t.setSegments(all)

	edit(&s.names).Set(t.name, t.id)
	return s.commitTo(t, Commit{
		Version: before.Version + 1, Operation: "clone", Detail: fmt.Sprintf("of %s at version %d", c.Name, before.Version),
		SchemaID: before.Schema.ID, Segments: len(all), TotalRows: before.Commit.TotalRows,
	}), nil
}

// branch returns a table without versions, with the columns and options that t has at a version. It knows the loads up
// to then, because it has their rows, but no producers: these count the batches of each table.
func (t *table) branch(at *Snapshot) *table {
	next := *t
	next.schemas = maps.Clone(t.schemas)
	maps.DeleteFunc(next.schemas, func(id int, _ *schema.Schema) bool { return id > at.Schema.ID })
	next.options = t.optionsFor(at.Schema)
	next.holds = nil
	next.legal = nil
	next.sources = append([]TableID{t.id}, t.sources...)
	next.commits = immutable.List[Commit]{}
	next.producers = immutable.NewWindow[producer]()
	next.forgot = time.Time{}
	next.keys = immutable.NewWindow[Keyed]()
	t.keys.Each(func(key string, k Keyed) {
		if k.Version <= at.Version {
			next.keys.Put(key, k)
		}
	})
	return &next
}

// optionsFor returns the options of t for one of its older schemas, in which columns may have other names.
func (t *table) optionsFor(older *schema.Schema) wire.TableOptions {
	named := func(option string, names []string) []string {
		var there []string
		for _, name := range names {
			now := t.newest.Schema.Index(name)
			if now < 0 {
				continue
			}
			i := older.ByID(t.newest.Schema.Fields[now].ID)
			if i >= 0 && (option == "" || checkIndexed(option, older.Fields[i]) == nil) {
				there = append(there, older.Fields[i].Name)
			}
		}
		return there
	}

	if older == t.newest.Schema {
		return t.options
	}
	o := t.options
	o.Lookup = named("lookup", o.Lookup)
	o.Text = named("text", o.Text)
	o.Noncanonical = named("", o.Noncanonical)
	o.StoragePolicy = t.policyIn(older)
	if older.ID < t.keyedSince { // its rows may have a key twice
		o.PrimaryKey = nil
		o.SequenceBy = ""
		return o
	}
	o.PrimaryKey = named("", o.PrimaryKey)
	if sequence := named("", []string{o.SequenceBy}); len(sequence) > 0 {
		o.SequenceBy = sequence[0]
	}
	return o
}

// Queried returns the version of a table that a query reads, as Snapshot does.
func (s *State) Queried(name string, q *expr.Query) (*Snapshot, error) {
	if q.Stored != 0 {
		return s.Stored(name, q.At.Table, q.Stored, q.Segments)
	}
	t, err := s.Snapshot(name, q.At)
	if err != nil || q.Except == (expr.At{}) {
		return t, err
	}
	other, err := s.Snapshot(name, q.Except)
	if err != nil {
		return nil, err
	}
	return t.Except(other), nil
}

// Except returns a version without the rows that another version of the table has in the same place. It has the columns of
// the later one.
func (t *Snapshot) Except(other *Snapshot) *Snapshot {
	there := map[SegmentID]*Segment{}
	for _, seg := range other.Segments() {
		there[seg.ID] = seg
	}

	var left []*Segment
	for _, seg := range t.Segments() {
		same := there[seg.ID]
		if same != nil && (same.Deleted == nil || seg.sameRows(same)) {
			continue
		}
		entry := *seg
		entry.Except = same
		left = append(left, &entry)
	}

	next := t.WithSegments(left)
	if other.Schema.ID > t.Schema.ID {
		next.Schema = other.Schema
	}
	return next
}

// A segment belongs to several tables after a clone, and so does a file with deleted rows. Its files stay as long as
// one of them has an entry for it, also a dropped table that can be brought back. For example, orders was cloned to
// trial, and trial has merged the segment S away:
//
//	orders  S  added 3
//	trial   S  added 3  removed 9      S goes when both tables have let go of it

// segmentRef is the commit that has added a segment, or a file with deleted rows.
type segmentRef struct {
	table TableID // the first table that has it; State.shared has the others
	added Version // the same in all tables, because a clone keeps the numbers of versions
}

// refer adds a table to those that have a file. Segments and shared must be copies that are not published.
func (s *State) refer(id SegmentID, table TableID, added Version) {
	all := s.tablesOf(id)
	at, known := slices.BinarySearch(all, table)
	if !known {
		all = slices.Insert(slices.Clone(all), at, table)
	}
	s.segments.Set(id, segmentRef{all[0], added})
	if len(all) > 1 {
		s.shared.Set(id, all)
	}
}

// tablesOf returns the tables that have a file, ordered by id. Do not change the slice, because it is shared.
func (s *State) tablesOf(id SegmentID) []TableID {
	if all, ok := s.shared.Get(id); ok {
		return all
	}
	if ref, ok := s.segments.Get(id); ok {
		return []TableID{ref.table}
	}
	return nil
}

// isLiveIn reports whether the newest version of another table has a segment.
func (s *State) isLiveIn(id SegmentID, beside TableID) bool {
	return slices.ContainsFunc(s.tablesOf(id), func(other TableID) bool {
		t, ok := s.tables.Get(other)
		return ok && other != beside && s.liveEntry(t, id) != nil
	})
}

// cameFrom reports whether a table that has a file is the given one or a clone of it.
func (s *State) cameFrom(id SegmentID, table TableID) bool {
	return slices.ContainsFunc(s.tablesOf(id), func(has TableID) bool {
		return has == table || slices.Contains(s.tableEvenDropped(has).sources, table)
	})
}

// discard removes the references of a table to files. Those that no other table has become garbage. replaced says
// whether their rows are in newer segments.
func (s *State) discard(table TableID, ids []SegmentID, replaced bool) {
	refs := edit(&s.segments)
	shared := edit(&s.shared)
	for _, id := range ids {
		left := slices.DeleteFunc(slices.Clone(s.tablesOf(id)), func(t TableID) bool { return t == table })
		if len(left) > 1 {
			shared.Set(id, left)
		} else {
			shared.Delete(id)
		}
		if len(left) == 0 {
			refs.Delete(id)
			s.release(id, replaced)
			continue
		}
		ref, _ := refs.Get(id)
		refs.Set(id, segmentRef{left[0], ref.added})
	}
}

// IsReferenced reports whether a version of a table refers to the segment.
func (s *State) IsReferenced(id SegmentID) bool {
	_, ok := s.segments.Get(id)
	return ok
}
