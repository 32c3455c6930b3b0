// Package filesizes computes the uncompressed size of each block of a segment in other file formats, such as Parquet
// and CSV.
//
// Segments store these sizes when they are written (format.Sizes), and the catalog has their sums. Sizes are measured
// by reading rows only for blocks with deleted rows, columns whose type has changed, and segments without stored sizes.
package filesizes

import (
	"context"
	"fmt"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Source gives the size computations access to segments. Open opens a segment file. Rows runs a query, whose batches
// are each valid until the next.
type Source struct {
	Open func(context.Context, *catalog.Segment) (*format.Reader, error)
	Rows func(context.Context, *expr.Query) iter.Seq2[arrow.RecordBatch, error]
}

// segment is an open segment, as seen in one table version.
type segment struct {
	source Source
	table  *catalog.Snapshot
	entry  *catalog.Segment
	r      *format.Reader
	rows   []int // live rows, by block

	unknown [][]measure // by block
}

// measure is a pending size computation for a column in a block: add is called with the column's values once they are
// read.
type measure struct {
	column string
	add    func(arrow.Array)
}

func (s Source) open(ctx context.Context, t *catalog.Snapshot, entry *catalog.Segment) (*segment, error) {
	r, err := s.Open(ctx, entry)
	if err != nil {
		return nil, err
	}
	seg := &segment{source: s, table: t, entry: entry, r: r, unknown: make([][]measure, r.Blocks())}
	for b := range r.Blocks() {
		seg.rows = append(seg.rows, r.BlockRows(b))
	}

	files := deletion.Files{Open: s.Open}
	deleted, err := files.Rows(ctx, entry)
	if deleted == nil || err != nil {
		return seg, err
	}
	bitmap, err := deleted.Bitmap()
	if err != nil {
		return nil, err
	}
	for b := range seg.rows {
		start := uint64(b) * format.BlockRows
		seg.rows[b] -= int(bitmap.CardinalityInRange(start, start+format.BlockRows))
	}
	return seg, nil
}

// isWhole reports whether no row of a block is deleted.
func (s *segment) isWhole(block int) bool { return s.rows[block] == s.r.BlockRows(block) }

// keptType reports whether a column's type is unchanged since the segment was written.
func (s *segment) keptType(f schema.Field) bool {
	return arrow.TypeEqual(typeIn(s.r.Schema(), f.ID), f.Type) && !wasRetyped(s.table, s.entry, f.ID)
}

// stored returns the per-block sizes that a segment file records for a column; nil if there are none for its current
// type.
func (s *segment) stored(ctx context.Context, f schema.Field) ([]format.Sizes, error) {
	if !s.keptType(f) {
		return nil, nil
	}
	return s.r.Sizes(ctx, f.ID)
}

// measure computes the block sizes that the segment's metadata lacks by reading the rows, and reports whether it read
// any.
func (s *segment) measure(ctx context.Context) (measured bool, err error) {
	for block, columns := range s.unknown {
		if len(columns) == 0 || s.rows[block] == 0 {
			continue
		}
		measured = true
		s.unknown[block] = nil // frees the dictionaries after this block
		q := &expr.Query{
			Table:         s.table.Name,
			At:            expr.At{Version: int64(s.table.Version), Table: fmt.Sprint(s.table.ID)},
			Segments:      []string{s.entry.ID.String()},
			Blocks:        &expr.Blocks{First: block, End: block + 1},
			RestrictionID: new(""),
		}
		if s.table.Stored {
			q.Stored = s.table.Schema.ID
		}
		for _, m := range columns {
			q.Select = append(q.Select, expr.Item{Expr: expr.Col(m.column)})
		}

		for batch, err := range s.source.Rows(ctx, q) {
			if err != nil {
				return false, err
			}
			for i, m := range columns {
				m.add(batch.Column(i))
			}
		}
	}
	return measured, nil
}
