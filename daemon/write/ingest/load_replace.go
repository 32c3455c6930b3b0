package ingest

import (
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/internal/schema"
)

// replacedRange tracks the rows that match the condition of a replace-mode load. Only the first attempt to commit scans
// the table. Later attempts read the changed segments, so that a commit lease blocks other writers only briefly.
type replacedRange struct {
	*commit.Range
	l       *Load
	scan    func(catalog.Version, func([]int64) error) error
	version *catalog.Snapshot // of the last attempt; nil before the scan
	rows    map[catalog.SegmentID]*roaring.Bitmap
}

// Replace makes a wire.ModeReplace load delete the rows that match a condition, instead of whole partitions. scan calls
// found with their row ids in a version (see deletion.RowID). Write rejects rows that do not match. Call Replace before
// the first Write.
func (l *Load) Replace(
	ctx context.Context, where *expr.Expr, scan func(at catalog.Version, found func(ids []int64) error) error,
) error {
	bound, err := commit.BindRange(ctx, l.table, where)
	l.replaced = &replacedRange{Range: bound, l: l, scan: scan}
	return err
}

// replacedIn returns the rows of a table version that a replace-mode load deletes: the rows that match its condition,
// or else all rows in the partitions that it has written.
func (l *Load) replacedIn(t *catalog.Snapshot) (*deletedRows, error) {
	if l.replaced != nil {
		return l.replaced.rowsIn(l.g.Commits.NewPlaces(l.ctx, t))
	}

	covered := map[string][]schema.PartitionValue{}
	for _, s := range l.written {
		covered[schema.PartitionKey(s.Partition)] = s.Partition
	}
	out := &deletedRows{by: map[int]*roaring.Bitmap{}}
	for _, values := range covered {
		for seg := range t.WalkPartition(values, func(*mvcc.Tree) bool { return true }) {
			out.by[t.IndexOf(seg)] = nil // all rows
		}
	}
	return out, nil
}

// rowsIn returns a copy of the matching rows in the table version of now.
func (r *replacedRange) rowsIn(now *commit.Places) (*deletedRows, error) {
	update := r.applyChanges
	if r.version == nil {
		update = r.scanTable
	}
	if err := update(now); err != nil {
		return nil, err
	}
	r.version = now.Table

	out := &deletedRows{by: map[int]*roaring.Bitmap{}}
	for id, rows := range mvcc.InOrder(r.rows) {
		if seg := now.Table.Segment(id); seg != nil && !rows.IsEmpty() {
			commit.AddRows(out.by, now.Table.IndexOf(seg), rows)
		} else {
			delete(r.rows, id)
		}
	}
	return out, nil
}

func (r *replacedRange) scanTable(now *commit.Places) error {
	all := &Load{g: r.l.g, table: now.Table}
	err := r.scan(now.Table.Version, all.Delete)
	r.rows = all.deleted.byID(now.Table)
	return err
}

func (r *replacedRange) applyChanges(now *commit.Places) error {
	changed, before := commit.ChangedSegments(r.version, now.Table)
	for _, seg := range changed {
		rows, err := now.AddedSince(before[seg.ID], seg)
		if err == nil {
			rows, err = r.Filter(now, seg, rows)
		}
		if err != nil {
			return err
		}
		if known := r.rows[seg.ID]; known != nil {
			deleted, err := now.Deleted(r.l.ctx, seg)
			if err != nil {
				return err
			}
			rows.Or(roaring.AndNot(known, deleted))
		}
		r.rows[seg.ID] = rows
	}
	return nil
}
