package filesizes

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
)

// Text returns a segment's per-block row counts and text lengths, from which clients size its CSV and NDJSON files.
func (s Source) Text(ctx context.Context, t *catalog.Snapshot, entry *catalog.Segment) (wire.Layout, error) {
	seg, err := s.open(ctx, t, entry)
	if err != nil {
		return wire.Layout{}, err
	}

	out := wire.Layout{Rows: seg.rows, Text: make([]schema.TextSize, len(seg.rows))}
	for _, f := range t.Schema.Fields {
		if err := seg.addText(ctx, f, out.Text); err != nil {
			return wire.Layout{}, err
		}
	}
	out.Measured, err = seg.measure(ctx)
	return out, err
}

// addText adds a column's length as text to each block's total. Blocks without a recorded length are noted, to be
// measured from their rows later.
func (s *segment) addText(ctx context.Context, f schema.Field, blocks []schema.TextSize) error {
	if !s.r.Has(f.ID) { // the column was added later
		for b, rows := range s.rows {
			blocks[b] = blocks[b].Plus(schema.NullsSize(int64(rows)))
		}
		return nil
	}

	stored, err := s.stored(ctx, f)
	if err != nil {
		return err
	}
	for b := range blocks {
		if stored != nil && s.isWhole(b) {
			blocks[b] = blocks[b].Plus(stored[b].Text)
			continue
		}
		s.unknown[b] = append(s.unknown[b], measureText(f, blocks, b))
	}
	return nil
}

// measureText returns a callback that adds a column's length as text to one block's total.
func measureText(f schema.Field, blocks []schema.TextSize, block int) measure {
	return measure{f.Name, func(a arrow.Array) { blocks[block] = blocks[block].Plus(schema.TextSizeOf(a)) }}
}
