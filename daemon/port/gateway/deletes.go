package gateway

import (
	"context"
	"iter"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// deleted returns the deleted row numbers that an Iceberg delete file lists.
func (r reader) deleted(ctx context.Context, t *iceberg.Table, f iceberg.File) (index.RowNumbers, error) {
	b, err := r.bodies.get(ctx, "rows of "+fileKey(t, f), forever, func(ctx context.Context) (body, error) {
		bitmap, err := ask(ctx, r.user, r.lake.Deleted, wire.GetDeleted{
			Table:   t.Table,
			Segment: wire.SegmentID(f.Entry.Segment),
			Since:   f.Entry.Since,
		})
		return body{bytes: bitmap}, err
	})
	return b.bytes, err
}

func (r reader) deletionVector(
	ctx context.Context, t *iceberg.Table, f iceberg.File,
) (file []byte, vectorSize int64, _ error) {
	rows, err := r.deleted(ctx, t, f)
	if err != nil {
		return nil, 0, err
	}
	file, vectorSize = t.Puffin(f, rows)
	return file, vectorSize, nil
}

// positionFiles renders position delete files. Parquet supports their column types, so there is no error.
var positionFiles, _ = part.NewIcebergFiles(icebergfile.PositionColumns, nil)

// positionDeletes returns an Iceberg position delete file. It is rendered as Parquet from a virtual segment, so its
// size follows from the row count, and only the blocks that are read are rendered.
func (r reader) positionDeletes(t *iceberg.Table, f iceberg.File) *lazyFile {
	const blockRoom = 128 // for the headers of two pages
	lake := positions{
		url:   t.DataURL(f),
		count: f.Entry.Deleted,
		load:  func(ctx context.Context) (index.RowNumbers, error) { return r.deleted(ctx, t, f) },
	}
	blocks := format.BlocksOf(lake.count)
	seg := wire.Segment{
		ID: wire.SegmentID(f.Entry.Segment), Rows: lake.count, Blocks: blocks, Committed: icebergTime,
		Bounds: &schema.FileBounds{Parquet: int64(blocks*(blockRoom+len(lake.url))) + lake.count/8},
	}
	p := part.Part{
		Key:     fileKey(t, f),
		Table:   t.Name,
		Segment: seg,
		At:      func(context.Context) expr.At { return expr.At{} },
	}
	return &lazyFile{files: positionFiles, lake: lake, part: p, cache: r.pieces}
}

// positions is the row source (a part.Lake) for one Iceberg position delete file: a virtual segment with a (file_path,
// pos) row per deleted row.
type positions struct {
	url   string
	count int64
	load  func(context.Context) (index.RowNumbers, error)
}

func (p positions) rowsOf(block int) int {
	return int(min(format.BlockRows, p.count-int64(block)*format.BlockRows))
}

// Layout implements part.Lake.
func (p positions) Layout(context.Context, wire.GetLayout) (wire.Layout, error) {
	blocks := format.BlocksOf(p.count)
	out := wire.Layout{Columns: []wire.ColumnLayout{{Nulls: make([]int, blocks)}, {Nulls: make([]int, blocks)}}}
	for b := range blocks {
		n := p.rowsOf(b)
		out.Rows = append(out.Rows, n)
		out.Columns[0].Leaves = append(out.Columns[0].Leaves, []wire.LeafSize{{
			Entries:       n,
			Values:        n,
			Bytes:         n * len(p.url),
			Distinct:      1,
			DistinctBytes: len(p.url),
		}})
	}
	return out, nil
}

// Scan implements part.Lake, for the queries of package part.
func (p positions) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		rows, err := p.from(ctx, q.Blocks.First)
		if err != nil {
			yield(nil, err)
			return
		}

		columns := icebergfile.PositionColumns.Arrow()
		if q.Select != nil {
			fields, _ := columns.FieldsByName(q.Select[0].Expr.Name)
			columns = arrow.NewSchema(fields, nil)
		}
		for b := q.Blocks.First; b < q.Blocks.End; b++ {
			if !yield(p.batch(columns, rows, p.rowsOf(b)), nil) {
				return
			}
		}
	}
}

// from returns an iterator over the deleted row numbers, starting at the given block.
func (p positions) from(ctx context.Context, block int) (roaring.IntPeekable, error) {
	numbers, err := p.load(ctx)
	if err != nil {
		return nil, err
	}
	bitmap, err := numbers.Bitmap()
	if err != nil || int64(bitmap.GetCardinality()) != p.count {
		return nil, fault.Errorf(fault.Corrupt,
			"the deleted row count for %s does not match the catalog, which records %d", p.url, p.count)
	}
	first, err := bitmap.Select(uint32(block * format.BlockRows))
	rows := bitmap.Iterator()
	rows.AdvanceIfNeeded(first)
	return rows, err
}

// batch returns the next n position deletes as a record batch.
func (p positions) batch(columns *arrow.Schema, rows roaring.IntPeekable, n int) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, columns)
	defer b.Release()
	for _, column := range b.Fields() {
		for range n {
			switch column := column.(type) {
			case *array.StringBuilder:
				column.Append(p.url)
			case *array.Int64Builder:
				column.Append(int64(rows.Next()))
			}
		}
	}
	return b.NewRecordBatch()
}
