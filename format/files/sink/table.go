package sink

import (
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/schema"
)

const (
	defaultMaxRows = 40
	maxCellWidth   = 60
	maxRecordCell  = 600 // cell limit in record layout, where long text wraps
)

// tableSink prints rows as a text table: column names and types, the first rows, and the row count. If the table is
// wider than the terminal, it prints one column per line instead, like psql's expanded display.
type tableSink struct {
	w      io.Writer
	schema *arrow.Schema
	opts   Options
	cells  [][]string // the rows that are shown; kept until Close, which knows the widths
	rows   int64
}

func newTable(w io.Writer, s *arrow.Schema, opts Options) *tableSink {
	if opts.MaxRows == 0 {
		opts.MaxRows = defaultMaxRows
	}
	if opts.Null == "" {
		opts.Null = "NULL"
	}
	return &tableSink{w: w, schema: s, opts: opts}
}

// box draws the rows as a table.
func (t *tableSink) box() string {
	out := table.NewWriter()
	out.SetStyle(style())

	names := table.Row{}
	types := table.Row{}
	columns := []table.ColumnConfig{}
	for i, f := range t.schema.Fields() {
		names = append(names, Printable(f.Name))
		types = append(types, t.dim(shorten(schema.TypeText(f.Type), maxCellWidth)))
		columns = append(columns, table.ColumnConfig{
			Number:      i + 1,
			Align:       alignment(f.Type),
			AlignHeader: text.AlignCenter,
		})
	}
	out.AppendHeader(names)
	out.AppendHeader(types)
	out.SetColumnConfigs(columns)

	for _, cells := range t.cells {
		row := make(table.Row, len(cells))
		for i, c := range cells {
			row[i] = shorten(c, maxCellWidth)
		}
		out.AppendRow(row)
	}
	return out.Render() + "\n"
}

func style() table.Style {
	s := table.StyleLight
	s.Format.Header = text.FormatDefault
	s.Options.SeparateRows = false
	return s
}

// alignment right-aligns numbers, so that they are easy to compare.
func alignment(t arrow.DataType) text.Align {
	if id := t.ID(); arrow.IsInteger(id) || arrow.IsFloating(id) || arrow.IsDecimal(id) {
		return text.AlignRight
	}
	return text.AlignLeft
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
		}
		t.cells = append(t.cells, line)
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
	return shorten(Printable(string(c(nil, row))), limit)
}

func shorten(s string, width int) string {
	if text.StringWidthWithoutEscSequences(s) <= width {
		return s
	}
	return text.Trim(s, width-1) + "…"
}

// Close draws the table.
func (t *tableSink) Close() error {
	out := t.box()
	if t.opts.Width > 0 && text.LongestLineLen(out) > t.opts.Width {
		out = t.records()
	}

	if more := t.rows - int64(len(t.cells)); more > 0 {
		out += t.dim(fmt.Sprintf("… %d more", more)) + "\n"
	}
	rows := "rows"
	if t.rows == 1 {
		rows = "row"
	}
	_, err := io.WriteString(t.w, out+t.dim(fmt.Sprintf("%d %s", t.rows, rows))+"\n")
	return err
}
