package dialect

import (
	"bytes"
	"fmt"
	"slices"
)

// A dialectSniffer finds a file's dialect by trial: it splits the sample with each candidate and picks the one that
// yields the best table. For
//
//	Report of May
//	id;price
//	1;2,50
//	2;3,50
//
// the comma makes a table of two rows below two lines that do not fit, the semicolon one of three rows below a title.
type dialectSniffer struct {
	opts        Options
	asked       Dialect // 0 where the options leave a character open
	text        []byte
	isWholeFile bool // text is the whole file
}

// goodScore is the minimum score for trusting a candidate CSV delimiter. It is reached when half of the sampled rows
// have the same field count.
const goodScore = 0.25

// A dialectCandidate is the sample as split into rows by one candidate dialect.
type dialectCandidate struct {
	Dialect
	rows        []Row   // without blank lines
	width       int     // columns of the table
	firstRow    int     // its first row
	fittingRows int     // rows that have its width
	score       float64 // 1: all rows have its width, and no field looks like several
	quoted      int     // rows with a field in quotes
	broken      int     // rows with invalid quoting
	stray       int     // fields with quotes that are neither doubled nor escaped
}

// fitsWidth reports whether the row fits a table with width columns.
func (r *Row) fitsWidth(width int) bool {
	n := len(r.Fields)
	return r.Broken == "" && (n == width || (n == width+1 && endsOpen(r.Fields)))
}

// best tries all candidate dialects, and returns the split of the sample with the highest score.
func (n *dialectSniffer) best() *dialectCandidate {
	if n.asked.Delimiter != 0 {
		return n.tryQuotes(n.asked.Delimiter)
	}
	var best *dialectCandidate
	for _, delim := range delimiters {
		if bytes.IndexByte(n.text, delim) < 0 {
			continue
		}
		c := n.tryQuotes(delim)
		isBetter := best == nil || c.score > best.score || (c.score == best.score && c.width > best.width)
		if c.width > 1 && isBetter {
			best = c
		}
	}
	hasGoodScore := best != nil && best.score >= goodScore
	if hasGoodScore && (best.width > 2 || best.fittingRows == len(best.rows)) {
		return best
	}

	oneColumn := n.tryQuotes(0)
	isPerfect := oneColumn.score == 1 && oneColumn.stray == 0
	if best == nil || isPerfect || (best.score < goodScore && oneColumn.score > best.score) {
		return oneColumn
	}
	return best
}

// tryQuotes splits the sample at delim, with the quote and escape characters that fit best. The default quote is ",
// unless another choice parses more rows.
func (n *dialectSniffer) tryQuotes(delim byte) *dialectCandidate {
	d := n.asked
	d.Delimiter = delim
	if n.opts.Quote != 0 {
		return n.tryEscape(d)
	}

	d.Quote = '"'
	best := n.tryEscape(d)
	if n.opens('\'', delim) {
		d.Quote = '\''
		c := n.tryEscape(d)
		quotesMoreRows := c.broken <= best.broken && c.quoted > 2*best.quoted
		if quotesMoreRows && (c.fittingRows > best.fittingRows || n.quotesAllWords(c)) {
			return c
		}
	}
	if best.broken >= 3 && 2*best.quoted < len(best.rows) {
		d.Quote = 0
		if c := n.tryDialect(d); 20*c.fittingRows > 21*best.fittingRows {
			return c
		}
	}
	return best
}

// quotesAllWords reports whether all text fields below the first row are quoted, as some programs write them. Otherwise
// the apostrophes in 'q' may be literal.
func (n *dialectSniffer) quotesAllWords(c *dialectCandidate) bool {
	for i := range c.rows[min(len(c.rows), c.firstRow+1):] {
		r := &c.rows[c.firstRow+1+i]
		isWord := func(f Field) bool { return !f.Quoted && n.opts.Look(f.Text) == Word }
		if r.fitsWidth(c.width) && slices.ContainsFunc(r.Fields, isWord) {
			return false
		}
	}
	return c.quoted > 0
}

// opens reports whether some field begins with a quote.
func (n *dialectSniffer) opens(quote, delim byte) bool {
	if n.text[0] == quote || bytes.Contains(n.text, []byte{'\n', quote}) {
		return true
	}
	return delim != 0 && bytes.Contains(n.text, []byte{delim, quote})
}

// tryEscape tries backslash as the escape, if none is configured and a backslash precedes a quote, delimiter or line
// end. It is chosen only if it repairs otherwise invalid rows: "[""\""""]" is the JSON ["\""].
func (n *dialectSniffer) tryEscape(d Dialect) *dialectCandidate {
	best := n.tryDialect(d)
	isEscaped := func(c byte) bool { return c != 0 && bytes.Contains(n.text, []byte{'\\', c}) }
	if n.opts.Escape != 0 || (!isEscaped(d.Quote) && !isEscaped(d.Delimiter) && !isEscaped('\n')) {
		return best
	}
	d.Escape = '\\'
	c := n.tryDialect(d)
	repaired := (best.broken + best.stray) - (c.broken + c.stray)
	repairsRows := repaired > 0 && c.score >= best.score
	fitsMoreRows := repaired >= 0 && c.fittingRows > best.fittingRows
	if repairsRows || fitsMoreRows {
		return c
	}
	return best
}

// tryDialect splits the CSV sample with a candidate dialect, and scores how well the rows form a table.
func (n *dialectSniffer) tryDialect(d Dialect) *dialectCandidate {
	c := &dialectCandidate{Dialect: d}
	sample := NewSample(n.text, n.isWholeFile, d)
	for len(c.rows) < sniffRows {
		row, ok := sample.Next()
		if !ok {
			break
		}
		if row.Broken != "" || !IsBlank(row.Fields) {
			row.Fields = slices.Clone(row.Fields)
			sample.scratch = nil // belongs to the row
			c.add(row)
		}
	}
	c.stray = sample.Stray
	n.findTable(c)
	return c
}

func (c *dialectCandidate) add(r Row) {
	c.rows = append(c.rows, r)
	if r.Broken != "" {
		c.broken++
	} else if slices.ContainsFunc(r.Fields, func(f Field) bool { return f.Quoted }) {
		c.quoted++
	}
}

// findTable picks the CSV sample's most common field count, and starts the table at the first row with that count.
// Earlier lines are titles or bad rows.
func (n *dialectSniffer) findTable(c *dialectCandidate) {
	c.width = 1
	first := map[int]int{}
	for i, r := range c.rows {
		if w := len(r.Fields); r.Broken == "" && first[w] == 0 {
			first[w] = i + 1
		}
	}
	if c.Delimiter == 0 || (len(first) == 1 && first[1] > 0) {
		if len(c.rows) > 0 {
			n.measure(c, 1, 0)
		}
		c.score *= c.tidy() * c.tidy()
		return
	}

	for w, i := range first {
		if w == 1 {
			continue
		}
		from := i - 1
		if from > 0 && !n.isPreamble(c, from, w) {
			from = 0
		}
		n.measure(c, w, from)
	}
	c.score *= c.score * (1 + c.tidy()) / 2
}

// measure scores the hypothesis that the CSV data has width columns and starts at row from, and records it in c if it
// is the best so far. Short rows count half if the first row is complete, because they may omit empty fields.
func (n *dialectSniffer) measure(c *dialectCandidate, width, from int) {
	fit := 0
	short := 0
	rows := 0
	for i := range c.rows[from:] {
		r := &c.rows[from+i]
		switch {
		case r.fitsWidth(width):
			fit++
		case n.isComment(c, r):
			continue
		case len(r.Fields) < width && r.Broken == "":
			short++
		}
		rows++
	}

	good := float64(fit)
	if fit+short == rows && c.rows[from].fitsWidth(width) {
		good += float64(short) / 2
	}
	above := 0
	for i := range c.rows[:from] {
		if !n.isComment(c, &c.rows[i]) {
			above++
		}
	}
	score := good / max(1, float64(rows)+float64(above)/10)
	if score > c.score || (score == c.score && width > c.width) {
		c.width = width
		c.firstRow = from
		c.fittingRows = fit + from
		c.score = score
	}
}

// tidy returns the fraction of sampled CSV fields that do not contain another likely delimiter. A low value suggests a
// wrong delimiter.
func (c *dialectCandidate) tidy() float64 {
	all := 0
	tidy := 0
	for _, r := range c.rows[c.firstRow:min(len(c.rows), c.firstRow+200)] {
		for _, f := range r.Fields {
			all++
			if f.Quoted || !c.looksUnsplit(f.Text) {
				tidy++
			}
		}
	}
	return float64(tidy) / float64(max(1, all))
}

// looksUnsplit reports whether a field looks like several unsplit fields: it contains another delimiter that is neither
// punctuation, as in "Rome, Italy", nor part of a number.
func (c *dialectCandidate) looksUnsplit(text []byte) bool {
	if len(bytes.Trim(text, "0123456789.,+-% $€£")) == 0 {
		return false
	}
	for i, b := range text {
		if b != c.Delimiter && slices.Contains(delimiters, b) && i+1 < len(text) && text[i+1] != ' ' {
			return true
		}
	}
	return false
}

func (c *dialectCandidate) whyDelimiter() string {
	if c.width == 1 {
		return "no delimiter splits the sample into columns"
	}
	fit := 0
	rows := c.rows[c.firstRow:]
	for i := range rows {
		if rows[i].fitsWidth(c.width) {
			fit++
		}
	}
	return fmt.Sprintf("%d of the first %d rows have %d fields", fit, len(rows), c.width)
}
