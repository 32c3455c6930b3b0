package eval

import (
	"math"
	"math/big"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// CastNode computes CAST(X AS T). A value that T cannot hold is an error, but digits after the point are rounded: from
// a float to an integer half to even, otherwise half away from zero.
type CastNode struct {
	X    Node
	T    arrow.DataType
	zone *time.Location
}

// Typ implements Node.
func (c *CastNode) Typ() arrow.DataType { return c.T }

// Eval implements Node.
func (c *CastNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := c.X.Eval(b, live)
	if err != nil {
		return nil, err
	}
	if err := interrupted(b.Ctx); err != nil {
		return nil, err
	}
	return castVec(x, c.T, c.zone, live)
}

// mayFail reports whether the cast can fail for a value of its operand's type.
func (c *CastNode) mayFail() bool {
	from := c.X.Typ()
	if isExact(from) && isExact(c.T) {
		return !holds(c.T, from)
	}
	return FamilyOf(from) != Numbers || c.T.ID() != arrow.FLOAT64
}

// castable reports whether the engine can convert x to the type to.
func castable(x Node, to arrow.DataType) bool {
	from := x.Typ()
	f := FamilyOf(from)
	t := FamilyOf(to)
	switch {
	case f == Opaque || t == Opaque:
		return false
	case f == Strings:
		return parsable(x, to)
	case t == Strings:
		return f != Durations
	case f == Timestamps && t == Timestamps: // DuckDB lacks some casts from nanoseconds
		unit, hasUnit := unitOf(to)
		return !isNanos(from) || !hasUnit || unit == arrow.Nanosecond || schema.IsZoned(to) ||
			(!schema.IsZoned(from) && unit != arrow.Second)
	case f == Timestamps && t == Times:
		return from.ID() == arrow.TIMESTAMP && !schema.IsZoned(from) && (isNanos(from) || !isNanos(to))
	case f == Blobs || f == UUIDs:
		return t == Blobs || t == UUIDs
	case f == Booleans && isDecimal(to):
		return ScaleOf(to) < digitsOf(to)
	case f == Booleans || f == Numbers:
		return t == Booleans || t == Numbers
	}
	return f == t
}

// castVec returns the values of x as type t.
func castVec(x *Vec, t arrow.DataType, zone *time.Location, live Bits) (*Vec, error) {
	out := &Vec{Typ: t, N: x.N, One: x.One, Valid: x.Valid}
	if castNumbers(x, out) {
		return out, nil
	}

	n := x.N
	if x.One {
		n = 1
	}
	out.Alloc(n)
	cast := caster(x, out, zone)
	for i := range n {
		if !x.Null(i) && !cast(i) && isLive(x, i, live) {
			return nil, castError(TextIn(x, zone)(i), x.Typ, t)
		}
	}
	return out, nil
}

func castError(text string, from, to arrow.DataType) error {
	err := fault.Errorf(fault.InvalidArgument, "%.80q of type %s cannot be cast to %s",
		text, TypeText(from), TypeText(to))
	switch {
	case from.ID() != arrow.STRING:
		return err.WithState(fault.OutOfRange)
	case FamilyOf(to) == Timestamps:
		err = err.WithHint("write a valid date or timestamp, such as 2006-01-02 or 2006-01-02 15:04:05.999")
	}
	return err.WithState(fault.InvalidText)
}

// castNumbers is the fast path for numeric casts in which no value can fail. It reports whether it applies.
func castNumbers(x, out *Vec) bool {
	to := PhysicalOf(out.Typ)
	if FamilyOf(x.Typ) != Numbers || FamilyOf(out.Typ) != Numbers {
		return false
	}
	if out.Typ.ID() == arrow.FLOAT64 {
		out.Floats = floats(x)
		return true
	}

	values, scale := narrowDecimals(x)
	if values == nil || (to != PhysicalInt && to != PhysicalDec) {
		return false
	}
	by, ok := TenTo(ScaleOf(out.Typ) - scale)
	lo, hi := Limits(out.Typ)
	if !ok || !within(values, lo/by, hi/by) {
		return false
	}

	if by > 1 {
		values = Convert(values, func(v int64) int64 { return v * by })
	}
	if to == PhysicalInt {
		out.Ints = values
	} else {
		out.Small = values
	}
	return true
}

// Alloc allocates n zero values in the slice for the vector's physical type.
func (v *Vec) Alloc(n int) {
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		v.Ints = make([]int64, n)
	case PhysicalUint:
		v.Uints = make([]uint64, n)
	case PhysicalFloat:
		v.Floats = make([]float64, n)
	case PhysicalDec:
		v.Decs = make([]decimal128.Num, n)
	case PhysicalStr:
		v.Strs = make([]string, n)
	case PhysicalBool:
		v.Bools = NewBits(n)
	}
}

// caster returns a function that casts value i of x into out. It reports whether the type of out can hold the value.
func caster(x, out *Vec, zone *time.Location) func(i int) bool {
	to := PhysicalOf(out.Typ)
	switch {
	case out.Typ.ID() == arrow.STRING:
		text := TextIn(x, zone)
		return func(i int) bool { out.Strs[i] = text(i); return true }
	case x.Typ.ID() == arrow.STRING:
		return func(i int) bool { return ParseInto(out, i, x.Strs[i], zone) }
	case to == PhysicalStr:
		return func(i int) bool { out.Strs[i] = x.Strs[i]; return fitsWidth(out.Typ, x.Strs[i]) }
	case isTemporal(out.Typ):
		return func(i int) (ok bool) {
			out.Ints[i], ok = convertTime(x.Ints[i], x.Typ, out.Typ, zone)
			return ok
		}
	}
	return numberCaster(numeric(x), out)
}

func numberCaster(x, out *Vec) func(i int) bool {
	from := PhysicalOf(x.Typ)
	switch to := PhysicalOf(out.Typ); {
	case to == PhysicalBool:
		return func(i int) bool { return putBool(out, i, !isZero(x, i)) }
	case out.Typ.ID() == arrow.FLOAT32 && from == PhysicalInt: // rounds only once
		return func(i int) bool { return putFloat(out, i, float64(float32(x.Ints[i]))) }
	case out.Typ.ID() == arrow.FLOAT32 && from == PhysicalUint:
		return func(i int) bool { return putFloat(out, i, float64(float32(x.Uints[i]))) }
	case to == PhysicalFloat:
		values := floats(x)
		return func(i int) bool { return putFloat(out, i, values[i]) }
	case from == PhysicalFloat:
		return func(i int) bool { return putRounded(out, i, x.Floats[i]) }
	}
	values, scale := decimals(x)
	return func(i int) bool { return putDecimal(out, i, values[i], scale) }
}

// numeric returns booleans as 0 and 1, and numbers unchanged.
func numeric(x *Vec) *Vec {
	if PhysicalOf(x.Typ) != PhysicalBool {
		return x
	}
	return &Vec{
		Typ:   bigint,
		N:     x.N,
		One:   x.One,
		Valid: x.Valid,
		Ints:  Convert(BytesOf(x), func(b uint8) int64 { return int64(b) }),
	}
}

func fitsWidth(t arrow.DataType, s string) bool {
	f, ok := t.(arrow.FixedWidthDataType)
	return !ok || len(s) == f.Bytes()
}

// The put functions store a value as row i of out, and report whether the type of out can hold it.

func putBool(out *Vec, i int, v bool) bool {
	if v {
		out.Bools.Set(i)
	}
	return true
}

// putDecimal rounds a decimal with the given scale to the integer or decimal type of out.
func putDecimal(out *Vec, i int, v decimal128.Num, scale int32) bool {
	v, ok := rescale(v, scale, ScaleOf(out.Typ))
	switch PhysicalOf(out.Typ) {
	case PhysicalDec:
		out.Decs[i] = v
		return ok && fitsType(v, out.Typ)
	case PhysicalUint:
		out.Uints[i] = v.LowBits()
		return ok && v.HighBits() == 0
	}

	lo, hi := Limits(out.Typ)
	out.Ints[i] = int64(v.LowBits())
	return ok && fitsInt64(v) && lo <= out.Ints[i] && out.Ints[i] <= hi
}

func putUnscaled(out *Vec, i int, unscaled *big.Int) bool {
	v, ok := fromBig(unscaled)
	return ok && putDecimal(out, i, v, ScaleOf(out.Typ))
}

// putFloat rounds f to the float type of out. A finite value must not overflow.
func putFloat(out *Vec, i int, f float64) bool {
	out.Floats[i] = f
	switch out.Typ.ID() {
	case arrow.FLOAT32:
		out.Floats[i] = float64(float32(f))
	case arrow.FLOAT16:
		half, fits := schema.ToHalf(f)
		out.Floats[i] = schema.HalfFloat(half)
		return fits
	}
	return !math.IsInf(out.Floats[i], 0) || math.IsInf(f, 0)
}

// putRounded rounds a float to the integer or decimal type of out. Like DuckDB, it scales in floating point.
func putRounded(out *Vec, i int, f float64) bool {
	rounded := math.RoundToEven(f)
	if isDecimal(out.Typ) {
		rounded = math.Round(f * powersOfTen[ScaleOf(out.Typ)])
		if math.Abs(rounded) >= powersOfTen[digitsOf(out.Typ)] {
			return false
		}
	}

	switch magnitude := math.Abs(rounded); {
	case magnitude < 1<<63:
		return putDecimal(out, i, decimal128.FromI64(int64(rounded)), ScaleOf(out.Typ))
	case magnitude < 1<<127:
		unscaled, _ := big.NewFloat(rounded).Int(nil)
		return putUnscaled(out, i, unscaled)
	}
	return false // also NaN
}
