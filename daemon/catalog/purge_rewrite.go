package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() { register(&RewriteSegments{}) }

// OperationPurge is the Commit.Operation of a version that follows a RewriteSegments. It has the same rows as the
// previous version.
const OperationPurge = "purge"

// RewriteSegments replaces segments in all versions of all tables that have them. For example, S2 is S without a purged
// row:
//
//	before   S   added 3  removed 7      S   added 3  from 7, without the rows in file F
//	after    S2  added 3  removed 7      S2  added 3  from 7, without the rows in file F2
//
// It fails with fault.Conflict if a segment has expired or lost more rows concurrently. Propose it with a
// Command.Statement.
type RewriteSegments struct {
	Purge    int64                `json:"purge"`
	Epoch    Epoch                `json:"epoch"`
	Segments []Rewritten          `json:"segments"`
	Replaces int                  `json:"replaces"`          // the number of stripes and archived segments
	Stripes  []topology.NewStripe `json:"stripes,omitempty"` // they hold the new segments and deletion files
	Lease    string               `json:"lease,omitempty"`   // a table lease to end
}

// Rewritten is a segment and its successor.
type Rewritten struct {
	Old SegmentID `json:"old"`
	New *Segment  `json:"new,omitempty"` // only the fields that describe the file; nil: no row is left

	// Deletions has the deleted rows of the successor for each Segment.DeletedFile of the old entries. It has no bases.
	Deletions map[SegmentID]mvcc.Deleted `json:"deletions,omitempty"`
}

// Of returns the successor of an entry, or nil if no row is left. ok is false if r lacks the entry's deleted rows.
func (r Rewritten) Of(old *Segment) (_ *Segment, ok bool) {
	if r.New == nil {
		return nil, true
	}
	next := *r.New
	next.SchemaID = old.SchemaID
	next.Partition = old.Partition
	next.Level = old.Level
	next.Tombstones = old.Tombstones
	next.Added = old.Added
	next.From = old.From
	next.Removed = old.Removed
	if next.Rows == old.Rows && !old.IsArchived() {
		next.Archived = old.Archived
		next.Source = old.Source
	}
	if old.Deleted == nil {
		return &next, true
	}

	d, ok := r.Deletions[old.DeletedFile()]
	if d.Rows > 0 {
		next.Deleted = &mvcc.Deleted{Version: old.Deleted.Version, File: d.File, Rows: d.Rows, Bytes: d.Bytes}
	}
	return &next, ok
}

func (*RewriteSegments) kind() changeKind { return changeKind{"rewrite_segments", onFollower} }

func (*RewriteSegments) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *RewriteSegments) apply(s *State) (Result, error) {
	p, err := editPurge(s, c.Purge)
	if err != nil {
		return Result{}, err
	}
	for _, r := range c.Segments {
		for _, id := range s.TableStore.tablesOf(r.Old) { // a step of a second site may share the segment
			s.unstage(id, s)
		}
	}
	if err := c.admit(s); err != nil {
		return Result{}, err
	}
	addPurgeTargets(s, p)
	s.Topology = s.Topology.AddStripes(c.Stripes)

	byTable := map[TableID][]Rewritten{}
	for _, r := range c.Segments {
		for _, id := range s.TableStore.tablesOf(r.Old) {
			byTable[id] = append(byTable[id], r)
		}
		p.NoteSearched([]SegmentID{r.Old})
	}
	for _, id := range slices.Sorted(maps.Keys(byTable)) {
		if err := c.rewriteTable(s, p, *s.TableStore.referrer(id), byTable[id]); err != nil {
			return Result{}, err
		}
	}

	for _, st := range c.Stripes {
		if !s.TableStore.IsReferenced(st.ID) { // a deletion file whose versions have expired
			s.Topology = s.Topology.Release([]SegmentID{st.ID}, true /* replaced */)
		}
	}
	p.Stripes += c.Replaces
	p.Enter(purges.Rewriting, s.index)
	return Result{}, nil
}

func (c *RewriteSegments) admit(s *State) error {
	if !s.Epochs.IsOpen(c.Epoch) {
		return fault.Errorf(fault.Conflict, "epoch %d is closed: the node has restarted since then", c.Epoch)
	}
	for _, r := range c.Segments {
		tables := s.TableStore.tablesOf(r.Old)
		if tables == nil || slices.ContainsFunc(tables, s.TableStore.purging.Contains) {
			return fault.Errorf(fault.Conflict, "segment %s was removed concurrently", r.Old)
		}
	}
	for _, st := range c.Stripes {
		if s.Topology.HasFile(st.ID) || len(st.Data) == 0 || st.ID.Epoch() != c.Epoch {
			return fault.Errorf(fault.InvalidArgument, "stripe %s is not a new stripe of epoch %d", st.ID, c.Epoch)
		}
	}
	if err := checkNotAbandoned(s, c.Stripes); err != nil {
		return err
	}
	return s.Topology.AdmitStripes(c.Stripes)
}

// rewriteTable replaces segments in t, a copy of a table, and stores it.
func (c *RewriteSegments) rewriteTable(s *State, p *purges.Purge, t tableState, all []Rewritten) error {
	var old, next []*Segment
	commits := slices.Clone(t.Commits())
	for _, r := range all {
		var purged int64
		for seg := range s.TableStore.entriesOf(&t, r.Old) {
			successor, ok := r.Of(seg)
			if !ok {
				return fault.Errorf(fault.Conflict,
					"write conflict: rows in segment %s of table %q were deleted concurrently", seg.ID, t.name)
			}
			left := cmp.Or(successor, &Segment{})
			purged = seg.Rows - left.Rows
			if purged > 0 {
				if err := checkPurgeHolds(s, &t, seg); err != nil {
					return err
				}
			}
			mvcc.SubtractRows(commits, seg, seg.LiveRows()-left.LiveRows())
			old = append(old, seg)
			if successor != nil {
				next = append(next, successor)
			}
		}
		p.NoteErased(t.id, purged)
	}

	replaceEntries(s, p, &t, old, next)
	t.leases = t.leasesExcept(c.Lease, s.time)
	storePurged(s, p, &t, commits)
	return nil
}

// replaceEntries replaces segment entries of t, a copy of a table. The purge keeps the files that lose their last
// reference.
func replaceEntries(s *State, p *purges.Purge, t *tableState, old, next []*Segment) {
	s.TableStore.swapEntries(t, old, next)
	files := mvcc.UnreferencedFiles(old, t.SharingFiles(old))
	p.Retired = append(p.Retired, s.unrefer(t.id, files)...)
}

// swapEntries replaces entries of any versions in t, a copy of a table, and references the files of the new entries,
// whose deletion files have no bases.
func (ts *TableStore) swapEntries(t *tableState, old, next []*Segment) {
	t.History = t.Replace(old, next)
	for _, seg := range next {
		ts.refer(seg.ID, t.id, seg.Added)
		if file := seg.DeletedFile(); file != 0 {
			ts.refer(file, t.id, seg.Deleted.Version)
		}
	}
}

// storePurged stores a table with corrected commits. Commit.TotalDeleted grows in all versions, because caches and
// views compare it.
func storePurged(s *State, p *purges.Purge, t *tableState, commits []Commit) {
	commits[len(commits)-1].LastPurge = t.newest.Version + 1
	if s.follow == nil {
		for i := range commits {
			commits[i].TotalDeleted++
		}
	}
	t.History = t.WithCommits(commits)

	if d, isDropped := s.TableStore.dropped.Get(t.id); isDropped {
		next := *d
		next.tableState = t.publish()
		collections.Edit(&s.TableStore.dropped).Set(t.id, &next)
		return
	}
	s.commitTo(t, Commit{Operation: OperationPurge, Detail: fmt.Sprint("purge ", p.ID), SchemaID: t.newest.Schema.ID})
}

// entriesOf yields a segment's entries in a table, oldest first.
func (ts *TableStore) entriesOf(t *tableState, id SegmentID) iter.Seq[*Segment] {
	ref, _ := ts.segments.Get(id)
	return t.EntriesOf(id, ref.added)
}

// AllEntries yields a segment's entries in all tables, including dropped tables, with the newest snapshots of these
// tables.
func (ts *TableStore) AllEntries(id SegmentID) iter.Seq2[*Snapshot, *Segment] {
	return func(yield func(*Snapshot, *Segment) bool) {
		for _, table := range ts.tablesOf(id) {
			t := ts.referrer(table)
			for seg := range ts.entriesOf(t, id) {
				if !yield(t.newest, seg) {
					return
				}
			}
		}
	}
}

// AllSegments yields the newest entry of each segment in any version of a table, which may be dropped or gone.
func (s *State) AllSegments(id TableID) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		if t := s.TableStore.tableEvenDropped(id); t != nil {
			t.LastEntries()(yield)
		}
	}
}

// IsDeletingTables reports whether large tables still have segments after their deletion.
func (ts *TableStore) IsDeletingTables() bool { return ts.purging.Len() > 0 }

// CheckPurgeHolds returns fault.Held if a legal hold covers any entry of a segment.
func CheckPurgeHolds(s *State, id SegmentID) error {
	for t, seg := range s.TableStore.AllEntries(id) {
		if err := checkPurgeHolds(s, s.TableStore.referrer(t.ID), seg); err != nil {
			return fault.FromError(err).WithHint("wait for the end of the hold, or run: tarn hold release NAME")
		}
	}
	return nil
}

func checkPurgeHolds(s *State, t *tableState, seg *Segment) error {
	if t.parent != 0 && s.TableStore.tables.Contains(t.id) {
		if err := s.checkParentHolds(t); err != nil {
			return err
		}
	}
	change := fmt.Sprintf("rows of table %q cannot be purged", t.name)
	return t.checkLegalHolds(s.ExpiryTime(), change, func(h legalHold) bool {
		return h.Covers(seg.Partition) || (h.Version != 0 && seg.IsIn(Version(h.Version)))
	})
}
