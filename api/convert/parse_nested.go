package convert

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// parseNested parses the outermost level of nested values. The result has the shape of type to, and its elements are
// text. All dialects accept JSON, and the SQL dialects also DuckDB's formats and PostgreSQL's arrays:
//
//	list    [1, null]                             {1,NULL}
//	struct  {"a": 1}                              {'a': 1, b: x}   (1, x)
//	map     {"a": 1}   [{"key": 1, "value": 2}]   {a=1, b=2}
func (d Dialect) parseNested(mem memory.Allocator, texts *array.String, to arrow.DataType) (arrow.Array, error) {
	b := array.NewBuilder(mem, withTextElements(to))
	defer b.Release()
	for row := range texts.Len() {
		if texts.IsNull(row) {
			b.AppendNull()
			continue
		}
		text := strings.TrimSpace(texts.Value(row))
		p := nestedParser{dialect: d, isJSON: json.Valid(bytesView(text))}
		if !p.appendNested(b, text, to) {
			return nil, Misfit(texts.Value(row), to, ErrSyntax)
		}
	}
	return b.NewArray(), nil
}

// nestedParser parses one nested value. Its methods report whether their text is valid.
type nestedParser struct {
	dialect Dialect
	isJSON  bool // the whole value is a JSON document
}

func (p nestedParser) appendNested(b array.Builder, text string, to arrow.DataType) bool {
	switch {
	case len(text) < 2 || (p.dialect == File && !p.isJSON):
		return false
	case text == "null":
		b.AppendNull()
		return true
	case to.ID() == arrow.LIST && text[0] == '{':
		isObject := p.isJSON && strings.Contains(text, ":")
		return p.dialect != File && !isObject && appendArray(b.(*array.ListBuilder), text, to.(*arrow.ListType).Elem())
	}

	switch to := to.(type) {
	case *arrow.MapType:
		return p.appendMap(b.(*array.MapBuilder), text, to)
	case *arrow.StructType:
		values, ok := splitStruct(text, to)
		b.(*array.StructBuilder).Append(true)
		for i, value := range values {
			p.appendElement(b.(*array.StructBuilder).FieldBuilder(i), value, to.Field(i).Type)
		}
		return ok
	}
	items, ok := splitInside(text, "[]")
	list := b.(*array.ListBuilder)
	list.Append(true)
	for _, item := range items {
		p.appendElement(list.ValueBuilder(), item, to.(arrow.ListLikeType).Elem())
	}
	return ok
}

// appendArray appends a PostgreSQL array.
func appendArray(b *array.ListBuilder, text string, of arrow.DataType) bool {
	elements, ok := SplitArray(text, ',')
	b.Append(true)
	texts := b.ValueBuilder().(*array.StringBuilder)
	for _, element := range elements {
		switch {
		case element.IsArray && !arrow.IsNested(of.ID()):
			return false
		case element.IsNull:
			texts.AppendNull()
		default:
			texts.Append(element.Text)
		}
	}
	return ok
}

func (p nestedParser) appendMap(b *array.MapBuilder, text string, to *arrow.MapType) bool {
	entries, isList := splitInside(text, "[]")
	ok := isList
	if !isList {
		entries, ok = splitInside(text, "{}")
	}

	b.Append(true)
	for _, entry := range entries {
		key, value, ok := cutEntry(entry, isList, to)
		if !ok || isNull(key) {
			return false
		}
		p.appendElement(b.KeyBuilder(), key, to.KeyType())
		p.appendElement(b.ItemBuilder(), value, to.ItemType())
	}
	return ok
}

// cutEntry returns the key and the value of a map's entry, which is a struct or a pair.
func cutEntry(entry string, isStruct bool, t *arrow.MapType) (key, value string, ok bool) {
	if isStruct {
		fields, ok := splitStruct(strings.TrimSpace(entry), t.Elem().(*arrow.StructType))
		if !ok {
			return "", "", false
		}
		return fields[0], fields[1], true
	}
	if key, value, ok := cutPair(entry, '='); ok {
		return key, value, true
	}
	return cutPair(entry, ':')
}

// splitStruct returns the text of each field of a struct. A missing field is null.
func splitStruct(text string, t *arrow.StructType) (values []string, ok bool) {
	if items, isRow := splitInside(text, "()"); isRow && len(items) == t.NumFields() {
		return items, true
	}

	items, ok := splitInside(text, "{}")
	values = slices.Repeat([]string{"null"}, t.NumFields())
	for _, item := range items {
		name, value, ok := cutPair(item, ':')
		at := fieldIndex(t, unquoted(name))
		if !ok || at < 0 || !isNull(values[at]) {
			return nil, false
		}
		values[at] = value
	}
	return values, ok
}

// splitInside returns the items between a pair of brackets.
func splitInside(text, brackets string) (items []string, ok bool) {
	if len(text) < 2 || text[0] != brackets[0] || text[len(text)-1] != brackets[1] {
		return nil, false
	}
	return split(text[1:len(text)-1], ',')
}

func isNull(element string) bool { return isWord(strings.TrimSpace(element), "null") }

// appendElement appends the text that the parser of type t reads for an element.
func (p nestedParser) appendElement(b array.Builder, element string, t arrow.DataType) {
	texts := b.(*array.StringBuilder)
	switch {
	case isNull(element):
		texts.AppendNull()
	case p.isJSON && schema.IsJSON(t):
		texts.Append(strings.TrimSpace(element))
	case p.isJSON && p.dialect == PostgreSQL:
		texts.Append(fromExported(unquoted(element), t))
	default:
		texts.Append(unquoted(element))
	}
}

// fromExported translates an element from the dialect File to PostgreSQL. The port sends the types that PostgreSQL
// lacks as the JSON of an export, and must read that again.
func fromExported(text string, t arrow.DataType) string {
	switch {
	case isBinary(t):
		return `\x` + strings.TrimPrefix(text, `\x`)
	case isCalendar(t):
		v, err := Load.Parser(t)(text)
		isBeforeYearOne := strings.HasPrefix(text, "-") || strings.HasPrefix(text, "0000")
		if err == nil && (isBeforeYearOne || timeTypeOf(t).isInfinite(v.Int())) {
			return Printer(t, time.UTC)(v)
		}
	}
	return text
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

// unquoted returns an element without its spaces, quotes and backslash escapes.
func unquoted(element string) string {
	text := strings.TrimSpace(element)
	if text == "" || !isQuote(text[0]) || quoteEnd(text, 0) != len(text)-1 {
		return text
	}
	if !strings.Contains(text, `\`) {
		return text[1 : len(text)-1]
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
