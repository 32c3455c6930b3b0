package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/idset"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
)

// Later finds the rows on the disks that are newer than a catalog state, by table. Its errors are those of Gather.
//
// For example, the checkpoint has segment A. Then B and C were appended, and all three were merged into M. The later
// rows are B and C. They still exist, because collecting them would have saved a newer checkpoint. M is ignored, so no
// row is counted twice.
func (g *Gatherer) Later(ctx context.Context, base *catalog.State) ([]catalog.LaterTable, error) {
	found, err := g.Gather(ctx, base.MayCommit)
	if err != nil {
		return nil, err
	}
	if base.Index() > 0 { // without a checkpoint, they may be from a restore of long ago
		found.Segments = g.withoutStaged(found.Segments)
	}
	return laterTables(base, found, g.lineage), nil
}

// withoutStaged omits and reports the tables that only a restore has written. It may not have finished, and its files
// include deleted rows and older versions. Any other file proves that the table was published.
func (g *Gatherer) withoutStaged(segments []Segment) []Segment {
	staged := map[catalog.TableID]string{}
	for _, f := range segments {
		staged[f.Table] = f.Origin.Table
	}
	for _, f := range segments {
		if !f.Origin.IsRestored {
			delete(staged, f.Table)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(staged)) {
		g.problem(Unknown, "table "+staged[id],
			"its later files are from a backup, and may be incomplete; repeat tarn backup restore or follow")
	}
	return slices.DeleteFunc(segments, func(f Segment) bool { return staged[f.Table] != "" })
}

// laterTables groups the found files by table. lineage returns the merge inputs that a segment of base lists, or nil.
func laterTables(
	base *catalog.State, found Found, lineage func(catalog.SegmentID) *mvcc.Merged,
) (tables []catalog.LaterTable) {
	files := map[catalog.TableID]*tableFiles{}
	of := func(id catalog.TableID) *tableFiles {
		if files[id] == nil {
			files[id] = &tableFiles{base: base, deleted: map[catalog.SegmentID]mvcc.Deleted{}}
			files[id].table, _ = base.TableByID(id)
		}
		return files[id]
	}

	for _, f := range found.Segments {
		of(f.Table).segments = append(of(f.Table).segments, f)
	}

	deletions := deletionFiles{}
	for _, d := range found.Deleted {
		deletions[d.File] = d
	}
	for _, d := range found.Deleted {
		of(d.Table).addDeletion(d, deletions)
	}

	stripes := map[catalog.SegmentID]catalog.LaterStripe{}
	for _, st := range found.Stripes {
		for _, m := range st.Data {
			stripes[m.Segment] = st
		}
	}

	var histories []catalog.LaterTable
	names := map[string]bool{}
	ids := slices.Sorted(maps.Keys(files))
	for _, id := range slices.Backward(ids) { // the newest table gets a contested name
		files[id].dropMergedBefore(lineage)
		t, changed := files[id].summarize(id)
		if !changed || tablekind.Of(t.Kind).LaterRows == tablekind.DiscardLaterRows || naming.IsUploads(t.Table) {
			// The session of a temporary table has ended, and the rows of system tables are expendable.
			continue
		}
		t.Stripes = stripesOf(t.Segments, stripes)
		if t.Kind == wire.KindLoadHistory {
			histories = append(histories, t)
			continue
		}
		_, err := base.Table(t.Table)
		nameIsTaken := err == nil || names[t.Table]
		if t.New && nameIsTaken {
			t.Table = fmt.Sprintf("%s_%d", t.Table, id)
		}
		names[t.Table] = true
		tables = append(tables, t)
	}

	histories = linkHistories(histories, tables, files)
	slices.Reverse(tables)
	return append(tables, histories...)
}

// linkHistories returns those load histories whose parents are among tables, each with its parent's HistoryID. The
// tables are ordered from the newest to the oldest. A file has no parent id, so the parent of a new history is the last
// table before it that has had its name.
func linkHistories(
	histories, tables []catalog.LaterTable, files map[catalog.TableID]*tableFiles,
) (linked []catalog.LaterTable) {
	names := map[catalog.TableID]map[string]bool{}
	for id, t := range files {
		names[id] = map[string]bool{}
		for _, f := range t.segments {
			names[id][f.Origin.Table] = true
		}
	}

	for _, h := range histories {
		isParent := func(t catalog.LaterTable) bool {
			if recovered := files[h.TableID].table; recovered != nil {
				return t.TableID == recovered.Parent
			}
			for name := range names[t.TableID] {
				if t.TableID < h.TableID && names[h.TableID][name+naming.FilesSuffix] {
					return true
				}
			}
			return false
		}
		if i := slices.IndexFunc(tables, isParent); i >= 0 {
			h.ID = tables[i].HistoryID()
			linked = append(linked, h)
		}
	}
	return linked
}

// tableFiles are the files of one table that a catalog state does not know.
type tableFiles struct {
	base     *catalog.State
	table    *catalog.Snapshot // the table in base; nil: it is not there
	segments []Segment
	deleted  map[catalog.SegmentID]mvcc.Deleted // the newest deletion file of each segment, which has the most rows
}

// addDeletion records a deletion file. For a segment that the catalog lacks, a delta counts only if all its bases were
// found.
func (t *tableFiles) addDeletion(d Deletion, all deletionFiles) {
	for id, total := range d.Rows {
		chain, whole := all.chain(d.File, id)
		if total.Rows > t.deleted[id].Rows && (whole || t.base.Knows(id)) {
			t.deleted[id] = *chain
		}
	}
}

// deletionFiles are the deletion files that a catalog state does not know, by id.
type deletionFiles map[catalog.SegmentID]Deletion

// chain returns a segment's deletions up to a file, and whether all of their files were found.
func (all deletionFiles) chain(file, segment catalog.SegmentID) (d *mvcc.Deleted, whole bool) {
	total := all[file].Rows[segment]
	d = &mvcc.Deleted{File: file, Rows: total.Rows, Bytes: all[file].Bytes / int64(len(all[file].Rows))}
	base, found := all[total.Base].Rows[segment]
	if !found || base.Rows >= total.Rows {
		return d, total.Base == 0
	}
	d.Base, whole = all.chain(total.Base, segment)
	return d, whole
}

func (t *tableFiles) recoveredTable() *catalog.Snapshot {
	return cmp.Or(t.table, new(catalog.Snapshot))
}

// dropMergedBefore drops the files whose rows were merged into segments of the recovered table, and the outputs of
// failed merges of such files. A disk that was away when they were collected still has them.
func (t *tableFiles) dropMergedBefore(lineage func(catalog.SegmentID) *mvcc.Merged) {
	var ids []catalog.SegmentID
	for _, f := range t.segments {
		ids = append(ids, f.ID)
		ids = append(ids, f.inputs()...)
	}
	if len(ids) == 0 {
		return
	}
	slices.Sort(ids)

	merged := map[catalog.SegmentID]bool{}
	for seg := range t.recoveredTable().All() {
		if m := lineage(seg.ID); m != nil {
			for _, id := range slices.Concat(m.Replaces, idset.Among(m.Older, ids)) {
				merged[id] = true
			}
		}
	}
	isMerged := func(id catalog.SegmentID) bool { return merged[id] }
	t.segments = slices.DeleteFunc(t.segments, func(f Segment) bool {
		return merged[f.ID] || slices.ContainsFunc(f.inputs(), isMerged)
	})
}

// lacksInputs reports whether a merge's input is neither on the disks nor in the catalog, so that only the output has
// its rows.
func (t *tableFiles) lacksInputs() bool {
	found := map[catalog.SegmentID]bool{}
	for _, f := range t.segments {
		found[f.ID] = true
	}
	isGone := func(id catalog.SegmentID) bool { return !found[id] && !t.base.Knows(id) }
	return slices.ContainsFunc(t.segments, func(f Segment) bool { return slices.ContainsFunc(f.inputs(), isGone) })
}

// summarize returns the table's later rows, and whether any change was found.
func (t *tableFiles) summarize(id catalog.TableID) (later catalog.LaterTable, changed bool) {
	later = catalog.LaterTable{
		TableID:   id,
		LaterRows: wire.LaterRows{ID: "recovery " + uuid.NewString(), New: t.table == nil},
	}
	if len(t.segments) > 0 {
		newest := slices.MaxFunc(t.segments, func(a, b Segment) int {
			return cmp.Or(cmp.Compare(a.Schema.ID, b.Schema.ID), byAge(a, b))
		})
		later.Definition = definitionOf(newest)
		later.Table = later.Definition.Name
		later.Kind = newest.Origin.TableKind()
	}
	if t.table != nil {
		later.Table = t.table.Name
		later.Kind = t.table.Kind
		later.Version = t.table.Version
	}

	slices.SortFunc(t.segments, byAge)
	if t.recoveredTable().SegmentCount() == 0 && (t.base.Index() == 0 || t.lacksInputs()) {
		t.addNewestRows(&later)
	} else {
		t.addWrittenRows(&later)
	}
	hasChanges := later.Inserted+later.Updated+later.Deleted > 0 || later.Incomplete
	return later, later.Table != "" && hasChanges
}

// byAge orders segments by the start of their write.
func byAge(a, b Segment) int {
	return cmp.Or(cmp.Compare(a.Origin.Version, b.Origin.Version), cmp.Compare(a.ID, b.ID))
}

// addWrittenRows adds the segments as clients wrote them. Deletions are only counted, because an uncommitted one must
// not hide a row.
func (t *tableFiles) addWrittenRows(later *catalog.LaterTable) {
	later.Incomplete = t.lacksInputs()
	for seg := range t.recoveredTable().All() {
		deletedInBase := seg.Rows - seg.LiveRows()
		later.Deleted += max(0, t.deleted[seg.ID].Rows-deletedInBase)
	}

	for _, f := range t.segments {
		switch {
		case f.Origin.Merged != nil:
			continue
		case f.Origin.Change == mvcc.ChangeDelete:
			later.Deleted += f.Rows
			continue
		case f.Origin.Change == mvcc.ChangeUpdate:
			later.Updated += f.Rows
		default:
			later.Inserted += f.Rows
		}
		later.Deleted += t.deleted[f.ID].Rows
		later.Segments = append(later.Segments, catalog.LaterSegment{
			ID:      f.ID,
			Rows:    f.Rows,
			Updates: f.Origin.Change == mvcc.ChangeUpdate,
			Key:     f.Origin.Key,
		})
	}
}

// addNewestRows adds the rows of a table whose history is no longer on the disks, as when there is no checkpoint: the
// newest generation of merges, without deleted rows.
func (t *tableFiles) addNewestRows(later *catalog.LaterTable) {
	skipped := superseded(t.segments, t.deleted)
	for _, f := range t.segments {
		if skipped[f.ID] || f.Origin.Change == mvcc.ChangeDelete {
			continue
		}
		seg := catalog.LaterSegment{ID: f.ID, Rows: f.Rows, Key: f.Origin.Key}
		later.Inserted += f.Rows
		if d, some := t.deleted[f.ID]; some {
			seg.Deleted = &d
			later.Inserted -= d.Rows
		}
		later.Segments = append(later.Segments, seg)
	}
}

// stripesOf returns the stripes of segments and of their deletion files. all has the stripe of each file.
func stripesOf(segments []catalog.LaterSegment, all map[catalog.SegmentID]catalog.LaterStripe) []catalog.LaterStripe {
	needed := map[catalog.SegmentID]catalog.LaterStripe{}
	for _, seg := range segments {
		needed[all[seg.ID].ID] = all[seg.ID]
		for d := range seg.Deleted.Chain() {
			needed[all[d.File].ID] = all[d.File]
		}
	}
	return slices.SortedFunc(maps.Values(needed), func(a, b catalog.LaterStripe) int { return cmp.Compare(a.ID, b.ID) })
}

// definitionOf returns the definition that a segment's table had when the segment was written.
func definitionOf(f Segment) wire.CreateTable {
	d := wire.CreateTable{
		Name:    f.Origin.Table,
		Fields:  f.Schema.Fields,
		SortBy:  wire.SortKeys(f.Schema, f.Origin.SortBy),
		Options: f.Origin.Options,
	}
	for _, p := range f.Origin.PartitionBy {
		d.PartitionBy = append(d.PartitionBy, p.Text(f.Schema))
	}
	return d
}
