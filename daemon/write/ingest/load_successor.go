package ingest

import (
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/tuning"
)

// A write that changes some columns in all rows of a segment encodes only these, and copies the pages of the others.
// See docs/internals/writes.md#successors.

// minSuccessorRows is the size below which a segment is better written again together with others.
var minSuccessorRows int64 = 8192

func init() { tuning.InTests(&minSuccessorRows, 64) }

// EncodedColumns returns the columns that the successors of the segments of table from must encode: those with new
// values, and those that a segment does not store in their type. It returns nil if there can be no successors, because
// rows would change their partition or order, or because a check needs the other columns.
func (l *Load) EncodedColumns(from *catalog.Snapshot, changed []schema.Field) *schema.Schema {
	t := l.table
	isChanged := func(id int32) bool { return (&schema.Schema{Fields: changed}).ByID(id) >= 0 }
	movesRows := !slices.Equal(from.PartitionBy, t.PartitionBy) ||
		slices.ContainsFunc(t.PartitionBy, func(p schema.Transform) bool { return isChanged(p.FieldID) }) ||
		slices.ContainsFunc(t.SortBy, func(k schema.SortKey) bool { return isChanged(k.FieldID) })
	if movesRows {
		return nil
	}
	for _, check := range t.Options.Checks {
		isNew := check.Since > from.Schema.ID
		for _, name := range tablerules.CheckedColumns(check) {
			if isNew || isChanged(t.Schema.Fields[t.Schema.Index(name)].ID) {
				return nil
			}
		}
	}

	encoded := &schema.Schema{ID: t.Schema.ID}
	for _, f := range t.Schema.Fields {
		needsEncoding := func(bounds *catalog.Segment) bool {
			// The types in between count too: a struct field that was dropped and added again is null.
			types := from.TypesSince(bounds.SchemaID, f.ID)
			return from.Schemas[bounds.SchemaID].ByID(f.ID) < 0 || len(types) > 1 || !arrow.TypeEqual(types[0], f.Type)
		}
		if isChanged(f.ID) || slices.ContainsFunc(from.Bounds(), needsEncoding) {
			encoded.Fields = append(encoded.Fields, f)
		}
	}
	return encoded
}

// MayHaveSuccessor reports whether NewSuccessor accepts a segment.
func (l *Load) MayHaveSuccessor(ctx context.Context, seg *catalog.Segment) bool {
	if seg.Rows < minSuccessorRows || seg.Deleted != nil || seg.IsArchived() {
		return false
	}
	base, err := l.g.Commits.Open(ctx, seg) // the scan reports an error
	return err == nil && segment.HasLayout(l.table, base)
}

// Successor is a segment.Successor whose rows are checked like the other rows of its load.
type Successor struct {
	*segment.Successor
	load    *Load
	encoded *schema.Schema
}

// NewSuccessor begins a segment with the rows of seg, and new values in the columns from EncodedColumns.
func (l *Load) NewSuccessor(ctx context.Context, seg *catalog.Segment, encoded *schema.Schema) (*Successor, error) {
	base, err := l.g.Commits.Open(ctx, seg)
	if err != nil {
		return nil, err
	}
	s, err := l.writer.NewSuccessor(seg, base, encoded)
	return &Successor{s, l, encoded}, err
}

// Write adds the encoded columns of the next rows.
func (s *Successor) Write(ctx context.Context, batch arrow.RecordBatch) error {
	meter := progress.From(ctx)
	meter.Busy()
	defer meter.Idle()
	meter.Wrote(schema.BatchBytes(batch))

	columns, err := conform.Columns(memAllocator, s.load.table.Name, s.encoded, batch, s.load.began)
	if err != nil {
		return err
	}
	s.load.rows += batch.NumRows()
	return s.Successor.Write(ctx, array.NewRecordBatch(s.encoded.Arrow(), columns, batch.NumRows()))
}

// DeleteSegment is Delete for all rows of a segment without deleted rows.
func (l *Load) DeleteSegment(seg *catalog.Segment) error {
	position := l.table.IndexOf(seg)
	if err := l.deleted.enter(l.table, position, l.g.loadMemory()/2); err != nil {
		return err
	}
	l.deleted.by[position] = roaring.Flip(roaring.New(), 0, uint64(seg.Rows))
	return nil
}
