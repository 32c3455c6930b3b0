package source

import (
	"math/bits"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// arrayCaster converts an Arrow array from one storable type to another, without loss. A value that the target type
// cannot hold is an error.
type arrayCaster func(arrow.Array) (arrow.Array, error)

// castColumn converts a column of any Arrow type to type to.
func castColumn(a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	a, err := schema.Canonicalize(mem, a)
	if err != nil {
		return nil, err
	}
	var rules castRules
	return rules.castDecoded(a, rules.decodedType(a.DataType(), to), to)
}

// castRules are the settings with which a file's column is cast to a table's. They match those of valueRules.
type castRules struct {
	epochUnit  string // see Options.EpochUnit
	isInferred bool   // JSON may stand for a conflict, so it takes any value, and a string is not a document
}

// newArrayCaster returns a converter between two types, or nil if they have no values in common.
func newArrayCaster(from, to arrow.DataType) arrayCaster { return castRules{}.caster(from, to) }

// caster is newArrayCaster with the rules.
func (r castRules) caster(from, to arrow.DataType) arrayCaster {
	if arrow.TypeEqual(from, to) {
		return func(a arrow.Array) (arrow.Array, error) { return a, nil }
	}
	decoded := r.decodedType(from, to)
	if !convert.Loads(decoded, to) {
		return nil
	}
	return func(a arrow.Array) (arrow.Array, error) { return r.castDecoded(a, decoded, to) }
}

func (r castRules) castDecoded(a arrow.Array, decoded, to arrow.DataType) (arrow.Array, error) {
	a, err := r.decodeColumn(a, decoded)
	if err != nil {
		return nil, err
	}
	return convert.Load.Array(mem, a, to)
}

// decodedType returns the type of a file's column without the forms that only files have: variants, packed intervals,
// epoch times, values of a conflict, and struct fields that the table has dropped. to is the type in the table.
func (r castRules) decodedType(from, to arrow.DataType) arrow.DataType {
	switch {
	case isVariant(from):
		return arrow.BinaryTypes.String
	case arrow.TypeEqual(from, packedInterval) && schema.IsInterval(to):
		return to
	case r.isInferred && schema.IsJSON(to):
		return to
	case r.epochUnit != "" && to.ID() == arrow.TIMESTAMP && (convert.IsNumber(from) || from.ID() == arrow.STRING):
		return to
	case from.ID() != to.ID():
		return from
	}

	switch from := from.(type) {
	case *arrow.MapType:
		to := to.(*arrow.MapType)
		return arrow.MapOf(r.decodedType(from.KeyType(), to.KeyType()), r.decodedType(from.ItemType(), to.ItemType()))
	case *arrow.ListType:
		return arrow.ListOf(r.decodedType(from.Elem(), to.(*arrow.ListType).Elem()))
	case *arrow.StructType:
		var fields []arrow.Field
		for _, f := range from.Fields() {
			target, isWanted := to.(*arrow.StructType).FieldByName(f.Name)
			if isWanted {
				f.Type = r.decodedType(f.Type, target.Type)
			}
			if isWanted || !strings.HasPrefix(f.Name, droppedPrefix) {
				fields = append(fields, f)
			}
		}
		return arrow.StructOf(fields...)
	}
	return from
}

// decodeColumn converts a column to its decodedType.
func (r castRules) decodeColumn(a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	switch {
	case arrow.TypeEqual(a.DataType(), to):
		return a, nil
	case isVariant(a.DataType()):
		return variantText(a)
	case schema.IsInterval(to):
		return unpackIntervals(a)
	case schema.IsJSON(to):
		return convert.Through(mem, a, []arrow.DataType{to}) // like the values that were stored before the conflict
	case to.ID() == arrow.TIMESTAMP:
		return castEpochs(a, to, r.epochUnit)
	}

	d := a.Data()
	fields := to.(arrow.NestedType).Fields()
	var children []arrow.ArrayData
	for at, f := range fields {
		if from, isStruct := a.DataType().(*arrow.StructType); isStruct && from.NumFields() > len(fields) {
			at, _ = from.FieldIdx(f.Name)
		}
		child, err := r.decodeColumn(array.MakeFromData(d.Children()[at]), f.Type)
		if err != nil {
			return nil, err
		}
		children = append(children, child.Data())
	}
	return array.MakeFromData(array.NewData(to, d.Len(), d.Buffers(), children, d.NullN(), d.Offset())), nil
}

// buildArray builds an array of type t, value by value.
func buildArray(a arrow.Array, t arrow.DataType, value func(b array.Builder, i int) error) (arrow.Array, error) {
	b := array.NewBuilder(mem, t)
	defer b.Release()
	b.Reserve(a.Len())
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
		} else if err := value(b, i); err != nil {
			return nil, err
		}
	}
	return b.NewArray(), nil
}

// unitOf returns a temporal type's unit and kind. Only types of the same kind can be converted to each other.
func unitOf(t arrow.DataType) (arrow.TimeUnit, string, bool) {
	switch t := t.(type) {
	case *arrow.TimestampType:
		if t.TimeZone == "" {
			return t.Unit, "wall clock", true
		}
		return t.Unit, "instant", true
	case *arrow.Time32Type:
		return t.Unit, "time of day", true
	case *arrow.Time64Type:
		return t.Unit, "time of day", true
	case *arrow.DurationType:
		return t.Unit, "duration", true
	}
	return 0, "", false
}

// inUnit converts v between two time units, each given in nanoseconds, and reports whether the result is exact.
func inUnit(v, from, to int64) (int64, bool) {
	if from < to {
		return v / (to / from), v%(to/from) == 0
	}
	factor := from / to
	hi, lo := bits.Mul64(uint64(max(v, -v)), uint64(factor))
	out := v * factor
	return out, hi == 0 && lo <= 1<<63-1
}

func appendCount(b array.Builder, v int64) bool {
	switch b := b.(type) {
	case *array.TimestampBuilder:
		b.Append(arrow.Timestamp(v))
	case *array.Time32Builder:
		b.Append(arrow.Time32(v))
		return int64(int32(v)) == v
	case *array.Time64Builder:
		b.Append(arrow.Time64(v))
	case *array.DurationBuilder:
		b.Append(arrow.Duration(v))
	}
	return true
}

func isNestedType(t arrow.DataType) bool {
	return t.ID() == arrow.LIST || t.ID() == arrow.STRUCT || t.ID() == arrow.MAP
}
