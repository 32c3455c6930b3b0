package convert

import (
	"encoding/hex"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
)

// spaces are the characters that the SQL dialects ignore around most values.
const spaces = " \t\n\v\f\r"

func isSpace(c byte) bool { return c == ' ' || ('\t' <= c && c <= '\r') }

func trimSpaces(text string) string {
	if text == "" || (!isSpace(text[0]) && !isSpace(text[len(text)-1])) {
		return text
	}
	return strings.Trim(text, spaces)
}

// isWord reports whether a text is an ASCII word, in any case.
func isWord(text, word string) bool { return len(text) == len(word) && strings.EqualFold(text, word) }

func parseString(text string) (Value, error) {
	return Text(text), unless(utf8.ValidString(text), errEncoding)
}

// booleans has the words for true and false, with the first dialect that accepts them. In a file, 1 and t may be a
// number and a letter.
var booleans = []struct {
	yes, no string
	from    Dialect
}{
	{"true", "false", File},
	{"t", "f", DuckDB}, {"1", "0", DuckDB}, {"yes", "no", DuckDB}, {"y", "n", DuckDB},
	{"on", "off", PostgreSQL}, {"on", "of", PostgreSQL},
	{"tr", "fa", PostgreSQL}, {"tru", "fal", PostgreSQL}, {"ye", "fals", PostgreSQL},
}

func (d Dialect) parseBool(text string) (Value, error) {
	if d == PostgreSQL {
		text = trimSpaces(text)
	}
	if text == "true" || text == "false" {
		return Bool(text == "true"), nil
	}
	for _, words := range booleans {
		isTrue := isWord(text, words.yes)
		if d >= words.from && (isTrue || isWord(text, words.no)) {
			return Bool(isTrue), nil
		}
	}
	return Value{}, ErrSyntax
}

// parseUUID accepts upper case digits, enclosing braces, and a hyphen after any group of four digits. DuckDB accepts
// hyphens anywhere.
func (d Dialect) parseUUID(text string) (Value, error) {
	if n := len(text); n >= 2 && text[0] == '{' && text[n-1] == '}' {
		text = text[1 : n-1]
	}
	var digits [32]byte
	n := 0
	for i := range len(text) {
		isBetweenGroups := n%4 == 0 && 0 < n && n < len(digits)
		if text[i] == '-' && (isBetweenGroups || d == DuckDB) {
			continue
		}
		if n == len(digits) {
			return Value{}, ErrSyntax
		}
		digits[n] = text[i]
		n++
	}
	id := make([]byte, len(digits)/2)
	_, err := hex.Decode(id, digits[:])
	return Text(stringView(id)), unless(err == nil, ErrSyntax)
}

func (d Dialect) binaryParser(to arrow.DataType) Parser {
	return func(text string) (Value, error) {
		decoded, err := d.parseBinary(text)
		if err != nil {
			return Value{}, ErrSyntax
		}
		return Text(stringView(decoded)), checkWidth(stringView(decoded), to)
	}
}

func checkWidth(value string, t arrow.DataType) error {
	fixed, isFixed := t.(arrow.FixedWidthDataType)
	return unless(!isFixed || len(value) == fixed.Bytes(), ErrSyntax)
}

// parseBinary reads a binary value. These are the letter a and a zero byte:
//
//	File         6100     \x6100     0x6100
//	DuckDB       a\x00
//	PostgreSQL   a\000    \x6100
func (d Dialect) parseBinary(text string) ([]byte, error) {
	switch prefix := text[:min(2, len(text))]; {
	case d == File && (isWord(prefix, `\x`) || isWord(prefix, "0x")):
		return hex.DecodeString(text[2:])
	case d == File:
		return hex.DecodeString(text)
	case d == PostgreSQL && prefix == `\x`:
		return hex.DecodeString(strings.Join(strings.Fields(text[2:]), ""))
	}

	decoded := make([]byte, 0, len(text))
	for text != "" {
		b, length, err := d.firstByte(text)
		if err != nil {
			return nil, err
		}
		decoded = append(decoded, b)
		text = text[length:]
	}
	return decoded, nil
}

// firstByte decodes the character or the escape sequence at the start of a binary value's text.
func (d Dialect) firstByte(text string) (b byte, length int, err error) {
	const escapeLength = len(`\x00`)
	var code uint64
	switch {
	case text[0] != '\\':
		return text[0], 1, unless(text[0] < utf8.RuneSelf || d == PostgreSQL, ErrSyntax)
	case d == PostgreSQL && strings.HasPrefix(text, `\\`):
		return '\\', 2, nil
	case len(text) < escapeLength || (d == DuckDB && text[1] != 'x'):
		err = ErrSyntax
	case d == PostgreSQL:
		code, err = strconv.ParseUint(text[1:escapeLength], 8, 8)
	default:
		code, err = strconv.ParseUint(text[2:escapeLength], 16, 8)
	}
	return byte(code), escapeLength, err
}
