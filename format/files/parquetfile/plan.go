package parquetfile

import (
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Chunks plans the chunks of a column for one block of a segment, without their offsets.
func (s *Schema) Chunks(seg wire.Segment, layout wire.Layout, column, block int) (chunks []Chunk) {
	c := &layout.Columns[column]
	leaves := s.leaves[column]
	if c.Leaves == nil {
		size := wire.LeafSize{Entries: layout.Rows[block], Values: layout.Rows[block] - c.Nulls[block]}
		chunks = []Chunk{{leaf: &leaves[0], LeafSize: size}}
	} else {
		for i, size := range c.Leaves[block] {
			chunks = append(chunks, Chunk{leaf: &leaves[i], LeafSize: size})
		}
	}

	t := s.columns.Field(column).Type
	if !schema.HasOrder(t) {
		return chunks
	}
	if c.Min != nil {
		chunks[0].setBounds(t, c.Min[block], c.Max[block])
	}
	chunks[0].useRange()
	chunks[0].useDeltas(s.deltaBits(seg, column))
	return chunks
}

// setBounds sets the statistics from the exact keys of a zone map for a column of type t.
func (c *Chunk) setBounds(t arrow.DataType, least, greatest []byte) {
	if c.Values > 0 {
		c.min = c.leaf.plainBound(t, least, false)
		c.max = c.leaf.plainBound(t, greatest, true)
	}
}

// deltaBits returns wire.Segment.DeltaBits for a column, or 0 if the file has its values in another unit.
func (s *Schema) deltaBits(seg wire.Segment, column int) int {
	if len(seg.DeltaBits) != len(s.file) || !arrow.TypeEqual(s.columns.Field(column).Type, s.file[column].Type) {
		return 0
	}
	return int(seg.DeltaBits[column])
}

// FixedWidthBound returns an upper bound for the chunks of all columns of a segment that are neither text nor nested.
func (s *Schema) FixedWidthBound(seg wire.Segment) (size int64) {
	const chunkRoom = 48 // for the header of a page, and those of its runs
	blocks := int64(seg.Blocks)
	for i, leaves := range s.leaves {
		if schema.HasLeaves(s.columns.Field(i).Type) {
			continue
		}
		l := &leaves[0]
		values := seg.Rows * int64(max(1, 8*l.plainWidth())) / 8
		if width := s.deltaBits(seg, i); l.takesDeltas(width) {
			headers := l.deltaBytes(format.BlockRows, width) - format.BlockRows*width/8
			values = min(values, (seg.Rows+blocks*miniblockValues)*int64(width)/8+blocks*int64(headers))
		}
		size += values + seg.Rows*int64(l.maxDef)/8 + blocks*chunkRoom
	}
	return size
}

// LargestRowGroup returns a row group that needs the most bytes in a footer.
func (s *Schema) LargestRowGroup() RowGroup {
	const most, longestBound = math.MaxInt32, 64
	g := RowGroup{Rows: most}
	for _, leaves := range s.leaves {
		for i, l := range leaves {
			bound := make([]byte, longestBound)
			if l.physical != typeByteArray {
				bound = bound[:min(longestBound, max(1, l.plainWidth()))]
			}
			g.Chunks = append(g.Chunks, Chunk{
				Offset:   math.MaxInt64 >> 2,
				leaf:     &leaves[i],
				LeafSize: wire.LeafSize{Entries: most, Bytes: most, Distinct: most, DistinctBytes: most},
				min:      bound,
				max:      bound,
			})
		}
	}
	return g
}

// AppendChunks appends the planned chunks of a column, given its rows in their block.
func (s *Schema) AppendChunks(dst []byte, column int, chunks []Chunk, rows []arrow.Array) ([]byte, error) {
	leaves, err := s.split(column, rows)
	if err != nil {
		return nil, fault.FromError(err).WithHint("read the table as Arrow, CSV or NDJSON")
	}
	for i, parts := range leaves {
		dst, err = chunks[i].append(dst, parts)
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", s.file[column].Name, err)
		}
	}
	return dst, nil
}

// split returns the values of each leaf of a column, in one part for each array.
func (s *Schema) split(column int, rows []arrow.Array) (_ [][]schema.Leaf, err error) {
	f := s.file[column]
	leaves := make([][]schema.Leaf, len(s.leaves[column]))
	for _, a := range rows {
		if !arrow.TypeEqual(format.Expanded(a.DataType()), f.Type) {
			a, err = toParquet(a, f.Type)
			if err != nil {
				return nil, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err)
			}
		}
		for i, l := range schema.Leaves(a, f.Nullable) {
			leaves[i] = append(leaves[i], l)
		}
	}
	return leaves, nil
}
