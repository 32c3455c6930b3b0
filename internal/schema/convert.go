package schema

import (
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
)

// A column can be converted to any type that represents its values exactly:
//
//	INTEGER       → DECIMAL(12,2)           5 → 5.00
//	BIGINT        → DOUBLE                  only up to 2^53
//	DECIMAL(18,3) → DOUBLE                  only if the float prints as the same number, as with up to 15 digits
//	DATE          → TIMESTAMP               2024-05-01 → 2024-05-01 00:00:00
//	STRUCT(a …)   → STRUCT(a …, b …)        b is null
//	any scalar    → VARCHAR                 as it is shown
//
// Widens is the stricter relation: it also keeps the index keys, so that zone maps and indexes of old segments stay
// valid as they are.

// Exactness classifies how many values of a source type a target type represents exactly.
type Exactness uint8

// The target type represents no, some or all source values. NoValues also covers unrelated types, such as bool and
// date.
const (
	NoValues Exactness = iota
	SomeValues
	AllValues
)

// Converts reports whether all, some or no values of type from can be converted to type to without loss. Both must be
// storage types (see Canonical), but may contain arrow.Null, which converts to every type.
func Converts(from, to arrow.DataType) Exactness {
	switch {
	case from.ID() == arrow.NULL, arrow.TypeEqual(from, to), Widens(from, to):
		return AllValues
	case arrow.IsNested(from.ID()):
		return convertsNested(from, to, Converts)
	case to.ID() == arrow.STRING:
		return allIf(from.ID() != arrow.BINARY && from.ID() != arrow.FIXED_SIZE_BINARY)
	case from.ID() == arrow.STRING && IsJSON(to), from.ID() == arrow.DURATION && IsInterval(to):
		return SomeValues
	case isExact(from):
		return convertsNumber(from, to)
	}
	return convertsTime(from, to)
}

// Evolves is Converts for the stored values of a column whose type changes. Each of them can also become JSON, at any
// depth, as a document that stands for the value: the text 1 becomes the string "1", whereas Converts parses it.
func Evolves(from, to arrow.DataType) Exactness {
	switch {
	case IsJSON(to):
		return AllValues
	case arrow.IsNested(from.ID()):
		return convertsNested(from, to, Evolves)
	}
	return Converts(from, to)
}

// BecomesText reports whether changing a column's type from from to to turns values into strings, at any nesting depth.
// Only source types for which counts returns true are considered. The types need not be convertible.
func BecomesText(from, to arrow.DataType, counts func(arrow.DataType) bool) bool {
	inner, nested := from.(arrow.NestedType)
	outer, stays := to.(arrow.NestedType)
	if !nested || !stays {
		return to.ID() == arrow.STRING && from.ID() != arrow.STRING && counts(from)
	}
	for i, f := range inner.Fields() {
		at := i
		if from.ID() == arrow.STRUCT {
			at = slices.IndexFunc(outer.Fields(), func(other arrow.Field) bool {
				return ident.Equal(other.Name, f.Name)
			})
		}
		if at >= 0 && at < len(outer.Fields()) && BecomesText(f.Type, outer.Fields()[at].Type, counts) {
			return true
		}
	}
	return false
}

func allIf(yes bool) Exactness {
	if yes {
		return AllValues
	}
	return NoValues
}

// someUnless returns AllValues if all values fit, and SomeValues otherwise.
func someUnless(all bool) Exactness {
	if all {
		return AllValues
	}
	return SomeValues
}

// isExact reports whether t is an integer or a decimal.
func isExact(t arrow.DataType) bool { return arrow.IsInteger(t.ID()) || t.ID() == arrow.DECIMAL128 }

// convertsNumber reports whether all, some or no values of an integer or decimal type convert to type to without loss.
func convertsNumber(from, to arrow.DataType) Exactness {
	digits, scale := digitsOf(from)
	switch {
	case scale < 0:
		return NoValues
	case to.ID() == arrow.UINT64:
		return allIf(arrow.IsUnsignedInteger(from.ID()))
	case IsFractionToDouble(from, to):
		return SomeValues // whatever the precision, because catalog protocol 1 takes AllValues without a further check
	case arrow.IsFloating(to.ID()):
		if scale > 0 {
			return NoValues
		}
		return someUnless(bitsOf(from) <= mantissaBits(to))
	case to.ID() == arrow.DECIMAL128:
		d := to.(*arrow.Decimal128Type)
		if d.Scale < scale || (from.ID() == arrow.DECIMAL128 && d.Precision < digits+scale) {
			return NoValues
		}
		return someUnless(d.Precision-d.Scale >= digits)
	}
	return NoValues
}

// digitsOf returns the number of digits before and after the decimal point for an integer or decimal type.
func digitsOf(t arrow.DataType) (whole, scale int32) {
	if d, ok := t.(*arrow.Decimal128Type); ok {
		return d.Precision - d.Scale, d.Scale
	}
	if t.ID() == arrow.UINT64 {
		return 20, 0
	}
	return map[int]int32{8: 3, 16: 5, 32: 10, 64: 19}[t.(arrow.FixedWidthDataType).BitWidth()], 0
}

// bitsOf returns the bit length of the maximum value of an integer type, or of a decimal type with scale 0.
func bitsOf(t arrow.DataType) int {
	if d, ok := t.(*arrow.Decimal128Type); ok {
		return int(d.Precision)*10/3 + 1 // at least log2(10) for each digit
	}
	bits := t.(arrow.FixedWidthDataType).BitWidth()
	if arrow.IsSignedInteger(t.ID()) {
		bits--
	}
	return bits
}

// mantissaBits returns n such that the float type represents all integers up to 2^n exactly.
func mantissaBits(t arrow.DataType) int {
	return map[arrow.Type]int{arrow.FLOAT16: 11, arrow.FLOAT32: 24, arrow.FLOAT64: 53}[t.ID()]
}

// convertsTime reports whether all, some or no values of a temporal type convert to type to without loss. The target
// must be of the same kind and time zone, with a finer unit.
func convertsTime(from, to arrow.DataType) Exactness {
	f, okFrom := clockOf(from)
	t, okTo := clockOf(to)
	if !okFrom || !okTo || f.meaning != t.meaning || f.nanos%t.nanos != 0 || f.nanos == t.nanos {
		return NoValues
	}
	return someUnless(greatest(to)/(f.nanos/t.nanos) >= greatest(from))
}

// greatest returns the maximum value of a temporal type.
func greatest(t arrow.DataType) int64 {
	return math.MaxInt64 >> (64 - t.(arrow.FixedWidthDataType).BitWidth())
}

// clock describes a temporal type: its kind (time, duration, or timestamp with its zone) and its unit in nanoseconds.
type clock struct {
	meaning string
	nanos   int64
}

const nanosPerDay = 24 * 60 * 60 * 1_000_000_000

func clockOf(t arrow.DataType) (clock, bool) {
	switch t := t.(type) {
	case *arrow.Date32Type:
		return clock{"timestamp ", nanosPerDay}, true
	case *arrow.TimestampType:
		return clock{"timestamp " + t.TimeZone, int64(t.Unit.Multiplier())}, true
	case *arrow.Time32Type:
		return clock{"time", int64(t.Unit.Multiplier())}, true
	case *arrow.Time64Type:
		return clock{"time", int64(t.Unit.Multiplier())}, true
	case *arrow.DurationType:
		return clock{"duration", int64(t.Unit.Multiplier())}, true
	}
	return clock{}, false
}

// convertsNested reports whether all, some or no values of a list, map or struct type convert to type to without loss.
// Struct fields may be added and reordered. converts decides for elements and fields.
func convertsNested(from, to arrow.DataType, converts func(from, to arrow.DataType) Exactness) Exactness {
	if from.ID() != to.ID() {
		return NoValues
	}
	out := AllValues
	switch from := from.(type) {
	case *arrow.ListType:
		return converts(from.Elem(), to.(*arrow.ListType).Elem())
	case *arrow.MapType:
		to := to.(*arrow.MapType)
		return min(Converts(from.KeyType(), to.KeyType()), converts(from.ItemType(), to.ItemType()))
	case *arrow.StructType:
		for _, f := range from.Fields() {
			at, ok := to.(*arrow.StructType).FieldIdx(f.Name)
			if !ok {
				return NoValues
			}
			out = min(out, converts(f.Type, to.(*arrow.StructType).Field(at).Type))
		}
	}
	return out
}

// HasOrder reports whether storage orders the values of a canonical type. Only such types have zone map bounds, and can
// be keys or indexed. Equal intervals differ in their bytes (1 month and 30 days), and so do equal JSON documents.
func HasOrder(t arrow.DataType) bool { return !arrow.IsNested(t.ID()) && !IsJSON(t) && !IsInterval(t) }

// KeepsOrder reports whether a conversion preserves the sort order of values between the two types.
func KeepsOrder(from, to arrow.DataType) bool {
	return Converts(from, to) != NoValues && HasOrder(to) && (to.ID() != arrow.STRING || from.ID() == arrow.STRING)
}
