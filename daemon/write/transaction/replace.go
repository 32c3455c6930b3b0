package transaction

import (
	"errors"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/schema"
)

// replacement describes the rows of a table that a transaction has reloaded.
type replacement struct {
	all        bool
	partitions map[string]bool // by schema.PartitionKey
	ranges     []*commit.Range
}

// segmentEntry identifies a segment's live rows in one table. Clones share segments.
type segmentEntry struct {
	table                 catalog.TableID
	segment, deletionFile catalog.SegmentID
}

// guardReplacement returns fault.Conflict if rows were added concurrently to a table, partition or range that the
// transaction has reloaded. Two reloads of an empty table delete no common row, so both would otherwise commit. It sets
// KeysAt in the commits, so that the catalog rejects them if rows are added after this check.
func (d *transactionDeletions) guardReplacement(base *catalog.Snapshot, commits []*commit.Draft) error {
	if base == nil || base.Traits().IsRefreshed { // a view's position orders its refreshes
		return nil
	}
	hasNewRows := d.c.now.TableStore.MayHaveNewKeys(base.ID, base.Version)
	if hasNewRows && d.truncates && d.table.Options.SequenceBy != "" { // their sequence values must not be reset
		return ConflictError(d.table, "it was truncated, and rows or tombstones were added concurrently")
	}

	first := slices.IndexFunc(commits, func(c *commit.Draft) bool { return len(c.Segments) > 0 })
	if first < 0 || failpoint.On(failpoint.ReplaceUnguarded) {
		return nil
	}
	r, err := d.replacement(base)
	if err != nil || (!r.all && len(r.partitions)+len(r.ranges) == 0) {
		return err
	}
	commits[first].KeysAt = d.places.Table.Version
	if !hasNewRows {
		return nil
	}

	changed, before := commit.ChangedSegments(base, d.places.Table)
	for _, seg := range changed {
		entry := segmentEntry{base.ID, seg.ID, seg.DeletedFile()}
		if d.c.checked[entry] {
			continue
		}
		if err := d.checkAddedRows(r, before[seg.ID], seg); err != nil {
			return err
		}
		d.c.checked[entry] = true
	}
	return nil
}

// replacement collects the transaction's replace-mode loads of a table. After a schema change, a range stands for the
// whole table, because its column names may have another meaning.
func (d *transactionDeletions) replacement(base *catalog.Snapshot) (*replacement, error) {
	r := &replacement{all: d.truncates, partitions: map[string]bool{}}
	for _, change := range d.c.t.Changes() {
		load, ok := change.Change.(*catalog.CommitSegments)
		switch {
		case !ok || load.Table != base.ID || load.Operation != wire.ModeReplace:
		case load.Where == nil:
			for _, seg := range load.Segments {
				r.partitions[schema.PartitionKey(seg.Partition)] = true
			}
		case load.SchemaID != base.Schema.ID || d.places.Table.Schema.ID != base.Schema.ID:
			r.all = true
		default:
			bound, err := commit.BindRange(d.c.ctx, d.places.Table, load.Where)
			if err != nil {
				return nil, err
			}
			r.ranges = append(r.ranges, bound)
		}
	}
	return r, nil
}

// checkAddedRows returns fault.Conflict if a concurrently changed segment would leave a row in the replacement. old is
// the segment's entry at the transaction's start, or nil.
func (d *transactionDeletions) checkAddedRows(r *replacement, old, seg *catalog.Segment) error {
	isInside := r.all || r.partitions[schema.PartitionKey(seg.Partition)]
	if !isInside && len(r.ranges) == 0 {
		return nil
	}
	rows, err := d.places.AddedSince(old, seg)
	if err != nil {
		return err
	}
	if deleted := d.places.Found[d.places.Table.IndexOf(seg)]; deleted != nil {
		rows.AndNot(deleted)
	}
	if !isInside {
		isInside, err = d.isInRange(r.ranges, seg, rows)
	}
	if isInside && !rows.IsEmpty() {
		return ConflictError(d.table,
			"rows were added concurrently to the table, partition or range that the transaction replaces")
	}
	return err
}

// isInRange reports whether any of the given rows of a segment is in a range. A row on which a condition fails, as in a
// cast, counts as inside.
func (d *transactionDeletions) isInRange(
	ranges []*commit.Range, seg *catalog.Segment, rows *roaring.Bitmap,
) (bool, error) {
	for _, r := range ranges {
		matches, err := r.Filter(d.places, seg, rows)
		if _, failed := errors.AsType[commit.ConditionError](err); err != nil && !failed {
			return false, err
		}
		if err != nil || !matches.IsEmpty() {
			return true, nil
		}
	}
	return false, nil
}
