package part

import (
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/schema"
)

// parquetFiles renders segments as Parquet, one row group per block. Column chunks are ordered by column, not by row
// group, so that kernel read-ahead fetches the data that a query needs next.
type parquetFiles struct {
	stored *arrow.Schema // columns of the table
	file   *arrow.Schema // the same columns with Parquet's types
	schema *parquetSchema

	footer   int64 // size of a footer without row groups
	perGroup int64 // maximum footer bytes per row group
}

func newParquetFiles(columns *arrow.Schema, ids []int32) (*parquetFiles, error) {
	file, err := sink.ParquetSchema(columns)
	if err != nil {
		return nil, err
	}
	p := &parquetFiles{stored: columns, file: file}
	p.schema, err = newParquetSchema(file)
	if err != nil {
		return nil, fault.Errorf(fault.Unsupported, "%w", err)
	}
	if ids != nil {
		p.schema.number(ids)
	}
	p.footer = int64(len(p.schema.appendFooter(nil, nil)))
	p.perGroup = p.largestGroup() - p.footer
	return p, nil
}

// largestGroup returns the worst-case size of a Parquet footer with one row group.
func (p *parquetFiles) largestGroup() int64 {
	const most, longestBound = math.MaxInt32, 64
	g := rowGroup{rows: most}
	for _, leaves := range p.schema.leaves {
		for i, l := range leaves {
			bound := make([]byte, longestBound)
			if l.physical != typeByteArray {
				bound = bound[:min(longestBound, max(1, l.plainWidth()))]
			}
			c := columnChunk{
				leaf:     &leaves[i],
				LeafSize: wire.LeafSize{Entries: most, Bytes: most, Distinct: most, DistinctBytes: most},
			}
			g.chunks = append(g.chunks, placedChunk{columnChunk: c, offset: math.MaxInt64 >> 2, min: bound, max: bound})
		}
	}
	return int64(len(p.schema.appendFooter(nil, []rowGroup{g})))
}

// ColumnGap is the padding in bytes after each column of a large Parquet file, which covers Linux's read-ahead. Without
// it, reading one column would also render data from both neighboring columns.
const ColumnGap = 256 << 10

// gapOf returns the padding between columns for a file with this row count.
func gapOf(rows int64) int64 {
	if rows < format.BlockRows/2 {
		return 0
	}
	return ColumnGap
}

func (p *parquetFiles) size(s wire.Segment) (int64, bool) {
	const (
		chunkRoom  = 48 // bytes reserved for the header of a page
		footerRoom = 16 // bytes reserved for the counts of rows and row groups
	)
	if s.Bounds == nil {
		return 0, false
	}

	blocks := int64(s.Blocks)
	size := int64(len(parquetMagic)) + s.Bounds.Parquet + p.footer + blocks*p.perGroup + footerRoom
	for i, leaves := range p.schema.leaves {
		size += gapOf(s.Rows)
		if !schema.HasLeaves(p.stored.Field(i).Type) {
			rowBits := leaves[0].maxDef + max(1, 8*leaves[0].plainWidth())
			size += s.Rows*int64(rowBits)/8 + blocks*chunkRoom
		}
	}
	return size, true
}

func (p *parquetFiles) plan(layout wire.Layout) (*filePlan, error) {
	if err := checkLayout(layout, p.stored); err != nil {
		return nil, err
	}

	var blocks []int
	var groups []rowGroup
	total := int64(0)
	for block, rows := range layout.Rows {
		total += int64(rows)
		if rows > 0 {
			blocks = append(blocks, block)
			groups = append(groups, rowGroup{rows: rows})
		}
	}

	out := newFilePlan([]byte(parquetMagic))
	out.hasGaps = gapOf(total) > 0
	var chunks [][]columnChunk // by piece
	for column := range layout.Columns {
		for g, block := range blocks {
			piece := p.chunksOf(column, layout, block)
			at := out.end
			for i := range piece {
				c := p.place(piece[i], at, column, layout, block)
				c.useRange()
				piece[i] = c.columnChunk
				groups[g].chunks = append(groups[g].chunks, c)
				dictionary, data := c.sizes()
				at += int64(dictionary + data)
			}
			out.add(block, column, at-out.end)
			chunks = append(chunks, piece)
		}
		out.end += gapOf(total)
	}

	out.footer = p.schema.appendFooter(nil, groups)
	out.encode = func(dst []byte, i int, rows []arrow.RecordBatch, column int) ([]byte, error) {
		return p.encode(dst, p.file.Field(out.pieces[i].column), chunks[i], columnOf(rows, column))
	}
	if len(blocks) == 1 && !out.hasGaps && out.end <= smallFile {
		p.join(out, chunks)
	}
	return out, nil
}

// join makes all columns of a small, single-block Parquet file one unit of rendering, so that one scan produces the
// whole file.
func (p *parquetFiles) join(out *filePlan, chunks [][]columnChunk) {
	first := out.pieces[0]
	out.pieces = []filePiece{{
		offset: first.offset,
		size:   out.end - first.offset,
		block:  first.block,
		column: allColumns,
	}}
	out.encode = func(dst []byte, _ int, rows []arrow.RecordBatch, _ int) (_ []byte, err error) {
		for i := range chunks {
			dst, err = p.encode(dst, p.file.Field(i), chunks[i], columnOf(rows, i))
			if err != nil {
				return nil, err
			}
		}
		return dst, nil
	}
}

// chunksOf returns a column's Parquet column chunks for one block.
func (p *parquetFiles) chunksOf(column int, layout wire.Layout, block int) (chunks []columnChunk) {
	c := &layout.Columns[column]
	leaves := p.schema.leaves[column]
	if c.Leaves == nil {
		return []columnChunk{{
			leaf:     &leaves[0],
			LeafSize: wire.LeafSize{Entries: layout.Rows[block], Values: layout.Rows[block] - c.Nulls[block]},
		}}
	}
	for i, size := range c.Leaves[block] {
		chunks = append(chunks, columnChunk{leaf: &leaves[i], LeafSize: size})
	}
	return chunks
}

// place returns a column chunk's footer entry.
func (p *parquetFiles) place(c columnChunk, at int64, column int, layout wire.Layout, block int) placedChunk {
	out := placedChunk{columnChunk: c, offset: at}
	t := p.stored.Field(column).Type
	if bounds := &layout.Columns[column]; bounds.Min != nil && c.Values > 0 && schema.HasOrder(t) {
		out.min = c.leaf.plainBound(t, bounds.Min[block], false)
		out.max = c.leaf.plainBound(t, bounds.Max[block], true)
	}
	return out
}

// encode appends a column's Parquet column chunks, given its rows in one block.
func (p *parquetFiles) encode(
	dst []byte, f arrow.Field, chunks []columnChunk, rows []arrow.Array,
) (_ []byte, err error) {
	leaves := make([][]schema.Leaf, len(chunks))
	for _, a := range rows {
		if !arrow.TypeEqual(format.Expanded(a.DataType()), f.Type) {
			a, err = sink.ToParquet(a, f.Type)
			if err != nil {
				return nil, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err).
					WithHint("read the table as Arrow, CSV or NDJSON")
			}
		}
		for i, l := range schema.Leaves(a, f.Nullable) {
			leaves[i] = append(leaves[i], l)
		}
	}

	for i, parts := range leaves {
		dst, err = chunks[i].append(dst, parts)
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", f.Name, err)
		}
	}
	return dst, nil
}
