package source

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/format/files/transcode"
	"github.com/tarnlake/tarn/internal/schema"
)

// A JSON value has a declared type if it stands for a value of Avro or another format with a schema. It is then
// converted like a column of that type in a file: the bytes "6869" become the string hi, and the double 0.1 is not a
// decimal.

// isPlain reports whether only a value itself tells its type: in plain JSON, and in a union of Avro.
func isPlain(declared arrow.DataType) bool {
	return declared == nil || declared == arrow.DataType(schema.JSON)
}

// withDeclaredRules wraps the appender of a declared type in the valueRules that concern a change of kind.
func withDeclaredRules(b array.Builder, declared arrow.DataType, add jsonAppender) jsonAppender {
	t := b.Type()
	if schema.IsJSON(t) || schema.IsJSON(declared) || kindOf(t) == kindOf(declared) {
		return add
	}
	addEpoch := newEpochAppender(b)
	mayBeEpoch := addEpoch != nil && convert.IsNumber(declared)
	return func(v *jsonValue, i int32) error {
		switch n := v.nodes[i]; {
		case mayBeEpoch && isEpoch(n.text, v.rules.epochUnit):
			return addEpoch(n.text, v.rules.epochUnit)
		case v.rules.keepsKinds:
			b.AppendNull()
			return misfitNode(n, t)
		}
		return add(v, i)
	}
}

// castsByText reports whether parsing the JSON form of a declared type as type to has the result of the cast. For
// nested types it considers only the outermost level.
func castsByText(from, to arrow.DataType) bool {
	_, fromClass, _ := unitOf(from)
	_, toClass, _ := unitOf(to)
	switch {
	case from == transcode.AnyDecimal:
		return convert.IsNumber(to) || to.ID() == arrow.STRING || schema.IsJSON(to)
	case from == transcode.QuotedJSON, from.ID() == arrow.STRING:
		return to.ID() != arrow.BINARY && !schema.IsJSON(to) && !isNestedType(to)
	case schema.IsJSON(from), schema.IsJSON(to), from.ID() == arrow.NULL:
		return true
	case isNestedType(from):
		return from.ID() == to.ID() || to.ID() == arrow.STRING
	case arrow.IsInteger(from.ID()):
		return arrow.IsInteger(to.ID()) || to.ID() == arrow.DECIMAL128
	case from.ID() == arrow.DECIMAL128:
		return to.ID() == arrow.DECIMAL128 || arrow.IsFloating(to.ID())
	case fromClass != "":
		return fromClass == toClass
	}
	return arrow.TypeEqual(from, to)
}

// declaredChild returns the declared type of a struct's field, a list's "item", or a map's "key" or "value". It returns
// nil if there is none.
func declaredChild(declared arrow.DataType, name string) arrow.DataType {
	switch t := declared.(type) {
	case *arrow.MapType:
		return declaredChild(t.Elem(), name)
	case *arrow.ListType:
		return t.Elem()
	case *arrow.StructType:
		f, _ := t.FieldByName(name)
		return f.Type
	}
	return nil
}

// castAppender returns an appender that casts each value from its declared type, as an array of one value.
func castAppender(b array.Builder, from arrow.DataType) jsonAppender {
	mayEmbed := from != transcode.QuotedJSON && schema.IsJSON(b.Type())
	if from == transcode.QuotedJSON {
		from = arrow.BinaryTypes.String
	}
	if from.ID() == arrow.STRING && b.Type().ID() != arrow.BINARY {
		add := newTextAppender(b, nil)
		return func(v *jsonValue, i int32) error {
			if mayEmbed && v.rules.isInferred {
				return add(v.nodes[i].raw)
			}
			return add(v.nodes[i].text)
		}
	}

	cast := valueCaster(from, b.Type())
	add := newJSONAppender(b, nil, nil)
	var result jsonValue
	return func(v *jsonValue, i int32) error {
		a, err := cast(v, i)
		if err != nil {
			b.AppendNull()
			return err
		}
		text := schema.JSONOf(a)(nil, 0)
		if _, err := result.parse(text, true); err != nil {
			b.AppendNull()
			return err
		}
		return add(&result, 0)
	}
}

// valueCaster returns a function that reads a JSON value as type from, and casts it to an array of type to.
func valueCaster(from, to arrow.DataType) func(*jsonValue, int32) (arrow.Array, error) {
	cast := newArrayCaster(from, to)
	if cast == nil {
		err := convert.Incompatible(from, to)
		return func(*jsonValue, int32) (arrow.Array, error) { return nil, err }
	}

	b := array.NewBuilder(mem, from)
	add := newJSONAppender(b, nil, from)
	return func(v *jsonValue, i int32) (arrow.Array, error) {
		err := add(v, i)
		a := b.NewArray()
		if err != nil {
			return nil, err
		}
		return cast(a)
	}
}
