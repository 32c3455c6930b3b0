package eval

import (
	"math"
	"math/big"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// Hugeint is DuckDB's 128-bit integer, the type of a sum of integers. Arrow represents it as DECIMAL(38,0), but
// arithmetic treats it as an integer. Only the identity of this pointer distinguishes the two.
var Hugeint = convert.Hugeint

var (
	boolean = arrow.FixedWidthTypes.Boolean
	integer = arrow.PrimitiveTypes.Int32
	bigint  = arrow.PrimitiveTypes.Int64
	float   = arrow.PrimitiveTypes.Float32
	double  = arrow.PrimitiveTypes.Float64
	varchar = arrow.BinaryTypes.String
	date    = arrow.FixedWidthTypes.Date32
	micros  = &arrow.TimestampType{Unit: arrow.Microsecond}
	nanos   = &arrow.TimestampType{Unit: arrow.Nanosecond}
	// by width in bits
	signedOf = map[int]arrow.DataType{16: arrow.PrimitiveTypes.Int16, 32: integer, 64: bigint, 128: Hugeint}
)

// Family is a group of types whose values can be compared with each other.
type Family uint8

// The type families.
const (
	Opaque Family = iota // values are only passed through, tested for null and counted
	Booleans
	Numbers
	Strings
	Blobs
	UUIDs
	Timestamps // and dates
	Times
	Durations
)

// FamilyOf returns the family of t.
func FamilyOf(t arrow.DataType) Family {
	switch id := t.ID(); {
	case id == arrow.BOOL:
		return Booleans
	case arrow.IsInteger(id) || PhysicalOf(t) == PhysicalFloat || id == arrow.DECIMAL128:
		return Numbers
	case id == arrow.STRING:
		return Strings
	case id == arrow.BINARY || id == arrow.FIXED_SIZE_BINARY:
		return Blobs
	case schema.IsUUID(t):
		return UUIDs
	case id == arrow.DATE32 || id == arrow.TIMESTAMP:
		return Timestamps
	case id == arrow.TIME32 || id == arrow.TIME64:
		return Times
	case id == arrow.DURATION:
		return Durations
	}
	return Opaque
}

// IsInteger reports whether t is an integer type of any width.
func IsInteger(t arrow.DataType) bool { return arrow.IsInteger(t.ID()) || t == Hugeint }

// isExact reports whether t is an integer or decimal type.
func isExact(t arrow.DataType) bool { return IsInteger(t) || t.ID() == arrow.DECIMAL128 }

// isTemporal reports whether t is a date, time, timestamp or duration.
func isTemporal(t arrow.DataType) bool {
	_, ok := unitOf(t)
	return ok || t.ID() == arrow.DATE32
}

func isNanos(t arrow.DataType) bool {
	unit, _ := unitOf(t)
	return unit == arrow.Nanosecond
}

// sameType reports whether x and y are the same SQL type. The name of a column's time zone is not part of it.
func sameType(x, y arrow.DataType) bool {
	if schema.IsZoned(x) && schema.IsZoned(y) {
		return SameUnit(x, y)
	}
	return (x == Hugeint) == (y == Hugeint) && arrow.TypeEqual(x, y) && schema.Dimensions(x) == schema.Dimensions(y)
}

// operandType returns the type in which DuckDB computes with stored values of type t. It holds all of them.
func operandType(t arrow.DataType) arrow.DataType {
	switch t := t.(type) {
	case *arrow.Float16Type:
		return float
	case *arrow.FixedSizeBinaryType:
		return arrow.BinaryTypes.Binary
	case *arrow.Time32Type:
		return arrow.FixedWidthTypes.Time64us
	case *arrow.DurationType:
		if t.Unit < arrow.Microsecond {
			return arrow.FixedWidthTypes.Duration_us
		}
	case *arrow.TimestampType:
		if t.TimeZone != "" && t.Unit < arrow.Microsecond {
			return &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: t.TimeZone}
		}
	case *arrow.Decimal128Type:
		if t.Scale < 0 {
			return DecimalType(t.Precision-t.Scale, 0)
		}
	}
	return t
}

// TypeText returns the SQL name of t.
func TypeText(t arrow.DataType) string {
	if t == Hugeint {
		return "HUGEINT"
	}
	return schema.TypeText(t)
}

// parseType is the inverse of TypeText.
func parseType(name string) (arrow.DataType, error) {
	if name == "HUGEINT" {
		return Hugeint, nil
	}
	return schema.ParseType(name)
}

// bitsOf returns the width of a fixed-width type.
func bitsOf(t arrow.DataType) int { return t.(arrow.FixedWidthDataType).BitWidth() }

// ScaleOf returns the scale of a decimal type, and 0 for other types.
func ScaleOf(t arrow.DataType) int32 {
	if d, ok := t.(*arrow.Decimal128Type); ok {
		return d.Scale
	}
	return 0
}

// Limits returns the range of an integer, temporal or decimal type (unscaled), clamped to 64 bits.
func Limits(t arrow.DataType) (lo, hi int64) {
	bits := bitsOf(t)
	switch d, isDecimal := t.(*arrow.Decimal128Type); {
	case isDecimal && d.Precision <= narrowDigits:
		hi = int64(Pow10[d.Precision].LowBits()) - 1
		return -hi, hi
	case arrow.IsUnsignedInteger(t.ID()):
		return 0, math.MaxInt64 >> max(0, 63-bits)
	}
	hi = math.MaxInt64 >> max(0, 64-bits)
	return -hi - 1, hi
}

// rangeOf is like Limits, but not clamped. The range of dates and timestamps is from -infinity to infinity.
func rangeOf(t arrow.DataType) (lo, hi *big.Int) {
	switch d, isDecimal := t.(*arrow.Decimal128Type); {
	case t == Hugeint:
		hi = new(big.Int).Lsh(one, 127)
		return new(big.Int).Neg(hi), hi.Sub(hi, one)
	case isDecimal:
		hi = new(big.Int).Sub(Pow10[d.Precision].BigInt(), one)
		return new(big.Int).Neg(hi), hi
	case t.ID() == arrow.UINT64:
		return new(big.Int), new(big.Int).SetUint64(math.MaxUint64)
	case FamilyOf(t) == Timestamps:
		return big.NewInt(-convert.Infinity(t)), big.NewInt(convert.Infinity(t))
	}
	low, high := Limits(t)
	return big.NewInt(low), big.NewInt(high)
}

var one = big.NewInt(1)

// holds reports whether the exact numeric type to can represent all values of the exact numeric type from.
func holds(to, from arrow.DataType) bool {
	if ScaleOf(to) < ScaleOf(from) {
		return false
	}
	lo, hi := rangeOf(from)
	factor := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(ScaleOf(to)-ScaleOf(from))), nil)
	return inRange(lo.Mul(lo, factor), to) && inRange(hi.Mul(hi, factor), to)
}

// inRange reports whether t can represent the unscaled value v.
func inRange(v *big.Int, t arrow.DataType) bool {
	lo, hi := rangeOf(t)
	return lo.Cmp(v) <= 0 && v.Cmp(hi) <= 0
}

// unscaledAt returns the first value of an integer, temporal or decimal vector.
func unscaledAt(v *Vec) *big.Int {
	switch PhysicalOf(v.Typ) {
	case PhysicalUint:
		return new(big.Int).SetUint64(v.Uints[0])
	case PhysicalDec:
		return v.Decimals()[0].BigInt()
	}
	return big.NewInt(v.Ints[0])
}

// constantOf is the inverse of unscaledAt. The value must be in the range of t.
func constantOf(value *big.Int, t arrow.DataType) *Vec {
	v := &Vec{Typ: t, N: 1, One: true}
	v.Alloc(1)
	switch PhysicalOf(t) {
	case PhysicalUint:
		v.Uints[0] = value.Uint64()
	case PhysicalDec:
		v.Decs[0], _ = fromBig(value)
	default:
		v.Ints[0] = value.Int64()
	}
	return v
}
