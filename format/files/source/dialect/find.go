package dialect

import (
	"bytes"
	"io"

	"github.com/tarnlake/tarn/api/fault"
)

// Table is the result of CSV dialect detection: the dialect, and where the header or first row starts after any title
// lines.
type Table struct {
	Dialect
	Start       int  // offset of the header or the first row in the sample; its length if there is no row
	First       *Row // nil: there is no row
	OldLineEnds bool // carriage returns end lines; use NewLineEnds
	IsRagged    bool // many rows have more than Fields, so they are probably not mistakes
	Findings    []Finding
}

// Finding is one detected property of the dialect, with the reason for it.
type Finding struct{ Found, Why string }

// Limits on how much of the sample is used to detect the dialect.
const (
	sniffRows  = 1000
	sniffBytes = 1 << 20
)

// Find detects a CSV file's dialect and where its header or first row starts. sample is the start of the file, or all
// of it if whole is set.
func Find(sample []byte, whole bool, o Options) (*Table, error) {
	t := &Table{}
	if c := excelDelimiter(sample); c != 0 && o.Skip == nil && o.Delimiter == 0 {
		one := 1
		o.Skip = &one
		o.Delimiter = c
		t.Findings = []Finding{{"sep=" + string(c), "Excel writes the delimiter in the first line"}}
	}
	asked, err := o.characters()
	if err != nil {
		return nil, err
	}

	skipped := 0
	if o.Skip != nil {
		skipped, err = skipLines(sample, *o.Skip)
		asked.Line = int64(*o.Skip) + 1
	}
	if err != nil || skipped == len(sample) {
		t.Start = len(sample)
		return t, err
	}

	n := newDialectSniffer(o, asked, sample[skipped:], whole)
	best := n.best()
	if other, c := n.withCR(best); c != nil {
		t.OldLineEnds = true
		n = other
		best = c
	}
	text := sample[skipped:]
	if t.OldLineEnds {
		text = n.text
	} else {
		n.takeEscape(best, text, whole)
	}
	best.LoneEscapes = hasLoneEscapes(text, whole, best.Dialect)

	v := n.finish(best)
	t.Dialect = best.Dialect
	t.IsRagged = best.isRagged()
	t.Findings = append(t.Findings, n.explain(best, v)...)
	t.Start = len(sample)
	if best.firstRow < len(best.rows) {
		t.First = &best.rows[best.firstRow]
		t.Start = skipped + t.First.At
	}
	return t, nil
}

// Lines returns the dialect of a file in which each line is one field.
func Lines(sample []byte, whole bool) *Table {
	t := &Table{Dialect: Dialect{Line: 1, Fields: 1}}
	if first, ok := NewSample(sample, whole, t.Dialect).Next(); ok {
		t.First = &first
	}
	return t
}

// excelDelimiter returns the delimiter in a first line such as sep=; or 0.
func excelDelimiter(sample []byte) rune {
	line, _, _ := bytes.Cut(sample, []byte{'\n'})
	line = bytes.TrimSuffix(line, []byte{'\r'})
	isSetting := len(line) == len("sep=;") && bytes.EqualFold(line[:4], []byte("sep="))
	if !isSetting || !bytes.Contains(delimiters, line[4:]) {
		return 0
	}
	return rune(line[4])
}

// newDialectSniffer returns a dialect detector for the start of the sample, extended if the first line is long.
func newDialectSniffer(o Options, asked Dialect, sample []byte, whole bool) *dialectSniffer {
	n := &dialectSniffer{opts: o, asked: asked, text: sample, isWholeFile: whole}
	if len(sample) > sniffBytes && bytes.IndexByte(sample[:sniffBytes], '\n') >= 0 {
		n.text = sample[:sniffBytes]
		n.isWholeFile = false
	}
	return n
}

// takeEscape makes the backslash the CSV escape character if it precedes a quote anywhere in the sample and more rows
// parse with it. If other files of the same export use it (Options.Parts), it is enough that as many rows parse;
// otherwise C:\\dir would keep both backslashes in some files.
func (n *dialectSniffer) takeEscape(c *dialectCandidate, sample []byte, whole bool) {
	hasEscapedQuote := bytes.Contains(sample, []byte{'\\', c.Quote})
	isPartWithBackslash := n.opts.Parts && bytes.IndexByte(sample, '\\') >= 0
	if c.Escape != 0 || c.Quote == 0 || n.opts.Escape != 0 {
		return
	}
	if !hasEscapedQuote && !isPartWithBackslash {
		return
	}
	escaped := c.Dialect
	escaped.Escape = '\\'
	addedOddRows := oddRows(sample, whole, escaped) - oddRows(sample, whole, c.Dialect)
	repairsRows := hasEscapedQuote && addedOddRows < 0
	if repairsRows || (isPartWithBackslash && addedOddRows <= 0 && n.tryDialect(escaped).fittingRows >= c.fittingRows) {
		c.Escape = '\\'
	}
}

// oddRows counts the rows whose quotes are neither doubled nor escaped.
func oddRows(sample []byte, whole bool, d Dialect) int {
	s := NewSample(sample, whole, d)
	broken := 0
	for {
		row, ok := s.Next()
		if !ok {
			return broken + s.Stray
		}
		if row.Broken != "" {
			broken++
		}
	}
}

// hasLoneEscapes reports whether a CSV sample has an escape character before an ordinary character, as in C:\dir.
func hasLoneEscapes(sample []byte, whole bool, d Dialect) bool {
	if d.Escape == 0 {
		return false
	}
	s := NewSample(sample, whole, d)
	for s.Lone == 0 {
		if _, ok := s.Next(); !ok {
			return false
		}
	}
	return true
}

// withCR repeats dialect detection with carriage returns as line ends. If more rows parse than in best, it returns the
// new detector and its result; otherwise nil.
func (n *dialectSniffer) withCR(best *dialectCandidate) (other *dialectSniffer, table *dialectCandidate) {
	if bytes.Count(n.text, []byte{'\r'}) == bytes.Count(n.text, []byte("\r\n")) {
		return nil, nil
	}
	anyway := bytes.IndexByte(n.text, '\n') < 0
	for _, d := range n.quotings() {
		text, err := io.ReadAll(NewLineEnds(bytes.NewReader(n.text), d.Quote, d.Escape))
		if err != nil {
			panic("BUG: reading from memory failed: " + err.Error())
		}
		s := &dialectSniffer{opts: n.opts, asked: n.asked, text: text, isWholeFile: n.isWholeFile}
		c := s.best()
		hasSameQuoting := c.Quote == d.Quote && c.Escape == d.Escape
		fitsBetter := c.width > 1 && c.fittingRows > best.fittingRows
		if hasSameQuoting && (anyway || fitsBetter) {
			other = s
			table = c
			best = c
			anyway = false
		}
	}
	return other, table
}

// quotings returns the candidate pairs of CSV quote and escape characters, for finding out which carriage returns are
// inside quotes.
func (n *dialectSniffer) quotings() []Dialect {
	if n.opts.Quote != 0 {
		return []Dialect{{Quote: n.asked.Quote, Escape: n.asked.Escape}, {Quote: n.asked.Quote, Escape: '\\'}}
	}
	if n.opts.Escape != 0 {
		return []Dialect{{Quote: '"', Escape: n.asked.Escape}, {Quote: '\'', Escape: n.asked.Escape}}
	}
	return []Dialect{{Quote: '"'}, {Quote: '"', Escape: '\\'}, {Quote: '\''}, {Quote: '\'', Escape: '\\'}, {}}
}

// skipLines returns the offset in sample after the given number of lines.
func skipLines(sample []byte, lines int) (int, error) {
	if lines < 0 {
		return 0, fault.Errorf(fault.InvalidArgument, "cannot skip %d lines: the number of lines must not be negative",
			lines)
	}
	lineEnd := []byte{'\n'}
	if bytes.IndexByte(sample, '\n') < 0 {
		lineEnd[0] = '\r'
	}
	at := 0
	for i := range lines {
		end := bytes.Index(sample[at:], lineEnd)
		if end < 0 {
			return 0, fault.Errorf(fault.BadInput, "cannot skip %d lines: only %d were found", lines, i)
		}
		at += end + 1
	}
	return at, nil
}
