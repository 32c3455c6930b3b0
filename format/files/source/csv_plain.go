package source

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
	"unicode/utf8"
)

// Most rows are plain: a single line with the right number of fields, in which quotes only surround whole
// fields. Plain rows are split many at a time, and their fields are parsed column by column (see
// plainColumn). The splitter reads all other rows one by one, because it knows all uses of quotes and reports
// errors.

// fieldSpan is a CSV field's byte range in the fast path's buffer, without its quotes.
type fieldSpan struct{ from, to uint32 }

// plainRows is a run of plain CSV rows (one line each, with simple quoting), split into fields for the fast path.
type plainRows struct {
	data   []byte      // starts at the first row; bytes past the last row are readable
	spans  []fieldSpan // all fields, row by row
	ends   []int       // per row: offset of the next row
	texts  bool        // all rows are valid UTF-8
	fields int         // number of fields in a row

	stopsAtEmpty bool // a row of empty fields is not plain
}

// Size limits for the CSV rows that the fast path splits at once, so that their fields stay in the CPU cache until they
// are parsed.
const (
	maxPlainBytes = 64 << 10
	maxPlainRows  = 4096
)

func (s *plainRows) rows() int { return len(s.ends) }

// start returns a CSV row's byte offset in the buffer.
func (s *plainRows) start(row int) int {
	if row == 0 {
		return 0
	}
	return s.ends[row-1]
}

// raw returns a CSV row's original text, without its line end.
func (s *plainRows) raw(row int) []byte { return trimEOL(s.data[s.start(row):s.ends[row]]) }

// cell returns a field from the CSV fast path in the form that the general CSV splitter produces.
func (s *plainRows) cell(row, column int, quote byte) csvField {
	at := s.spans[row*s.fields+column]
	return csvField{Text: s.data[at.from:at.to], Quoted: at.from > 0 && s.data[at.from-1] == quote}
}

// cut splits the simple CSV rows (one line each, no escapes) at the start of data into fields. It stops after rows
// rows, or at a row that starts at or after limit.
func (s *plainRows) cut(data []byte, delim, quote byte, rows, limit int) {
	s.data = data
	s.spans = s.spans[:0]
	s.ends = s.ends[:0]
	rows = min(rows, maxPlainRows)
	limit = min(limit, maxPlainBytes)
	cutter := plainCutter{plainRows: s, delim: delim, quote: quote, rows: rows, limit: limit}
	cutter.run()
	s.spans = s.spans[:len(s.ends)*s.fields]
	s.texts = len(s.ends) > 0 && utf8.Valid(data[:s.ends[len(s.ends)-1]])
}

// plainCutter finds the field boundaries in simple CSV rows (one line each, no escapes), for the fast path.
type plainCutter struct {
	*plainRows
	delim, quote byte
	rows, limit  int
	fieldStart   int // start of the current field
	row          int // number of spans before the current row
	skip         int // bytes before this offset are already processed
}

const (
	lowBits  = 0x0101010101010101
	highBits = 0x8080808080808080
)

// equals sets the high bit of each byte in w that equals the byte repeated in pattern. Bytes after the first match may
// be false positives.
func equals(w, pattern uint64) uint64 {
	w ^= pattern
	return (w - lowBits) &^ w & highBits
}

// run scans CSV text for delimiters, quotes and line ends, eight bytes at a time, and records the field boundaries.
func (c *plainCutter) run() {
	delims := lowBits * uint64(c.delim)
	quotes := lowBits * uint64(c.quote)
	at := 0
	for ; at+8 <= len(c.data); at += 8 {
		w := binary.LittleEndian.Uint64(c.data[at:])
		found := equals(w, delims) | equals(w, lowBits*'\n') | equals(w, quotes)
		for ; found != 0; found &= found - 1 {
			if !c.see(at + bits.TrailingZeros64(found)/8) {
				return
			}
		}
	}
	for ; at < len(c.data); at++ {
		if !c.see(at) {
			return
		}
	}
}

// see handles the CSV delimiter, quote or line end at an offset. It returns false when the fast path must stop.
func (c *plainCutter) see(at int) bool {
	if at < c.skip {
		return true
	}
	switch c.data[at] {
	case c.delim:
		c.spans = append(c.spans, fieldSpan{uint32(c.fieldStart), uint32(at)})
		c.fieldStart = at + 1
		return len(c.spans)-c.row < c.fields
	case '\n':
		end := at
		if end > c.fieldStart && c.data[end-1] == '\r' {
			end--
		}
		c.spans = append(c.spans, fieldSpan{uint32(c.fieldStart), uint32(end)})
		return c.endRow(at + 1)
	case c.quote:
		return c.cutQuotedField(at)
	}
	return true
}

// endRow completes a CSV row, and reports whether the fast path can continue with the row at offset next.
func (c *plainCutter) endRow(next int) bool {
	if len(c.spans)-c.row != c.fields {
		return false
	}
	const emptyFieldBytes = len(`"",`)
	if c.stopsAtEmpty && next-c.start(len(c.ends)) <= emptyFieldBytes*c.fields+1 &&
		!slices.ContainsFunc(c.spans[c.row:], func(f fieldSpan) bool { return f.from < f.to }) {
		return false
	}
	c.fieldStart = next
	c.row = len(c.spans)
	c.ends = append(c.ends, next)
	return len(c.ends) < c.rows && next < c.limit
}

// cutQuotedField reads a quoted CSV field and the delimiter or line end after it. It returns false if the field
// contains quotes or line ends, which the fast path does not handle.
func (c *plainCutter) cutQuotedField(at int) bool {
	if c.quote == 0 {
		return false // a zero byte in a file without quotes
	}
	n := bytes.IndexByte(c.data[at+1:], c.quote)
	if at != c.fieldStart || n < 0 || bytes.IndexByte(c.data[at+1:][:n], '\n') >= 0 {
		return false
	}
	end := at + 1 + n
	next := end + 1
	if next+1 < len(c.data) && c.data[next] == '\r' && c.data[next+1] == '\n' {
		next++
	}
	if next == len(c.data) {
		return false
	}
	c.spans = append(c.spans, fieldSpan{uint32(at + 1), uint32(end)})
	c.skip = next + 1
	switch c.data[next] {
	case c.delim:
		c.fieldStart = next + 1
		return len(c.spans)-c.row < c.fields
	case '\n':
		return c.endRow(next + 1)
	}
	return false
}

// nextPlain is the CSV fast path: it adds to the batch the next single-line rows that begin within limit bytes. It
// returns the bytes consumed, or 0 if the next row needs the general splitter.
func (r *csvReader) nextPlain(limit int) (int, error) {
	s := &r.plain
	data := r.split.w.rest()
	limit = r.plainLimit(data, limit)
	if limit == 0 {
		return 0, nil
	}
	s.cut(data, r.split.Delimiter, r.split.Quote, r.maxRows-r.batch.rows, limit)
	rows := s.rows()
	if rows == 0 {
		return 0, nil
	}

	r.misfits = r.misfits[:0]
	for i := range r.columns {
		r.takeColumn(i)
	}
	first := r.batch.rows
	line := r.split.line
	r.noteRow(line+int64(rows)-1, s.raw(rows-1))
	r.batch.rows += rows
	r.split.line += int64(rows)
	r.split.w.pos += s.ends[rows-1]

	slices.SortStableFunc(r.misfits, func(a, b misfitCell) int { return a.row - b.row })
	for i, m := range r.misfits {
		if i > 0 && m.row == r.misfits[i-1].row {
			continue // report only the first column that fails
		}
		r.batch.bad = append(r.batch.bad, first+m.row)
		err := r.add(Reject{
			Line:   line + int64(m.row),
			Column: m.column.name,
			Reason: m.why.Error(),
			Text:   string(s.raw(m.row)),
		})
		if err != nil {
			return 0, err
		}
	}
	return s.ends[rows-1], nil
}

// plainLimit returns the offset of the first line with a comment or an escape, which the CSV fast path cannot handle,
// or else limit.
func (r *csvReader) plainLimit(data []byte, limit int) int {
	data = data[:min(len(data), limit, maxPlainBytes)]
	if r.split.Comment != 0 && len(data) > 0 && data[0] == r.split.Comment {
		return 0
	}
	if r.split.Comment != 0 {
		if i := bytes.Index(data, []byte{'\n', r.split.Comment}); i >= 0 {
			data = data[:i+1]
			limit = i + 1
		}
	}
	if r.split.Escape != 0 {
		if i := bytes.IndexByte(data, r.split.Escape); i >= 0 {
			limit = bytes.LastIndexByte(data[:i], '\n') + 1
		}
	}
	return limit
}

// misfitCell is a field that does not fit the type of its column.
type misfitCell struct {
	row    int
	column *csvColumn
	why    error
}

// takeColumn parses CSV column i for the rows that the fast path has split: values in common notations in bulk, the
// rest individually.
func (r *csvReader) takeColumn(i int) {
	c := &r.columns[i]
	s := &r.plain
	for row := 0; row < s.rows(); row++ {
		if c.plain != nil {
			row += c.plain(s, i, row)
			if row == s.rows() {
				return
			}
		}
		if err := c.append(s.cell(row, i, r.split.Quote)); err != nil {
			r.misfits = append(r.misfits, misfitCell{row, c, err})
		}
	}
}
