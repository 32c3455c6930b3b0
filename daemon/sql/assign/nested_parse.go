package assign

import (
	"encoding/json"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// parseNested parses the outermost level of nested values. The result has the shape of type to, and its elements are
// text. It accepts DuckDB's formats, JSON, and PostgreSQL's arrays:
//
//	list    [1, NULL]        {1,NULL}
//	struct  {'a': 1, b: x}   (1, x)
//	map     {a=1, b=2}       {"a": 1}
func parseNested(texts *array.String, to arrow.DataType) (arrow.Array, error) {
	b := array.NewBuilder(mem, withTextElements(to))
	for i := range texts.Len() {
		if texts.IsNull(i) {
			b.AppendNull()
		} else if !appendNested(b, strings.TrimSpace(texts.Value(i))) {
			return nil, misfit(texts.Value(i), errSyntax, to)
		}
	}
	return b.NewArray(), nil
}

func withTextElements(t arrow.DataType) arrow.DataType {
	text := arrow.BinaryTypes.String
	switch t := t.(type) {
	case *arrow.MapType:
		return arrow.MapOf(text, text)
	case *arrow.StructType:
		fields := t.Fields()
		for i := range fields {
			fields[i].Type = text
		}
		return arrow.StructOf(fields...)
	}
	return arrow.ListOf(text)
}

// appendNested appends one nested value, and reports whether its text is valid.
func appendNested(b array.Builder, text string) bool {
	if len(text) < 2 {
		return false
	}
	brackets := text[:1] + text[len(text)-1:]
	items, ok := split(text[1:len(text)-1], ',')

	switch b := b.(type) {
	case *array.MapBuilder:
		return ok && brackets == "{}" && appendMap(b, items)
	case *array.StructBuilder:
		return ok && (brackets == "{}" || brackets == "()") && appendStruct(b, items, brackets == "{}")
	case *array.ListBuilder:
		b.Append(true)
		for _, item := range items {
			appendElement(b.ValueBuilder(), item)
		}
	}
	return ok && (brackets == "[]" || brackets == "{}")
}

func appendMap(b *array.MapBuilder, entries []string) bool {
	b.Append(true)
	for _, entry := range entries {
		key, value, ok := cutPair(entry, '=')
		if !ok {
			key, value, ok = cutPair(entry, ':')
		}
		if !ok || isNull(key) {
			return false
		}
		appendElement(b.KeyBuilder(), key)
		appendElement(b.ItemBuilder(), value)
	}
	return true
}

func appendStruct(b *array.StructBuilder, items []string, named bool) bool {
	values := map[int]string{}
	for at, item := range items {
		ok := len(items) == b.NumField()
		if named {
			var name string
			name, item, ok = cutPair(item, ':')
			at = fieldIndex(b.Type().(*arrow.StructType), unquoted(name))
		}
		if !ok || at < 0 {
			return false
		}
		values[at] = item
	}

	b.Append(true)
	for at := range b.NumField() {
		if value, ok := values[at]; ok {
			appendElement(b.FieldBuilder(at), value)
		} else {
			b.FieldBuilder(at).AppendNull()
		}
	}
	return true
}

func isNull(element string) bool { return strings.EqualFold(strings.TrimSpace(element), "null") }

func appendElement(b array.Builder, element string) {
	if isNull(element) {
		b.AppendNull()
		return
	}
	b.(*array.StringBuilder).Append(unquoted(element))
}

// unquoted returns an element without its spaces, quotes and backslash escapes.
func unquoted(element string) string {
	text := strings.TrimSpace(element)
	if text == "" || !isQuote(text[0]) || quoteEnd(text, 0) != len(text)-1 {
		return text
	}
	var decoded string
	if json.Unmarshal([]byte(text), &decoded) == nil {
		return decoded
	}

	var out []byte
	for i := 1; i < len(text)-1; i++ {
		if text[i] == '\\' {
			i++
		}
		out = append(out, text[i])
	}
	return string(out)
}

func isQuote(c byte) bool { return c == '\'' || c == '"' }

// quoteEnd returns the offset of the quote that closes the quote at text[start], or at least len(text).
func quoteEnd(text string, start int) int {
	i := start + 1
	for ; i < len(text) && text[i] != text[start]; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}

// cutPair cuts text at the first separator outside quotes and brackets.
func cutPair(text string, separator byte) (key, value string, ok bool) {
	parts, ok := split(text, separator)
	if !ok || len(parts) < 2 {
		return "", "", false
	}
	return parts[0], text[len(parts[0])+1:], true
}

// split splits text at each separator outside quotes and brackets, and reports whether these are balanced. Blank text
// has no parts.
func split(text string, separator byte) (parts []string, ok bool) {
	if strings.TrimSpace(text) == "" {
		return nil, true
	}

	start := 0
	depth := 0
	for i := 0; i < len(text) && depth >= 0; i++ {
		switch c := text[i]; {
		case isQuote(c) && (i == 0 || strings.IndexByte("[{(,:= \t\r\n", text[i-1]) >= 0):
			i = quoteEnd(text, i)
			if i >= len(text) {
				return nil, false
			}
		case c == '[' || c == '{' || c == '(':
			depth++
		case c == ']' || c == '}' || c == ')':
			depth--
		case c == separator && depth == 0:
			parts = append(parts, text[start:i])
			start = i + 1
		}
	}
	return append(parts, text[start:]), depth == 0
}
