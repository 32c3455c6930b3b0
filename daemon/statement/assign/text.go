package assign

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/schema"
)

func toText(a arrow.Array, format formatter) arrow.Array {
	b := array.NewStringBuilder(mem)
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
		} else {
			b.Append(format(i))
		}
	}
	return b.NewArray()
}

// formatter returns the non-null value i as DuckDB casts it to VARCHAR.
type formatter func(i int) string

func formatterOf(a arrow.Array, zone *time.Location) formatter {
	t := a.DataType()
	if arrow.IsNested(t.ID()) {
		element := func(a arrow.Array) formatter { return elementFormatter(a, zone) }
		return nestedFormatter(a, nestedStyle{comma: ", ", colon: ": ", equals: "=", name: quoted, key: element, element: element})
	}

	x := eval.VecOf(a)
	text := schema.TextOf(a)
	switch d, isDecimal := t.(*arrow.Decimal128Type); {
	case isDecimal && d.Precision == d.Scale:
		return func(i int) string { return strings.Replace(string(text(nil, i)), "0.", ".", 1) }
	case arrow.IsFloating(t.ID()):
		return func(i int) string { return floatText(x.Floats[i], t) }
	case isTemporal(t):
		return func(i int) string { return momentOf(x.Ints[i], t).text(t, zone) }
	case isBytes(t) && !schema.IsUUID(t):
		return func(i int) string { return blobText(x.Strs[i]) }
	}
	return func(i int) string { return string(text(nil, i)) }
}

// floatText returns the shortest text that parses as f, with a decimal point or an exponent.
func floatText(f float64, t arrow.DataType) string {
	bits := max(32, t.(arrow.FixedWidthDataType).BitWidth())
	if math.IsNaN(f) || f != 0 && (math.Abs(f) < 1e-4 || math.Abs(f) >= 1e16) {
		return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'e', -1, bits), "+"))
	}
	text := strconv.FormatFloat(f, 'f', -1, bits)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// text formats m, a value of type t.
func (m moment) text(t arrow.DataType, zone *time.Location) string {
	switch {
	case m.infinity > 0:
		return "infinity"
	case m.infinity < 0:
		return "-infinity"
	case !isCalendar(t):
		return string(schema.AppendHours(nil, m.seconds*billion+m.nanos))
	}

	at := time.Unix(m.local(zone).seconds, m.nanos).UTC()
	text := fmt.Sprintf("%04d-%s", at.Year(), at.Format("01-02"))
	if at.Year() < 1 {
		text = fmt.Sprintf("%04d-%s (BC)", 1-at.Year(), at.Format("01-02"))
	}
	if t.ID() == arrow.TIMESTAMP {
		text += at.Format(" 15:04:05.999999999")
	}
	if m.zoned {
		text += strings.TrimSuffix(time.Unix(m.seconds, 0).In(zone).Format("-07:00"), ":00")
	}
	return text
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
func elementFormatter(a arrow.Array, zone *time.Location) formatter {
	format := formatterOf(a, zone)
	return func(i int) string {
		if a.IsNull(i) {
			return "NULL"
		}
		text := format(i)
		isPlain := text != "" && text == strings.TrimSpace(text) && !strings.EqualFold(text, "null") && !strings.ContainsAny(text, `"'(),:=[]{}\`)
		if isPlain || arrow.IsNested(a.DataType().ID()) {
			return text
		}
		return quoted(text)
	}
}

var escapes = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

func quoted(text string) string { return "'" + escapes.Replace(text) + "'" }
