package convert

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// Array converts an array of a result type (see schema.ResultType) to a column type. It fails at the first value that
// does not fit. Nulls fit every type. The caller releases the result, which may share memory with a.
//
// The mode Exact does not validate strings that become JSON, because the node does; see schema.CheckValues.
func (r Rules) Array(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	from := a.DataType()
	mayRound := schema.IsInterval(to) && r.Mode != Exact
	if (arrow.TypeEqual(from, to) && !mayRound) || schema.Widens(from, to) {
		return schema.WidenArray(mem, a, to)
	}
	if err := schema.CheckConversion(a, to); err != nil {
		return nil, err
	}

	switch {
	case a.NullN() == a.Len() || from.ID() == arrow.NULL:
		return schema.UncheckedNulls(mem, to, a.Len()), nil
	case r.isReplay && schema.IsJSON(to):
		return embedInJSON(mem, a), nil
	case r.keepsBytes(from, to):
		return schema.WithType(a, to), nil
	case r.prints(from, to):
		return toText(mem, a, r.formatterOf(a)), nil
	case r.Mode != Exact && schema.IsJSON(to):
		return r.toJSON(mem, a)
	case r.Mode != Exact && schema.IsJSON(from):
		return r.Array(mem, fromJSON(mem, a), to)
	case from.ID() == arrow.DECIMAL256 && IsNumber(to):
		return Rules{Mode: r.Mode, Dialect: DuckDB}.Array(mem, toText(mem, a, r.formatterOf(a)), to)
	case arrow.IsNested(to.ID()):
		return r.toNested(mem, a, to)
	}
	return r.toScalars(mem, a, to)
}

// Loads reports whether Load.Array can convert any non-null value between two canonical types.
func Loads(from, to arrow.DataType) bool {
	switch {
	case arrow.TypeEqual(from, to), from.ID() == arrow.NULL, from.ID() == arrow.STRING:
		return true
	case !arrow.IsNested(to.ID()):
		return Load.prints(from, to) || Load.Func(from, to) != nil
	case from.ID() != to.ID():
		return false
	case to.ID() != arrow.STRUCT:
		return Loads(from.(arrow.ListLikeType).Elem(), to.(arrow.ListLikeType).Elem())
	}

	source := from.(*arrow.StructType)
	target := to.(*arrow.StructType)
	sources, err := Load.matchFields(source, target)
	for i, at := range sources {
		if at >= 0 && !Loads(source.Field(at).Type, target.Field(i).Type) {
			return false
		}
	}
	return err == nil
}

// keepsBytes reports whether a conversion changes only the type of an array.
func (r Rules) keepsBytes(from, to arrow.DataType) bool {
	switch {
	case schema.IsZoned(from) && schema.IsZoned(to):
		return timeTypeOf(from) == timeTypeOf(to)
	case from.ID() == arrow.STRING && r.Mode == Exact: // many writers of files do not tell strings from bytes
		return schema.IsJSON(to) || (to.ID() == arrow.BINARY && r.Dialect == File && !r.isParsed)
	case from.ID() == arrow.INT64:
		return to.ID() == arrow.DURATION
	}
	return schema.IsJSON(from) && to.ID() == arrow.STRING
}

// prints reports whether a conversion gives the text of each value.
func (r Rules) prints(from, to arrow.DataType) bool {
	return to.ID() == arrow.STRING && (r.Mode != Exact || !(isBinary(from) || arrow.IsNested(from.ID())))
}

func (r Rules) toScalars(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	convert := r.Func(a.DataType(), to)
	if convert == nil {
		return nil, Incompatible(a.DataType(), to)
	}

	b := array.NewBuilder(mem, to)
	defer b.Release()
	b.Reserve(a.Len())
	read := ReaderOf(a)
	write := WriterOf(b)
	hasNulls := a.NullN() > 0
	for row := range a.Len() {
		if hasNulls && a.IsNull(row) {
			b.AppendNull()
			continue
		}
		v, err := convert(read(row))
		if err != nil {
			return nil, Misfit(r.formatterOf(a)(row), to, err)
		}
		write(v)
	}
	return b.NewArray(), nil
}

// SQLValues converts a to schema.SQLType(a.DataType(), zone). It fails if a value is out of range. The caller releases
// the result.
func SQLValues(mem memory.Allocator, a arrow.Array, zone string) (arrow.Array, error) {
	return Load.Array(mem, a, schema.SQLType(a.DataType(), zone))
}

// typeChange has the rules for a change of a column's type. The accepted values form one range, so that a column can be
// checked by its minimum and maximum. That excludes integers above 2^53 that happen to be exact floats, and infinity
// unless all finite values fit. Only decimals with a fraction that become DOUBLE are judged one by one.
var typeChange = Rules{Mode: Exact, Dialect: File, isTypeChange: true}

// Widen converts a to a type to which its column could be changed (see schema.Converts), in the mode Exact. The caller
// releases the result.
func Widen(mem memory.Allocator, a arrow.Array, to arrow.DataType) (arrow.Array, error) {
	if schema.Converts(a.DataType(), to) == schema.NoValues {
		return nil, Incompatible(a.DataType(), to)
	}
	return typeChange.Array(mem, a, to)
}

// replay has the rules for the stored values of a column whose type has changed; see schema.Evolves. A value is
// embedded in JSON instead of parsed, and becomes the text that a cast in UTC gives.
var replay = Rules{Mode: Exact, Dialect: File, isTypeChange: true, isReplay: true}

// Through converts an array to each of types in turn, replaying a column's type changes. The intermediate types affect
// strings: the INTEGER 5 becomes the DECIMAL(12,2) 5.00, and then "5.00". A struct field that is dropped and added
// again is null.
func Through(mem memory.Allocator, a arrow.Array, types []arrow.DataType) (_ arrow.Array, err error) {
	last := types[len(types)-1]
	isUnchanged := arrow.TypeEqual(a.DataType(), last) && !arrow.IsNested(last.ID()) && len(types) <= 2
	if isUnchanged || schema.Widens(a.DataType(), last) {
		return schema.WidenArray(mem, a, last)
	}
	if a.DataType().ID() == arrow.STRING && a.NullN() == a.Len() { // a column without values may have got any type
		return schema.Nulls(mem, last, a.Len())
	}
	for _, t := range types {
		from := a.DataType()
		if schema.Evolves(from, t) == schema.NoValues && !schema.IsReshaped(from, t) {
			return nil, Incompatible(from, t)
		}
		rules := replay
		rules.isRounding = schema.RoundsToDouble(from, t)
		a, err = rules.Array(mem, a, t)
		if err != nil {
			return nil, err
		}
	}
	return a, nil
}

// CheckUnrounded fails at the first value that Through would round for the type to; see schema.RoundsToDouble.
func CheckUnrounded(mem memory.Allocator, a arrow.Array, to arrow.DataType) error {
	if !schema.RoundsToDouble(a.DataType(), to) {
		return nil
	}
	converted, err := replay.Array(mem, a, to)
	if err != nil {
		return err
	}
	converted.Release()
	return nil
}
