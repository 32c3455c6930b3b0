package lake

import (
	"math/big"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal256"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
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
func withCasts(st syntax.Stmt, columns []duck.Column) (string, error) {
	query, ok := st.(*syntax.Query)
	if !ok {
		return "", duck.ErrOnlyReads
	}

	var names []string
	body := &syntax.Select{}
	for i, c := range columns {
		names = append(names, columnName(i))
		item := syntax.NewItem(syntax.NewColumn(columnName(i)), "")
		if needsCast(c) {
			to, err := syntax.ParseType(c.Cast)
			if err != nil {
				return "", err
			}
			item.X = syntax.NewCast(item.X, to)
		}
		body.Items = append(body.Items, item)
	}
	body.From = []syntax.FromItem{&syntax.DerivedTable{Query: query, Alias: syntax.NewAlias("t", names...)}}
	return syntax.Format(body), nil
}

func needsCast(c duck.Column) bool { return c.Cast != "" }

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
		return convert.Widen(memory.DefaultAllocator, a, want)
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
	add := textAppender(b)
	for i := range texts.Len() {
		if texts.IsNull(i) {
			b.AppendNull()
			continue
		}
		if add([]byte(texts.Value(i))) != nil {
			return nil, fault.Errorf(fault.Unsupported, "%s does not fit the type %s",
				texts.Value(i), schema.TypeText(want)).
				WithHint("get it as text: CAST(… AS VARCHAR)")
		}
	}
	return b.NewArray(), nil
}

// textAppender returns a function that parses DuckDB's text of a value, and appends the value to b.
func textAppender(b array.Builder) func(text []byte) error {
	wide, isWide := b.(*array.Decimal256Builder) // only results have this type
	if !isWide {
		return convert.Rules{Mode: convert.Exact, Dialect: convert.DuckDB}.Appender(b)
	}
	return func(text []byte) error {
		v, ok := new(big.Int).SetString(string(text), 10)
		if !ok {
			return convert.ErrSyntax
		}
		wide.Append(decimal256.FromBigInt(v))
		return nil
	}
}
