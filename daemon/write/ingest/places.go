package ingest

import (
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/index"
)

// places maps rows of an older table version to their positions in the newest version. Merges may have moved them, and
// other commits may have deleted them. It is not safe for concurrent use.
type places struct {
	g     *Ingester
	ctx   context.Context
	table *catalog.Snapshot       // the newest version; nil: the table was dropped
	found map[int]*roaring.Bitmap // rows by the position of their segment in table
	files deletion.Files

	untraced bool // a segment is gone, and no node has the new positions of its rows
}

func (g *Ingester) newPlaces(ctx context.Context, t *catalog.Snapshot) *places {
	return &places{g: g, ctx: ctx, table: t, found: map[int]*roaring.Bitmap{}, files: deletion.Files{Open: g.Open}}
}

// rebase returns the newest positions of rows that were live in an older version. The error is fault.Conflict if any of
// them is not.
func (p *places) rebase(deleted map[catalog.SegmentID]*roaring.Bitmap) (map[int]*roaring.Bitmap, error) {
	p.found = map[int]*roaring.Bitmap{}
	for id, rows := range deleted {
		free, err := p.follow(id, rows)
		if err != nil {
			return nil, err
		}
		if !free {
			return nil, writeConflict(p.table, p.conflictReason())
		}
	}
	return p.found, nil
}

// rowsChanged is the usual reason of a write conflict.
const rowsChanged = "a concurrent transaction has changed the same rows"

func writeConflict(t *catalog.Snapshot, reason string) error {
	return fault.Errorf(fault.Conflict, "write conflict in table %q: %s", t.Name, reason).WithHint("try again")
}

// conflictReason explains why follow has not found a transaction's rows.
func (p *places) conflictReason() string {
	if p.untraced {
		return rowsChanged + ", or they cannot be located after a merge"
	}
	return rowsChanged
}

// add finds rows of the older snapshot's segment old in the newest table version, and records them for deletion. It
// returns false if another commit has deleted any of them, or if their position after a merge is unknown.
func (p *places) add(old *catalog.Segment, rows *roaring.Bitmap) (free bool, err error) {
	before, err := p.deleted(p.ctx, old)
	if err != nil {
		return false, err
	}
	return p.follow(old.ID, roaring.AndNot(rows, before))
}

// follow locates rows in a segment, or in the merge outputs that replaced it. The rows must be live in the older
// version.
func (p *places) follow(id catalog.SegmentID, rows *roaring.Bitmap) (free bool, err error) {
	if p.table == nil {
		return false, nil
	}
	if seg := p.table.Segment(id); seg != nil {
		gone, err := p.files.Chain(p.ctx, seg)
		if err != nil || gone.Intersects(rows) {
			return false, err
		}
		addRows(p.found, p.table.IndexOf(seg), rows)
		return true, nil
	}
	if p.g.Moved == nil {
		return false, nil
	}

	numbers, err := index.NewRowNumbers(nil, rows)
	if err != nil {
		return false, err
	}
	moved, err := p.g.movedAnywhere(p.ctx, p.table.ID, id, numbers)
	if err != nil || moved == nil {
		p.untraced = true
		return false, err
	}
	for next, numbers := range moved {
		rows, err := numbers.Bitmap()
		if err != nil {
			return false, err
		}
		if free, err := p.follow(next, rows); err != nil || !free {
			return false, err
		}
	}
	return true, nil
}

// addRows adds rows of a segment to a set. It does not retain the bitmap.
func addRows(to map[int]*roaring.Bitmap, segment int, rows *roaring.Bitmap) {
	if to[segment] == nil {
		to[segment] = roaring.New()
	}
	to[segment].Or(rows)
}

// deleted returns the deleted rows of a segment.
func (p *places) deleted(ctx context.Context, seg *catalog.Segment) (*roaring.Bitmap, error) {
	rows, err := p.files.Rows(ctx, seg)
	if err != nil {
		return nil, err
	}
	return rows.Bitmap()
}

// live returns the live rows of a segment.
func (p *places) live(seg *catalog.Segment) (*roaring.Bitmap, error) {
	rows, err := p.deleted(p.ctx, seg)
	if err == nil {
		rows.Flip(0, uint64(seg.Rows))
	}
	return rows, err
}

// addedSince returns the live rows that a segment has gained by an insert, merge or rollback. old is its earlier entry,
// or nil.
func (p *places) addedSince(old, now *catalog.Segment) (*roaring.Bitmap, error) {
	if old == nil {
		return p.live(now)
	}
	return p.deletedSince(p.ctx, now, old)
}

// deletedSince returns a segment's rows that were deleted between two table versions. old and now are its catalog
// entries in them.
func (p *places) deletedSince(ctx context.Context, old, now *catalog.Segment) (*roaring.Bitmap, error) {
	if now.DeletedFile() == old.DeletedFile() {
		return roaring.New(), nil
	}
	before, err := p.deleted(ctx, old)
	if err != nil {
		return nil, err
	}
	all, err := p.deleted(ctx, now)
	if err != nil {
		return nil, err
	}
	all.AndNot(before)
	return all, nil
}
