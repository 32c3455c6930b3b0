package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() { register(&StageSegments{}) }

// StageSegments records which of the copied versions of staged tables have some segments. It is rejected if one of its
// new files was committed before, so only after the rejection of the first proposal may these files be deleted.
type StageSegments struct {
	Attempt  RestoreAttempt  `json:"attempt"`
	Epoch    Epoch           `json:"epoch"` // of the new files
	Segments []StagedSegment `json:"segments"`

	Deletions []topology.Shard     `json:"deletions,omitempty"` // the new deletion files
	Stripes   []topology.NewStripe `json:"stripes,omitempty"`   // they hold all new files
	Bytes     int64                `json:"bytes,omitempty"`     // the size of the new segments in the vault
}

// StagedSegment is a segment with its uses in staged tables. Here table 7 has all rows in its named version and only
// some in its newest version, and its clone 8 has all rows:
//
//	Variants   0: no deleted rows    1: without the rows in file F
//	Uses       table 7: 0, 1         table 8: 0
type StagedSegment struct {
	ID       SegmentID        `json:"id"`
	New      *Segment         `json:"new,omitempty"` // its file, Added and Source; nil: a table already has it
	Variants []SegmentVariant `json:"variants,omitempty"`
	Uses     []SegmentUse     `json:"uses"`
}

// SegmentVariant is a set of deleted rows of a copied segment.
type SegmentVariant struct {
	Source  mvcc.FileHash `json:"source,omitzero"` // see Source.Deleted
	Deleted *mvcc.Deleted `json:"deleted,omitempty"`
}

// SegmentUse has an index into StagedSegment.Variants, or Absent, for each kept version of a staged table and then for
// its future version.
type SegmentUse struct {
	Table    TableID `json:"table"`
	Variants []int   `json:"variants"`
}

// Absent means in a SegmentUse that a version does not have the segment.
const Absent = -1

func (*StageSegments) kind() changeKind { return changeKind{"stage_segments", routine | onFollower} }

func (*StageSegments) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *StageSegments) apply(s *State) (Result, error) {
	ts := &s.TableStore
	if err := ts.checkAttempt(c.Attempt); err != nil {
		return Result{}, err
	}
	if err := c.admitFiles(s); err != nil {
		return Result{}, err
	}
	edits, err := c.edits(ts)
	if err != nil {
		return Result{}, err
	}

	s.Topology = s.Topology.AddStripes(c.Stripes)
	for _, id := range slices.Sorted(maps.Keys(edits)) {
		e := edits[id]
		ts.swapEntries(e.table.tableState, e.old, e.next)
		ts.setStaged(e.table)
	}
	for _, st := range c.Stripes {
		if slices.ContainsFunc(st.Data, func(m topology.Shard) bool { return !ts.IsReferenced(m.Segment) }) {
			return Result{}, fault.Errorf(fault.InvalidArgument, "no staged table uses a file of stripe %s", st.ID)
		}
	}

	r := ts.editRestore(c.Attempt.Table)
	r.Revision++
	r.CopiedBytes += c.Bytes
	r.Updated = s.time
	return Result{}, nil
}

// admitFiles applies the rules for the new files of any commit.
func (c *StageSegments) admitFiles(s *State) error {
	if !s.Epochs.IsOpen(c.Epoch) {
		return fault.Errorf(fault.Conflict, "epoch %d is closed: the node has restarted since then", c.Epoch)
	}
	files := CommitSegments{Stripes: c.Stripes}
	for _, seg := range c.Segments {
		if seg.New != nil {
			files.Segments = append(files.Segments, *seg.New)
		}
	}
	for _, f := range c.Deletions {
		files.Segments = append(files.Segments, Segment{ID: f.Segment, Bytes: f.Bytes, Hash: f.Hash})
	}

	for _, id := range files.files() {
		if id.Epoch() != c.Epoch || s.Knows(id) {
			return fault.Errorf(fault.Conflict, "segment %s is not a new file of epoch %d", id, c.Epoch)
		}
	}
	if err := files.checkStripes(); err != nil {
		return err
	}
	if err := checkNotAbandoned(s, c.Stripes); err != nil {
		return err
	}
	return s.Topology.AdmitStripes(c.Stripes)
}

// edits returns the command's effect on each table.
func (c *StageSegments) edits(ts *TableStore) (map[TableID]*stagedEdit, error) {
	edits := map[TableID]*stagedEdit{}
	for _, seg := range c.Segments {
		variants, err := c.variantsOf(ts, seg)
		if err != nil {
			return nil, err
		}
		for _, use := range seg.Uses {
			t, isStaged := ts.staged.Get(use.Table)
			if !isStaged || t.Restore != c.Attempt.Table || len(use.Variants) != len(t.Kept)+1 {
				return nil, ErrRestoreChanged
			}
			if edits[t.id] == nil {
				edits[t.id] = newStagedEdit(ts, t)
			}
			old := slices.Collect(ts.entriesOf(t.tableState, seg.ID))
			if err := edits[t.id].replace(old, variants, use); err != nil {
				return nil, err
			}
		}
	}
	return edits, nil
}

// variantsOf returns an entry for each variant of a segment, valid from the version that added the segment.
func (c *StageSegments) variantsOf(ts *TableStore, seg StagedSegment) (all []*Segment, _ error) {
	file := seg.New
	if file == nil {
		file = ts.anyEntry(seg.ID)
	}
	for _, v := range seg.Variants {
		if file == nil || file.Source == nil { // the table that had the segment has lost it
			return nil, ErrRestoreChanged
		}
		for d := range v.Deleted.Chain() {
			isNew := slices.ContainsFunc(c.Deletions, func(f topology.Shard) bool { return f.Segment == d.File })
			if !isNew && !ts.IsReferenced(d.File) {
				return nil, ErrRestoreChanged
			}
		}

		entry := *file
		entry.From = 0
		entry.Removed = 0
		entry.Deleted = v.Deleted
		entry.Source = new(*file.Source)
		entry.Source.Deleted = v.Source
		all = append(all, &entry)
	}
	return all, nil
}

// anyEntry returns an entry of a segment in any table, which may be staged, or nil.
func (ts *TableStore) anyEntry(id SegmentID) *Segment {
	ref, isKnown := ts.segments.Get(id)
	if !isKnown {
		return nil
	}
	if t, isStaged := ts.staged.Get(ref.table); isStaged {
		return t.LastEntry(id, ref.added)
	}
	return ts.referrer(ref.table).LastEntry(id, ref.added)
}

// stagedEdit collects the changes of one command to the entries of a staged table.
type stagedEdit struct {
	table     *stagedTable // an unpublished copy
	targets   []Version
	versions  []Version // the targets and the versions of the base, ascending
	old, next []*Segment
}

func newStagedEdit(ts *TableStore, t *stagedTable) *stagedEdit {
	versions := t.targets()
	if t.Base != 0 {
		for _, c := range ts.tableEvenDropped(t.Base).Commits() {
			versions = append(versions, c.Version)
		}
	}
	slices.Sort(versions)
	return &stagedEdit{
		table:    &stagedTable{new(*t.tableState), t.staging},
		targets:  t.targets(),
		versions: slices.Compact(versions),
	}
}

// replace replaces all entries of one segment.
func (e *stagedEdit) replace(old, variants []*Segment, use SegmentUse) error {
	t := e.table
	wanted := map[Version]*Segment{}
	for i, n := range use.Variants {
		wanted[e.targets[i]] = nil
		if n == Absent {
			continue
		}
		if n < 0 || n >= len(variants) || variants[n].Added > e.targets[i] {
			return fault.Errorf(fault.InvalidArgument, "version %d of table %q has an invalid entry",
				e.targets[i], t.name)
		}
		wanted[e.targets[i]] = variants[n]
	}

	next := spliceEntries(old, e.versions, wanted)
	for _, seg := range next {
		if !t.isValidEntry(seg) || seg.Rows < 0 || seg.Bytes < 0 {
			return fault.Errorf(fault.InvalidArgument, "segment %s does not match table %q", seg.ID, t.name)
		}
		hasSameFiles := func(other *Segment) bool { return other.DeletedFile() == seg.DeletedFile() }
		if !slices.ContainsFunc(old, hasSameFiles) {
			t.Unchanged = min(t.Unchanged, seg.Since()-1)
		}
	}
	if lost := mvcc.UnreferencedFiles(old, slices.Values(next)); len(lost) > 0 {
		return fault.Errorf(fault.InvalidArgument, "staged table %q would lose file %s", t.name, lost[0])
	}
	e.old = append(e.old, old...)
	e.next = append(e.next, next...)
	return t.noteChange(entryIn(old, t.newest.Version), entryIn(next, t.newest.Version))
}

// spliceEntries returns the entries of one segment after some versions have got the wanted entries, where nil means
// that a version lacks the segment. The other versions keep theirs. If version 5 is to lack S:
//
//	versions   3 5 8
//	old        S added 2
//	result     S added 2 removed 5      S added 2 from 8
func spliceEntries(old []*Segment, versions []Version, wanted map[Version]*Segment) (next []*Segment) {
	var current *Segment // the old or wanted entry of the previous version
	var previous Version
	for _, v := range versions {
		entry := entryIn(old, v)
		if other, isTarget := wanted[v]; isTarget && !haveSameSource(entry, other) {
			entry = other
		}
		if entry != current {
			last := len(next) - 1
			end := v
			if entry != nil {
				next = append(next, beginningAt(*entry, v, previous))
				end = next[last+1].Since()
			}
			if current != nil {
				next[last].Removed = min(end, cmp.Or(current.Removed, end))
			}
		}
		current = entry
		previous = v
	}
	return next
}

// beginningAt returns a live copy of an entry that is in version v, but not in the previous retained version. It keeps
// Since if it can, because that identifies the entry for the readers of a ledger.
func beginningAt(s Segment, v, previous Version) *Segment {
	s.Removed = 0
	if s.Since() <= previous {
		s.From = v
	}
	if s.Deleted != nil {
		s.Deleted = new(*s.Deleted)
		s.Deleted.Version = s.Since()
	}
	return &s
}

// haveSameSource reports whether two entries, which may be nil, are copies of the same rows.
func haveSameSource(a, b *Segment) bool {
	return a != nil && b != nil && a.Source != nil && b.Source != nil && *a.Source == *b.Source
}

// entryIn returns the entry of one segment that a version has, or nil.
func entryIn(entries []*Segment, v Version) *Segment {
	for _, seg := range entries {
		if seg.IsIn(v) {
			return seg
		}
	}
	return nil
}

// stagedChanges sums up how the future version of a staged table differs from the newest version of its base.
type stagedChanges struct {
	Added       int   `json:"added,omitempty"` // segments
	AddedRows   int64 `json:"added_rows,omitempty"`
	AddedBytes  int64 `json:"added_bytes,omitempty"`
	Changed     int   `json:"changed,omitempty"` // segments that were removed, or have other deleted rows
	RemovedRows int64 `json:"removed_rows,omitempty"`

	// HasRevised is set if an added segment has deleted rows, or is older than the previous version.
	HasRevised bool `json:"has_revised,omitempty"`
}

// noteChange records that the live entry of a segment was replaced. Either entry may be nil.
func (t *stagedTable) noteChange(old, next *Segment) error {
	c := &t.Changes
	switch {
	case old == nil && next != nil:
		c.Added++
		c.AddedRows += next.LiveRows()
		c.AddedBytes += next.Bytes
		c.HasRevised = c.HasRevised || next.IsRevised()
		t.noteArchive(next)
		if err := t.checkOlderReadable(next, t.newest.Schema.ID); err != nil {
			return base.Invalid(err)
		}
	case old != nil && next == nil:
		c.Changed++
		c.RemovedRows += old.LiveRows()
	case old != nil && !haveSameSource(old, next):
		c.Changed++
		c.RemovedRows += old.LiveRows() - next.LiveRows()
	}
	return nil
}

// noteArchive records the vaults of an archived segment, which can only be checked when they are registered.
func (t *stagedTable) noteArchive(seg *Segment) {
	isSame := func(vaults []string) bool { return slices.Equal(vaults, seg.Archived.Vaults) }
	if seg.IsArchived() && !slices.ContainsFunc(t.Archives, isSame) {
		t.Archives = append(slices.Clip(t.Archives), seg.Archived.Vaults)
	}
}
