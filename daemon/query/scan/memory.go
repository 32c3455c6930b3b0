package scan

import (
	"bytes"
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Overlay is a change of a snapshot that exists only in memory.
type Overlay struct {
	Added   []arrow.RecordBatch // with the snapshot's schema
	Deleted []int64             // ids of live rows, without duplicates; see deletion.RowID
}

// overlay is an Overlay in the form that a plan reads.
type overlay struct {
	added   *format.Reader // the segment addedID
	deleted map[catalog.SegmentID]deletedInMemory
}

// addedID is the segment with the added rows. No file has the epoch 0.
const addedID = 1

type deletedInMemory struct {
	stored *catalog.Segment
	rows   *roaring.Bitmap
}

// NewInMemory is like New for rows that are in no table of the catalog, such as the rows of a system table. snap has
// their name and schema, and no segments. The plan ignores the Opener, and must run without other nodes.
func NewInMemory(
	ctx context.Context, snap *catalog.Snapshot, batches []arrow.RecordBatch, q *expr.Query, opts Options,
) (*Plan, error) {
	return NewWithOverlay(ctx, snap, Overlay{Added: batches}, q, opts)
}

// NewWithOverlay is like New for a snapshot with changes. The plan must run without other nodes if IsInMemory is true.
func NewWithOverlay(
	ctx context.Context, snap *catalog.Snapshot, o Overlay, q *expr.Query, opts Options,
) (*Plan, error) {
	if len(o.Added)+len(o.Deleted) == 0 {
		return New(ctx, snap, q, opts)
	}
	opts.overlay = &overlay{deleted: map[catalog.SegmentID]deletedInMemory{}}
	segments := snap.Segments()
	opts.overlay.delete(segments, o.Deleted)
	added, err := opts.overlay.add(snap.Schema, o.Added)
	if err != nil {
		return nil, err
	}

	changed := snap.WithSegments(append(segments, added...))
	changed.PartitionBy = nil // the added rows are neither partitioned nor sorted
	changed.SortBy = nil
	return New(ctx, changed, q, opts)
}

// delete records deleted rows, and replaces the entries of their segments.
func (o *overlay) delete(segments []*catalog.Segment, ids []int64) {
	for _, id := range ids {
		i, row := deletion.PlaceOf(id)
		stored := segments[i]
		if _, isChanged := o.deleted[stored.ID]; !isChanged {
			o.deleted[stored.ID] = deletedInMemory{stored, roaring.New()}
			segments[i] = new(*stored)
			segments[i].Deleted = &mvcc.Deleted{Rows: stored.Rows - stored.LiveRows()}
		}
		o.deleted[stored.ID].rows.Add(row)
		segments[i].Deleted.Rows++
	}
}

// add encodes rows, and returns their segment if there are any.
func (o *overlay) add(columns *schema.Schema, batches []arrow.RecordBatch) ([]*catalog.Segment, error) {
	var file bytes.Buffer
	w, err := format.NewWriter(&file, columns, format.Info{}, format.Options{Profile: codec.Fast})
	for i := 0; i < len(batches) && err == nil; i++ {
		err = w.Write(batches[i])
	}
	if err != nil || w.Rows() == 0 {
		return nil, err
	}

	written, err := w.Close()
	if err != nil {
		return nil, err
	}
	o.added, err = format.Open(bytes.NewReader(file.Bytes()), written.Bytes)
	return []*catalog.Segment{{ID: addedID, SchemaID: columns.ID, Rows: written.Rows, Bytes: written.Bytes}}, err
}

// IsInMemory reports whether the plan reads rows or deletions that only this process has.
func (p *Plan) IsInMemory() bool { return p.opts.overlay != nil }

// openSegment returns the reader of one of the plan's segments.
func (p *Plan) openSegment(ctx context.Context, o Opener, seg *catalog.Segment) (*format.Reader, error) {
	if p.IsInMemory() && seg.ID == addedID {
		return p.opts.overlay.added, nil
	}
	return o.OpenSegment(ctx, seg)
}

// deletedRows returns the deleted rows of one of the plan's segments.
func (p *Plan) deletedRows(ctx context.Context, files *deletion.Files, seg *catalog.Segment) (index.RowNumbers, error) {
	if !p.IsInMemory() || p.opts.overlay.deleted[seg.ID].rows == nil {
		return files.Rows(ctx, seg)
	}
	d := p.opts.overlay.deleted[seg.ID]
	stored, err := files.Rows(ctx, d.stored)
	if err != nil {
		return nil, err
	}
	return index.NewRowNumbers(stored, d.rows)
}
