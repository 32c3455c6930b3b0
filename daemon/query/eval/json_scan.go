package eval

import (
	"strconv"
	"strings"
	"unicode/utf16"
)

// jsonScanner validates a JSON document and finds the value at a path, in one pass and without building a tree. Like DuckDB, it
// extends RFC 8259 by trailing commas, NaN and Infinity, and rejects unpaired surrogates.
//
// An error moves the scanner to the end of the text, so that all loops end.
type jsonScanner struct {
	path    []jsonStep
	lastKey bool // of equal keys, the last counts instead of the first

	text     string
	at       int
	escaped  bool   // the last string has an escape sequence
	failedAt int    // -1: no error
	closers  []byte // of the open containers in skip; not recursive, because the depth is unlimited
}

// jsonStep selects an array element, or an object's member if index is byKey.
type jsonStep struct {
	key   string
	index int
}

const byKey = -1

// find returns the text of the value at the path, or "" if there is none. ok is false if the document is malformed.
func (s *jsonScanner) find(document string) (value string, ok bool) {
	s.text = document
	s.at = 0
	s.failedAt = -1
	value = s.descend(s.path)
	s.peek()
	if s.at < len(s.text) {
		s.fail()
	}
	return value, s.failedAt < 0
}

// descend reads a value, and returns its part at path.
func (s *jsonScanner) descend(path []jsonStep) (found string) {
	if len(path) == 0 {
		s.peek()
		start := s.at
		s.skip()
		return s.text[start:s.at]
	}

	closer := s.open()
	matched := false
	for i := 0; closer != 0; i++ {
		key, more := s.next(closer, i == 0)
		if !more {
			break
		}
		if s.selects(path[0], i, key) && (!matched || s.lastKey) {
			found = s.descend(path[1:])
			matched = true
		} else {
			s.skip()
		}
	}
	return found
}

// selects reports whether a step selects element i of a container. key is the string that was just read, or "" in an array.
func (s *jsonScanner) selects(step jsonStep, i int, key string) bool {
	switch {
	case key == "" || step.index != byKey:
		return key == "" && i == step.index
	case s.escaped:
		return unquoteJSON(key) == step.key
	}
	return key[1:len(key)-1] == step.key
}

// skip reads a value.
func (s *jsonScanner) skip() {
	for {
		closer := s.open()
		first := closer != 0
		if first {
			s.closers = append(s.closers, closer)
		}
		for ; len(s.closers) > 0; first = false {
			if _, more := s.next(s.closers[len(s.closers)-1], first); more {
				break
			}
			s.closers = s.closers[:len(s.closers)-1]
		}
		if len(s.closers) == 0 {
			return
		}
	}
}

// open reads an opening bracket and returns the closing one, or reads a scalar and returns 0.
func (s *jsonScanner) open() (closer byte) {
	switch s.peek() {
	case '{':
		s.at++
		return '}'
	case '[':
		s.at++
		return ']'
	case '"':
		s.quoted()
	case 't':
		s.word("true")
	case 'f':
		s.word("false")
	default:
		if !s.integer() {
			s.numberOrNull()
		}
	}
	return 0
}

// next reads up to the next value of a container, and returns its quoted key in an object. At the end it reads the closer.
func (s *jsonScanner) next(closer byte, first bool) (key string, more bool) {
	c := s.peek()
	if !first && c == ',' {
		s.at++
		c = s.peek()
	} else if !first && c != closer {
		s.fail()
		return "", false
	}

	if c == closer {
		s.at++
		return "", false
	}
	if closer == '}' {
		key = s.quoted()
		s.expect(':')
	}
	return key, s.failedAt < 0
}

// peek skips white space, and returns the next byte, or 0 at the end.
func (s *jsonScanner) peek() byte {
	for ; s.at < len(s.text); s.at++ {
		if c := s.text[s.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

func (s *jsonScanner) expect(c byte) {
	if s.peek() != c {
		s.fail()
		return
	}
	s.at++
}

func (s *jsonScanner) fail() {
	if s.failedAt < 0 {
		s.failedAt = s.at
	}
	s.at = len(s.text)
}

func (s *jsonScanner) word(word string) {
	if !strings.HasPrefix(s.text[s.at:], word) {
		s.fail()
		return
	}
	s.at += len(word)
}

// quoted reads a string, and returns it with its quotes.
func (s *jsonScanner) quoted() string {
	if s.peek() != '"' {
		s.fail()
		return ""
	}

	text := s.text
	start := s.at
	s.escaped = false
	for i := start + 1; i < len(text) && text[i] >= ' '; i++ {
		switch text[i] {
		case '"':
			s.at = i + 1
			return text[start:s.at]
		case '\\':
			_, size := jsonEscape(text[i:])
			if size == 0 {
				s.fail()
				return ""
			}
			i += size - 1
			s.escaped = true
		}
	}
	s.fail()
	return ""
}

// The letters of JSON's short escape sequences, and the characters that they stand for.
const (
	jsonEscapeLetters = `"\bfnrt/`
	jsonEscaped       = "\"\\\b\f\n\r\t/"
)

// jsonEscape decodes the escape sequence at the start of text. size is 0 if it is invalid.
func jsonEscape(text string) (r rune, size int) {
	const unitSize = len(`\u0000`)
	unit := func(text string) rune {
		if len(text) < unitSize || text[:2] != `\u` {
			return -1
		}
		code, err := strconv.ParseUint(text[2:unitSize], 16, 16)
		if err != nil {
			return -1
		}
		return rune(code)
	}

	r = unit(text)
	switch {
	case utf16.IsSurrogate(r):
		if pair := utf16.DecodeRune(r, unit(text[unitSize:])); pair > 0xFFFF {
			return pair, 2 * unitSize
		}
	case r >= 0:
		return r, unitSize
	case len(text) > 1 && strings.IndexByte(jsonEscapeLetters, text[1]) >= 0:
		return rune(jsonEscaped[strings.IndexByte(jsonEscapeLetters, text[1])]), 2
	}
	return 0, 0
}

// integer is the fast path for a positive integer. It reads nothing if another value comes next.
func (s *jsonScanner) integer() bool {
	text := s.text
	end := s.at
	for end < len(text) && text[end]-'0' <= 9 {
		end++
	}
	if end == s.at || end == len(text) || text[s.at] == '0' || text[end] == '.' || text[end]|0x20 == 'e' {
		return false
	}
	s.at = end
	return true
}

func (s *jsonScanner) numberOrNull() {
	if strings.HasPrefix(s.text[s.at:], "null") {
		s.at += len("null")
		return
	}

	s.adjacent('-', '-')
	switch {
	case s.adjacent('0', '0') || s.digits():
	case s.folded("infinity") || s.folded("inf") || s.folded("nan"):
		return
	default:
		s.fail()
	}

	if s.adjacent('.', '.') && !s.digits() {
		s.fail()
	}
	if s.adjacent('e', 'E') {
		s.adjacent('+', '-')
		if !s.digits() {
			s.fail()
		}
	}
}

// adjacent reads the next byte if it is a or b, without skipping white space.
func (s *jsonScanner) adjacent(a, b byte) bool {
	if s.at == len(s.text) || s.text[s.at] != a && s.text[s.at] != b {
		return false
	}
	s.at++
	return true
}

// digits reads decimal digits, and reports whether there were any.
func (s *jsonScanner) digits() bool {
	start := s.at
	for s.at < len(s.text) && s.text[s.at]-'0' <= 9 {
		s.at++
	}
	return s.at > start
}

// folded reads word if it comes next, in any case.
func (s *jsonScanner) folded(word string) bool {
	end := s.at + len(word)
	if end > len(s.text) || !strings.EqualFold(s.text[s.at:end], word) {
		return false
	}
	s.at = end
	return true
}
