package dialect

import (
	"bytes"
	"fmt"
	"slices"
)

// isComment reports whether a line may be a comment: it begins with #, and the user has configured no comment
// character.
func (n *dialectSniffer) isComment(c *dialectCandidate, r *Row) bool {
	return n.opts.Comment == 0 && c.Delimiter != 0 && bytes.HasPrefix(r.Raw, []byte{'#'})
}

const maxTitles = 20 // maximum of non-comment lines above a table

// isPreamble reports whether the lines above a table are titles and notes. They are not if they form another table, or
// if a line has as many delimiters as a row, which suggests a row with a stray quote.
func (n *dialectSniffer) isPreamble(c *dialectCandidate, from, width int) bool {
	if n.opts.Skip != nil {
		return false
	}
	titles := 0
	prose := true
	for i := range c.rows[:from] {
		r := &c.rows[i]
		if n.isComment(c, r) {
			continue
		}
		fields := bytes.Count(r.Raw, []byte{c.Delimiter}) + 1
		if fields == width {
			return false
		}
		titles++
		prose = prose && fields == 1 && !c.looksUnsplit(r.Raw) && n.opts.Look(r.Raw) == Word
	}

	rows := len(c.rows) - from
	switch {
	case titles == 0:
		return true
	case titles > maxTitles || n.hasHeader(c.rows[:from]):
		return false
	case n.detectHeader(c.rows[from:], width).isCertain || n.isShortHeader(c, from, width):
		return true
	}

	// If the table has rows with one field, the lines above may be rows, too.
	hasOneField := func(r Row) bool { return len(r.Fields) == 1 && !n.isComment(c, &r) }
	isLargeEnough := width > 2 && rows >= 3 && rows >= titles
	return prose && isLargeEnough && !slices.ContainsFunc(c.rows[from:], hasOneField)
}

// hasHeader reports whether the lines above the main CSV data form a separate table with its own header. Key-value
// lines such as "From,2024-01-01" do not.
func (n *dialectSniffer) hasHeader(rows []Row) bool {
	i := slices.IndexFunc(rows, func(r Row) bool { return len(r.Fields) > 1 })
	if i < 0 {
		return false
	}
	width := len(rows[i].Fields)
	return n.detectHeader(rows[i:], width).isCertain && (width > 2 || n.columnLooks(rows[i+1:], width)[0] > Word)
}

// hasValue reports whether a CSV row has a field that looks like data rather than a name: a number, a time or a
// boolean.
func (n *dialectSniffer) hasValue(r *Row) bool {
	return slices.ContainsFunc(r.Fields, func(f Field) bool { return n.opts.Look(f.Text) > Word })
}

// finish detects the remaining dialect properties: comments, titles padded with delimiters, trailing delimiters, short
// rows, and the header.
func (n *dialectSniffer) finish(c *dialectCandidate) headerVerdict {
	n.takeComments(c)
	n.skipTitles(c)
	rows := c.rows[c.firstRow:]
	c.Fields = c.width
	c.Line = 1
	if len(rows) == 0 {
		return n.detectHeader(nil, c.width)
	}
	c.Line = rows[0].Line
	n.takeShortRows(c)

	v := n.detectHeader(rows, c.width)
	switch {
	case n.opts.Header != nil:
		v = headerVerdict{header: *n.opts.Header, why: "as asked"}
	case c.firstRow > 0 && !v.header && n.isShortHeader(c, c.firstRow, c.width):
		v = n.takeShortHeader(c)
	case !c.Pad && !rows[0].fitsWidth(c.width):
		why := fmt.Sprintf("the first row has %d fields, most rows have %d", len(rows[0].Fields), c.width)
		v = headerVerdict{why: why}
	}
	if n.opts.Pad != nil && c.Pad {
		v = n.widen(c, v)
	}
	c.Header = v.header
	n.dropUnnamed(c)
	c.takeTrailing()
	return v
}

// widen gives a padded file without a header the width of the target table, or else of its widest row. A header keeps
// its width, because a longer row probably has an unquoted delimiter.
func (n *dialectSniffer) widen(c *dialectCandidate, v headerVerdict) headerVerdict {
	isGuess := v.why == ByLook
	if isGuess && c.isRagged() {
		v = headerVerdict{why: "many rows have more fields than the first"}
	}
	if v.header {
		return v
	}
	if n.opts.Columns > 0 {
		c.setWidth(max(c.width, n.opts.Columns))
		return v
	}
	for i := range c.rows[c.firstRow:] {
		if r := &c.rows[c.firstRow+i]; r.exceedsWidth(c.width) {
			c.setWidth(len(r.Fields))
		}
	}
	return v
}

// exceedsWidth reports whether the row has too many fields for a table with width columns.
func (r *Row) exceedsWidth(width int) bool {
	return r.Broken == "" && len(r.Fields) > width && !r.fitsWidth(width)
}

// isRagged reports whether many rows are longer than the table is wide.
func (c *dialectCandidate) isRagged() bool {
	rows := c.rows[c.firstRow:]
	longRows := 0
	for i := range rows {
		if rows[i].exceedsWidth(c.width) {
			longRows++
		}
	}
	return longRows >= 2 && 10*longRows >= len(rows)
}

// isShortHeader reports whether the row above a table has a name for all
// columns but one.
func (n *dialectSniffer) isShortHeader(c *dialectCandidate, from, width int) bool {
	if n.opts.Skip != nil || width < 3 {
		return false
	}
	if from == len(c.rows) || !n.hasValue(&c.rows[from]) {
		return false
	}
	header := c.rows[from-1].Fields
	notWord := func(f Field) bool { return n.opts.Look(f.Text) != Word }
	if len(header) != width-1 || slices.ContainsFunc(header, notWord) {
		return false
	}
	return from == 1 || len(c.rows[from-2].Fields) < width-1
}

// takeShortHeader handles a CSV header with one name too few. The unnamed column is either a mostly empty last column,
// or a first column of quoted row names as R writes them. Otherwise the header is not used, because wrong names are
// worse than none.
func (n *dialectSniffer) takeShortHeader(c *dialectCandidate) headerVerdict {
	rows := 0
	emptyLastFields := 0
	quotedFirstFields := 0
	for _, r := range c.rows[c.firstRow:] {
		if !r.fitsWidth(c.width) {
			continue
		}
		rows++
		if len(r.Fields[c.width-1].Text) == 0 {
			emptyLastFields++
		}
		if r.Fields[0].Quoted {
			quotedFirstFields++
		}
	}

	isUnquoted := func(f Field) bool { return !f.Quoted }
	why := "the last column has no name"
	switch {
	case 2*emptyLastFields >= rows: // the last column is the unnamed one
	case quotedFirstFields == rows && !slices.ContainsFunc(c.rows[c.firstRow-1].Fields, isUnquoted):
		c.RowNames = true
		why = "the first column has no name, like the row names that R writes"
	default:
		c.NoNames = true
		return headerVerdict{why: "the line above the first row is one name short"}
	}
	c.firstRow--
	c.Line = c.rows[c.firstRow].Line
	return headerVerdict{header: true, why: why}
}

// takeComments skips comments above the table. It makes # the comment character if lines in the table begin with # and
// hardly any of them parse as rows.
func (n *dialectSniffer) takeComments(c *dialectCandidate) {
	for c.firstRow < len(c.rows) && n.isComment(c, &c.rows[c.firstRow]) {
		if c.rows[c.firstRow].fitsWidth(c.width) && !n.isAboveHeader(c) {
			break
		}
		c.firstRow++
	}
	if c.firstRow == len(c.rows) || n.isComment(c, &c.rows[c.firstRow]) {
		return // the header begins with #
	}

	rowLikeLines := 0
	commentLines := 0
	for i := range c.rows[c.firstRow:] {
		r := &c.rows[c.firstRow+i]
		if n.isComment(c, r) && r.fitsWidth(c.width) {
			rowLikeLines++
		} else if n.isComment(c, r) {
			commentLines++
		}
	}
	if commentLines > 10*rowLikeLines {
		c.Comment = '#'
		c.GuessedComment = true
		c.SpacedComments = !slices.ContainsFunc(c.rows, func(r Row) bool {
			return n.isComment(c, &r) && !bytes.HasPrefix(r.Raw, []byte("# ")) && !r.fitsWidth(c.width)
		})
		table := slices.DeleteFunc(c.rows[c.firstRow:], func(r Row) bool { return n.isComment(c, &r) })
		c.rows = c.rows[:c.firstRow+len(table)]
	}
}

// isAboveHeader reports whether the header stands below the first row, which begins with #. So "# made by x, 2024" is a
// comment above id,name, and "# id,name" is a header above 1,x.
func (n *dialectSniffer) isAboveHeader(c *dialectCandidate) bool {
	first := n.detectHeader(c.rows[c.firstRow:], c.width)
	second := n.detectHeader(c.rows[c.firstRow+1:], c.width)
	return second.header && (second.isCertain || !first.header)
}

// skipTitles passes over the rows above the header that have few fields, though they have all the delimiters, as
// spreadsheets write them:
//
//	Report of May,,
//	From:,2024-05-01,
//	,,
//	id,name,price
func (n *dialectSniffer) skipTitles(c *dialectCandidate) {
	if n.opts.Skip != nil || c.width < 2 {
		return
	}
	rows := c.rows[c.firstRow:]
	titles := rowsUpTo(rows, 1)
	if c.width > 2 && titles > 0 && n.detectHeader(rows[titles:], c.width).isCertain {
		// A title above a column of numbers looks like its name, too. Then the real header must name all columns.
		if n.namesAll(c, titles) || (!n.detectHeader(rows, c.width).isCertain && !n.hasValue(&rows[titles])) {
			c.firstRow += titles
			return
		}
	}

	titles = rowsUpTo(rows, c.width-1)
	hasOtherWidth := func(r Row) bool { return !r.fitsWidth(c.width) }
	if titles == 0 || slices.ContainsFunc(rows[:titles], hasOtherWidth) || !n.namesAll(c, titles) {
		return
	}
	followsEmptyRow := rows[titles-1].filled() == 0
	isCertain := n.detectHeader(rows[titles:], c.width).isCertain
	switch {
	case n.knownName(rows[titles].Fields) != "":
	case followsEmptyRow && (isCertain || rows[0].filled() <= 1):
	case isCertain && c.width > 2 && 2*rows[0].filled() <= c.width+1: // a header with few gaps may be above units
	default:
		return
	}
	c.firstRow += titles
}

// rowsUpTo counts the first rows that have at most so many filled fields. It returns 0 if no other row follows soon.
func rowsUpTo(rows []Row, filled int) int {
	isLonger := func(r Row) bool { return r.filled() > filled }
	return max(0, slices.IndexFunc(rows[:min(len(rows), maxTitles+1)], isLonger))
}

// namesAll reports whether the row below some titles has a word for each column, and the first title is no header of
// the target table.
func (n *dialectSniffer) namesAll(c *dialectCandidate, titles int) bool {
	header := &c.rows[c.firstRow+titles]
	return header.filled() == c.width && !n.hasValue(header) && n.knownName(c.rows[c.firstRow].Fields) == ""
}

// filled counts the fields that are not empty.
func (r *Row) filled() int {
	n := 0
	for _, f := range r.Fields {
		if len(f.Text) > 0 {
			n++
		}
	}
	return n
}

// MaybeMisread is found (Finding.Found) if the first row of the table is in doubt. For example, it looks like a title,
// but was kept because it may be a header or data.
const MaybeMisread = "in doubt"

// SkippedTitle is found (Finding.Found) if lines above the table were skipped as titles, although they may be data.
const SkippedTitle = "skipped title"

// whySkipped describes the titles above the table and how to keep them, or returns "" if there are none.
func (n *dialectSniffer) whySkipped(c *dialectCandidate) string {
	titles := slices.DeleteFunc(slices.Clone(c.rows[:c.firstRow]), func(r Row) bool { return n.isComment(c, &r) })
	if len(titles) == 0 {
		return ""
	}
	first := titles[0]
	if len(titles) == 1 {
		return fmt.Sprintf("line %d was skipped as a title: %s; --skip %d keeps it",
			first.Line, quoted(first.Raw), first.Line-1)
	}
	return fmt.Sprintf("%d lines were skipped as titles, from line %d: %s; --skip %d keeps them",
		len(titles), first.Line, quoted(first.Raw), first.Line-1)
}

// mayStartWithTitle reports whether the first row has only its first field, and is above a complete row of words.
func (n *dialectSniffer) mayStartWithTitle(c *dialectCandidate) bool {
	rows := c.rows[c.firstRow:]
	if n.opts.Skip != nil || n.opts.Header != nil || c.width < 2 || len(rows) < 2 {
		return false
	}
	isTitle := rows[0].filled() == 1 && len(rows[0].Fields[0].Text) > 0
	return isTitle && rows[1].filled() == c.width && !n.hasValue(&rows[1])
}

// dropUnnamed omits a last column that has no name and no values, unless the target table has a column for it.
func (n *dialectSniffer) dropUnnamed(c *dialectCandidate) {
	if n.opts.Known == nil || !c.Header || c.width < 2 {
		return
	}
	if n.opts.Known(fmt.Sprintf("column%d", c.width)) {
		return
	}
	for i := range c.rows[c.firstRow:] {
		if r := &c.rows[c.firstRow+i]; r.fitsWidth(c.width) && !endsOpen(r.Fields) {
			return
		}
	}
	c.setWidth(c.width - 1)
}

// takeTrailing detects whether the rows end with a delimiter that the header lacks.
func (c *dialectCandidate) takeTrailing() {
	trailingRows := 0
	exactRows := 0
	for i := range c.rows[c.firstRow:] {
		r := &c.rows[c.firstRow+i]
		if r.fitsWidth(c.width) && len(r.Fields) > c.width {
			trailingRows++
		} else if r.fitsWidth(c.width) && (i > 0 || !c.Header) {
			exactRows++
		}
	}
	if trailingRows > exactRows {
		c.Fields = c.width + 1
		c.Trailing = true
	}
}

// takeShortRows detects whether rows omit trailing empty fields. That requires a complete first row, several short rows
// and no longer row. The values must also fit their columns, because an unquoted line break produces two short rows as
// well.
func (n *dialectSniffer) takeShortRows(c *dialectCandidate) {
	rows := c.rows[c.firstRow:]
	width := len(rows[0].Fields)
	if n.opts.Pad != nil {
		c.Pad = *n.opts.Pad
		if c.Pad {
			c.setWidth(max(c.width, width))
		}
		return
	}
	hasTrailingDelimiter := width == c.width+1 && endsOpen(rows[0].Fields)
	if width < c.width || hasTrailingDelimiter || c.stray > 0 {
		return
	}

	shortRows := 0
	for i := range rows {
		r := &rows[i]
		switch {
		case r.Broken != "" || r.exceedsWidth(width):
			return
		case !r.fitsWidth(width):
			shortRows++
		}
	}
	if shortRows >= 2 && 10*shortRows >= len(rows) && !n.isTorn(rows[1:], width) {
		c.Pad = true
		c.setWidth(width)
	}
}

// isTorn reports whether short rows have words in numeric columns, which suggests a row split by an unquoted line
// break.
func (n *dialectSniffer) isTorn(rows []Row, width int) bool {
	looks := n.columnLooks(rows, width)
	for i := range rows {
		if rows[i].fitsWidth(width) {
			continue
		}
		for column, f := range rows[i].Fields {
			if looks[column] > Word && n.opts.Look(f.Text) == Word {
				return true
			}
		}
	}
	return false
}

func (c *dialectCandidate) setWidth(width int) {
	c.width = width
	c.Fields = width
}
