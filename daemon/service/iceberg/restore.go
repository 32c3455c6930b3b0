package iceberg

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/internal/schema"
)

// restoreRows inserts the rows of a data file that only its removed delete file has deleted. They are new rows for
// Tarn, because a segment's deleted rows only grow, and because their keys and checks must be verified again.
func (w *write) restoreRows(url string, files *deletion.Files) error {
	if _, err := access.Resolve(w.ctx, w.Engine.Catalog.ViewIn(w.ctx), w.table.Name, expr.At{}, deleting); err != nil {
		return err
	}
	own := w.earlier.deleted[url]
	if own != nil && !own.Equals(cmp.Or(w.positions.ByFile[url], roaring.New())) {
		return fault.Errorf(fault.Unsupported, "%.500s: a commit cannot restore rows that it has deleted itself", url).
			WithHint("commit the snapshots one by one")
	}
	if own != nil && !strings.HasPrefix(url, w.SegmentPrefix) {
		return nil // an upload has no deleted rows but those of this commit
	}
	seg, err := w.segmentOf(url)
	if err != nil {
		return err
	}
	deleted, err := files.Rows(w.ctx, seg)
	if err != nil {
		return err
	}
	rows, err := deleted.Bitmap()
	if err != nil {
		return err
	}
	if again := w.positions.ByFile[url]; again != nil {
		rows.AndNot(again)
	}

	switch now := w.table.Segment(seg.ID); {
	case rows.IsEmpty():
		return nil
	case now == nil || now.DeletedFile() != seg.DeletedFile():
		return fault.Errorf(fault.Conflict,
			"write conflict in table %q: the data file %s was changed concurrently, so its rows were not restored",
			w.table.Name, url)
	}
	return w.load(w.storedRows(*seg, rows))
}

// storedRows yields rows of a segment by their positions, even if they are deleted.
func (w *write) storedRows(seg catalog.Segment, rows *roaring.Bitmap) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		ctx, evict := context.WithCancelCause(w.ctx)
		defer evict(nil)
		seg.Deleted = nil
		q := &expr.Query{Table: w.table.Name}
		for _, name := range w.table.Schema.Names() {
			q.Select = append(q.Select, expr.Item{Expr: expr.Col(name)})
		}
		p, err := scan.New(ctx, w.table.WithSegments([]*catalog.Segment{&seg}), q, w.Limits(ctx, w.sess, evict))
		if err != nil {
			yield(nil, err)
			return
		}

		done := 0
		for batch, err := range p.Run(ctx, w.Engine.Readers) {
			if err == nil {
				first := done
				done += int(batch.NumRows())
				batch, err = schema.Filter(batch, func(row int) bool { return rows.ContainsInt(first + row) })
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}
