package dialect

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// Splitter splits text into CSV rows by RFC 4180: fields in quotes may contain delimiters, line ends and
// doubled quotes. It accepts deviations that are not ambiguous: a quote inside an unquoted field is text, and
// rows end with LF or CRLF. In "a "b" c" the inner quotes are text, because no delimiter follows them. Spaces
// around quotes are ignored. Everything else inside quotes stays unchanged, also CRLF.
//
// Function unescape has the rules for an escape such as the backslash.
type Splitter struct {
	Dialect
	Fields []Field // the fields of the last row, valid until the next one
	Stray  int     // fields so far with quotes inside quotes that are neither doubled nor escaped
	Lone   int     // escapes so far that precede ordinary characters, as in C:\new
	Strict bool    // a lone escape breaks its row, unless the dialect has them

	atEnd      bool
	scratch    []byte // texts with escapes taken out
	loneBefore byte   // the character after the first lone escape
}

// Broken is the error for a CSV row with invalid quoting. It covers one line, even if the quotes span several, because
// the lines after a stray quote are probably rows.
type Broken struct{ Reason string }

// Error returns the reason.
func (e Broken) Error() string { return e.Reason }

// Results of Split for text that is not a row.
var (
	ErrMore    = errors.New("the row continues past the end of the buffer")
	ErrComment = errors.New("the line is a comment")
)

var newline = []byte{'\n'}

// TrimEOL returns a line without its line end.
func TrimEOL(b []byte) []byte {
	if n := len(b); n > 0 && b[n-1] == '\n' {
		b = b[:n-1]
	}
	if n := len(b); n > 0 && b[n-1] == '\r' {
		b = b[:n-1]
	}
	return b
}

// Incomplete handles a CSV row that is still unfinished at the end of a full buffer, which suggests an unclosed quote.
// It returns the first line's length with a Broken error, or ErrMore if data has no line end.
func (s *Splitter) Incomplete(data []byte) (int, error) {
	if bytes.IndexByte(data, '\n') < 0 {
		return 0, ErrMore
	}
	return lineEnd(data), Broken{s.neverCloses()}
}

func (s *Splitter) neverCloses() string {
	return fmt.Sprintf("the quote that opens field %d never closes", len(s.Fields)+1)
}

// Split parses the first CSV row in data into s.Fields, and returns its length, including the line end. atEnd means
// that the file ends with data. The error is io.EOF if there is no row, ErrMore if the row continues past data, or,
// with the length to skip, Broken for invalid quoting and ErrComment for a comment line.
func (s *Splitter) Split(data []byte, atEnd bool) (int, error) {
	s.atEnd = atEnd
	s.Fields = s.Fields[:0]
	s.scratch = s.scratch[:0]
	end := bytes.IndexByte(data, '\n')
	switch {
	case end < 0 && !s.atEnd:
		return 0, ErrMore
	case end < 0 && len(data) == 0:
		return 0, io.EOF
	case end < 0:
		end = len(data) - 1
	}
	line := data[:end+1]
	switch {
	case s.Comment != 0 && line[0] == s.Comment:
		return end + 1, s.comment(TrimEOL(line))
	case has(line, s.Quote) || has(line, s.Escape):
		n, err := s.splitQuoted(data)
		if err == nil && s.Strict && s.Lone > 0 && !s.LoneEscapes {
			s.Lone = 0
			return n, Broken{s.loneEscape()}
		}
		return n, err
	}
	s.splitPlain(TrimEOL(line))
	return end + 1, nil
}

// comment classifies a line that begins with the comment character. It returns ErrComment, or a Broken error if the
// character was only guessed and the line could also be a data row.
func (s *Splitter) comment(line []byte) error {
	spaced := s.SpacedComments && len(line) > 1 && line[1] == ' '
	mayBeRow := s.GuessedComment && s.Dialect.Fields >= 2 && !spaced
	if !s.Strict || !mayBeRow {
		return ErrComment
	}
	s.splitPlain(line)
	defer func() { s.Fields = s.Fields[:0] }()
	if len(s.Fields) != s.Dialect.Fields {
		return ErrComment
	}
	return Broken{fmt.Sprintf("begins with %c, as comments do, but has as many fields as a row", s.Comment)}
}

// has reports whether text contains the dialect character c; 0 means unset and never matches.
func has(text []byte, c byte) bool { return c != 0 && bytes.IndexByte(text, c) >= 0 }

// maxFields limits the memory for a row. It exceeds the number of columns that a table can have.
const maxFields = 1 << 16

// splitPlain splits a line without quotes or escapes into fields. The last of maxFields has the rest of the line.
func (s *Splitter) splitPlain(line []byte) {
	for {
		i := bytes.IndexByte(line, s.Delimiter)
		if i < 0 || s.Delimiter == 0 || len(s.Fields) == maxFields-1 {
			s.Fields = append(s.Fields, Field{Text: line})
			return
		}
		s.Fields = append(s.Fields, Field{Text: line[:i]})
		line = line[i+1:]
	}
}

// splitQuoted splits a row with quotes or escapes, which may span lines, into fields.
func (s *Splitter) splitQuoted(data []byte) (int, error) {
	p := 0
	for {
		if len(s.Fields) == maxFields {
			return lineEnd(data), Broken{fmt.Sprintf("has more than %d fields", maxFields)}
		}
		n, err := s.splitField(data[p:])
		if _, broken := err.(Broken); broken {
			return lineEnd(data), err
		}
		if err != nil {
			return 0, err
		}
		p += n
		switch {
		case p == len(data):
			return p, nil
		case data[p] == s.Delimiter:
			p++
		case data[p] == '\n':
			return p + 1, nil
		default: // the CR of a CRLF
			return min(p+2, len(data)), nil
		}
	}
}

// lineEnd returns where the second line of data begins.
func lineEnd(data []byte) int {
	if i := bytes.IndexByte(data, '\n'); i >= 0 {
		return i + 1
	}
	return len(data)
}

// splitField adds the first field of data and returns its length, up to the delimiter, the line end or the end of the
// stream.
func (s *Splitter) splitField(data []byte) (int, error) {
	if n, ok, err := s.splitIndented(data); ok {
		return n, err
	}
	if len(data) == 0 || s.Quote == 0 || data[0] != s.Quote {
		n, escaped, err := s.unquotedEnd(data)
		text := data[:n]
		if escaped {
			text = s.plainText(text, false)
		}
		s.Fields = append(s.Fields, Field{Text: text})
		return n, err
	}

	end, escaped, err := s.closingQuote(data)
	if err != nil {
		return 0, err
	}
	next, err := s.behindQuote(data, end)
	if err == errStray {
		escaped = true
		end, next, err = s.laterQuote(data, end)
	}
	if err != nil {
		return 0, err
	}

	text := data[1:end]
	if escaped {
		text = s.plainText(text, true)
	}
	s.Fields = append(s.Fields, Field{text, true})
	return next, nil
}

// splitIndented adds a quoted field that follows spaces, as in 1, "a, b". If text follows the closing quote, the quotes
// are literal.
func (s *Splitter) splitIndented(data []byte) (n int, ok bool, err error) {
	spaces := 0
	for spaces < len(data) && data[spaces] == ' ' && s.Delimiter != ' ' {
		spaces++
	}
	if spaces == 0 || spaces == len(data) {
		return 0, false, nil
	}
	if s.Quote == 0 || data[spaces] != s.Quote {
		return 0, false, nil
	}
	fields := len(s.Fields)
	stray := s.Stray
	n, err = s.splitField(data[spaces:])
	if _, broken := err.(Broken); broken || s.Stray > stray {
		s.Fields = s.Fields[:fields]
		s.Stray = stray
		return 0, false, nil
	}
	return spaces + n, true, err
}

// errStray reports text after a field's closing quote.
var errStray = errors.New("text follows the closing quote")

// behindQuote returns the offset of the delimiter or line end after the quote at end, skipping spaces.
func (s *Splitter) behindQuote(data []byte, end int) (int, error) {
	p := end + 1
	for p < len(data) && data[p] == ' ' && s.Delimiter != ' ' {
		p++
	}
	rest := data[p:]
	switch {
	case len(rest) == 0 && s.atEnd:
		return p, nil
	case len(rest) > 0 && ((rest[0] == s.Delimiter && s.Delimiter != 0) || rest[0] == '\n'):
		return p, nil
	case len(rest) == 0, len(rest) == 1 && rest[0] == '\r' && !s.atEnd:
		return 0, ErrMore
	case rest[0] == '\r' && (len(rest) == 1 || rest[1] == '\n'):
		return p, nil
	}
	return 0, errStray
}

// laterQuote looks on the same line for a later closing quote, because the quote at end did not close the field. It
// returns that quote and the end of the field.
func (s *Splitter) laterQuote(data []byte, end int) (quote, next int, err error) {
	if bytes.IndexByte(data[:end], '\n') >= 0 || data[end-1] == '\\' {
		// The quote may open a field of another row, or the backslash may escape it.
		return 0, 0, Broken{s.afterQuote(data[:end])}
	}
	lineEnd := end + bytes.IndexByte(data[end:], '\n')
	if lineEnd < end {
		lineEnd = len(data)
		if !s.atEnd {
			return 0, 0, ErrMore
		}
	}
	for p := end + 1; p < lineEnd; p++ {
		if data[p] != s.Quote {
			continue
		}
		if next, err := s.behindQuote(data, p); err == nil {
			s.Stray++
			return p, next, nil
		}
	}
	return 0, 0, Broken{s.afterQuote(data[:end])}
}

// afterQuote returns the reject reason for a row with text after a quoted field.
func (s *Splitter) afterQuote(quoted []byte) string {
	if lines := bytes.Count(quoted, newline); lines > 0 {
		return fmt.Sprintf("the quote that opens field %d closes only %d lines below, and text follows it",
			len(s.Fields)+1, lines)
	}
	return fmt.Sprintf("text after the closing quote of field %d (a quote inside quotes is written twice)",
		len(s.Fields)+1)
}

// unquotedEnd returns the length of the field that data begins with, and
// whether it has escapes.
func (s *Splitter) unquotedEnd(data []byte) (n int, escaped bool, err error) {
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == s.Delimiter && c != 0:
			return i, escaped, nil
		case c == '\n':
			if i > 0 && data[i-1] == '\r' {
				i--
			}
			return i, escaped, nil
		case c == s.Escape && c != 0:
			escaped = true
			i++
		}
	}
	if !s.atEnd {
		return 0, false, ErrMore
	}
	if n := len(data); n > 0 && data[n-1] == '\r' {
		return n - 1, escaped, nil
	}
	return len(data), escaped, nil
}

// closingQuote returns the offset of the quote that closes data[0], and whether the field contains escapes.
func (s *Splitter) closingQuote(data []byte) (end int, escaped bool, err error) {
	p := 1
	for {
		i := bytes.IndexByte(data[p:], s.Quote)
		if i >= 0 && s.Escape != 0 {
			if e := bytes.IndexByte(data[p:p+i], s.Escape); e >= 0 {
				p += e + 2
				escaped = true
				continue
			}
		}
		if i < 0 && s.atEnd {
			return 0, false, Broken{s.neverCloses()}
		}
		if i < 0 || (p+i+1 == len(data) && !s.atEnd) {
			return 0, false, ErrMore
		}
		p += i
		if p+1 == len(data) || data[p+1] != s.Quote {
			return p, escaped, nil
		}
		p += 2
		escaped = true
	}
}

// plainText copies a field with its escapes and doubled quotes resolved.
func (s *Splitter) plainText(text []byte, quoted bool) []byte {
	start := len(s.scratch)
	if s.Escape == 0 {
		s.undouble(text)
		return s.scratch[start:]
	}
	s.unescape(text, quoted)
	return s.scratch[start:]
}

// undouble copies text, collapsing doubled quotes.
func (s *Splitter) undouble(text []byte) {
	for {
		i := bytes.IndexByte(text, s.Quote)
		if i < 0 {
			s.scratch = append(s.scratch, text...)
			return
		}
		s.scratch = append(s.scratch, text[:i+1]...)
		text = bytes.TrimPrefix(text[i+1:], text[i:i+1])
	}
}
