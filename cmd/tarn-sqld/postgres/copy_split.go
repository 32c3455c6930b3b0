package postgres

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strconv"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/format/files/source/dialect"
)

// errMore means that a row continues past the buffered data.
var errMore = errors.New("unexpected end of data")

// split parses the first buffered COPY row into r.cells, and returns its length in bytes.
func (r *copyRows) split() (int, error) {
	r.cells = r.cells[:0]
	r.count = 0
	if len(r.rest) == 0 && r.ended {
		return 0, io.EOF
	}
	switch r.format.name {
	case "binary":
		return r.splitBinary()
	case "csv":
		return r.splitCSV()
	}
	return r.splitText()
}

// add appends a cell to the row. Surplus cells are only counted, because a row of delimiters would need 24 times its
// size.
func (r *copyRows) add(cell []byte) {
	r.count++
	if r.count <= len(r.fields) {
		r.cells = append(r.cells, cell)
	}
}

// splitSignature checks the header of the binary format, and returns its length.
func (r *copyRows) splitSignature() (int, error) {
	const flags = len(binarySignature)
	if len(r.rest) < flags+4 {
		return 0, errMore
	}
	if string(r.rest[:flags]) != binarySignature || binary.BigEndian.Uint16(r.rest[flags:]) != 0 {
		// the other 16 flags are not critical
		return 0, errors.New("COPY file signature not recognized")
	}
	_, rest, ok := value.CutCell(r.rest[flags+4:]) // the header extension
	if !ok {
		return 0, errMore
	}
	return len(r.rest) - len(rest), nil
}

func (r *copyRows) splitBinary() (int, error) {
	if len(r.rest) < 2 {
		return 0, errMore
	}
	count := int16(binary.BigEndian.Uint16(r.rest))
	if count == -1 {
		return 2, io.EOF
	}

	rest := r.rest[2:]
	for range count {
		cell, after, ok := value.CutCell(rest)
		if !ok {
			return 0, errMore
		}
		r.add(cell)
		rest = after
	}
	return len(r.rest) - len(rest), nil
}

// splitCSV follows PostgreSQL's rules: quotes may enclose any part of a value, and all other characters count, also
// spaces.
func (r *copyRows) splitCSV() (int, error) {
	f := r.format
	r.unquoted = r.unquoted[:0]
	start := 0 // of the current value in r.unquoted
	quoted := false
	hasQuotes := false
	for i := 0; i < len(r.rest); i++ {
		switch c, next := r.rest[i], r.rest[i+1:]; {
		case quoted && c == f.escape && len(next) > 0 && (next[0] == f.quote || next[0] == f.escape):
			i++
			r.unquoted = append(r.unquoted, next[0])
		case c == f.quote:
			quoted = !quoted
			hasQuotes = true
		case !quoted && c == '\r' && bytes.HasPrefix(next, []byte("\n")):
		case !quoted && (c == f.delimiter || c == '\n'):
			r.addCSV(r.unquoted[start:], hasQuotes)
			if c == '\n' {
				return i + 1, nil
			}
			start = len(r.unquoted)
			hasQuotes = false
		default:
			r.unquoted = append(r.unquoted, c)
		}
	}

	if quoted || !r.ended {
		return 0, errMore
	}
	r.addCSV(r.unquoted[start:], hasQuotes)
	return len(r.rest), nil
}

func (r *copyRows) addCSV(cell []byte, hasQuotes bool) {
	i := min(len(r.cells), len(r.fields)-1) // a row may have too many values
	if string(cell) == r.format.null && ((hasQuotes && r.forceNull[i]) || (!hasQuotes && !r.forceNotNull[i])) {
		cell = nil
	}
	r.add(cell)
}

func (r *copyRows) splitText() (int, error) {
	end := bytes.IndexByte(r.rest, '\n')
	switch {
	case end < 0 && !r.ended:
		return 0, errMore
	case end < 0:
		end = len(r.rest) - 1
	}

	line := dialect.TrimEOL(r.rest[:end+1])
	for {
		n := fieldEnd(line, r.format.delimiter)
		var cell []byte
		if string(line[:n]) != r.format.null {
			cell = unescape(line[:n])
		}
		r.add(cell)
		if n == len(line) {
			return end + 1, nil
		}
		line = line[n+1:]
	}
}

// fieldEnd returns the offset of the first unescaped delimiter.
func fieldEnd(line []byte, delimiter byte) int {
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '\\':
			i++
		case delimiter:
			return i
		}
	}
	return len(line)
}

var escapes = map[byte]byte{'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// unescape returns the value of a field in PostgreSQL's text format: \t, \x41 and \101 are characters, and any
// other character after a backslash is itself.
func unescape(field []byte) []byte {
	if bytes.IndexByte(field, '\\') < 0 {
		return field
	}
	value := make([]byte, 0, len(field))
	for i := 0; i < len(field); i++ {
		if field[i] != '\\' || i+1 == len(field) {
			value = append(value, field[i])
			continue
		}
		i++
		if c, ok := escapes[field[i]]; ok {
			value = append(value, c)
			continue
		}
		code, digits := numericEscape(field[i:])
		if digits == 0 {
			value = append(value, field[i])
			continue
		}
		value = append(value, code)
		i += digits - 1
	}
	return value
}

// numericEscape reads up to three octal digits, or an x with up to two hexadecimal ones. It returns how many
// characters it has read, or 0.
func numericEscape(text []byte) (code byte, length int) {
	prefix := 0
	base := 8
	most := 3
	if text[0] == 'x' {
		prefix = 1
		base = 16
		most = 2
	}
	for digits := min(most, len(text)-prefix); digits > 0; digits-- {
		v, err := strconv.ParseUint(string(text[prefix:prefix+digits]), base, 16)
		if err == nil {
			return byte(v), prefix + digits
		}
	}
	return 0, 0
}
