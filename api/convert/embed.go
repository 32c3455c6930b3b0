package convert

import (
	"bytes"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// embedInJSON returns the stored values of a column that has become JSON. A text becomes a JSON string, whatever it
// contains.
func embedInJSON(mem memory.Allocator, a arrow.Array) arrow.Array {
	document := documentOf(a)
	var text []byte
	documents := toText(mem, a, func(i int) string {
		text = document(text[:0], i)
		return stringView(text)
	})
	return array.NewExtensionArrayWithStorage(schema.JSON, documents)
}

// documentOf is schema.JSONOf, but closer to the documents from which a type was inferred: timestamps follow RFC 3339,
// decimals lack the zeros that their scale has added, and null fields are omitted, because a struct has the keys of all
// rows.
func documentOf(a arrow.Array) schema.AppendText {
	switch a := a.(type) {
	case *array.Struct:
		return objectOf(a)
	case *array.List:
		return arrayOf(a)
	case *array.Decimal128:
		padded := schema.JSONOf(a)
		return func(dst []byte, i int) []byte {
			start := len(dst)
			dst = padded(dst, i)
			if bytes.IndexByte(dst[start:], '.') < 0 {
				return dst
			}
			return bytes.TrimSuffix(bytes.TrimRight(dst, "0"), []byte("."))
		}
	case *array.Timestamp:
		quoted := schema.JSONOf(a)
		return func(dst []byte, i int) []byte {
			start := len(dst)
			dst = quoted(dst, i)
			if at := bytes.IndexByte(dst[start:], ' '); at >= 0 {
				dst[start+at] = 'T'
			}
			return dst
		}
	}
	return schema.JSONOf(a)
}

func objectOf(a *array.Struct) schema.AppendText {
	keys := make([][]byte, a.NumField())
	values := make([]schema.AppendText, a.NumField())
	for f, field := range a.DataType().(*arrow.StructType).Fields() {
		keys[f] = append(schema.AppendJSONString(nil, field.Name), ':')
		values[f] = documentOf(a.Field(f))
	}
	return func(dst []byte, i int) []byte {
		dst = append(dst, '{')
		start := len(dst)
		for f, value := range values {
			if a.Field(f).IsNull(i) {
				continue
			}
			if len(dst) > start {
				dst = append(dst, ',')
			}
			dst = value(append(dst, keys[f]...), i)
		}
		return append(dst, '}')
	}
}

func arrayOf(a *array.List) schema.AppendText {
	element := documentOf(a.ListValues())
	return func(dst []byte, i int) []byte {
		dst = append(dst, '[')
		start, end := a.ValueOffsets(i)
		for at := int(start); at < int(end); at++ {
			if at > int(start) {
				dst = append(dst, ',')
			}
			if a.ListValues().IsNull(at) {
				dst = append(dst, "null"...)
			} else {
				dst = element(dst, at)
			}
		}
		return append(dst, ']')
	}
}
