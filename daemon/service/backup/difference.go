package backup

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
)

// A copy of a segment keeps Segment.Added, by which the entries of all tables are sorted. So the difference between a
// backup and the staged tables is a merge join, which has the segments of only one commit in memory. A table and its
// clones are joined together, which finds the segments that they share:
//
//	added          2     3     5
//	backup  t      A     B     C
//	        clone  A     B
//	staged  t      A'                  the tasks: use A' in the clone, copy B for both, copy C for t

// segmentTask is the work that remains for one segment.
type segmentTask struct {
	catalog.StagedSegment                 // without the ids of the files that are yet to be written
	Table                 catalog.TableID `json:"table"` // the staged table that new files name as theirs

	// File is the segment to copy, or nil. Deletions has the deleted rows to copy, by variant.
	File      *Entry        `json:"file,omitempty"`
	Deletions map[int]Entry `json:"deletions,omitempty"`

	owner     *tablePlan // of Table
	zoneBytes int        // about the size of the zone maps in a command
}

// copiesRows reports whether the task writes a segment to the disks.
func (t *segmentTask) copiesRows() bool { return t.File != nil && !t.File.Segment.IsArchived() }

// family is a set of tables that may share segments.
type family struct {
	planned []*tablePlan
	others  []*catalog.Snapshot // the tables of a second site that the plan leaves alone, or drops
}

// ancestor identifies the table from which all tables of a family were cloned or restored.
type ancestor struct {
	cluster string
	table   catalog.TableID
}

// ancestorOf returns the ancestor of a table with these originals.
func ancestorOf(originals []tabledef.Original) ancestor {
	if len(originals) == 0 {
		return ancestor{}
	}
	first := originals[0]
	if sources := first.Provenance.Sources; len(sources) > 0 {
		return ancestor{first.Cluster, sources[len(sources)-1]}
	}
	return ancestor{first.Cluster, first.Table}
}

// families divides the planned tables.
func (p *plan) families() (all []*family) {
	byAncestor := map[ancestor]*family{}
	isPlanned := map[catalog.TableID]bool{}
	for _, t := range p.tables {
		key := ancestorOf(t.Originals)
		if byAncestor[key] == nil {
			byAncestor[key] = &family{}
			all = append(all, byAncestor[key])
		}
		byAncestor[key].planned = append(byAncestor[key].planned, t)
		isPlanned[t.copied.Base] = true
	}

	if p.command.Follow == nil { // a restore must not depend on files that it may be meant to replace
		return all
	}
	for _, t := range p.view.Tables() {
		f := byAncestor[ancestorOf(p.view.TableStore.Definition(t.ID).Originals)]
		if f != nil && !isPlanned[t.ID] {
			f.others = append(f.others, t)
		}
	}
	return all
}

// eachTask calls visit for each segment in which the family's local tables differ from the backup.
func (f *family) eachTask(ctx context.Context, visit func(*segmentTask) error) error {
	var cursors []*tableCursor
	for _, t := range f.planned {
		cursors = append(cursors, newTableCursor(ctx, t, cmp.Or(t.staged, t.local)))
	}
	for _, t := range f.others {
		cursors = append(cursors, newTableCursor(ctx, nil, t))
	}
	for _, c := range cursors {
		defer c.close()
	}

	for {
		added := endOfTable
		for _, c := range cursors {
			added = min(added, c.nextAdded())
		}
		commit, err := readCommit(ctx, cursors, added)
		if err != nil {
			return err
		}
		for _, seg := range commit.segments {
			if task := seg.task(); len(task.Uses) > 0 {
				if err := visit(task); err != nil {
					return err
				}
			}
		}
		if added == endOfTable {
			return nil
		}
	}
}

// endOfTable sorts after all values of Segment.Added.
const endOfTable = catalog.Version(math.MaxInt64)

// tableCursor reads the entries of a table in the backup and in the catalog. It must be closed.
type tableCursor struct {
	table *tablePlan // nil: the local table only offers its files

	saved     Entry // its Segment is nil at the end
	err       error
	nextSaved func() (Entry, error, bool)
	local     *catalog.Segment // nil at the end
	nextLocal func() (*catalog.Segment, bool)
	stops     []func()

	// moved has the live segments that a second site has moved from or to a vault, which gave them another Added. They
	// are compared last.
	moved map[mvcc.Source]*comparedSegment
}

// newTableCursor returns a cursor at the first entries. Either table may be nil.
func newTableCursor(ctx context.Context, t *tablePlan, local *catalog.Snapshot) *tableCursor {
	c := &tableCursor{table: t, moved: map[mvcc.Source]*comparedSegment{}}
	if local != nil {
		next, stop := iter.Pull(catalog.AllEntriesOf(local))
		c.nextLocal = next
		c.stops = append(c.stops, stop)
		c.local, _ = next()
	}
	if t == nil {
		return c
	}

	next, stop := iter.Pull2(t.Entries(ctx, 0))
	c.nextSaved = next
	c.stops = append(c.stops, stop)
	c.saved, c.err, _ = next()
	if t.local != nil {
		for seg := range local.InVaults() {
			if isMoved(seg) {
				c.moved[*seg.Source] = &comparedSegment{id: seg.ID}
			}
		}
	}
	return c
}

func isMoved(seg *catalog.Segment) bool { return seg.Source != nil && seg.Source.Added != seg.Added }

func (c *tableCursor) close() {
	for _, stop := range c.stops {
		stop()
	}
}

func (c *tableCursor) nextAdded() catalog.Version {
	added := endOfTable
	if c.saved.Segment != nil {
		added = c.saved.Segment.Added
	}
	if c.local != nil {
		added = min(added, c.local.Added)
	}
	return added
}

// comparedCommit has the segments with one value of Added.
type comparedCommit struct {
	segments []*comparedSegment
	byID     map[catalog.SegmentID]*comparedSegment
	bySource map[mvcc.Source]*comparedSegment // the keys have no Deleted
}

// readCommit advances the cursors past a value of Added. For endOfTable, it returns their moved segments.
func readCommit(ctx context.Context, cursors []*tableCursor, added catalog.Version) (*comparedCommit, error) {
	commit := &comparedCommit{
		byID:     map[catalog.SegmentID]*comparedSegment{},
		bySource: map[mvcc.Source]*comparedSegment{},
	}
	for _, c := range cursors {
		for ; c.local != nil && c.local.Added == added; c.local, _ = c.nextLocal() {
			commit.localSegment(c).addLocal(c.table, c.local)
		}
	}
	for _, c := range cursors {
		if err := commit.readSaved(c, added); err != nil {
			return nil, &tableError{c.table.Name, err}
		}
		if added == endOfTable {
			commit.segments = slices.AppendSeq(commit.segments, maps.Values(c.moved))
		}
	}
	return commit, context.Cause(ctx)
}

// localSegment returns the segment of a cursor's local entry.
func (commit *comparedCommit) localSegment(c *tableCursor) *comparedSegment {
	entry := c.local
	if isMoved(entry) {
		if seg := c.moved[*entry.Source]; seg != nil && seg.id == entry.ID {
			return seg
		}
	}
	seg := commit.byID[entry.ID]
	if seg == nil {
		seg = &comparedSegment{id: entry.ID}
		commit.byID[entry.ID] = seg
		commit.segments = append(commit.segments, seg)
	}

	if entry.Source != nil && !isMoved(entry) { // a purge removes the source
		key := withoutDeletions(*entry.Source)
		if other := commit.bySource[key]; other == nil || seg.id < other.id { // each round must choose the same copy
			commit.bySource[key] = seg
		}
	}
	return seg
}

// readSaved adds the entries of a cursor's table in the backup.
func (commit *comparedCommit) readSaved(c *tableCursor, added catalog.Version) error {
	for ; c.err == nil && c.saved.Segment != nil; c.saved, c.err, _ = c.nextSaved() {
		entry := c.saved.Segment
		fitsKey := len(entry.Partition) == len(c.table.PartitionAt(entry.SchemaID))
		if entry.Added < added || entry.Added > c.table.Version || !fitsKey {
			return fault.Errorf(fault.Corrupt, "the entry of segment %s is invalid or out of order", entry.ID)
		}
		if entry.Added > added {
			return nil
		}
		if t := c.table.converted; t != nil {
			if err := t.CheckConvertible([]*catalog.Segment{entry}); err != nil {
				return err
			}
		}

		source := sourceOf(c.saved)
		newest := len(c.table.copied.Kept)
		for target := range c.table.targetsWith(entry) {
			seg := c.moved[source]
			if seg == nil || target != newest {
				seg = commit.savedSegment(source)
			}
			seg.addSaved(c.table, target, c.saved, source.Deleted)
		}
	}
	return c.err
}

// savedSegment returns the local copy of a backup's segment, which may be yet to be written.
func (commit *comparedCommit) savedSegment(source mvcc.Source) *comparedSegment {
	key := withoutDeletions(source)
	if commit.bySource[key] == nil {
		commit.bySource[key] = &comparedSegment{}
		commit.segments = append(commit.segments, commit.bySource[key])
	}
	return commit.bySource[key]
}

// sourceOf identifies a segment and its deleted rows in the backed-up cluster.
func sourceOf(e Entry) mvcc.Source {
	seg := e.Segment
	source := mvcc.Source{File: mvcc.FileHash{File: seg.ID, Hash: seg.Hash}, Added: seg.Added}
	switch {
	case seg.IsArchived():
		source.Vaults = strings.Join(slices.Sorted(slices.Values(seg.Archived.Vaults)), " ")
	case seg.IsAllDeleted():
		source.Deleted = source.File
	case len(e.Deleted) > 0:
		source.Deleted = e.Deleted[0]
	}
	return source
}

func withoutDeletions(source mvcc.Source) mvcc.Source {
	source.Deleted = mvcc.FileHash{}
	return source
}

// targetsWith yields the indexes into catalog.SegmentUse.Variants of the versions that have an entry.
func (t *tablePlan) targetsWith(entry *catalog.Segment) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, kept := range t.copied.Kept {
			isOnlyInNewest := entry.IsAllDeleted() && kept.Version != t.Version
			if entry.IsIn(kept.Version) && !isOnlyInNewest && !yield(i) {
				return
			}
		}
		if entry.Removed == 0 {
			yield(len(t.copied.Kept))
		}
	}
}

// comparedSegment is a local segment with the uses that it has, and those that it should have.
type comparedSegment struct {
	id        catalog.SegmentID // 0: it is yet to be written
	variants  []comparedVariant
	uses      []*comparedUse
	zoneBytes int
}

type comparedVariant struct {
	catalog.SegmentVariant
	isLocal bool
	saved   Entry // zero: no copied version has the variant
}

type comparedUse struct {
	table       *tablePlan
	has, wanted []int // as in catalog.SegmentUse.Variants
}

func (s *comparedSegment) variantOf(deleted mvcc.FileHash) int {
	i := slices.IndexFunc(s.variants, func(v comparedVariant) bool { return v.Source == deleted })
	if i >= 0 {
		return i
	}
	s.variants = append(s.variants, comparedVariant{SegmentVariant: catalog.SegmentVariant{Source: deleted}})
	return len(s.variants) - 1
}

func (s *comparedSegment) useBy(t *tablePlan) *comparedUse {
	for _, use := range s.uses {
		if use.table == t {
			return use
		}
	}
	absent := slices.Repeat([]int{catalog.Absent}, len(t.copied.Kept)+1)
	use := &comparedUse{t, absent, slices.Clone(absent)}
	s.uses = append(s.uses, use)
	return use
}

// addLocal records an entry of a local table. t is nil if that table is not planned.
func (s *comparedSegment) addLocal(t *tablePlan, entry *catalog.Segment) {
	n := s.variantOf(cmp.Or(entry.Source, &mvcc.Source{}).Deleted)
	s.variants[n].isLocal = true
	s.variants[n].Deleted = entry.Deleted
	if t != nil {
		for target := range t.targetsWith(entry) {
			s.useBy(t).has[target] = n
		}
	}
}

// addSaved records that a version of a backup's table has an entry.
func (s *comparedSegment) addSaved(t *tablePlan, target int, e Entry, deleted mvcc.FileHash) {
	n := s.variantOf(deleted)
	s.useBy(t).wanted[target] = n
	if s.variants[n].saved.Segment != nil {
		return
	}

	const jsonBytes = 80 // of a zone map without its bounds
	for _, z := range e.Segment.Zones {
		s.zoneBytes += jsonBytes + 2*(len(z.Min)+len(z.Max))
	}
	e.Segment = new(*e.Segment)
	if !e.Segment.IsArchived() { // the file has them too
		e.Segment.Zones = nil
	}
	s.variants[n].saved = e
}

// task returns the work for the segment. It has no uses if there is none.
func (s *comparedSegment) task() *segmentTask {
	task := &segmentTask{StagedSegment: catalog.StagedSegment{ID: s.id}}
	var needed []int // indexes into s.variants
	for _, use := range s.uses {
		if slices.Equal(use.has, use.wanted) {
			continue
		}
		variants := slices.Clone(use.wanted)
		for i, n := range variants {
			if n == catalog.Absent {
				continue
			}
			if !slices.Contains(needed, n) {
				needed = append(needed, n)
			}
			variants[i] = slices.Index(needed, n)
		}
		task.owner = cmp.Or(task.owner, use.table)
		task.Table = task.owner.localID()
		task.Uses = append(task.Uses, catalog.SegmentUse{Table: use.table.localID(), Variants: variants})
	}

	for _, n := range needed {
		task.addVariant(s.variants[n])
	}
	if s.id == 0 {
		file := s.variants[0].saved
		task.File = &file
		task.zoneBytes = s.zoneBytes
	}
	return task
}

func (t *segmentTask) addVariant(v comparedVariant) {
	switch entry := v.saved.Segment; {
	case v.isLocal || entry.Deleted == nil:
	case entry.IsArchived():
		v.Deleted = &mvcc.Deleted{Rows: entry.Deleted.Rows}
	default:
		if t.Deletions == nil {
			t.Deletions = map[int]Entry{}
		}
		t.Deletions[len(t.Variants)] = v.saved
	}
	t.Variants = append(t.Variants, v.SegmentVariant)
}
