package dialect

import (
	"bytes"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
)

// Options are the CSV dialect settings that the user has specified. Zero fields are detected.
type Options struct {
	Delimiter rune  // one ASCII character; sniffed among , ; tab |
	Quote     rune  // one ASCII character, or None; sniffed among " ' and None
	Escape    rune  // escapes a quote inside quotes; equal to Quote if quotes are doubled; sniffed among Quote and \
	Comment   rune  // starts comment lines, or None; sniffed among # and None
	Parts     bool  // other files of the same export use \ as escape; assume so here unless it breaks rows
	Skip      *int  // lines above the header or the first row
	Header    *bool // whether the first row is column names
	Pad       *bool // whether rows may end early: the missing fields are null

	Look    func(text []byte) Look // classifies a field as a number, a time and so on
	Known   func(name string) bool // reports whether the target table has a column; nil if there is no table
	Columns int                    // of the target table; 0 if there is no table
}

// None is the value of Options.Quote or Options.Comment for a file without such a character.
const None rune = -1

// Dialect describes the syntax of a CSV file: delimiter, quoting, comments and header.
type Dialect struct {
	Delimiter byte // 0: rows have one field
	Quote     byte // 0: none
	Escape    byte // 0: only doubled quotes
	Comment   byte // 0: none
	Header    bool

	GuessedComment bool // Comment was sniffed, so a line that starts with it may still be a row
	SpacedComments bool // all comments have a space after Comment, which distinguishes them from rows

	LoneEscapes bool // an escape before an ordinary character is literal text

	Line     int64 // line of the header or first row, from 1
	Fields   int   // field count of most rows, including the empty field after a trailing delimiter
	Trailing bool  // most rows have a trailing delimiter, but the header does not
	Pad      bool  // rows may end early
	NoNames  bool  // the header is one name short, and it is unknown for which column
	RowNames bool  // the header omits the first column entirely, as R does for row names
}

// Field is one cell of a row.
type Field struct {
	Text   []byte
	Quoted bool // the field was quoted, so an empty field is a value, not a null
}

// Columns returns the number of columns.
func (d Dialect) Columns() int {
	if d.Trailing {
		return d.Fields - 1
	}
	return d.Fields
}

// Align adjusts a CSV row to the file's field count: it drops or adds the empty field after a trailing delimiter, and
// pads a short row with nulls if the dialect allows that. It returns false if the row does not fit. It may modify row's
// backing array.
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

// endsOpen reports whether a row ends with a trailing delimiter.
func endsOpen(row []Field) bool {
	last := row[len(row)-1]
	return len(row) > 1 && len(last.Text) == 0 && !last.Quoted
}

// IsBlank reports whether a CSV row is a blank line: a single unquoted field with only white space.
func IsBlank(row []Field) bool {
	return len(row) == 1 && !row[0].Quoted && len(bytes.TrimSpace(row[0].Text)) == 0
}

var delimiters = []byte{',', ';', '\t', '|'}

// characters validates the delimiter, quote, escape and comment characters in the options, and returns them as a
// Dialect. Characters still to be detected are 0.
func (o Options) characters() (d Dialect, err error) {
	settings := []struct {
		name  string
		asked rune
		to    *byte
	}{
		{"delimiter", o.Delimiter, &d.Delimiter},
		{"quote", o.Quote, &d.Quote},
		{"escape", o.Escape, &d.Escape},
		{"comment", o.Comment, &d.Comment},
	}
	for _, c := range settings {
		switch r := c.asked; {
		case r == 0 || (r == None && c.to != &d.Delimiter):
		case r < 0 || r > 126 || r == '\n' || r == '\r':
			return d, fault.Errorf(fault.InvalidArgument, "%s %q: expected one ASCII character that is not a line end",
				c.name, r)
		default:
			*c.to = byte(r)
		}
	}

	if d.Delimiter != 0 && d.Delimiter == d.Quote {
		return d, fault.Errorf(fault.InvalidArgument, "delimiter and quote are both %q", d.Quote)
	}
	if d.Escape == d.Quote || (d.Quote == 0 && d.Escape == '"') {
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
