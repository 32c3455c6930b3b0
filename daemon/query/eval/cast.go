package eval

import (
	"errors"
	"math"
	"regexp"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// CastNode computes CAST(X AS T). It converts in the mode convert.Cast.
type CastNode struct {
	X    Node
	T    arrow.DataType
	zone *time.Location

	isFromJSON bool // see Binder.jsonNumber
}

// Typ implements Node.
func (c *CastNode) Typ() arrow.DataType { return c.T }

// Eval implements Node.
func (c *CastNode) Eval(b *Batch, live Bits) (*Vec, error) {
	if v := c.fromNumbers(b); v != nil {
		return v, nil
	}
	x, err := c.X.Eval(b, live)
	if err != nil {
		return nil, err
	}
	if err := interrupted(b.Ctx); err != nil {
		return nil, err
	}
	if c.isFromJSON {
		if err := checkJSONNumbers(x, c.T, live); err != nil {
			return nil, err
		}
	}
	return castVec(x, c.T, c.zone, live)
}

// mayFail reports whether the cast can fail for a value of its operand's type.
func (c *CastNode) mayFail() bool {
	from := c.X.Typ()
	if c.T.ID() == arrow.STRING { // see castFunc
		return false
	}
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
	case f == Timestamps && t == Timestamps: // plain DuckDB lacks or rounds the other casts from nanoseconds
		unit, hasUnit := unitOf(to)
		return !isNanos(from) || !hasUnit || unit == arrow.Nanosecond || schema.IsZoned(to) ||
			(!schema.IsZoned(from) && unit == arrow.Microsecond)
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

// parsable reports whether the engine can cast the strings of x to t. DuckDB has more names of time zones, and its own
// rules for intervals, so for these types only a constant can be checked before the rows are read.
func parsable(x Node, t arrow.DataType) bool {
	if !schema.IsZoned(t) && t.ID() != arrow.DURATION {
		return true
	}
	c, isConstant := x.(*ConstNode)
	if !isConstant {
		return false
	}
	text := c.V.Strs[0]
	_, err := convert.Rules{Mode: convert.Exact, Dialect: convert.DuckDB}.Parser(t)(text)
	if schema.IsZoned(t) {
		return !errors.Is(err, convert.ErrZone)
	}
	return err == nil && shortDuration.MatchString(text)
}

// shortDuration matches durations such as 1h30m and -5s, which DuckDB reads like package convert.
var shortDuration = regexp.MustCompile(`^(0|-[0-9.]+(h|m|s|ms|us)|([0-9.]+(h|m|s|ms|us))+)$`)

// castFunc returns the conversion of one value. The types must be castable.
func castFunc(from, to arrow.DataType, zone *time.Location) convert.Func {
	if to.ID() == arrow.STRING {
		text := convert.Printer(from, zone)
		return func(v convert.Value) (convert.Value, error) { return convert.Text(text(v)), nil }
	}
	return convert.Rules{Mode: convert.Cast, Dialect: convert.DuckDB, Zone: zone}.Func(from, to)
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
	cast := castFunc(x.Typ, t, zone)
	read := x.Reader()
	write := out.Writer()
	for i := range n {
		if x.Null(i) {
			continue
		}
		v, err := cast(read(i))
		if err == nil {
			write(i, v)
		} else if isLive(x, i, live) {
			return nil, castError(convert.Printer(x.Typ, zone)(read(i)), x.Typ, t)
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

	if PhysicalOf(x.Typ) == PhysicalFloat && isDecimal(out.Typ) {
		out.Small = scaleFloats(x.Floats, out.Typ)
		return out.Small != nil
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

// scaleFloats returns floats as unscaled values of a decimal type, or nil unless all fit that type and 64 bits.
func scaleFloats(values []float64, t arrow.DataType) []int64 {
	factor, ok := TenTo(ScaleOf(t))
	if !ok {
		return nil
	}
	_, limit := Limits(t)
	out := make([]int64, len(values))
	for i, v := range values {
		unscaled := math.Round(v * float64(factor))
		if math.Abs(unscaled) >= float64(limit) || math.IsNaN(v) {
			return nil
		}
		out[i] = int64(unscaled)
	}
	return out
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

func fitsWidth(t arrow.DataType, s string) bool {
	f, ok := t.(arrow.FixedWidthDataType)
	return !ok || len(s) == f.Bytes()
}

// TextOf returns a function that formats value i of v like a cast to VARCHAR in UTC.
func TextOf(v *Vec) func(i int) string {
	if FamilyOf(v.Typ) == Opaque {
		return v.Array().ValueStr
	}
	read := v.Reader()
	text := convert.Printer(v.Typ, time.UTC)
	return func(i int) string { return text(read(i)) }
}

// Reader returns a function that reads value i of a scalar vector.
func (v *Vec) Reader() func(i int) convert.Value {
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		return func(i int) convert.Value { return convert.Int(v.Ints[i]) }
	case PhysicalUint:
		return func(i int) convert.Value { return convert.Uint(v.Uints[i]) }
	case PhysicalFloat:
		return func(i int) convert.Value { return convert.Float(v.Floats[i]) }
	case PhysicalDec:
		if v.Small != nil {
			return func(i int) convert.Value { return convert.Int(v.Small[i]) }
		}
		return func(i int) convert.Value { return convert.Decimal(v.Decimals()[i]) }
	case PhysicalStr:
		return func(i int) convert.Value { return convert.Text(v.Strs[i]) }
	}
	return func(i int) convert.Value { return convert.Bool(v.Bools.Has(i)) }
}

// Writer returns a function that sets value i of a scalar vector after Alloc.
func (v *Vec) Writer() func(i int, x convert.Value) {
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		return func(i int, x convert.Value) { v.Ints[i] = x.Int() }
	case PhysicalUint:
		return func(i int, x convert.Value) { v.Uints[i] = x.Uint() }
	case PhysicalFloat:
		return func(i int, x convert.Value) { v.Floats[i] = x.Float() }
	case PhysicalDec:
		return func(i int, x convert.Value) { v.Decs[i] = x.Decimal() }
	case PhysicalStr:
		return func(i int, x convert.Value) { v.Strs[i] = x.Text() }
	}
	return func(i int, x convert.Value) {
		if x.Bool() {
			v.Bools.Set(i)
		}
	}
}
