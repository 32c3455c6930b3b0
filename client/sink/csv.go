package sink

import (
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

// csvSink writes CSV with a header, commas and LF. Null is an empty cell, and the empty text is "".
type csvSink struct {
	w    io.Writer
	null string
	buf  []byte
}

// flushBytes is the amount of text that is collected before it is written.
const flushBytes = 256 << 10

func newCSV(w io.Writer, s *arrow.Schema, opts Options) (*csvSink, error) {
	c := &csvSink{w: w, null: opts.Null, buf: CSVHeader(s, opts.Null)}
	return c, c.flush(0)
}

// CSVHeader returns the first line of CSV. null is the text of null.
func CSVHeader(s *arrow.Schema, null string) (line []byte) {
	for i, f := range s.Fields() {
		if i > 0 {
			line = append(line, ',')
		}
		line = schema.QuoteCell(append(line, f.Name...), len(line), f.Name == null)
	}
	return append(line, '\n')
}

// csvColumn writes the cells of a column.
type csvColumn struct {
	text   schema.AppendText
	nulls  arrow.Array // nil: there are none
	quotes bool        // a cell may need them
}

// CSVRows returns the line of each row of a batch with types of results, without its line break. null is the text of null.
func CSVRows(b arrow.RecordBatch, null string) schema.AppendText {
	columns := make([]csvColumn, b.NumCols())
	for i, a := range b.Columns() {
		_, fixed := a.DataType().(arrow.FixedWidthDataType)
		columns[i] = csvColumn{text: schema.CellOf(a), quotes: !fixed || null != ""}
		if a.NullN() > 0 {
			columns[i].nulls = a
		}
	}
	return func(dst []byte, row int) []byte {
		for i := range columns {
			c := &columns[i]
			if i > 0 {
				dst = append(dst, ',')
			}
			if c.nulls != nil && c.nulls.IsNull(row) {
				dst = append(dst, null...)
				continue
			}
			start := len(dst)
			dst = c.text(dst, row)
			if c.quotes {
				dst = schema.QuoteCell(dst, start, string(dst[start:]) == null)
			}
		}
		return dst
	}
}

// flush writes the collected text if it is longer than limit.
func (c *csvSink) flush(limit int) error {
	if len(c.buf) <= limit {
		return nil
	}
	_, err := c.w.Write(c.buf)
	c.buf = c.buf[:0]
	return err
}

func (c *csvSink) Write(b arrow.RecordBatch) error {
	line := CSVRows(b, c.null)
	for row := range int(b.NumRows()) {
		c.buf = append(line(c.buf, row), '\n')
		if err := c.flush(flushBytes); err != nil {
			return err
		}
	}
	return c.flush(0)
}

func (c *csvSink) Close() error { return nil }
