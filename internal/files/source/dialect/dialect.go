// Package dialect detects the dialect of a CSV file, and splits it into rows.
//
// A cut is the sample, split into rows by one dialect. A look is the form of a text, such as a number, before
// it has a type. A preamble is the lines above the header or the first row.
package dialect

import (
	"bytes"
	"fmt"

	"github.com/tarnlake/tarn/fault"
)

// Options are the settings of the caller. Zero fields are detected.
type Options struct {
	Delimiter rune  // one ASCII character; sniffed among , ; tab |
	Quote     rune  // one ASCII character, or None; sniffed among " ' and None
	Escape    rune  // before a quote inside quotes; the quote itself if quotes are doubled; sniffed among these and \
	Comment   rune  // begins lines that are no rows, or None; sniffed among # and None
	Parts     bool  // the text is part of an export whose other parts have \ as escape: it is one here, too, unless that makes less sense
	Skip      *int  // lines above the header or the first row
	Header    *bool // whether the first row is column names
	Pad       *bool // whether rows may end early: the missing fields are null

	Look  func(text []byte) Look // tells numbers and times
	Known func(name string) bool // tells columns of the table; nil if there is none
}

// None, as a character of Options, means that the file has none.
const None rune = -1

// Dialect is the way in which a CSV file is written.
type Dialect struct {
	Delimiter byte // 0: rows have one field
	Quote     byte // 0: none
	Escape    byte // 0: only doubled quotes
	Comment   byte // 0: none
	Header    bool

	GuessedComment bool // nobody asked for Comment: a line that begins with it may be a row
	SpacedComments bool // a space follows it in all comments, and tells them from rows

	LoneEscapes bool // an escape may stand before an ordinary character, where it is text

	Line     int64 // where the header or the first row stands, from 1
	Fields   int   // of most rows, with the empty one behind a trailing delimiter
	Trailing bool  // most rows have such a field, and the header does not
	Pad      bool  // rows may end early
	NoNames  bool  // the line above the first row has one name too few: which column lacks it is not known
	RowNames bool  // the header has no name for the first column, and no delimiter either
}

// Field is one cell of a row.
type Field struct {
	Text   []byte
	Quoted bool // it stood in quotes: an empty one is a value, not a null
}

// Columns returns the number of columns.
func (d Dialect) Columns() int {
	if d.Trailing {
		return d.Fields - 1
	}
	return d.Fields
}

// Align returns a row with d.Fields fields. The row may have a trailing delimiter, or lack fields that are
// null. It may change the array of row.
func (d Dialect) Align(row []Field) ([]Field, bool) {
	n := len(row)
	switch {
	case n == d.Fields:
		return row, true
	case n == d.Fields+1 && endsOpen(row):
		return row[:d.Fields], true
	case n == d.Fields-1 && d.Trailing:
		return append(row, Field{}), true
	case n > d.Fields || !d.Pad:
		return row, false
	}
	for range d.Fields - n {
		row = append(row, Field{})
	}
	return row, true
}

// endsOpen reports whether a delimiter is the last character of a row.
func endsOpen(row []Field) bool {
	last := row[len(row)-1]
	return len(row) > 1 && len(last.Text) == 0 && !last.Quoted
}

// IsBlank reports whether a row is a blank line, if there are several columns.
func IsBlank(row []Field) bool {
	return len(row) == 1 && !row[0].Quoted && len(bytes.TrimSpace(row[0].Text)) == 0
}

var delimiters = []byte{',', ';', '\t', '|'}

// characters returns the dialect with the characters of the options. Those to detect are 0.
func (o Options) characters() (d Dialect, err error) {
	for _, c := range []struct {
		name  string
		asked rune
		to    *byte
	}{{"delimiter", o.Delimiter, &d.Delimiter}, {"quote", o.Quote, &d.Quote}, {"escape", o.Escape, &d.Escape}, {"comment", o.Comment, &d.Comment}} {
		switch r := c.asked; {
		case r == 0 || r == None && c.to != &d.Delimiter:
		case r < 0 || r > 126 || r == '\n' || r == '\r':
			return d, fault.Errorf(fault.InvalidArgument, "%s %q: want one ASCII character that is not a line end", c.name, r)
		default:
			*c.to = byte(r)
		}
	}
	if d.Delimiter != 0 && d.Delimiter == d.Quote {
		return d, fault.Errorf(fault.InvalidArgument, "delimiter and quote are both %q", d.Quote)
	}
	if d.Escape == d.Quote || d.Quote == 0 && d.Escape == '"' {
		d.Escape = 0 // doubled quotes are always read
	}
	return d, nil
}

func characterText(name string, c byte) string {
	if c == 0 {
		return "no " + name
	}
	return fmt.Sprintf("%s %q", name, rune(c))
}
