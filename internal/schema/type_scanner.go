package schema

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
)

const spaces = " \t\r\n"

// typeScanner reads the words, numbers and punctuation of a type's name.
type typeScanner struct {
	in  string
	pos int
	err error
}

// refuse records the first error and skips the remaining input. It returns a placeholder type.
func (s *typeScanner) refuse(format string, args ...any) arrow.DataType {
	if s.err == nil {
		s.err = fmt.Errorf(format, args...)
	}
	s.pos = len(s.in)
	return arrow.Null
}

// rest skips white space and returns the remaining input.
func (s *typeScanner) rest() string {
	rest := strings.TrimLeft(s.in[s.pos:], spaces)
	s.pos = len(s.in) - len(rest)
	return rest
}

func (s *typeScanner) sees(text string) bool { return strings.HasPrefix(s.rest(), text) }

// take consumes a sequence of punctuation marks, or nothing.
func (s *typeScanner) take(marks ...string) bool {
	start := s.pos
	for _, mark := range marks {
		if !s.sees(mark) {
			s.pos = start
			return false
		}
		s.pos += len(mark)
	}
	return true
}

// takeWords consumes a sequence of keywords, or nothing.
func (s *typeScanner) takeWords(words ...string) bool {
	start := s.pos
	for _, word := range words {
		if !strings.EqualFold(s.word(), word) {
			s.pos = start
			return false
		}
	}
	return true
}

func (s *typeScanner) want(mark string) {
	if !s.take(mark) {
		s.refuse("expected %q after %.80q", mark, s.in[max(0, s.pos-40):s.pos])
	}
}

// word consumes an unquoted identifier, which may be empty.
func (s *typeScanner) word() string {
	rest := s.rest()
	n := 0
	for n < len(rest) && (identRune(rune(rest[n]), n) || rest[n] >= utf8.RuneSelf || (n > 0 && rest[n] == '$')) {
		n++
	}
	s.pos += n
	return rest[:n]
}

// name consumes an SQL identifier, with or without double quotes.
func (s *typeScanner) name() string {
	if !s.sees(`"`) {
		return s.word()
	}

	var parts []string
	for strings.HasPrefix(s.in[s.pos:], `"`) {
		part, _, closed := strings.Cut(s.in[s.pos+1:], `"`)
		if !closed {
			s.refuse("the closing quote is missing")
			break
		}
		parts = append(parts, part)
		s.pos += len(part) + 2
	}
	return strings.Join(parts, `"`)
}

// fieldName consumes the name of a struct field. In Arrow's notation, a quoted name has Go's escapes.
func (s *typeScanner) fieldName(goEscapes bool) string {
	if !goEscapes || !s.sees(`"`) {
		return s.name()
	}
	quoted, err := strconv.QuotedPrefix(s.rest())
	if err != nil {
		s.refuse("field name: %w", err)
	}
	s.pos += len(quoted)
	name, _ := strconv.Unquote(quoted)
	return name
}

// until consumes the input up to the next character in stop, and returns it trimmed.
func (s *typeScanner) until(stop string) string {
	rest := s.rest()
	if n := strings.IndexAny(rest, stop); n >= 0 {
		rest = rest[:n]
	}
	s.pos += len(rest)
	return strings.TrimSpace(rest)
}

// number consumes an integer parameter, such as a decimal's precision.
func (s *typeScanner) number() int32 {
	text := s.until(",)]")
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		s.refuse("%.40q is not a number", text)
	}
	return int32(n)
}

// lastNumber consumes an integer parameter and the closing bracket.
func (s *typeScanner) lastNumber(end string) int32 {
	n := s.number()
	s.want(end)
	return n
}
