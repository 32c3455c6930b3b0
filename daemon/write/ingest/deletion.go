package ingest

import (
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/internal/transport"
)

// deletedRows is the set of rows that a load deletes.
type deletedRows struct {
	by          map[int]*roaring.Bitmap // by the position of their segment in a version of the table; nil: all its rows
	current     int                     // position of the last segment
	currentRows int64                   // row count of that segment
	bytes       int64                   // memory of the other segments' bitmaps
}

// Delete deletes rows of the load's base version by row id (see deletion.RowID), in any order. Commit then fails with
// fault.Conflict if another commit has changed any of them. The error is fault.LimitExceeded if the ids exceed the
// load's memory.
func (l *Load) Delete(ids []int64) error {
	limit := l.g.loadMemory() / 2
	for _, id := range ids {
		isNew, err := l.deleted.add(l.table, id, limit)
		if err != nil {
			return err
		}
		if !isNew {
			return fault.Errorf(fault.InvalidArgument,
				"a row of table %q would be changed twice, because it matches several rows of the source",
				l.table.Name).
				WithHint("deduplicate the source: SELECT DISTINCT ON (id) …")
		}
	}
	return nil
}

// DeleteBatch is Delete for a client's batch of wire.ModeDeleteRows.
func (l *Load) DeleteBatch(batch arrow.RecordBatch) error {
	if replica.TransactionOf(l.ctx) == nil {
		return fault.Errorf(fault.InvalidArgument, "mode %q needs a transaction, because a merge changes the row ids",
			wire.ModeDeleteRows)
	}
	if err := conform.Validate(batch); err != nil {
		return err
	}
	if batch.NumCols() != 1 || batch.ColumnName(0) != transport.RowID ||
		batch.Column(0).DataType().ID() != arrow.INT64 ||
		batch.Column(0).NullN() > 0 {
		return fault.Errorf(
			fault.SchemaMismatch,
			"mode %q needs exactly one column %q, of type BIGINT and without nulls",
			wire.ModeDeleteRows,
			transport.RowID,
		)
	}
	return l.Delete(batch.Column(0).(*array.Int64).Int64Values())
}

// DeleteOlder is Delete for rows of the segment entries of older versions, which it follows through merges. A nil
// bitmap means all rows. It ignores the rows that an entry has already lost. The error is fault.Conflict if any other
// row was deleted since.
func (l *Load) DeleteOlder(deleted map[*catalog.Segment]*roaring.Bitmap) (some bool, _ error) {
	now := l.g.Commits.NewPlaces(l.ctx, l.table)
	for _, seg := range slices.SortedFunc(maps.Keys(deleted), mvcc.CompareSegments) { // see mvcc.InOrder
		rows := deleted[seg]
		if rows == nil {
			rows = roaring.Flip(roaring.New(), 0, uint64(seg.Rows))
		}
		if seg.IsArchived() {
			return false, fault.Errorf(fault.Archived, "table %q: segment %s is archived", l.table.Name, seg.ID).
				WithHint("tarn tier restore %s --for 7d", fault.ShellWord(l.table.Name))
		}
		free, err := now.Add(seg, rows)
		if err != nil {
			return false, err
		}
		if !free {
			return false, commit.WriteConflict(now.Table, now.ConflictReason())
		}
	}
	maps.DeleteFunc(now.Found, func(_ int, rows *roaring.Bitmap) bool { return rows.IsEmpty() })
	l.deleted.by = now.Found
	return len(now.Found) > 0, nil
}

// add adds a row of t by its id. limit is as for enter.
func (d *deletedRows) add(t *catalog.Snapshot, id, limit int64) (isNew bool, _ error) {
	segment, row := deletion.PlaceOf(id)
	if segment != d.current || d.by == nil {
		if err := d.enter(t, segment, limit); err != nil {
			return false, err
		}
	}
	if int64(row) >= d.currentRows {
		return false, fault.Errorf(fault.InvalidArgument, "table %q has no row with the id %d", t.Name, id)
	}
	return d.by[segment].CheckedAdd(row), nil
}

// enter makes a segment's deletion bitmap the current one for adding rows, and compresses the previous bitmap. The
// error is fault.LimitExceeded if the other segments' bitmaps exceed limit bytes.
func (d *deletedRows) enter(t *catalog.Snapshot, segment int, limit int64) error {
	if segment < 0 || segment >= t.SegmentCount() {
		return fault.Errorf(fault.InvalidArgument, "table %q has no segment at position %d", t.Name, segment)
	}
	if d.by == nil {
		d.by = map[int]*roaring.Bitmap{}
		d.current = -1
	}
	if last := d.by[d.current]; last != nil {
		last.RunOptimize()
		d.bytes += int64(last.GetSizeInBytes())
	}
	d.current = segment
	d.currentRows = t.SegmentAt(segment).Rows
	if again := d.by[segment]; again != nil {
		d.bytes -= int64(again.GetSizeInBytes())
	} else {
		d.by[segment] = roaring.New()
	}
	if d.bytes > limit {
		return fault.Errorf(fault.LimitExceeded, "the ids of the changed rows need more than %d MiB", limit>>20).
			WithHint("change fewer rows at a time, or raise --memory-limit of the node")
	}
	return nil
}

// rows returns how many live rows the load deletes from table version t.
func (d *deletedRows) rows(t *catalog.Snapshot) (n int64) {
	for at, rows := range mvcc.InOrder(d.by) {
		if rows == nil {
			n += t.SegmentAt(at).LiveRows()
		} else {
			n += int64(rows.GetCardinality())
		}
	}
	return n
}

// byID returns the rows by the id of their segment in table version t.
func (d *deletedRows) byID(t *catalog.Snapshot) map[catalog.SegmentID]*roaring.Bitmap {
	rows := map[catalog.SegmentID]*roaring.Bitmap{}
	for at, some := range mvcc.InOrder(d.by) {
		rows[t.SegmentAt(at).ID] = some
	}
	return rows
}
