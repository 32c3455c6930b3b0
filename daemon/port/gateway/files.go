package gateway

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// stored fetches the segment metadata (size, partition, zone maps) for Iceberg files that share a schema.
func (r reader) stored(ctx context.Context, t *iceberg.Table, files []iceberg.File) (all []wire.Stored, _ error) {
	s := files[0].Schema
	for some := range slices.Chunk(files, wire.MaxStoredZones/len(s.Stored.Fields)) {
		req := wire.GetStored{Table: t.Table, Schema: s.ID, Restriction: t.Restriction}
		for _, f := range some {
			req.Segments = append(req.Segments, wire.SegmentID(f.Entry.Segment))
		}
		segments, err := ask(ctx, r.user, r.lake.Stored, req)
		if err != nil {
			return nil, err
		}
		for _, seg := range segments {
			seg.DeltaBits = deltaBits(t, s, seg.Zones)
			all = append(all, seg)
		}
	}
	return all, nil
}

// deltaBits returns wire.Segment.DeltaBits for the types of a data file. The node's own would depend on its release,
// which the file's name does not have.
func deltaBits(t *iceberg.Table, s *iceberg.Schema, zones []wire.Zone) (widths []uint8) {
	if t.Restriction != "" {
		return nil
	}
	for i, z := range zones {
		stored := s.Stored.Fields[i].Type
		least := iceberg.FileKey(stored, z.Min)
		greatest := iceberg.FileKey(stored, z.Max)
		widths = append(widths, index.DeltaBits(s.File.Fields[i].Type, least, greatest))
	}
	return widths
}

// details returns an Iceberg file's size and column statistics for its manifest entry, usually without another cluster
// request.
func (r reader) details(
	ctx context.Context, t *iceberg.Table, f iceberg.File, seg wire.Stored,
) (d iceberg.Details, err error) {
	d.Segment = seg
	switch f.Kind {
	case iceberg.Data:
		r.segments.put(fileKey(t, f), seg.Segment, r.cfg.now())
		var file *lazyFile
		file, err = r.dataFile(ctx, t, f, seg.Segment)
		if err == nil {
			d.Size, err = file.size(ctx)
		}
	case iceberg.PositionDeletes:
		d.Size, err = r.positionDeletes(t, f).size(ctx)
	case iceberg.DeletionVector:
		var file []byte
		file, d.Vector, err = r.deletionVector(ctx, t, f)
		d.Size = int64(len(file))
	}
	return d, err
}

// fileKey returns a cache key that identifies a file's content.
func fileKey(t *iceberg.Table, f iceberg.File) string {
	return fmt.Sprintf("%x", xxh3.HashString128(t.Restriction+t.FileName(f)).Bytes())
}

// fileObject returns an Iceberg data file or delete file as an S3 object.
func (r reader) fileObject(ctx context.Context, t *iceberg.Table, f iceberg.File) (s3.Object, error) {
	switch f.Kind {
	case iceberg.PositionDeletes:
		return r.positionDeletes(t, f).object(ctx, binaryType)
	case iceberg.DeletionVector:
		b, err := r.bodies.get(ctx, fileKey(t, f), forever, func(ctx context.Context) (body, error) {
			file, _, err := r.deletionVector(ctx, t, f)
			return newBody(file), err
		})
		return b.object(), err
	}

	seg, err := r.segments.get(ctx, fileKey(t, f), forever, func(ctx context.Context) (wire.Segment, error) {
		segments, err := r.stored(ctx, t, []iceberg.File{f})
		if err != nil {
			return wire.Segment{}, err
		}
		return segments[0].Segment, nil
	})
	if err != nil {
		return s3.Object{}, err
	}
	file, err := r.dataFile(ctx, t, f, seg)
	if err != nil {
		return s3.Object{}, err
	}
	o, err := file.object(ctx, binaryType)
	return r.audited(t.Table, o), err
}

// dataFormat describes how Iceberg data files are rendered for one schema.
type dataFormat struct {
	*part.Files
	columns int
	widens  bool // a nested column has wider values than the stored ones
}

func dataFormatBytes(f dataFormat) int64 { return int64(1000 * f.columns) }

func (r reader) dataFile(ctx context.Context, t *iceberg.Table, f iceberg.File, seg wire.Segment) (*lazyFile, error) {
	s := f.Schema
	format, err := r.formats.get(ctx, memoKey(t, fmt.Sprint(s.ID)), forever,
		func(context.Context) (format dataFormat, err error) {
			format.columns = len(s.File.Fields)
			format.widens = slices.ContainsFunc(s.Stored.Fields, func(f schema.Field) bool {
				return schema.HasLeaves(f.Type) && !arrow.TypeEqual(f.Type, iceberg.FileType(f.Type))
			})
			format.Files, err = part.NewIcebergFiles(s.File, s.FieldIDs())
			return format, err
		})
	if err != nil {
		return nil, err
	}

	if format.widens && seg.Bounds != nil { // no value more than doubles in size
		seg.Bounds = &schema.FileBounds{Parquet: 2 * seg.Bounds.Parquet}
	}
	seg.Committed = icebergTime
	at := expr.At{Table: t.Table}
	p := part.Part{
		Key:         fileKey(t, f),
		Table:       t.Name,
		Segment:     seg,
		At:          func(context.Context) expr.At { return at },
		Restriction: t.Restriction,
	}
	if f.OmitsDeleted {
		p.Segment.Rows -= f.Entry.Deleted
	}
	if t.Restriction == "" && !f.OmitsDeleted {
		p.Stored = s.ID
	} else if at.Version, err = t.LastWith(f); err != nil {
		return nil, err
	}
	return &lazyFile{files: format.Files, lake: fileTypes{r, s.Stored}, part: p, cache: r.pieces}, nil
}

// fileTypes is a part.Lake that converts columns to the types of Iceberg data files.
type fileTypes struct {
	part.Lake
	stored *schema.Schema
}

// Layout implements part.Lake.
func (l fileTypes) Layout(ctx context.Context, req wire.GetLayout) (wire.Layout, error) {
	layout, err := l.Lake.Layout(ctx, req)
	for i, c := range layout.Columns {
		for b := range c.Min {
			c.Min[b] = iceberg.FileKey(l.stored.Fields[i].Type, c.Min[b])
			c.Max[b] = iceberg.FileKey(l.stored.Fields[i].Type, c.Max[b])
		}
	}
	return layout, err
}

// Scan implements part.Lake.
func (l fileTypes) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for stored, err := range l.Lake.Scan(ctx, q) {
			var batch arrow.RecordBatch
			if err == nil {
				batch, err = toFile(stored)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			more := yield(batch, nil)
			batch.Release()
			if !more {
				return
			}
		}
	}
}

func toFile(stored arrow.RecordBatch) (arrow.RecordBatch, error) {
	fields := stored.Schema().Fields()
	columns := make([]arrow.Array, len(fields))
	for i, a := range stored.Columns() {
		converted, err := iceberg.ToFile(a)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "column %q cannot be represented in Iceberg: %w",
				fields[i].Name, err).
				WithHint("read the table as Arrow, CSV or NDJSON")
		}
		defer converted.Release()
		columns[i] = converted
		fields[i].Type = converted.DataType()
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, stored.NumRows()), nil
}
