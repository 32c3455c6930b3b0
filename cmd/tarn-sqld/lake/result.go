package lake

import (
	"math/big"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal256"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// schemaOf returns a result's schema. Duplicate names are numbered as in the node's engine, except for an extension:
// drivers read system catalogs by the names that PostgreSQL returns.
func (e *Engine) schemaOf(columns []duck.Column) *arrow.Schema {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.Name
	}
	if e.extra == nil {
		names = schema.UniqueNames(names)
	}

	fields := make([]arrow.Field, len(columns))
	for i, c := range columns {
		fields[i] = arrow.Field{Name: names[i], Type: c.Type, Nullable: true}
	}
	return arrow.NewSchema(fields, nil)
}

// withCasts rewrites a statement to cast to text the columns that DuckDB's Arrow export would alter:
//
//	SELECT c0, CAST(c1 AS VARCHAR) FROM (SELECT …) AS t(c0, c1)
//
// It returns "" if no column needs a cast.
func withCasts(text string, columns []duck.Column) string {
	var names, items []string
	changed := false
	for i, c := range columns {
		name := columnName(i)
		names = append(names, name)
		if c.Cast != "" {
			changed = true
			name = "CAST(" + name + " AS " + c.Cast + ")"
		}
		items = append(items, name)
	}
	if !changed {
		return ""
	}
	return "SELECT " + strings.Join(items, ", ") + " FROM (" + text + ") AS t(" + strings.Join(names, ", ") + ")"
}

// resultValues converts a DuckDB result column to its result type; see duck.Column. The caller must release the array.
func resultValues(a arrow.Array, want arrow.DataType) (arrow.Array, error) {
	plain, err := schema.ResultValues(memory.DefaultAllocator, a)
	if err != nil {
		return nil, err
	}
	defer plain.Release()
	return parsed(plain, want)
}

// parsed converts a to type want by parsing the values that DuckDB sent as text.
func parsed(a arrow.Array, want arrow.DataType) (arrow.Array, error) {
	if arrow.TypeEqual(a.DataType(), want) {
		a.Retain()
		return a, nil
	}
	if schema.IsJSON(want) {
		return schema.Convert(memory.DefaultAllocator, a, want)
	}
	if texts, ok := a.(*array.String); ok {
		return parseTexts(texts, want)
	}

	data := a.Data()
	children := make([]arrow.ArrayData, len(data.Children()))
	for i, c := range data.Children() {
		child := array.MakeFromData(c)
		defer child.Release()
		values, err := parsed(child, want.(arrow.NestedType).Fields()[i].Type)
		if err != nil {
			return nil, err
		}
		defer values.Release()
		children[i] = values.Data()
	}
	out := array.NewData(want, data.Len(), data.Buffers(), children, data.NullN(), data.Offset())
	defer out.Release()
	return array.MakeFromData(out), nil
}

func parseTexts(texts *array.String, want arrow.DataType) (arrow.Array, error) {
	b := array.NewBuilder(memory.DefaultAllocator, want)
	defer b.Release()
	b.Reserve(texts.Len())
	for i := range texts.Len() {
		if texts.IsNull(i) {
			b.AppendNull()
			continue
		}
		if !appendParsed(b, texts.Value(i)) {
			return nil, fault.Errorf(fault.Unsupported, "%s does not fit the type %s",
				texts.Value(i), schema.TypeText(want)).
				WithHint("get it as text: CAST(… AS VARCHAR)")
		}
	}
	return b.NewArray(), nil
}

// appendParsed parses and appends a value from DuckDB's text form. It reports whether the value fits the type.
func appendParsed(b array.Builder, text string) bool {
	switch b := b.(type) {
	case *array.MonthDayNanoIntervalBuilder:
		v, ok := schema.ParseInterval(text)
		b.Append(v)
		return ok
	case *array.Decimal256Builder:
		v, ok := new(big.Int).SetString(text, 10)
		if ok {
			b.Append(decimal256.FromBigInt(v))
		}
		return ok
	case *array.ExtensionBuilder:
		id, ok := schema.ParseUUID([]byte(text))
		b.StorageBuilder().(*array.FixedSizeBinaryBuilder).Append(id[:])
		return ok
	}
	return false
}
