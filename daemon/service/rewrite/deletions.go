package rewrite

import (
	"context"
	"strconv"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/internal/transport"
)

// deleteGone deletes the rows of a shadow table whose sources are not live in t. Both are from one catalog state, and
// their row counts show that there are so many such rows.
func (w *worker) deleteGone(ctx context.Context, t, shadow *catalog.Snapshot, gone int64) error {
	q := w.candidates(t, shadow)
	w.cleanAt = 0
	if gone == 0 {
		w.cleanAt = t.Version
		return nil
	}

	load, err := w.Engine.Ingester().NewShadowLoad(ctx, shadow)
	if err != nil {
		return err
	}
	defer load.Abort()
	if err := load.BlockMerges(ctx); err != nil {
		return err
	}
	plan, err := scan.New(ctx, shadow, q, scan.Options{Pool: w.Scans})
	if err != nil {
		return err
	}

	sources := &sourceRows{places: w.Engine.Committer().NewPlaces(ctx, t), deleted: map[int64]*roaring.Bitmap{}}
	for batch, err := range plan.Run(ctx, w.Engine.Readers) {
		if err != nil {
			return err
		}
		ids, err := sources.goneAmong(ctx, batch)
		if err != nil {
			return err
		}
		gone -= int64(len(ids))
		if err := load.Delete(ids); err != nil {
			return err
		}
	}
	if gone != 0 { // another owner has copied segments that cleanAt does not know
		return fault.Errorf(fault.Conflict, "the shadow of table %q differs from it by %d rows", t.Name, gone)
	}

	if _, err := load.Commit(); err != nil {
		return err
	}
	w.cleanAt = t.Version
	return nil
}

// maxListedSources limits the condition of candidates.
const maxListedSources = 1000

// candidates returns a query for the id and the source of at least the rows of a shadow table that t has lost.
func (w *worker) candidates(t, shadow *catalog.Snapshot) *expr.Query {
	source := expr.Col(catalog.SourceColumns[0].Name)
	row := expr.Col(catalog.SourceColumns[1].Name)
	q := &expr.Query{Table: shadow.Name}
	q.Select = []expr.Item{{Expr: expr.Col(transport.RowID)}, {Expr: source}, {Expr: row}}
	if w.cleanAt == 0 {
		return q
	}
	_, changed, isKnown := t.ChangesSince(w.cleanAt)
	if !isKnown || len(changed) == 0 || len(changed) > maxListedSources {
		return q
	}

	list := []*expr.Expr{source}
	for _, seg := range changed {
		list = append(list, expr.Num(strconv.FormatInt(int64(seg.ID), 10)))
	}
	q.Where = expr.New(expr.In, list...)
	return q
}

// sourceRows tells which rows of its segments a table has lost.
type sourceRows struct {
	places  *commit.Places
	deleted map[int64]*roaring.Bitmap // by segment; nil: the table lacks the whole segment
}

// goneAmong returns the ids of the rows in a batch of candidates whose sources are lost.
func (s *sourceRows) goneAmong(ctx context.Context, batch arrow.RecordBatch) (gone []int64, err error) {
	ids := batch.Column(0).(*array.Int64).Int64Values()
	segments := batch.Column(1).(*array.Int64).Int64Values()
	rows := batch.Column(2).(*array.Int64).Int64Values()

	var deleted *roaring.Bitmap
	for i, id := range ids {
		if i == 0 || segments[i] != segments[i-1] {
			deleted, err = s.deletedFrom(ctx, segments[i])
			if err != nil {
				return nil, err
			}
		}
		if deleted == nil || deleted.Contains(uint32(rows[i])) {
			gone = append(gone, id)
		}
	}
	return gone, nil
}

func (s *sourceRows) deletedFrom(ctx context.Context, id int64) (rows *roaring.Bitmap, err error) {
	rows, isKnown := s.deleted[id]
	if isKnown {
		return rows, nil
	}
	if seg := s.places.Table.Segment(catalog.SegmentID(id)); seg != nil {
		rows, err = s.places.Deleted(ctx, seg)
	}
	s.deleted[id] = rows
	return rows, err
}
