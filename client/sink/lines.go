package sink

import (
	"bytes"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/schema"
)

// Lines writes rows as lines of CSV or JSON. It is not safe for concurrent use.
type Lines struct {
	columns []lineColumn
	end     string // of a line
	null    string
	json    bool
}

// lineColumn writes the cells of a column.
type lineColumn struct {
	prefix string // separator and key
	memo   *memo  // nil: not needed yet

	// For the current batch.
	kind    cellKind
	nulls   arrow.Array // nil: there are none
	text    schema.AppendText
	offsets []int32 // into data, if kind is copied
	data    []byte
}

type cellKind uint8

const (
	written    cellKind = iota // by text
	quoted                     // by text, in quotes if CSV needs them
	remembered                 // by text, or from memo
	copied                     // from data
)

// NewCSVLines returns the lines of CSV for columns with types of results. null is the text of null.
func NewCSVLines(s *arrow.Schema, null string) *Lines {
	l := &Lines{columns: make([]lineColumn, s.NumFields()), end: "\n", null: null}
	for i := 1; i < len(l.columns); i++ {
		l.columns[i].prefix = ","
	}
	return l
}

// NewJSONLines returns lines with an object for each row, for columns with types of results.
func NewJSONLines(s *arrow.Schema) *Lines {
	l := &Lines{columns: make([]lineColumn, s.NumFields()), end: "}\n", null: "null", json: true}
	separator := "{"
	for i, f := range s.Fields() {
		name := array.NewStringBuilder(mem)
		name.Append(f.Name)
		l.columns[i].prefix = string(schema.JSONOf(name.NewArray())([]byte(separator), 0)) + ":"
		separator = ","
	}
	if len(l.columns) == 0 {
		l.end = "{}\n"
	}
	return l
}

// Separators returns the bytes of a line besides its values.
func (l *Lines) Separators() int {
	n := len(l.end)
	for _, c := range l.columns {
		n += len(c.prefix)
	}
	return n
}

// Append appends the lines of a batch. It may overwrite 24 bytes of the capacity behind them.
func (l *Lines) Append(dst []byte, batch arrow.RecordBatch) []byte {
	for i, a := range batch.Columns() {
		l.prepare(&l.columns[i], a)
	}

	rows := int(batch.NumRows())
	for from := 0; from < rows; from += memoRows {
		to := min(from+memoRows, rows)
		for i, a := range batch.Columns() {
			if c := &l.columns[i]; c.kind == remembered && !c.memo.fetch(a, from, to) {
				c.kind = written
			}
		}
		for row := from; row < to; row++ {
			dst = l.appendRow(dst, row)
		}
	}

	for i, c := range l.columns { // the batch is the caller's
		l.columns[i] = lineColumn{prefix: c.prefix, memo: c.memo}
	}
	return dst
}

// prepare chooses how the cells of an array are written.
func (l *Lines) prepare(c *lineColumn, a arrow.Array) {
	c.text = schema.CellOf(a)
	if l.json {
		c.text = schema.JSONOf(a)
	}
	if a.NullN() > 0 {
		c.nulls = a
	}

	strings, isString := a.(*array.String)
	switch {
	case !l.json && l.null == "" && isString && a.Len() > 0 && needsNoQuotes(strings.ValueBytes()):
		c.kind = copied
		c.offsets = strings.ValueOffsets()
		c.data = strings.ValueBytes()
	case !l.json && (l.null != "" || schema.HasLeaves(a.DataType())):
		c.kind = quoted
	case !schema.HasLeaves(a.DataType()) && a.Len() >= 4*memoRows && a.NullN() < a.Len() && len(l.columns) <= memoColumns:
		c.kind = remembered
		if c.memo == nil {
			c.memo = new(memo)
		}
	}
}

func needsNoQuotes(text []byte) bool {
	return !slices.ContainsFunc([]byte("\",\r\n"), func(c byte) bool { return bytes.IndexByte(text, c) >= 0 })
}

func (l *Lines) appendRow(dst []byte, row int) []byte {
	for i := range l.columns {
		c := &l.columns[i]
		if len(c.prefix) == 1 {
			dst = append(dst, c.prefix[0])
		} else {
			dst = append(dst, c.prefix...)
		}

		start := len(dst)
		switch {
		case c.nulls != nil && c.nulls.IsNull(row):
			dst = append(dst, l.null...)
		case c.kind == remembered:
			if cell := &c.memo.near[row%memoRows]; cell.key == c.memo.keys[row%memoRows] && cell.length() > 0 && cap(dst)-start >= shortBytes {
				cell.text.put(dst[start : start+shortBytes])
				dst = dst[:start+cell.length()]
				continue
			}
			dst = c.text(dst, row)
			c.memo.remember(row%memoRows, dst[start:])
		case c.kind == copied:
			dst = appendUnquoted(dst, c.data[c.offsets[row]-c.offsets[0]:c.offsets[row+1]-c.offsets[0]])
		case c.kind == quoted:
			dst = c.text(dst, row)
			dst = schema.QuoteCell(dst, start, string(dst[start:]) == l.null)
		default:
			dst = c.text(dst, row)
		}
	}
	return append(dst, l.end...)
}

// appendUnquoted writes a cell without special characters. Only the empty one has quotes.
func appendUnquoted(dst, text []byte) []byte {
	switch at := len(dst); {
	case len(text) == 0:
		return append(dst, `""`...)
	case len(text) <= shortBytes && cap(text) >= shortBytes && cap(dst)-at >= shortBytes:
		shortOf(text[:shortBytes]).put(dst[at : at+shortBytes])
		return dst[:at+len(text)]
	}
	return append(dst, text...)
}
