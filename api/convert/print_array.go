package convert

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

func toText(mem memory.Allocator, a arrow.Array, format formatter) arrow.Array {
	b := array.NewStringBuilder(mem)
	defer b.Release()
	b.Reserve(a.Len())
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
		} else {
			b.Append(format(i))
		}
	}
	return b.NewArray()
}

// formatter returns the text of the non-null value i: as it is exported in the dialect File, and otherwise, also in a
// replay, as DuckDB casts it to VARCHAR.
type formatter func(i int) string

func (r Rules) formatterOf(a arrow.Array) formatter {
	t := a.DataType()
	if arrow.IsNested(t.ID()) {
		return nestedFormatter(a, nestedStyle{
			comma:   ", ",
			colon:   ": ",
			equals:  "=",
			name:    quoted,
			key:     r.elementFormatter,
			element: r.elementFormatter,
		})
	}

	read := ReaderOf(a)
	if (r.Dialect == File && !r.isReplay) || read == nil {
		text := schema.TextOf(a)
		var room []byte
		return func(i int) string {
			room = text(room[:0], i)
			return string(room)
		}
	}
	format := Printer(t, r.zone())
	return func(i int) string { return format(read(i)) }
}

// nestedStyle is a text format for nested values.
type nestedStyle struct {
	comma, colon, equals string // after an element, a field name, and a map key
	name                 func(field string) string
	key, element         func(arrow.Array) formatter
}

func nestedFormatter(a arrow.Array, style nestedStyle) formatter {
	if s, ok := a.(*array.Struct); ok {
		fields := make([]formatter, s.NumField())
		for k := range fields {
			name := style.name(s.DataType().(*arrow.StructType).Field(k).Name)
			value := style.element(s.Field(k))
			fields[k] = func(i int) string { return name + style.colon + value(i) }
		}
		return func(i int) string {
			return "{" + style.join(0, int64(len(fields)), func(k int) string { return fields[k](i) }) + "}"
		}
	}

	if m, ok := a.(*array.Map); ok {
		key := style.key(m.Keys())
		value := style.element(m.Items())
		return func(i int) string {
			start, end := m.ValueOffsets(i)
			return "{" + style.join(start, end, func(k int) string { return key(k) + style.equals + value(k) }) + "}"
		}
	}

	list := a.(array.ListLike)
	element := style.element(list.ListValues())
	return func(i int) string {
		start, end := list.ValueOffsets(i)
		return "[" + style.join(start, end, element) + "]"
	}
}

func (s nestedStyle) join(start, end int64, format formatter) string {
	texts := make([]string, end-start)
	for k := range texts {
		texts[k] = format(int(start) + k)
	}
	return strings.Join(texts, s.comma)
}

// elementFormatter formats the elements of a nested value, including nulls. Ambiguous text is quoted.
func (r Rules) elementFormatter(a arrow.Array) formatter {
	format := r.formatterOf(a)
	return func(i int) string {
		if a.IsNull(i) {
			return "NULL"
		}
		text := format(i)
		isPlain := text != "" && text == strings.TrimSpace(text) && !strings.EqualFold(text, "null") &&
			!strings.ContainsAny(text, `"'(),:=[]{}\`)
		if isPlain || arrow.IsNested(a.DataType().ID()) {
			return text
		}
		return quoted(text)
	}
}

var escapes = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

func quoted(text string) string { return "'" + escapes.Replace(text) + "'" }
