package part

import (
	"cmp"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/files/parquetfile"
)

// parquetFiles renders segments as Parquet, one row group per block. For the mount, column chunks are ordered by
// column, so that kernel read-ahead fetches the data that a query needs next. Engines divide a file by the offsets of
// its row groups, so theirs are ordered by row group, without gaps.
type parquetFiles struct {
	stored     *arrow.Schema // columns of the table
	schema     *parquetfile.Schema
	byRowGroup bool

	footer   int64 // size of a footer without row groups
	perGroup int64 // maximum footer bytes per row group
}

func newParquetFiles(columns *arrow.Schema, ids []int32) (*parquetFiles, error) {
	s, err := parquetfile.NewSchema(columns, ids)
	if err != nil {
		return nil, err
	}
	p := &parquetFiles{stored: columns, schema: s}
	p.footer = int64(len(s.AppendFooter(nil, nil)))
	p.perGroup = int64(len(s.AppendFooter(nil, []parquetfile.RowGroup{s.LargestRowGroup()}))) - p.footer
	return p, nil
}

// ColumnGap is the padding in bytes after each column of a large Parquet file, which covers Linux's read-ahead. Without
// it, reading one column would also render data from both neighboring columns.
const ColumnGap = 256 << 10

// gapOf returns the padding between columns for a file with this row count.
func (p *parquetFiles) gapOf(rows int64) int64 {
	if p.byRowGroup || rows < format.BlockRows/2 {
		return 0
	}
	return ColumnGap
}

func (p *parquetFiles) size(s wire.Segment) (int64, bool) {
	const footerRoom = 16 // bytes reserved for the counts of rows and row groups
	if s.Bounds == nil {
		return 0, false
	}
	chunks := s.Bounds.Parquet + p.schema.FixedWidthBound(s)
	gaps := int64(p.stored.NumFields()) * p.gapOf(s.Rows)
	footer := p.footer + int64(s.Blocks)*p.perGroup + footerRoom
	return int64(len(parquetfile.Magic)) + chunks + gaps + footer, true
}

func (p *parquetFiles) plan(seg wire.Segment, layout wire.Layout) (*filePlan, error) {
	if err := checkLayout(layout, p.stored); err != nil {
		return nil, err
	}

	var blocks []int
	var groups []parquetfile.RowGroup
	total := int64(0)
	for block, rows := range layout.Rows {
		total += int64(rows)
		if rows > 0 {
			blocks = append(blocks, block)
			groups = append(groups, parquetfile.RowGroup{Rows: rows})
		}
	}

	out := newFilePlan([]byte(parquetfile.Magic))
	out.hasGaps = p.gapOf(total) > 0
	var chunks [][]parquetfile.Chunk // by piece
	for column := range layout.Columns {
		for _, block := range blocks {
			piece := p.schema.Chunks(seg, layout, column, block)
			size := int64(0)
			for i := range piece {
				size += piece[i].Size()
			}
			out.add(block, column, size)
			chunks = append(chunks, piece)
		}
		out.end += p.gapOf(total)
	}
	if p.byRowGroup {
		out.orderByBlock()
	}

	for i, piece := range chunks {
		at := out.pieces[i].offset
		g := &groups[i%len(blocks)]
		for _, c := range piece {
			c.Offset = at
			at += c.Size()
			g.Chunks = append(g.Chunks, c)
		}
	}
	out.footer = p.schema.AppendFooter(nil, groups)
	out.encode = func(dst []byte, i int, rows []arrow.RecordBatch, column int) ([]byte, error) {
		return p.schema.AppendChunks(dst, out.pieces[i].column, chunks[i], columnOf(rows, column))
	}
	if len(blocks) == 1 && !out.hasGaps && out.end <= smallFile {
		p.join(out, chunks)
	}
	return out, nil
}

// orderByBlock moves the pieces, so that those of each block are adjacent. They keep their indexes.
func (p *filePlan) orderByBlock() {
	slices.SortStableFunc(p.byOffset, func(i, j int) int { return cmp.Compare(p.pieces[i].block, p.pieces[j].block) })
	at := int64(len(p.head))
	for _, i := range p.byOffset {
		p.pieces[i].offset = at
		at += p.pieces[i].size
	}
}

// join makes all columns of a small, single-block Parquet file one unit of rendering, so that one scan produces the
// whole file.
func (p *parquetFiles) join(out *filePlan, chunks [][]parquetfile.Chunk) {
	first := out.pieces[0]
	out.pieces = []filePiece{{
		offset: first.offset,
		size:   out.end - first.offset,
		block:  first.block,
		column: allColumns,
	}}
	out.byOffset = []int{0}
	out.encode = func(dst []byte, _ int, rows []arrow.RecordBatch, _ int) (_ []byte, err error) {
		for i := range chunks {
			dst, err = p.schema.AppendChunks(dst, i, chunks[i], columnOf(rows, i))
			if err != nil {
				return nil, err
			}
		}
		return dst, nil
	}
}
