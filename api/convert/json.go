package convert

import (
	"bytes"
	"encoding/json"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// toJSON converts values to JSON documents. A text must be a document already.
func (r Rules) toJSON(mem memory.Allocator, a arrow.Array) (arrow.Array, error) {
	if a.DataType().ID() != arrow.STRING {
		a = toText(mem, a, r.jsonFormatter(a))
	}
	documents := array.NewExtensionArrayWithStorage(schema.JSON, a)
	return documents, schema.CheckValues(documents)
}

// jsonFormatter formats values, including nulls, as DuckDB casts them to JSON.
func (r Rules) jsonFormatter(a arrow.Array) formatter {
	format := r.formatterOf(a)
	switch t := a.DataType(); {
	case arrow.IsNested(t.ID()):
		format = r.nestedJSON(a)
	case !IsNumber(t) && t.ID() != arrow.BOOL && !schema.IsJSON(t):
		text := format
		format = func(i int) string { return jsonString(text(i)) }
	case t.ID() == arrow.DECIMAL128:
		digits := schema.TextOf(a)
		format = func(i int) string { return string(digits(nil, i)) }
	}

	return func(i int) string {
		if a.IsNull(i) {
			return "null"
		}
		return format(i)
	}
}

func (r Rules) nestedJSON(a arrow.Array) formatter {
	return nestedFormatter(a, nestedStyle{
		comma: ",", colon: ":", equals: ":", name: jsonString,
		element: r.jsonFormatter,
		key: func(a arrow.Array) formatter {
			text := r.formatterOf(a)
			return func(i int) string { return jsonString(text(i)) }
		},
	})
}

func jsonString(text string) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(text) // a string is always valid
	return string(bytes.TrimSpace(b.Bytes()))
}

// fromJSON returns documents as text for a column of another type: a string without its quotes, and null as a null.
func fromJSON(mem memory.Allocator, a arrow.Array) arrow.Array {
	documents := schema.Storage(a).(*array.String)
	b := array.NewStringBuilder(mem)
	for i := range a.Len() {
		if a.IsNull(i) || isNull(documents.Value(i)) {
			b.AppendNull()
		} else {
			b.Append(unquoted(documents.Value(i)))
		}
	}
	return b.NewArray()
}
