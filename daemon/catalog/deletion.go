package catalog

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// Rows are deleted without rewriting their segment. For example, if version 7 deletes rows of the segment S that
// version 3 has added, the table then has two entries for S:
//
//	S  added 3          removed 7
//	S  added 3  from 7             without the rows in file F
//
// The deletion file F is stored like a segment, in a stripe of copies, and has the bitmaps of all segments that version
// 7 changes. It stays as long as an entry refers to it, also as the base of a delta. See package deletion.

// DeleteRows deletes rows of live segments, and of new segments of the same commit.
type DeleteRows struct {
	File topology.Shard `json:"file"` // deletion file; in a stripe of the same commit
	From []DeletedFrom  `json:"from"`
}

// entry returns the record of a segment's deleted rows. The segments share the file size equally.
func (d *DeleteRows) entry(segment SegmentID, rows int64, version Version) *mvcc.Deleted {
	shares := int64(len(d.From))
	bytes := d.File.Bytes / shares
	if segment == d.From[0].Segment {
		bytes += d.File.Bytes % shares
	}
	return &mvcc.Deleted{Version: version, File: d.File.Segment, Rows: rows, Bytes: bytes}
}

// DeletedFrom is the total number of deleted rows in a segment, including earlier deletions.
type DeletedFrom struct {
	Segment SegmentID `json:"segment"`
	Rows    int64     `json:"rows"`
	Seen    SegmentID `json:"seen,omitempty"` // see CommitSegments.Seen
	Base    SegmentID `json:"base,omitempty"` // the file in the segment's chain that the new file extends; 0: none
}

// segmentChange is a commit's effect on a live segment.
type segmentChange struct {
	seen    SegmentID     // the deletion file that the writer read
	base    SegmentID     // see DeletedFrom.Base
	deleted *mvcc.Deleted // nil: the whole segment is removed
}

// changes returns the commit's effect on segments that were live before it.
func (c *CommitSegments) changes(version Version) (map[SegmentID]segmentChange, error) {
	all := map[SegmentID]segmentChange{}
	for i, id := range c.Remove {
		change := segmentChange{}
		if c.Seen != nil {
			change.seen = c.Seen[i]
		}
		all[id] = change
	}

	partlyDeleted := 0
	if c.Delete != nil {
		added := c.deletedFromNew()
		for _, from := range c.Delete.From {
			if _, isNew := added[from.Segment]; isNew {
				continue
			}
			partlyDeleted++
			all[from.Segment] = segmentChange{
				seen:    from.Seen,
				base:    from.Base,
				deleted: c.Delete.entry(from.Segment, from.Rows, version),
			}
		}
	}
	if len(all) < len(c.Remove)+partlyDeleted {
		return nil, fault.Errorf(fault.InvalidArgument, "the commit changes a segment twice")
	}
	for _, seg := range c.Segments {
		delete(all, seg.ID)
	}
	return all, nil
}

// deletedFromNew returns how many rows the commit deletes from each of its own new segments. That happens in a merge
// whose inputs lost rows concurrently, and in a load in which a later row replaces an earlier row.
func (c *CommitSegments) deletedFromNew() map[SegmentID]int64 {
	if c.Delete == nil {
		return nil
	}
	own := map[SegmentID]bool{}
	for _, seg := range c.Segments {
		own[seg.ID] = true
	}
	rows := map[SegmentID]int64{}
	for _, from := range c.Delete.From {
		if own[from.Segment] {
			rows[from.Segment] += from.Rows
		}
	}
	return rows
}

// changeSegments applies changes to live segments of t, a copy of the table, and returns the number of removed rows.
func (ts *TableStore) changeSegments(
	t *tableState, changes map[SegmentID]segmentChange, version Version,
) (rows int64, err error) {
	var old, next []*Segment
	for _, id := range slices.Sorted(maps.Keys(changes)) {
		seg := ts.liveEntry(t, id)
		if seg == nil {
			continue
		}
		changed, err := t.changedEntry(seg, changes[id])
		if err != nil {
			return 0, err
		}
		old = append(old, seg)
		rows += seg.LiveRows()
		if changed != nil {
			next = append(next, changed)
			rows -= changed.LiveRows()
		}
	}

	if missing := len(changes) - len(old); missing > 0 && !failpoint.On(failpoint.MergeAgain) {
		return 0, fault.Errorf(fault.Conflict, "write conflict: a concurrent commit removed %s of table %q",
			fault.Count(missing, "segment"), t.name)
	}
	t.History = t.End(old, next, version)
	return rows, nil
}

// changedEntry returns a live segment's entry after a commit deletes rows, or nil if the whole segment is removed. A
// concurrent deletion is a write conflict.
func (t *tableState) changedEntry(seg *Segment, change segmentChange) (*Segment, error) {
	if change.seen != seg.DeletedFile() {
		return nil, fault.Errorf(fault.Conflict,
			"write conflict: rows in segment %s of table %q were deleted concurrently", seg.ID, t.name)
	}
	if change.deleted == nil {
		return nil, nil
	}
	before := seg.Rows - seg.LiveRows()
	if change.deleted.Rows <= before || change.deleted.Rows > seg.Rows {
		return nil, fault.Errorf(fault.InvalidArgument,
			"invalid deleted row count %d for segment %s, which has %d rows, %d already deleted",
			change.deleted.Rows, seg.ID, seg.Rows, before)
	}

	deleted := *change.deleted
	for d := range seg.Deleted.Chain() {
		if d.File == change.base {
			deleted.Base = d
		}
	}
	if change.base != 0 && deleted.Base == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "segment %s has no deletion file %s", seg.ID, change.base)
	}
	next := *seg
	next.From = deleted.Version
	next.Deleted = &deleted
	return &next, nil
}

// files returns the ids of the commit's segments and of its deletion bitmap file.
func (c *CommitSegments) files() []SegmentID {
	ids := make([]SegmentID, 0, len(c.Segments)+1)
	for _, seg := range c.Segments {
		ids = append(ids, seg.ID)
	}
	if c.Delete != nil {
		ids = append(ids, c.Delete.File.Segment)
	}
	return ids
}

// checkDelete validates the commit's row deletions without looking at the catalog state.
func (c *CommitSegments) checkDelete() error {
	if c.Seen != nil && len(c.Seen) != len(c.Remove) {
		return fault.Errorf(fault.InvalidArgument, "the commit removes %d segments but lists %d deletion files",
			len(c.Remove), len(c.Seen))
	}
	if c.Delete == nil {
		return nil
	}
	if id := c.Delete.File.Segment; id.Epoch() != c.Epoch || len(c.Delete.From) == 0 {
		return fault.Errorf(fault.InvalidArgument,
			"deletion file %s does not belong to the commit's epoch %d, or has no rows", id, c.Epoch)
	}
	added := c.deletedFromNew()
	for _, seg := range c.Segments {
		if rows, some := added[seg.ID]; some && (rows < 1 || rows > seg.Rows) {
			return fault.Errorf(fault.InvalidArgument,
				"invalid deleted row count %d for the new segment %s, which has %d rows", rows, seg.ID, seg.Rows)
		}
	}
	return nil
}
