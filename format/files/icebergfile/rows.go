package icebergfile

import (
	"context"
	"iter"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// Reader reads data files and delete files. It is safe for concurrent use if Open is.
type Reader struct {
	Open   func(url string) (source.File, error)
	Memory source.Reservation

	mapping source.NameMapping
}

// Columns maps the columns of a file to the columns of a table.
type Columns struct {
	Want  *schema.Schema
	Names map[int32]string // see source.Options.FieldNames
}

// Only returns the projection on the given field ids, in their order. ok is false unless all of them are top-level
// columns.
func (c Columns) Only(ids []int32) (some Columns, ok bool) {
	some = Columns{&schema.Schema{}, map[int32]string{}}
	for id := range c.Names {
		some.Names[id] = ""
	}
	for _, id := range ids {
		i := c.Want.Index(c.Names[id])
		if i < 0 || arrow.IsNested(c.Want.Fields[i].Type.ID()) {
			return some, false
		}
		some.Names[id] = c.Names[id]
		some.Want.Fields = append(some.Want.Fields, c.Want.Fields[i])
	}
	return some, len(ids) > 0
}

func damaged(f wire.IcebergFile, format string, args ...any) error {
	return fault.Errorf(fault.BadInput, "%s: "+format, append([]any{f.URL}, args...)...)
}

// open checks that a file has the size of its manifest entry.
func (r Reader) open(f wire.IcebergFile) (source.File, error) {
	file, err := r.Open(f.URL)
	if err != nil {
		return nil, err
	}
	mayBeRewritten := f.Content == wire.IcebergPositionDeletes && f.Format == "PARQUET" // by rewrite_table_path
	if file.Size() != f.Bytes && !mayBeRewritten {
		defer file.Close()
		return nil, damaged(f, "the file has %d bytes, but %d in its manifest", file.Size(), f.Bytes)
	}
	return file, nil
}

// Rows yields the rows of a Parquet or Avro file, except the deleted positions, which may be nil. The caller owns the
// batches.
func (r Reader) Rows(
	ctx context.Context, f wire.IcebergFile, c Columns, deleted *roaring.Bitmap,
) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		yieldBatch := func(b arrow.RecordBatch) bool { return yield(b, nil) }
		if err := r.read(ctx, f, c, deleted, yieldBatch); err != nil {
			yield(nil, err)
		}
	}
}

func (r Reader) read(
	ctx context.Context, f wire.IcebergFile, c Columns, deleted *roaring.Bitmap, yield func(arrow.RecordBatch) bool,
) error {
	if f.Format != "PARQUET" && f.Format != "AVRO" {
		return fault.Errorf(fault.Unsupported,
			"%s: the file format is %.20s, but Tarn reads only Parquet and Avro files of Iceberg", f.URL, f.Format).
			WithHint("set the table property write.format.default to parquet, and rewrite the existing files")
	}
	if err := CheckPositions(f, deleted); err != nil {
		return err
	}

	open := func(string) (source.File, error) { return r.open(f) }
	src, err := source.Open(ctx, f.URL, source.Options{
		Format:      strings.ToLower(f.Format),
		Want:        c.Want,
		FieldNames:  c.Names,
		NameMapping: r.mapping,
		Open:        open,
		Memory:      r.Memory,
	})
	if err != nil {
		return err
	}
	defer src.Close()

	done := int64(0)
	for batch, err := range src.Batches() {
		if err != nil {
			return err
		}
		first := done
		done += batch.NumRows()
		if deleted != nil && deleted.IntersectsWithInterval(uint64(first), uint64(done)) {
			batch, err = schema.Filter(batch, func(row int) bool {
				position := first + int64(row)
				return position > maxPosition || !deleted.Contains(uint32(position))
			})
			if err != nil {
				return err
			}
		}
		if !yield(batch) {
			return nil
		}
	}
	if done != f.Rows {
		return damaged(f, "the file has %d rows, but %d in its manifest", done, f.Rows)
	}
	return nil
}
