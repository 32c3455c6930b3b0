package sink

import (
	"bytes"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// cellRun holds the rendered text cells for a batch's rows [from, to), with width cells per row.
type cellRun struct {
	cells    [][]byte
	width    int
	from, to int
}

// lineColumn renders one column's values as CSV or JSON cells. Each cell starts with prefix, unless it points directly
// into the array.
type lineColumn struct {
	prefix  []byte    // separator and key
	null    []byte    // the cell for null
	memo    *textMemo // nil: not needed yet
	scratch []byte    // backs the cells rendered for the current run

	// For the current batch.
	values arrow.Array
	nulls  arrow.Array // nil: there are none
	place  int         // index of the column's cell in a line
	kind   cellKind
	text   schema.AppendText
	codes  []uint16 // the dictionary code of each row, if kind is coded
	coded  [][]byte // the cell of each code
}

type cellKind uint8

const (
	written    cellKind = iota // rendered by the text function
	remembered                 // taken from memo, or rendered on a miss
	copied                     // points into the array's buffer
	coded                      // rendered once per dictionary value
)

// choose selects how a column's values are rendered: formatted, cached, copied, or once per dictionary value.
func (l *Lines) choose(c *lineColumn, a arrow.Array) {
	c.values = a
	if a.NullN() > 0 {
		c.nulls = a
	}
	if d, hasCodes := a.(*array.Dictionary); hasCodes {
		c.useCodes(d, l.textOf(d.Dictionary()))
		return
	}

	c.text = l.textOf(a)
	strings, isString := a.(*array.String)
	isDefaultCSV := !l.json && l.null == ""
	isWorthMemo := a.Len() >= memoRows && a.NullN() < a.Len() && len(l.columns) <= memoColumns
	switch {
	case isDefaultCSV && isString && a.Len() > 0 && needsNoQuotes(strings.ValueBytes()):
		c.kind = copied
	case isWorthMemo && !schema.HasLeaves(a.DataType()):
		c.kind = remembered
		if c.memo == nil {
			c.memo = new(textMemo)
		}
	}
}

// textOf returns the function that renders an array's values, quoted where needed.
func (l *Lines) textOf(a arrow.Array) schema.AppendText {
	if l.json {
		return schema.JSONOf(a)
	}
	text := schema.CellOf(a)
	if l.null == "" && !schema.HasLeaves(a.DataType()) {
		return text
	}
	return func(dst []byte, row int) []byte {
		start := len(dst)
		dst = text(dst, row)
		return schema.QuoteCell(dst, start, string(dst[start:]) == l.null)
	}
}

func needsNoQuotes(text []byte) bool {
	return !slices.ContainsFunc([]byte("\",\r\n"), func(c byte) bool { return bytes.IndexByte(text, c) >= 0 })
}

// useCodes renders each dictionary value once with text, unless the dictionary is large.
func (c *lineColumn) useCodes(a *array.Dictionary, text schema.AppendText) {
	const mostBytes = 64 << 10
	codes := a.Indices().(*array.Uint16).Values()
	distinct := a.Dictionary().Len()
	if distinct > a.Len()/2 || schema.Bytes(a.Dictionary()) > mostBytes {
		c.text = func(dst []byte, row int) []byte { return text(dst, int(codes[row])) }
		return
	}

	c.kind = coded
	c.codes = codes
	c.coded = make([][]byte, distinct)
	c.text = text
	var all []byte
	offsets := make([]int, distinct+1)
	for code := range distinct {
		all = c.appendCell(all, code)
		offsets[code+1] = len(all)
	}
	all = slices.Grow(all, shortBytes)
	for code := range distinct {
		c.coded[code] = all[offsets[code]:offsets[code+1]]
	}
}

func (c *lineColumn) appendCell(dst []byte, i int) []byte {
	if len(c.prefix) == 1 { // needs no call
		return c.text(append(dst, c.prefix[0]), i)
	}
	return c.text(append(dst, c.prefix...), i)
}

// forget drops the column renderer's references to the last batch, and frees oversized buffers.
func (c *lineColumn) forget() {
	const keptBytes = 64 << 10
	if cap(c.scratch) > keptBytes {
		c.scratch = nil
	}
	*c = lineColumn{prefix: c.prefix, null: c.null, memo: c.memo, scratch: c.scratch}
}

// setCells renders the column's values for the rows in r. The cells are valid until the next call.
func (c *lineColumn) setCells(r cellRun) {
	r.cells = r.cells[c.place:]
	if c.kind == remembered && !c.memo.fetch(c.values, r.from, r.to) {
		c.kind = written
	}

	null := c.null
	switch c.kind {
	case written:
		c.writeCells(r)
	case remembered:
		c.memo.setCells(r, c)
	case copied:
		copyCells(r, c.values.(*array.String))
		null = nil
	case coded:
		for i, code := range c.codes[r.from:r.to] {
			r.cells[i*r.width] = c.coded[code]
		}
	}

	for row := r.from; c.nulls != nil && row < r.to; row++ {
		if c.nulls.IsNull(row) {
			r.cells[(row-r.from)*r.width] = null
		}
	}
}

// writeCells formats the column's non-null values for the rows in r.
func (c *lineColumn) writeCells(r cellRun) {
	b := c.scratch[:0]
	for i := range r.to - r.from {
		if c.nulls == nil || c.nulls.IsValid(r.from+i) {
			start := len(b)
			b = c.appendCell(b, r.from+i)
			r.cells[i*r.width] = b[start:]
		}
	}
	c.scratch = slices.Grow(b, shortBytes)
}

var emptyCell = padded(`""`)

// copyCells sets CSV cells for strings without special characters. Only the empty string is quoted.
func copyCells(r cellRun, a *array.String) {
	data := a.ValueBytes()
	first := a.ValueOffsets()[0]
	offsets := a.ValueOffsets()[r.from : r.to+1]
	for i, end := range offsets[1:] {
		cell := data[offsets[i]-first : end-first]
		if len(cell) == 0 {
			cell = emptyCell
		}
		r.cells[i*r.width] = cell
	}
}
