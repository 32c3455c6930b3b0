package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/tiering"
)

// Found lists the segments, stripes and deletion files that a catalog recovery has found by reading the disks.
type Found struct {
	Segments []FoundSegment // intact or decodable segments; for segments in the catalog only their metadata counts
	Stripes  []FoundStripe  // stripes of these segments, and perhaps of other segments
	Deleted  []FoundDeletion
}

// FoundSegment is a segment that a catalog recovery has found on a disk, with the table metadata from its file.
type FoundSegment struct {
	Segment // without Added and Removed
	Table   TableID
	Schema  *schema.Schema
	Origin  Origin
}

// FoundStripe is a stripe that a catalog recovery has found, with the disk at each shard position; "" if that shard was not found.
type FoundStripe struct {
	Stripe // without a group
	Scheme tiering.Scheme
	Disks  []string
}

// Restored reports which segments a catalog recovery from disks has restored, and which it has skipped.
type Restored struct {
	Tables     []RestoredTable
	Superseded int              // segments skipped because other segments have their rows
	Deleted    int              // segments left out, because the catalog knows that they were deleted
	Rejected   []RefusedNotice  // segments left out, because they are invalid
	Conflicts  []ConflictNotice // restored segments whose rows may be duplicated
	Dropped    []DroppedConstraints
}

// RestoredTable counts the segments and rows that a catalog recovery has restored to one table.
type RestoredTable struct {
	Name     string
	New      bool // the table was not in the catalog
	Segments int
	Rows     int64
	Removed  int // live segments that restored merges have replaced
}

// RefusedNotice says why a catalog recovery skipped a segment.
type RefusedNotice struct {
	Segment SegmentID
	Reason  string
}

// ConflictNotice counts a table's rows that may be duplicated after a catalog recovery. That happens if a merged segment's file could not
// list all its inputs.
type ConflictNotice struct {
	Table    string
	Segments int
	Rows     int64
}

// reservedVersions is how many table version numbers a catalog recovery skips, because lost commits may have used them.
const reservedVersions = 1000

// Restore adds the segments found on a node's disks to a recovered catalog state (see Recovered), as one new version of each table.
// Unknown segments are added if a lost commit may have contained them. So rows may return that were never acknowledged, or were deleted
// later. Invalid segments are only reported; an error means that the node cannot be registered.
func Restore(s *State, node RegisterNode, found Found) (*State, Restored, error) {
	next := *s
	if _, err := node.apply(&next); err != nil {
		return nil, Restored{}, err
	}

	a := &restoration{s: &next, stripes: map[SegmentID]FoundStripe{}, tables: map[TableID]*restoredTable{}, live: map[SegmentID]int{}, deleted: map[tableSegment]Deleted{}}
	for _, st := range found.Stripes {
		for _, m := range st.Data {
			a.stripes[m.Segment] = st
		}
	}

	a.selectSegments(found.Segments)
	a.selectDeletions(found.Deleted)
	for _, id := range slices.Sorted(maps.Keys(a.tables)) {
		a.table(id, a.tables[id])
	}

	a.store(found.Stripes)
	return &next, a.report, nil
}

// restoration is the working state of a catalog recovery from segment files (Restore).
type restoration struct {
	s       *State // the result, not published yet
	stripes map[SegmentID]FoundStripe
	tables  map[TableID]*restoredTable
	live    map[SegmentID]int        // number of restored segments, by stripe
	deleted map[tableSegment]Deleted // newest deletions that were found
	report  Restored
}

// tableSegment identifies a segment within one of the cloned tables that share it.
type tableSegment struct {
	table TableID
	id    SegmentID
}

type restoredTable struct {
	segments []FoundSegment
	removed  map[SegmentID]bool // live segments to remove
	deleted  bool               // rows of live segments are deleted
}

func (a *restoration) tableOf(id TableID) *restoredTable {
	if a.tables[id] == nil {
		a.tables[id] = &restoredTable{removed: map[SegmentID]bool{}}
	}
	return a.tables[id]
}

// selectSegments chooses, for each table, which segments found on disk a catalog recovery restores. A merge replaces its inputs only in
// its own table, because a clone may still have them.
func (a *restoration) selectSegments(found []FoundSegment) {
	fresh := map[TableID][]FoundSegment{}
	known := map[TableID][]FoundSegment{}
	exists := map[SegmentID]bool{}
	for _, f := range found {
		switch {
		case a.knows(f.ID):
			for _, table := range a.s.TableStore.tablesOf(f.ID) {
				known[table] = append(known[table], f.in(table))
			}
			if !slices.Contains(a.s.TableStore.tablesOf(f.ID), f.Table) {
				known[f.Table] = append(known[f.Table], f)
			}
		case !a.s.recovery.inDoubt(f.ID.Epoch()):
			a.report.Deleted++
		default:
			fresh[f.Table] = append(fresh[f.Table], f)
			exists[f.ID] = true
		}
	}
	a.s.TableStore.eachLive(func(_ TableID, seg *Segment) { exists[seg.ID] = true })

	for _, id := range slices.Sorted(maps.Keys(fresh)) {
		a.selectOf(id, fresh[id], known[id], exists)
	}
}

// in returns a copy of a segment that a catalog recovery has found, assigned to a table clone that shares it.
func (f FoundSegment) in(table TableID) FoundSegment {
	f.Table = table
	return f
}

// selectOf chooses which of one table's segments a catalog recovery restores, skipping those whose rows other segments have. fresh are
// missing from the catalog, known are in it, and exists has the restorable segments of all tables.
func (a *restoration) selectOf(table TableID, fresh, known []FoundSegment, exists map[SegmentID]bool) {
	live := map[SegmentID]bool{}
	rows := map[SegmentID]int64{}
	for _, f := range fresh {
		rows[f.ID] = f.Rows
		for _, id := range f.Origin.replaces() {
			if _, own := rows[id]; !own && exists[id] { // perhaps a segment of the clone's source
				rows[id] = 0
			}
		}
	}
	if t := a.s.TableStore.tableEvenDropped(table); t != nil {
		for seg := range t.live.All() {
			live[seg.ID] = true
			rows[seg.ID] = seg.Rows
		}
	}

	gone := superseded(fresh, known, rows)
	known = slices.DeleteFunc(known, func(f FoundSegment) bool { return !live[f.ID] })
	a.findConflicts(fresh, known, gone)
	for _, f := range fresh {
		if gone[f.ID] {
			a.report.Superseded++
			continue
		}
		a.tableOf(table).segments = append(a.tableOf(table).segments, f)
	}
	for id := range gone {
		if live[id] {
			a.tableOf(table).removed[id] = true
		}
	}
}

func (a *restoration) knows(id SegmentID) bool {
	_, known := a.s.Topology.shards.Get(id)
	return known
}

// table commits the segments that a catalog recovery restores to a table, which it creates if necessary.
func (a *restoration) table(id TableID, with *restoredTable) {
	slices.SortFunc(with.segments, newestOrigin)
	t, restored := a.base(id, with.segments)
	if t == nil {
		return
	}

	var taken []FoundSegment
	for _, f := range with.segments {
		if err := a.accept(t, f); err != nil {
			a.reject(f.ID, err)
			continue
		}
		taken = append(taken, f)
	}

	if len(taken)+len(with.removed) == 0 && !with.deleted {
		return
	}

	a.commit(t, taken, with.removed, restored)
}

// newestOrigin orders segments found on disk so that the file with the newest table metadata comes first.
func newestOrigin(a, b FoundSegment) int {
	return cmp.Or(cmp.Compare(b.SchemaID, a.SchemaID), cmp.Compare(b.Origin.Version, a.Origin.Version), cmp.Compare(b.ID, a.ID))
}

// base returns the table to which a catalog recovery adds segments: a copy of the existing table, or a new table from the newest valid
// metadata in the segment files, or nil. A dropped table comes back, because a lost commit may have undropped it.
func (a *restoration) base(id TableID, segments []FoundSegment) (*table, RestoredTable) {
	if old := a.s.TableStore.tableEvenDropped(id); old != nil {
		t := *old
		t.schemas = maps.Clone(t.schemas)
		if _, dropped := a.s.TableStore.dropped.Get(id); dropped {
			t.name = a.freeName(t.name, id)
		}
		return &t, RestoredTable{Name: t.name}
	}
	for _, f := range segments {
		if t, err := a.newTable(id, f); err == nil {
			return t, RestoredTable{Name: t.name, New: true}
		} else if f.ID == segments[len(segments)-1].ID {
			a.reject(f.ID, fmt.Errorf("the segment's table metadata is invalid: %w", err))
		}
	}
	return nil, RestoredTable{}
}

func (a *restoration) newTable(id TableID, f FoundSegment) (*table, error) {
	if id <= 0 || id > maxVersion {
		return nil, fmt.Errorf("table id %d is invalid", id)
	}
	t := &table{
		id: id, name: a.freeName(f.Origin.Table, id), schemas: map[int]*schema.Schema{f.SchemaID: f.Schema},
		partition: f.Origin.PartitionBy, sort: f.Origin.SortBy,
		producers: collections.NewWindow[producer](), keys: collections.NewWindow[Keyed](),
	}
	t.setSegments(nil)
	var err error
	t.options, err = resolveIndexes(f.Schema, f.Origin.Options)
	if err != nil {
		return nil, err
	}
	return t, errors.Join(t.checkFieldsOf(f.Schema), checkOrder(f))
}

// checkOrder rejects partition expressions and sort keys that CreateTable would reject.
func checkOrder(f FoundSegment) error {
	var texts []string
	for _, p := range f.Origin.PartitionBy {
		texts = append(texts, p.Text(f.Schema))
	}
	partition, err := parsePartition(f.Schema, texts)
	if err == nil && !slices.Equal(partition, f.Origin.PartitionBy) {
		err = fmt.Errorf("the partition expressions %v are inconsistent", texts)
	}
	for _, k := range f.Origin.SortBy {
		if i := f.Schema.ByID(k.FieldID); i < 0 || !index.Bounded(f.Schema.Fields[i].Type) {
			err = errors.Join(err, fmt.Errorf("sort key field %d does not exist or cannot be sorted", k.FieldID))
		}
	}
	return err
}

// freeName returns an unused name for a recovered table. If its name is taken, the id is appended, as in "orders.table7".
func (a *restoration) freeName(name string, id TableID) string {
	if a.s.Namespace.kindOf(name) == "" {
		return name
	}
	tail := fmt.Sprintf(".table%d", id)
	return strings.TrimSuffix(name[:min(len(name), schema.MaxNameBytes-len(tail))], ".") + tail
}

// accept checks that a segment found by a catalog recovery matches its table, and counts it as live in its stripe.
func (a *restoration) accept(t *table, f FoundSegment) error {
	st, ok := a.stripes[f.ID]
	if !ok {
		return errors.New("the segment belongs to no stripe")
	}
	if len(f.Partition) != len(t.partition) {
		return fmt.Errorf("the segment has %s; table %q has %d", fault.Count(len(f.Partition), "partition value"), t.name, len(t.partition))
	}
	if err := errors.Join(a.checkFound(st), t.checkFieldsOf(f.Schema)); err != nil {
		return err
	}
	if t.schemas[f.SchemaID] == nil {
		t.schemas[f.SchemaID] = f.Schema
	}
	if err := t.checkOlder(&f.Segment, slices.Max(slices.Collect(maps.Keys(t.schemas)))); err != nil {
		return err
	}
	a.live[st.ID]++
	return nil
}

func (a *restoration) reject(id SegmentID, err error) {
	a.report.Rejected = append(a.report.Rejected, RefusedNotice{id, err.Error()})
}

// commit adds the table version in which a catalog recovery restores segments and row deletions.
func (a *restoration) commit(t *table, taken []FoundSegment, removed map[SegmentID]bool, restored RestoredTable) {
	version := a.version(t)
	changes := map[SegmentID]segmentChange{}
	for seg := range t.live.All() {
		if removed[seg.ID] {
			changes[seg.ID] = segmentChange{seen: seg.DeletedFile()}
		} else if t.isHeld(seg, a.s.time) {
			continue // a deletion may have been refused, and its file still be there
		} else if d := a.deletionOf(t.id, seg, version); d != nil {
			changes[seg.ID] = segmentChange{seen: seg.DeletedFile(), deleted: d}
		}
	}
	var segments []Segment
	for _, f := range taken {
		f.Deleted = a.deletionOf(t.id, &f.Segment, version)
		segments = append(segments, f.Segment)
	}
	gone, err := a.s.TableStore.changeSegments(t, changes, version)
	if err != nil {
		panic(fmt.Sprintf("BUG: catalog: a live segment is missing: %v", err))
	}

	added := a.s.TableStore.add(t, segments, version)
	a.dropUnproven(t, taken)
	c := Commit{
		Version: version, Time: a.s.time, Index: a.s.index, Operation: "recover", Segments: len(added),
		SchemaID: slices.Max(slices.Collect(maps.Keys(t.schemas))), TotalRows: -gone,
	}

	for _, seg := range added {
		c.Rows += seg.LiveRows()
		c.Bytes += seg.Bytes
	}
	if t.commits.Len() > 0 {
		c.TotalRows += t.lastCommit().TotalRows
	}

	c.TotalRows += c.Rows
	t.commits = t.commits.Append(c)
	for _, s := range t.schemas {
		for _, f := range s.Fields {
			t.lastField = max(t.lastField, f.ID)
		}
	}

	edit(&a.s.TableStore.dropped).Delete(t.id)
	edit(&a.s.Namespace.tables).Set(t.name, t.id)
	a.s.TableStore.set(t.publish())
	a.s.TableStore.lastID = max(a.s.TableStore.lastID, t.id+reservedTables)
	restored.Segments = len(added)
	restored.Rows = c.Rows
	restored.Removed = len(removed)
	a.report.Tables = append(a.report.Tables, restored)
}

// version returns the number for a recovered table version: the next number or, for a table missing from the catalog, a number that lost
// commits cannot have used.
func (a *restoration) version(t *table) Version {
	if t.commits.Len() > 0 {
		return t.lastCommit().Version + 1
	}
	newest := Version(0)
	for _, f := range a.tables[t.id].segments {
		newest = max(newest, f.Origin.Version)
	}
	return newest + reservedVersions
}
