package eval

import (
	"encoding/binary"
	"math"
	mathbits "math/bits"
	"strconv"
	"strings"
	"unicode/utf16"
)

// A JSON document is validated and searched in one pass, without building a tree. Like DuckDB, the grammar extends RFC
// 8259 by trailing commas, NaN and Infinity, and rejects unpaired surrogates.
//
// Each function takes a start offset, and returns the end offset of the scanned token or value.

// malformed is the offset after an error. It is beyond any text, so all further reads fail too.
const malformed = math.MaxInt / 2

// jsonPath selects a value in a document.
type jsonPath struct {
	steps   []jsonStep
	lastKey bool // of equal keys, the last counts instead of the first
}

// jsonStep selects an array element, or an object's member if index is byKey.
type jsonStep struct {
	key   string
	index int
}

const byKey = -1

// find returns the text of the value at the path, or "" if there is none. ok is false if the document is malformed.
func (p *jsonPath) find(document string) (value string, ok bool) {
	value, end := p.descend(document, 0, p.steps)
	_, end = jsonToken(document, end)
	return value, end == len(document)
}

// descend reads a value, and returns its part at the remaining steps.
func (p *jsonPath) descend(text string, at int, steps []jsonStep) (found string, end int) {
	c, at := jsonToken(text, at)
	if len(steps) == 0 || (c != '{' && c != '[') {
		end = skipJSON(text, at)
		if len(steps) == 0 && end != malformed {
			found = text[at:end]
		}
		return found, end
	}

	closer := closerOf(c)
	matched := false
	for i := 0; ; i++ {
		var key string
		var more bool
		key, at, more = jsonMember(text, at+1, closer)
		switch {
		case !more:
			return found, at
		case (!matched || p.lastKey) && steps[0].selects(i, key):
			found, at = p.descend(text, at, steps[1:])
			matched = true
		default:
			at = skipJSON(text, at)
		}

		c, at = jsonToken(text, at)
		if c != ',' {
			return found, expectJSON(text, at, closer)
		}
	}
}

// selects reports whether the step selects element i of a container. key is a quoted string, or "" in an array.
func (s *jsonStep) selects(i int, key string) bool {
	switch {
	case key == "" || s.index != byKey:
		return key == "" && i == s.index
	case len(key) < len(s.key)+2, key[1] != '\\' && s.key != "" && key[1] != s.key[0]:
		// it differs, even if it has escapes
		return false
	}
	return unquoteJSON(key) == s.key
}

// skipJSON reads a value.
func skipJSON(text string, at int) int {
	switch c, at := jsonToken(text, at); c {
	case '"':
		return skipJSONString(text, at)
	case '[':
		return skipJSONContainer(text, skipIntegerElements(text, at), ']')
	case '{':
		return skipJSONContainer(text, at, '}')
	default:
		return skipJSONScalar(text, at)
	}
}

// skipIntegerElements is the fast path for arrays of positive integers. From an opening bracket, it reads to the comma
// after the last such element. If they fill the array, it stops at the last digit, and the closing bracket follows as
// it would after a comma.
func skipIntegerElements(text string, at int) int {
	for end := at + 1; end < len(text) && text[end]-'1' <= 8; end++ {
		for end++; end < len(text) && text[end]-'0' <= 9; {
			end++
		}
		switch byteAt(text, end) {
		case ',':
			at = end
		case ']':
			return end - 1
		default:
			return at
		}
	}
	return at
}

// skipJSONContainer reads the rest of an array or object, from its opening bracket or a comma. It is not recursive,
// because the depth is unlimited.
func skipJSONContainer(text string, at int, closer byte) int {
	_, at, more := jsonMember(text, at+1, closer)
	if !more {
		return at
	}

	closers := append(make([]byte, 0, 16), closer) // of the open containers
	for {
		var c byte
		c, at = jsonToken(text, at)
		switch {
		case c == '{' || c == '[':
			closers = append(closers, closerOf(c))
			c = ',' // a member may follow
		case c == '"':
			at = skipJSONString(text, at)
		default:
			at = skipJSONScalar(text, at)
		}

		for more := false; !more; c = 0 {
			last := len(closers) - 1
			if last < 0 || at == malformed {
				return at
			}
			if c != ',' {
				c, at = jsonToken(text, at)
			}
			if c == ',' {
				_, at, more = jsonMember(text, at+1, closers[last])
			} else {
				at = expectJSON(text, at, closers[last])
			}
			if !more {
				closers = closers[:last]
			}
		}
	}
}

// jsonMember reads from after a bracket or comma up to the next value, and returns its quoted key in an object. If no
// value follows, it reads the closer.
func jsonMember(text string, at int, closer byte) (key string, end int, more bool) {
	c, at := jsonToken(text, at)
	switch {
	case c == closer:
		return "", at + 1, false
	case closer == ']':
		return "", at, true
	case c != '"':
		return "", malformed, false
	}

	end = skipJSONString(text, at)
	c, colon := jsonToken(text, end)
	if c != ':' {
		return "", malformed, false
	}
	return text[at:end], colon + 1, true
}

// jsonToken skips white space, and returns the next byte, or 0 at the end.
func jsonToken(text string, at int) (c byte, start int) {
	for ; uint(at) < uint(len(text)); at++ {
		if c := text[at]; c > ' ' || (c != ' ' && c != '\n' && c != '\t' && c != '\r') {
			return c, at
		}
	}
	return 0, at
}

func closerOf(bracket byte) byte { return bracket + ('}' - '{') }

// byteAt returns 0 beyond the end of the text.
func byteAt(text string, at int) byte {
	if at < len(text) {
		return text[at]
	}
	return 0
}

func expectJSON(text string, at int, c byte) int {
	if byteAt(text, at) != c {
		return malformed
	}
	return at + 1
}

func skipJSONString(text string, at int) int {
	for at++; at < len(text); {
		if at+8 <= len(text) {
			plain := plainJSONBytes(binary.LittleEndian.Uint64([]byte(text[at : at+8])))
			at += plain
			if plain == 8 {
				continue
			}
		}

		size := 1
		switch c := text[at]; {
		case c == '"':
			return at + 1
		case c == '\\':
			_, size = jsonEscape(text[at:])
		case c < ' ':
			size = 0
		}
		if size == 0 {
			break
		}
		at += size
	}
	return malformed
}

// plainJSONBytes counts the low bytes of a word that precede the first quote, backslash or control character. The tests
// for zero and small bytes are from Warren, Hacker's Delight, section 6-1.
func plainJSONBytes(word uint64) int {
	const each = 0x0101010101010101
	special := ((word ^ each*'"') - each) | ((word ^ each*'\\') - each) | (word - each*' ')
	return mathbits.TrailingZeros64(special&^word&(each*0x80)) / 8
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

// skipJSONScalar reads a number or a keyword.
func skipJSONScalar(text string, at int) int {
	switch c := byteAt(text, at); {
	case c == 't' && strings.HasPrefix(text[at:], "true"), c == 'n' && strings.HasPrefix(text[at:], "null"):
		return at + 4
	case c == 'f' && strings.HasPrefix(text[at:], "false"):
		return at + 5
	case c == '-':
		at++
	}

	switch c := byteAt(text, at); {
	case c > '9':
		return skipNonFinite(text, at)
	case c == '0':
		at++
	default:
		at = skipDigits(text, at)
	}

	if byteAt(text, at) == '.' {
		at = skipDigits(text, at+1)
	}
	if byteAt(text, at)|0x20 == 'e' {
		if sign := byteAt(text, at+1); sign == '+' || sign == '-' {
			at++
		}
		at = skipDigits(text, at+1)
	}
	return at
}

// skipDigits reads at least one digit.
func skipDigits(text string, at int) int {
	end := at
	for end < len(text) && text[end]-'0' <= 9 {
		end++
	}
	if end == at {
		return malformed
	}
	return end
}

func skipNonFinite(text string, at int) int {
	for _, word := range []string{"infinity", "inf", "nan"} {
		if end := at + len(word); end <= len(text) && strings.EqualFold(text[at:end], word) {
			return end
		}
	}
	return malformed
}
