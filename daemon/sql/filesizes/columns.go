package filesizes

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Columns returns a segment's per-block row counts and column sizes, from which clients size its Parquet and Arrow
// files.
func (s Source) Columns(ctx context.Context, t *catalog.Snapshot, entry *catalog.Segment) (wire.Layout, error) {
	seg, err := s.open(ctx, t, entry)
	if err != nil {
		return wire.Layout{}, err
	}

	out := wire.Layout{Rows: seg.rows}
	for _, f := range t.Schema.Fields {
		c, err := seg.column(ctx, f)
		if err != nil {
			return wire.Layout{}, err
		}
		out.Columns = append(out.Columns, c)
	}
	out.Measured, err = seg.measure(ctx)
	return out, err
}

// column returns a column's per-block sizes and statistics from the segment's metadata. Blocks for which the metadata
// is insufficient are noted, to be measured from their rows later.
func (s *segment) column(ctx context.Context, f schema.Field) (c wire.ColumnLayout, err error) {
	if !s.r.Has(f.ID) {
		return s.nullColumn(f), nil
	}
	c.Nulls = make([]int, len(s.rows))
	var stored []format.Sizes
	if schema.HasLeaves(f.Type) {
		c.Leaves = make([][]wire.LeafSize, len(s.rows))
		stored, err = s.stored(ctx, f)
		if err != nil {
			return c, err
		}
	}
	if s.keptType(f) {
		c.Min = make([][]byte, len(s.rows))
		c.Max = make([][]byte, len(s.rows))
	}

	for b := range s.rows {
		zone, err := s.r.Zone(f.ID, b)
		if err != nil {
			return c, err
		}
		if c.Min != nil && s.isWhole(b) && zone.MinExact && zone.MaxExact { // engines answer min() from them
			c.Min[b] = zone.Min
			c.Max[b] = zone.Max
		}

		switch {
		case c.Leaves == nil && (s.isWhole(b) || zone.Nulls == 0):
			c.Nulls[b] = int(zone.Nulls)
		case stored != nil && s.isWhole(b):
			c.Nulls[b] = int(zone.Nulls)
			c.Leaves[b] = make([]wire.LeafSize, len(stored[b].Leaves))
			addLeaves(c.Leaves[b], stored[b].Leaves)
		default:
			dictionary := stored != nil && stored[b].Leaves[0].Distinct.Values > 0
			s.unknown[b] = append(s.unknown[b], measureColumn(f, c, b, dictionary))
		}
	}
	return c, nil
}

// nullColumn returns the per-block sizes of an all-null column, which was added after the segment was written.
func (s *segment) nullColumn(f schema.Field) (c wire.ColumnLayout) {
	c.Nulls = s.rows
	if schema.HasLeaves(f.Type) {
		for _, rows := range s.rows {
			c.Leaves = append(c.Leaves, slices.Repeat([]wire.LeafSize{{Entries: rows}}, schema.CountLeaves(f.Type)))
		}
	}
	return c
}

func addLeaves(sum []wire.LeafSize, leaves []format.LeafSize) {
	for i, l := range leaves {
		sum[i].Entries += l.Entries
		sum[i].Values += l.Values
		sum[i].Bytes += l.Bytes
		sum[i].Distinct += l.Distinct.Values
		sum[i].DistinctBytes += l.Distinct.Bytes
	}
}

// measureColumn returns a callback that adds a column's null count and sizes in one block to c, computed from its
// values. With dictionary, it also counts distinct values, because the exported file then uses dictionary encoding.
func measureColumn(f schema.Field, c wire.ColumnLayout, block int, dictionary bool) measure {
	var leaves []wire.LeafSize
	if c.Leaves != nil {
		leaves = make([]wire.LeafSize, schema.CountLeaves(f.Type))
		c.Leaves[block] = leaves
	}
	var seen map[string]bool
	if dictionary {
		seen = map[string]bool{}
	}

	return measure{f.Name, func(a arrow.Array) {
		c.Nulls[block] += a.NullN()
		addLeaves(leaves, format.LeafSizesOf(a))
		for i := 0; dictionary && i < a.Len(); i++ {
			if v := schema.BytesAt(a, i); a.IsValid(i) && !seen[string(v)] {
				seen[string(v)] = true
				leaves[0].Distinct++
				leaves[0].DistinctBytes += len(v)
			}
		}
	}}
}
