package deletion

import (
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/index"
)

// A segment's deleted rows are a chain of disjoint bitmaps. A new bitmap absorbs the bitmaps that are not much larger
// than itself:
//
//	before              10,000 ← 900 ← 100
//	delete 10 rows      10,000 ← 900 ← 100 ← 10
//	delete 30 rows      10,000 ← 900 ← 140
//
// See docs/internals/writes.md.

const (
	foldRatio = 3 // each bitmap has at least this many times the rows of the next
	maxChain  = 8 // the most files in a chain
)

// Delta is the entry of one segment in a deletion file.
type Delta struct {
	Rows     index.RowNumbers
	Base     catalog.SegmentID // the deletion file with the segment's other deleted rows; 0: there are none
	BaseRows int64             // the number of deleted rows in Base and its bases
}

// Extend returns the delta that deletes more rows of a segment. They must be live. It reads only the files that the
// delta absorbs.
func (f *Files) Extend(ctx context.Context, seg *catalog.Segment, more *roaring.Bitmap) (d Delta, err error) {
	total := seg.Rows - seg.LiveRows() + int64(more.GetCardinality())
	if base := baseFor(seg, total); base != nil {
		d = Delta{Base: base.File, BaseRows: base.Rows}
	}
	absorbed, err := f.chainAbove(ctx, seg, d.BaseRows)
	if err != nil {
		return d, err
	}
	d.Rows, err = union(seg, absorbed, more.Clone(), total-d.BaseRows)
	return d, err
}

// baseFor returns the part of a segment's chain that stays when its deleted rows grow to total, or nil.
func baseFor(seg *catalog.Segment, total int64) *mvcc.Deleted {
	chain := slices.Collect(seg.Deleted.Chain())
	for i, d := range chain {
		own := d.Rows
		if d.Base != nil {
			own -= d.Base.Rows
		}
		isMuchLarger := own >= foldRatio*(total-d.Rows)
		if isMuchLarger && len(chain)-i < maxChain {
			return d
		}
	}
	return nil
}

// Chain is a segment's deleted rows as disjoint sets, the newest first. It is safe for concurrent use.
type Chain []parsedDelta

// Contains reports whether a row is deleted.
func (c Chain) Contains(row uint32) bool {
	return slices.ContainsFunc(c, func(e parsedDelta) bool { return e.bitmap.Contains(row) })
}

// Intersects reports whether any of the rows is deleted.
func (c Chain) Intersects(rows *roaring.Bitmap) bool {
	return slices.ContainsFunc(c, func(e parsedDelta) bool { return e.bitmap.Intersects(rows) })
}

// Chain returns a segment's deleted rows without computing their union, which is cheaper than Rows. It ignores
// seg.Except.
func (f *Files) Chain(ctx context.Context, seg *catalog.Segment) (Chain, error) {
	return f.chainAbove(ctx, seg, 0)
}

// chainAbove returns a segment's bitmaps, the newest first, down to the base that has baseRows rows.
func (f *Files) chainAbove(ctx context.Context, seg *catalog.Segment, baseRows int64) (chain Chain, _ error) {
	id := seg.DeletedFile()
	for left := seg.Rows - seg.LiveRows(); left > baseRows; {
		from, err := f.load(ctx, id)
		if err != nil {
			return nil, err
		}
		d, ok := from[seg.ID]
		if !ok || d.BaseRows < baseRows || d.BaseRows >= left {
			return nil, fault.Errorf(fault.Corrupt, "deletion file %s has no deleted rows of segment %s", id, seg.ID)
		}
		if d.err != nil {
			return nil, fault.Errorf(fault.Corrupt, "deletion file %s: deleted rows of segment %s: %w",
				id, seg.ID, d.err)
		}
		if d.count != left-d.BaseRows || int64(d.bitmap.Maximum()) >= seg.Rows {
			return nil, fault.Errorf(fault.Corrupt, "deletion file %s does not have %d of the %d rows of segment %s",
				id, left-d.BaseRows, seg.Rows, seg.ID)
		}

		chain = append(chain, d)
		id = d.Base
		left = d.BaseRows
	}
	return chain, nil
}

// union adds a segment's bitmaps to all, and verifies that the result has count rows.
func union(seg *catalog.Segment, chain Chain, all *roaring.Bitmap, count int64) (index.RowNumbers, error) {
	for _, e := range chain {
		larger, err := e.Rows.Bitmap()
		if err != nil {
			return nil, err
		}
		larger.Or(all)
		all = larger
	}
	if int64(all.GetCardinality()) != count {
		return nil, fault.Errorf(fault.Corrupt, "rows of segment %s are deleted twice", seg.ID)
	}
	all.RunOptimize()
	return all.ToBytes()
}
