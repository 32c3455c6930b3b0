package source

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// jsonAppender appends node i of a parsed JSON value to an Arrow builder. It always appends exactly one value, which is
// meaningless after an error.
type jsonAppender func(v *jsonValue, i int32) error

// newJSONAppender returns the appender for b. declared is the values' type according to their schema, or nil for plain
// JSON.
func newJSONAppender(b array.Builder, s *columnSpelling, declared arrow.DataType) jsonAppender {
	add := valueAppender(b, s, declared)
	if !isPlain(declared) {
		add = withDeclaredRules(b, declared, add)
	}
	return func(v *jsonValue, i int32) error {
		if v.nodes[i].kind == nodeNull {
			b.AppendNull()
			return nil
		}
		return add(v, i)
	}
}

// valueAppender returns the appender for values that are not null.
func valueAppender(b array.Builder, s *columnSpelling, declared arrow.DataType) jsonAppender {
	if declared != nil && !castsByText(declared, b.Type()) {
		return castAppender(b, declared)
	}
	switch b := b.(type) {
	case *array.MapBuilder: // before list, which it also is
		return mapAppender(b, s, declared)
	case *array.ListBuilder:
		return listAppender(b, s, declared)
	case *array.StructBuilder:
		return structAppender(b, s, declared)
	case *array.StringBuilder:
		return textValueAppender(b, isPlain(declared))
	}
	return scalarAppender(b, s, isPlain(declared))
}

// misfitNode returns the error for a JSON value that does not match its column's type.
func misfitNode(n jsonNode, t arrow.DataType) error {
	return fmt.Errorf("%s %s is not of type %s", nodeNames[n.kind], quoted(n.raw), schema.TypeText(t))
}

// scalarAppender returns a function that appends JSON numbers, booleans and strings to a scalar column by parsing their
// text. A JSON column takes any value verbatim.
func scalarAppender(b array.Builder, s *columnSpelling, checksKind bool) jsonAppender {
	t := b.Type()
	add := newTextAppender(b, s)
	if schema.IsJSON(t) {
		return func(v *jsonValue, i int32) error { return add(v.nodes[i].raw) }
	}

	addNumber := numberRules(t).Appender(b)
	if arrow.IsInteger(t.ID()) {
		addNumber = s.noting(addNumber)
	}
	addEpoch := newEpochAppender(b)
	kind := kindOf(t)
	return func(v *jsonValue, i int32) error {
		n := v.nodes[i]
		isNested := n.kind == nodeArray || n.kind == nodeObject
		isWrongScalar := (n.kind == nodeBool && kind != nodeBool) || (n.kind == nodeNumber && kind == nodeBool)
		keepsKind := checksKind && v.rules.keepsKinds
		isOtherKind := keepsKind && (n.kind != kind || isOtherTime(n.text, t))
		changesKind := isOtherKind && !standsFor(Node{v, i}, t)
		switch {
		case isNested, isWrongScalar, changesKind:
			b.AppendNull()
			return misfitNode(n, t)
		case addEpoch != nil && isEpoch(n.text, v.rules.epochUnit):
			return addEpoch(n.text, v.rules.epochUnit)
		case addEpoch != nil:
			return explainEpoch(n.text, add(n.text))
		case n.kind == nodeNumber:
			return addNumber(n.text)
		}
		return add(n.text)
	}
}

// numberRules returns the rules by which a JSON number is parsed as type t. Unlike a text, 12E5 cannot be a code, and
// 1.000 is not a thousand.
func numberRules(t arrow.DataType) convert.Rules {
	if arrow.IsInteger(t.ID()) || t.ID() == arrow.DECIMAL128 {
		return convert.Rules{Mode: convert.Exact, Dialect: convert.DuckDB}
	}
	return convert.Load
}

// textValueAppender returns a function that appends JSON values to a string column: strings unchanged, other values as
// JSON text.
func textValueAppender(b *array.StringBuilder, checksKind bool) jsonAppender {
	return func(v *jsonValue, i int32) error {
		if checksKind && v.rules.keepsKinds && v.nodes[i].kind != nodeString {
			b.AppendNull()
			return misfitNode(v.nodes[i], b.Type())
		}
		b.BinaryBuilder.Append(v.nodes[i].text)
		return nil
	}
}

func listAppender(b *array.ListBuilder, s *columnSpelling, declared arrow.DataType) jsonAppender {
	elem := newJSONAppender(b.ValueBuilder(), s, declaredChild(declared, "item"))
	if schema.Dimensions(b.Type()) > 0 {
		elem = roundingAppender(b.ValueBuilder().(*array.Float32Builder), elem)
	}
	elemBytes := schema.NullBytes(b.ValueBuilder().Type(), 1)
	return func(v *jsonValue, i int32) error {
		n := v.nodes[i]
		if n.kind != nodeArray {
			b.AppendNull()
			return misfitNode(n, b.Type())
		}
		b.Append(true)
		var first error
		for at := i + 1; at < n.end; at = v.nodes[at].end {
			if !v.charge(elemBytes) {
				return errSparse
			}
			if err := elem(v, at); err != nil && first == nil {
				first = err
			}
		}
		return first
	}
}

// roundingAppender appends the numbers of a vector, whatever their precision; see schema.RoundsToVector. It passes
// other values to strict.
func roundingAppender(b *array.Float32Builder, strict jsonAppender) jsonAppender {
	parse := convert.Rules{Mode: convert.Cast}.Parser(b.Type()) // a tiny number becomes 0
	return func(v *jsonValue, i int32) error {
		x, err := parse(stringView(v.nodes[i].raw))
		if err != nil || math.IsInf(x.Float(), 0) {
			return strict(v, i)
		}
		b.Append(float32(x.Float()))
		return nil
	}
}

// structAppender returns a function that appends JSON objects to a struct column. An unknown or duplicate key is an
// error, because its value would be lost.
func structAppender(b *array.StructBuilder, s *columnSpelling, declared arrow.DataType) jsonAppender {
	t := b.Type().(*arrow.StructType)
	fields := make([]jsonAppender, t.NumFields())
	index := map[string]int{}
	for f := range fields {
		fields[f] = newJSONAppender(b.FieldBuilder(f), s, declaredChild(declared, t.Field(f).Name))
		index[t.Field(f).Name] = f
	}
	at := make([]int32, len(fields))
	return func(v *jsonValue, i int32) error {
		n := v.nodes[i]
		if n.kind != nodeObject {
			b.AppendNull()
			return misfitNode(n, t)
		}
		b.Append(true)
		first := locateFields(v, i, index, at)
		for f, add := range fields {
			if at[f] == 0 {
				b.FieldBuilder(f).AppendNull()
			} else if err := add(v, at[f]); err != nil && first == nil {
				first = fmt.Errorf("field %q: %w", t.Field(f).Name, err)
			}
		}
		return first
	}
}

// locateFields matches the JSON object at node i to a struct's fields: it sets at[f] to the node with field f's value,
// or to 0 if the key is missing. A duplicate key is an error, and so is an unknown key with a value.
func locateFields(v *jsonValue, i int32, index map[string]int, at []int32) error {
	clear(at)
	var bad error
	for k := i + 1; k < v.nodes[i].end; k = v.nodes[k+1].end {
		f, ok := index[string(v.nodes[k].text)]
		if f == skippedKey || (!ok && (v.rules.ignoresKeys || v.nodes[k+1].kind == nodeNull)) {
			continue
		}
		if !ok || at[f] != 0 {
			bad = errKey{string(v.nodes[k].text), ok}
			continue
		}
		at[f] = k + 1
	}
	return bad
}

// errKey is the error for a JSON object key that is duplicated, or is not a field of the target type.
type errKey struct {
	key   string
	twice bool // false: the type has no such key
}

func (e errKey) Error() string {
	if e.twice {
		return fmt.Sprintf("has key %q twice", e.key)
	}
	return fmt.Sprintf("has key %q, which the type does not have", e.key)
}

// mapAppender returns a function that appends to a map column from JSON objects, or from arrays of {"key": …, "value":
// …}, the form for non-string keys.
func mapAppender(b *array.MapBuilder, s *columnSpelling, declared arrow.DataType) jsonAppender {
	checkKey := keyChecker(b.KeyBuilder().Type(), declaredChild(declared, "key"))
	key := newJSONAppender(b.KeyBuilder(), s, declaredChild(declared, "key"))
	item := newJSONAppender(b.ItemBuilder(), s, declaredChild(declared, "value"))
	entryBytes := schema.NullBytes(b.ValueBuilder().Type(), 1)
	return func(v *jsonValue, i int32) error {
		n := v.nodes[i]
		if n.kind != nodeArray && n.kind != nodeObject {
			b.AppendNull()
			return misfitNode(n, b.Type())
		}

		b.Append(true)
		var first error
		next := func(i int32) int32 { return v.nodes[i+1].end }
		if n.kind == nodeArray {
			next = func(i int32) int32 { return v.nodes[i].end }
		}
		for at := i + 1; at < n.end; at = next(at) {
			k := at
			val := at + 1
			var err error
			if n.kind == nodeArray {
				k, val, err = mapEntry(v, at)
				if err != nil {
					first = err
					continue
				}
			}
			if !v.charge(entryBytes) {
				return errSparse
			}
			if err := checkKey(v, k); err != nil {
				return err
			}
			if err := errors.Join(key(v, k), item(v, val)); err != nil && first == nil {
				first = err
			}
		}
		return first
	}
}

// keyChecker returns a function that converts a map key and discards it. A bad key must not reach the map's builder,
// because it would be appended as null, and Arrow panics on a null key.
func keyChecker(t, declared arrow.DataType) jsonAppender {
	if t.ID() == arrow.STRING && (declared == nil || declared.ID() == arrow.STRING) {
		return func(*jsonValue, int32) error { return nil }
	}
	b := array.NewBuilder(mem, t)
	add := newJSONAppender(b, nil, declared)
	return func(v *jsonValue, i int32) error {
		if b.Len() == 256 {
			b.NewArray().Release()
		}
		return add(v, i)
	}
}

var entryFields = map[string]int{"key": 0, "value": 1}

// mapEntry returns the key and value nodes of a map entry written as {"key": …, "value": …}.
func mapEntry(v *jsonValue, i int32) (key, val int32, err error) {
	at := make([]int32, 2)
	n := v.nodes[i]
	hasBoth := n.kind == nodeObject && locateFields(v, i, entryFields, at) == nil && at[0] != 0 && at[1] != 0
	if !hasBoth || v.nodes[at[0]].kind == nodeNull {
		return 0, 0, fmt.Errorf(`%s is not {"key": …, "value": …}`, quoted(n.raw))
	}
	return at[0], at[1], nil
}

// jsonTextAppender returns a function that parses a text cell as JSON and appends it to a list, struct or map column.
func jsonTextAppender(b array.Builder, s *columnSpelling) cellAppender {
	add := newJSONAppender(b, s, nil)
	v := &jsonValue{}
	return func(text []byte) error {
		v := v
		if len(text) > 4<<10 { // each column would keep the nodes of its largest cell
			v = &jsonValue{}
		}
		n, err := v.parse(text, true)
		if err != nil {
			b.AppendNull()
			return err
		}
		if len(bytes.TrimSpace(text[n:])) > 0 {
			b.AppendNull()
			return errors.New("not JSON: more than one value")
		}
		return add(v, 0)
	}
}
