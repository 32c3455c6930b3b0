package sink

import (
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

const (
	defaultMaxRows = 40
	maxCellWidth   = 60
	maxRecordCell  = 600 // cell limit in record layout, where long text wraps
)

// A complete table is written in chunks of this size. Each chunk may widen the columns.
const (
	chunkRows  = 10_000
	chunkBytes = 4 << 20
)

// tableSink prints rows as a text table: column names and types, the rows, and the row count. If the table is wider
// than the terminal, it prints one column per line instead, like psql's expanded display.
type tableSink struct {
	w      io.Writer
	schema *arrow.Schema
	opts   Options
	box    *boxLayout

	cells     [][]string // the rows that are yet to be written; they decide the widths
	cellBytes int
	written   int64 // rows
	rows      int64
}

func newTable(w io.Writer, s *arrow.Schema, opts Options) *tableSink {
	if opts.Complete {
		opts.MaxRows = -1
		opts.Width = 0
	}
	if opts.MaxRows == 0 {
		opts.MaxRows = defaultMaxRows
	}
	if opts.Null == "" {
		opts.Null = "NULL"
	}
	t := &tableSink{w: w, schema: s, opts: opts}
	t.box = t.newBoxLayout()
	return t
}

// drawChunk returns the lines of the waiting rows, after the header if they are the first.
func (t *tableSink) drawChunk() string {
	rows := make([][]string, len(t.cells))
	for row, cells := range t.cells {
		for _, cell := range cells {
			rows[row] = append(rows[row], t.fit(cell, maxCellWidth))
		}
	}
	t.box.widen(rows)
	if t.written > 0 {
		return t.box.body(rows)
	}
	return t.box.header() + t.box.body(rows)
}

// flushFullChunk keeps the memory of a complete table bounded.
func (t *tableSink) flushFullChunk() error {
	isFull := len(t.cells) >= chunkRows || t.cellBytes >= chunkBytes
	if !t.opts.Complete || !isFull {
		return nil
	}
	_, err := io.WriteString(t.w, t.drawChunk())
	t.written += int64(len(t.cells))
	t.cells = nil
	t.cellBytes = 0
	return err
}

func (t *tableSink) dim(s string) string {
	if !t.opts.Color {
		return s
	}
	return text.Escape(s, text.Faint.EscapeSeq())
}

func (t *tableSink) Write(b arrow.RecordBatch) error {
	show := b.NumRows()
	if t.opts.MaxRows >= 0 {
		show = max(0, min(show, int64(t.opts.MaxRows)-t.rows))
	}
	t.rows += b.NumRows()

	cells := make([]schema.AppendText, b.NumCols())
	for i, col := range b.Columns() {
		cells[i] = displayed(col)
	}
	for row := range int(show) {
		line := make([]string, len(cells))
		for i, c := range cells {
			line[i] = t.cell(b.Column(i), c, row)
			t.cellBytes += len(line[i])
		}
		t.cells = append(t.cells, line)
		if err := t.flushFullChunk(); err != nil {
			return err
		}
	}
	return nil
}

// displayed is like schema.CellOf, but shows infinity as a word, and not as the last instant of its type.
func displayed(a arrow.Array) schema.AppendText {
	cell := schema.CellOf(a)
	var value func(row int) int64
	switch a := a.(type) {
	case *array.Date32:
		value = func(row int) int64 { return int64(a.Value(row)) }
	case *array.Timestamp:
		value = func(row int) int64 { return int64(a.Value(row)) }
	default:
		return cell
	}
	return func(dst []byte, row int) []byte {
		switch infinity := convert.Infinity(a.DataType()); value(row) {
		case infinity:
			return append(dst, "infinity"...)
		case -infinity:
			return append(dst, "-infinity"...)
		}
		return cell(dst, row)
	}
}

func (t *tableSink) cell(a arrow.Array, c schema.AppendText, row int) string {
	if a.IsNull(row) {
		return t.dim(t.opts.Null)
	}
	limit := maxCellWidth
	if t.opts.Width > 0 {
		limit = maxRecordCell // there may be room for it: see records
	}
	return t.fit(Printable(string(c(nil, row))), limit)
}

// fit shortens a text to a width, unless the table is complete.
func (t *tableSink) fit(s string, width int) string {
	if t.opts.Complete {
		return s
	}
	return shorten(s, width)
}

func shorten(s string, width int) string {
	if text.StringWidthWithoutEscSequences(s) <= width {
		return s
	}
	return text.Trim(s, width-1) + "…"
}

// Close draws the rest of the table.
func (t *tableSink) Close() error {
	out := t.drawChunk() + t.box.footer()
	if t.opts.Width > 0 && text.LongestLineLen(out) > t.opts.Width {
		out = t.records()
	}

	if more := t.rows - t.written - int64(len(t.cells)); more > 0 {
		out += t.dim(fmt.Sprintf("… %d more", more)) + "\n"
	}
	rows := "rows"
	if t.rows == 1 {
		rows = "row"
	}
	_, err := io.WriteString(t.w, out+t.dim(fmt.Sprintf("%d %s", t.rows, rows))+"\n")
	return err
}
