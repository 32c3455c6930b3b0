package segment

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Rewrite writes a segment again under a new id, without some of its rows. The other rows keep their columns, types and
// order. At least one row must be left. It returns the fields of a catalog entry that describe the content.
func Rewrite(
	ctx context.Context, to io.Writer, id catalog.SegmentID, r *format.Reader, without *roaring.Bitmap,
) (*catalog.Segment, error) {
	t, origin, err := writtenFor(r, id, r.Rows()-int64(without.GetCardinality()))
	if err != nil {
		return nil, err
	}
	var summary format.Summary
	if without.IsEmpty() {
		summary, err = Copy(ctx, to, t, origin, id, r)
	} else {
		summary, err = writeWithout(ctx, to, t, origin, id, without, r)
	}
	return &catalog.Segment{ID: id, Rows: summary.Rows, Zones: zonesOf(t, summary), Sizes: sizesOf(summary)}, err
}

// ConcatTombstones writes the rows of tombstone segments of one schema and partition as the next segment of a table. It
// returns the fields of a catalog entry that describe the file.
func (o *Output) ConcatTombstones(
	ctx context.Context, table *catalog.Snapshot, inputs []*format.Reader,
) (catalog.Segment, error) {
	id, err := o.writer.NewID()
	if err != nil {
		return catalog.Segment{}, err
	}
	t, origin, err := writtenFor(inputs[0], id, 0)
	if err != nil {
		return catalog.Segment{}, err
	}
	t.ID = table.ID // a clone has files of its source
	origin.Change = mvcc.ChangeDelete
	origin.Merged = &mvcc.Merged{Part: id} // a recovery must neither count these rows nor miss their inputs
	for _, r := range inputs {
		origin.Merged.Rows += r.Rows()
	}

	to, err := o.Create(t.ID, id)
	if err != nil {
		return catalog.Segment{}, err
	}
	summary, err := writeWithout(ctx, to, t, origin, id, roaring.New(), inputs...)
	if err != nil {
		return catalog.Segment{}, err
	}
	file, err := o.Commit()
	return Entry(t, nil, file, summary), err
}

// writtenFor returns the table as a segment's file describes it, and the origin of the segment's successor.
func writtenFor(r *format.Reader, successor catalog.SegmentID, rows int64) (*catalog.Snapshot, mvcc.Origin, error) {
	o, err1 := mvcc.ParseOrigin(r.Info().Properties[mvcc.OriginProperty])
	table, err2 := strconv.ParseInt(r.Info().Table, 10, 64)
	id, err3 := base.ParseSegmentID(r.Info().Segment)
	err := errors.Join(err1, err2, err3)
	if err == nil { // a recovery must not find its rows twice
		o.Merged, err = mvcc.NewMerged(successor, rows, []mvcc.Input{{ID: id, Merged: o.Merged}})
	}

	t := &catalog.Snapshot{
		ID:          catalog.TableID(table),
		Name:        o.Table,
		Kind:        o.TableKind(),
		Schema:      r.Schema(),
		PartitionBy: o.PartitionBy,
		SortBy:      o.SortBy,
		Options:     o.Options,
	}
	// a restored segment has newer options than columns
	isRenamed := func(name string) bool { return t.Schema.Index(name) < 0 }
	t.Options.PrimaryKey = slices.DeleteFunc(slices.Clone(o.Options.PrimaryKey), isRenamed)
	return t, o, err
}

// rewriteBufferBytes is the memory with which a rewritten segment keeps its columns in long runs. It is what a merge
// has on the smallest node.
const rewriteBufferBytes = 32 << 20

// writeWithout writes the rows of each input, except those with some numbers.
func writeWithout(
	ctx context.Context,
	to io.Writer,
	t *catalog.Snapshot,
	origin mvcc.Origin,
	id catalog.SegmentID,
	without *roaring.Bitmap,
	inputs ...*format.Reader,
) (format.Summary, error) {
	// cached encodings may have parts of the values
	w, err := NewEncoder(to, t, origin, id, format.Options{Profile: profileOf(t)})
	if err != nil {
		return format.Summary{}, err
	}
	w.SetBuffer(rewriteBufferBytes)
	for _, r := range inputs {
		if err := copyRowsWithout(ctx, w, t, r, without); err != nil {
			return format.Summary{}, err
		}
	}
	return w.Close()
}

func copyRowsWithout(
	ctx context.Context, w *format.Writer, t *catalog.Snapshot, r *format.Reader, without *roaring.Bitmap,
) error {
	var fields []int32
	for _, f := range t.Schema.Fields {
		fields = append(fields, f.ID)
	}

	blocks := format.Pass{Buffer: rewriteBufferBytes / 2}
	for block := range r.Blocks() {
		var kept []int32
		for row := range r.BlockRows(block) {
			if !without.ContainsInt(block*format.BlockRows + row) {
				kept = append(kept, int32(row))
			}
		}
		columns, err := blocks.ReadBlock(ctx, r, memAllocator, block, fields)
		if err == nil && len(kept) < r.BlockRows(block) {
			columns, err = schema.TakeColumns(columns, kept)
		}
		if err == nil && kept != nil {
			err = w.Write(array.NewRecordBatch(t.Schema.Arrow(), columns, int64(len(kept))))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
