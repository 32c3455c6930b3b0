package filesizes

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Describe converts a segment's catalog entry to its API form, without commit time and path.
func Describe(t *catalog.Snapshot, seg *catalog.Segment) wire.Segment {
	out := wire.Segment{
		ID:        seg.ID.String(),
		Partition: seg.Partition,
		Rows:      seg.LiveRows(),
		Bytes:     seg.Bytes,
		Level:     seg.Level,
		SchemaID:  seg.SchemaID,
		Added:     int64(seg.Added),
		Hash:      seg.Hash,
		Blocks:    format.BlocksOf(seg.Rows),
		Bounds:    Bounds(t, seg),
		Text:      Text(t, seg),
		DeltaBits: deltaBits(t, seg),
	}
	if seg.Deleted != nil {
		out.Deleted = seg.Deleted.File.String()
		out.DeletionBytes = seg.DeletionBytes()
	}
	if seg.IsArchived() {
		out.Archived = seg.Archived.Vaults
	}
	return out
}

// Bounds returns upper bounds for the file size of the text and nested columns of a segment of t. It reads only the
// catalog, and returns nil if the catalog lacks the sizes.
func Bounds(t *catalog.Snapshot, seg *catalog.Segment) *schema.FileBounds {
	written := t.Schemas[seg.SchemaID]
	if written == nil {
		return nil
	}

	rows := int(seg.LiveRows())
	blocks := format.BlocksOf(seg.Rows)
	sum := seg.Sizes.Bounds
	for _, f := range t.Schema.Fields {
		if !schema.HasLeaves(f.Type) {
			continue
		}
		switch before := typeIn(written, f.ID); {
		case before == nil: // all rows are null
			sum = sum.Plus(format.BoundsOf(f.Type, format.LeafSize{Entries: rows}, blocks))
		case !schema.HasLeaves(before):
			sum = sum.Plus(format.BoundsOf(
				f.Type, format.LeafSize{Entries: rows, Values: rows, Bytes: rows * longestText(before)}, blocks,
			))
		case seg.Sizes == schema.FileSizes{}, !arrow.TypeEqual(before, f.Type), wasRetyped(t, seg, f.ID):
			return nil
		}
	}
	return &sum
}

// deltaBits returns wire.Segment.DeltaBits, from the zone maps of the columns that have kept their types.
func deltaBits(t *catalog.Snapshot, seg *catalog.Segment) []uint8 {
	widths := make([]uint8, len(t.Schema.Fields))
	for i, f := range t.Schema.Fields {
		if zone, isKnown := seg.Zones.Of(f.ID); isKnown && !wasRetyped(t, seg, f.ID) {
			widths[i] = index.DeltaBits(f.Type, zone.Min, zone.Max)
		}
	}
	return widths
}

// longestText returns an upper bound for the text length of a fixed-width value, even after its type is widened.
func longestText(t arrow.DataType) int { return 48 + schema.BitWidth(t)/2 }

// Text returns the total text length of the values in a segment of t. It reads only the catalog, and returns nil if the
// catalog lacks the sizes.
func Text(t *catalog.Snapshot, seg *catalog.Segment) *schema.TextSize {
	written := t.Schemas[seg.SchemaID]
	if written == nil || seg.Sizes == (schema.FileSizes{}) || !seg.IsWhole() {
		return nil
	}
	for _, f := range written.Fields {
		if now := typeIn(t.Schema, f.ID); now == nil || !arrow.TypeEqual(now, f.Type) || wasRetyped(t, seg, f.ID) {
			return nil
		}
	}

	added := int64(len(t.Schema.Fields) - len(written.Fields))
	sum := seg.Sizes.Text.Plus(schema.NullsSize(added * seg.Rows))
	return &sum
}

// wasRetyped reports whether a column has had another type since a segment was written. Its values may then differ even
// if it has the stored type again: a struct field that was dropped and added again is null.
func wasRetyped(t *catalog.Snapshot, seg *catalog.Segment, field int32) bool {
	return seg.SchemaID != t.Schema.ID && len(t.TypesSince(seg.SchemaID, field)) > 1
}

func typeIn(s *schema.Schema, field int32) arrow.DataType {
	if i := s.ByID(field); i >= 0 {
		return s.Fields[i].Type
	}
	return nil
}
