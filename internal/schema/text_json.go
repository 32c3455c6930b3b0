package schema

import (
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// CellOf returns a formatter for table and CSV cells: TextOf for scalars, and JSON for nested values.
func CellOf(a arrow.Array) AppendText {
	if text := TextOf(a); text != nil {
		return text
	}
	return JSONOf(a)
}

// JSONOf returns a JSON formatter for the values of a, which must have a result type. Numbers, including decimals, keep
// all digits. NaN and infinities become the strings "NaN", "inf" and "-inf". Temporal values become strings, and binary
// values hexadecimal strings. JSON documents are embedded, on one line.
func JSONOf(a arrow.Array) AppendText { return drainedJSON(a, func(dst []byte) []byte { return dst }) }

// drain is called with the text so far after each element of a list or map. It may consume the text, and returns the
// rest.
type drain func(dst []byte) []byte

// drainedJSON is JSONOf for a caller that need not keep the text of a whole value.
func drainedJSON(a arrow.Array, d drain) AppendText {
	if IsJSON(a.DataType()) {
		return oneLine(TextOf(a))
	}

	switch a := a.(type) {
	case *array.Boolean, *array.Int8, *array.Int16, *array.Int32, *array.Int64,
		*array.Uint8, *array.Uint16, *array.Uint32, *array.Uint64, *array.Decimal64, *array.Decimal128,
		*array.Decimal256:
		return TextOf(a)
	case *array.Float16, *array.Float32, *array.Float64:
		return jsonFloat(TextOf(a))
	case *array.String:
		return func(dst []byte, i int) []byte { return AppendJSONString(dst, a.Value(i)) }
	case *array.Struct:
		return jsonStruct(a, d)
	case *array.Map: // must precede the list case, because a map is also a list
		return jsonMap(a, d)
	case *array.List:
		return jsonList(a, d)
	}
	text := TextOf(a)
	return func(dst []byte, i int) []byte { return append(text(append(dst, '"'), i), '"') }
}

// oneLine wraps a formatter of valid JSON so that it writes spaces for line breaks, which can only be white space.
func oneLine(document AppendText) AppendText {
	return func(dst []byte, i int) []byte {
		start := len(dst)
		dst = document(dst, i)
		for at, c := range dst[start:] {
			if c == '\n' || c == '\r' {
				dst[start+at] = ' '
			}
		}
		return dst
	}
}

// orNull wraps a JSON formatter so that it writes null for the array's null rows.
func orNull(a arrow.Array, c AppendText) AppendText {
	if a.NullN() == 0 {
		return c
	}
	return func(dst []byte, i int) []byte {
		if a.IsNull(i) {
			return append(dst, "null"...)
		}
		return c(dst, i)
	}
}

func jsonFloat(text AppendText) AppendText {
	return func(dst []byte, i int) []byte {
		start := len(dst)
		dst = text(dst, i)
		if c := dst[len(dst)-1]; c == 'N' || c == 'f' {
			dst = append(dst, 0, 0)
			copy(dst[start+1:], dst[start:])
			dst[start] = '"'
			dst[len(dst)-1] = '"'
		}
		return dst
	}
}

func jsonStruct(a *array.Struct, d drain) AppendText {
	t := a.DataType().(*arrow.StructType)
	fields := make([]AppendText, a.NumField())
	names := make([][]byte, a.NumField())
	for f := range fields {
		fields[f] = orNull(a.Field(f), drainedJSON(a.Field(f), d))
		names[f] = append(AppendJSONString(nil, t.Field(f).Name), ':')
	}
	return func(dst []byte, i int) []byte {
		dst = append(dst, '{')
		for f, c := range fields {
			if f > 0 {
				dst = append(dst, ',')
			}
			dst = c(append(dst, names[f]...), i)
		}
		return append(dst, '}')
	}
}

func jsonList(a *array.List, d drain) AppendText {
	elem := orNull(a.ListValues(), drainedJSON(a.ListValues(), d))
	return func(dst []byte, i int) []byte {
		start, end := a.ValueOffsets(i)
		dst = append(dst, '[')
		for at := start; at < end; at++ {
			if at > start {
				dst = append(dst, ',')
			}
			dst = d(elem(dst, int(at)))
		}
		return append(dst, ']')
	}
}

// jsonMap writes a map with unique string keys as an object, and any other as an array of {"key": …, "value":
// …}.
func jsonMap(a *array.Map, d drain) AppendText {
	key := drainedJSON(a.Keys(), d)
	item := orNull(a.Items(), drainedJSON(a.Items(), d))
	keys, isText := a.Keys().(*array.String)
	entries := func(dst []byte, i int, first, second, last string) []byte {
		start, end := a.ValueOffsets(i)
		for at := start; at < end; at++ {
			if at > start {
				dst = append(dst, ',')
			}
			dst = key(append(dst, first...), int(at))
			dst = item(append(dst, second...), int(at))
			dst = d(append(dst, last...))
		}
		return dst
	}
	return func(dst []byte, i int) []byte {
		if isText && distinct(keys, a, i) {
			return append(entries(append(dst, '{'), i, "", ":", ""), '}')
		}
		return append(entries(append(dst, '['), i, `{"key":`, `,"value":`, "}"), ']')
	}
}

func distinct(keys *array.String, a *array.Map, i int) bool {
	start, end := a.ValueOffsets(i)
	seen := make(map[string]bool, end-start)
	for at := start; at < end; at++ {
		k := keys.Value(int(at))
		if seen[k] {
			return false
		}
		seen[k] = true
	}
	return true
}

const hexDigits = "0123456789abcdef"

// AppendJSONString escapes only the characters for which RFC 8259 requires it. Invalid UTF-8 becomes U+FFFD.
func AppendJSONString(dst []byte, s string) []byte {
	plain := plainPrefix(s)
	dst = append(append(dst, '"'), s[:plain]...)
	for i := plain; i < len(s); {
		c := s[i]
		if c < utf8.RuneSelf {
			dst = appendJSONByte(dst, c)
			i++
			continue
		}
		r, n := utf8.DecodeRuneInString(s[i:])
		dst = utf8.AppendRune(dst, r)
		i += n
	}
	return append(dst, '"')
}

func appendJSONByte(dst []byte, c byte) []byte {
	switch {
	case c == '"' || c == '\\':
		return append(dst, '\\', c)
	case c == '\n':
		return append(dst, `\n`...)
	case c == '\r':
		return append(dst, `\r`...)
	case c == '\t':
		return append(dst, `\t`...)
	case c < ' ':
		return append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
	}
	return append(dst, c)
}
