package transaction

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/commit"
)

// transactionDeletions collects the rows that a transaction deletes from a table.
type transactionDeletions struct {
	c      *transactionCommit
	table  *catalog.Snapshot                     // at the end of the transaction
	own    map[catalog.SegmentID]*roaring.Bitmap // rows of segments that it has written
	places *commit.Places                        // of all other rows

	truncates bool // it has replaced the whole table
}

// add collects the rows that the transaction deleted from a segment. old and seg are the segment's catalog entries at
// the transaction's start and end; old is nil for a new segment.
func (d *transactionDeletions) add(old, seg *catalog.Segment) error {
	if seg.Deleted == nil || (old != nil && old.DeletedFile() == seg.DeletedFile()) {
		return nil
	}
	inside := d.c.t.In(d.c.ctx) // only the transaction knows its files
	if old == nil {
		rows, err := d.places.Deleted(inside, seg)
		d.own[seg.ID] = rows
		return err
	}
	rows, err := d.places.DeletedSince(inside, old, seg)
	if err != nil {
		return err
	}
	return d.addOlder(old, rows)
}

// addRemoved collects the live rows of the segments that the transaction has removed entirely.
func (d *transactionDeletions) addRemoved(removed map[catalog.SegmentID]*catalog.Segment) error {
	for _, old := range mvcc.InOrder(removed) {
		rows, err := d.places.Live(old)
		if err != nil {
			return err
		}
		if err := d.addOlder(old, rows); err != nil {
			return err
		}
	}
	return nil
}

func (d *transactionDeletions) addOlder(old *catalog.Segment, rows *roaring.Bitmap) error {
	free, err := d.places.Add(old, rows)
	if err == nil && !free {
		return ConflictError(d.table, d.places.ConflictReason())
	}
	return err
}

// commit adds the deleted rows of its own segments to a commit command, and writes the deletion file. The table's first
// commit also deletes the older rows. So no version has a primary key twice, or a tombstone as a live row.
func (d *transactionDeletions) commit(to *commit.Draft, isFirst bool) error {
	own := map[catalog.SegmentID]*roaring.Bitmap{}
	for _, seg := range to.Segments {
		if rows := d.own[seg.ID]; rows != nil {
			own[seg.ID] = rows
		}
	}
	var older map[int]*roaring.Bitmap
	if isFirst {
		older = d.places.Found
		to.Truncates = d.truncates
	}

	if len(older) > 0 || to.Truncates {
		to.Operation = "delete"
		if slices.ContainsFunc(to.Segments, func(seg catalog.Segment) bool { return !seg.Tombstones }) {
			to.Operation = "update"
		}
	}
	t := d.places.Table
	if t == nil { // the transaction has created the table
		t = d.table
	}
	return d.c.write.DeleteRows(d.c.ctx, to, t, older, own)
}
