package eval

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// castNode computes CAST(x AS t). A value that t cannot hold is an error, but digits after the
// point are rounded: decimals half away from zero, floats half to even, as in DuckDB.
type castNode struct {
	x Node
	t arrow.DataType
}

func (c *castNode) Typ() arrow.DataType { return c.t }

func (c *castNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := c.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	return castVec(x, c.t, live)
}

// castable reports whether CAST can convert from one type to another.
func castable(from, to arrow.DataType) bool {
	f := PhysicalOf(from)
	t := PhysicalOf(to)
	switch {
	case arrow.TypeEqual(from, to):
		return true
	case f == PhysicalNested || t == PhysicalNested:
		return false
	case from.ID() == arrow.STRING || to.ID() == arrow.STRING:
		return true
	case f == PhysicalStr || t == PhysicalStr:
		return f == t
	case isTemporal(from) || isTemporal(to):
		return Family(from) == Family(to)
	}
	return true // numbers and booleans
}

// castVec returns the values of x as type t.
func castVec(x *Vec, t arrow.DataType, live Bits) (*Vec, error) {
	if arrow.TypeEqual(x.Typ, t) {
		return x, nil
	}

	n := x.N
	if x.One {
		n = 1
	}

	out := &Vec{Typ: t, N: x.N, One: x.One, Valid: x.Valid}
	out.Alloc(n)
	f := caster(x, out)
	for i := range n {
		if x.Valid != nil && !x.Valid.Has(i) {
			continue
		}
		if !f(i) && isLive(x, i, live) {
			return nil, castError(x, i, t)
		}
	}

	return out, nil
}

func castError(x *Vec, i int, t arrow.DataType) error {
	return fault.Errorf(fault.InvalidArgument, "%.80q of type %s cannot be cast to %s", TextOf(x)(i), schema.TypeText(x.Typ), schema.TypeText(t))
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

// caster returns a function that casts value i of x into out. It reports whether the type of
// out can hold the value.
func caster(x, out *Vec) func(i int) bool {
	from := PhysicalOf(x.Typ)
	to := PhysicalOf(out.Typ)
	switch {
	case to == PhysicalStr && out.Typ.ID() == arrow.STRING && isBlob(x.Typ):
		return func(i int) bool { out.Strs[i] = blobText(x.Strs[i]); return true }
	case isBlob(out.Typ) && x.Typ.ID() == arrow.STRING:
		return func(i int) bool {
			blob, ok := parseBlob(x.Strs[i])
			out.Strs[i] = blob
			return ok && fitsWidth(out.Typ, blob)
		}
	case to == PhysicalStr && out.Typ.ID() == arrow.STRING:
		text := TextOf(x)
		return func(i int) bool { out.Strs[i] = text(i); return true }
	case schema.IsUUID(out.Typ) && x.Typ.ID() == arrow.STRING:
		return func(i int) bool {
			id, ok := schema.ParseUUID([]byte(x.Strs[i]))
			out.Strs[i] = string(id[:])
			return ok
		}
	case to == PhysicalStr:
		return func(i int) bool { out.Strs[i] = x.Strs[i]; return fitsWidth(out.Typ, x.Strs[i]) }
	case from == PhysicalStr:
		return func(i int) bool { return parseInto(x.Strs[i], out, i) }
	case to == PhysicalBool:
		return func(i int) bool {
			if !isZero(x, i) {
				out.Bools.Set(i)
			}
			return true
		}
	case isTemporal(out.Typ):
		return func(i int) bool { return convertTime(x, out, i) }
	case to == PhysicalFloat:
		values := floats(numeric(x))
		return func(i int) bool { return putFloat(out, i, values[i]) }
	case from == PhysicalFloat:
		return func(i int) bool { return putRounded(out, i, x.Floats[i]) }
	}

	values, scale := decimals(numeric(x))
	return func(i int) bool { return putDecimal(out, i, values[i], scale) }
}

// numeric returns booleans as 0 and 1, and numbers unchanged.
func numeric(x *Vec) *Vec {
	if PhysicalOf(x.Typ) != PhysicalBool {
		return x
	}
	return &Vec{Typ: arrow.PrimitiveTypes.Int64, N: x.N, One: x.One, Valid: x.Valid,
		Ints: Convert(BytesOf(x), func(b uint8) int64 { return int64(b) })}
}

func fitsWidth(t arrow.DataType, s string) bool {
	f, ok := t.(arrow.FixedWidthDataType)
	return !ok || len(s) == f.Bytes()
}

// parseInto casts a string to out's type and stores it as value i. It reports whether the string is a valid value.
func parseInto(text string, out *Vec, i int) bool {
	if PhysicalOf(out.Typ) == PhysicalFloat {
		f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		return err == nil && putFloat(out, i, f)
	}

	if n, ok := ParseNumber(strings.TrimSpace(text)); ok && !isTemporal(out.Typ) && PhysicalOf(out.Typ) != PhysicalBool {
		return putNumber(out, i, n)
	}

	p, err := toDomain(&expr.Value{Kind: expr.String, Text: text}, out.Typ)
	if err != nil || p.rel == belowAll || p.rel == aboveAll {
		return false
	}

	if PhysicalOf(out.Typ) == PhysicalBool {
		if p.value.Bools.Has(0) {
			out.Bools.Set(i)
		}
		return true
	}

	return putInt(out, i, p.value.Ints[0])
}

// putNumber stores a cast result as value i of out: n, rounded half away from zero to out's scale. It reports whether the value
// fits.
func putNumber(out *Vec, i int, n Number) bool {
	scale := int32(0)
	if d, ok := out.Typ.(*arrow.Decimal128Type); ok {
		scale = d.Scale
	}
	doubled := Number{Digits: new(big.Int).Lsh(new(big.Int).Abs(n.Digits), 1), Exp: n.Exp}
	q, _ := doubled.floor(scale) // twice the value; its half, rounded up, is the nearest
	q.Add(q, bigInt(1)).Rsh(q, 1)
	if n.Digits.Sign() < 0 {
		q.Neg(q)
	}
	d, ok := fromBig(q)
	return ok && putDecimal(out, i, d, scale)
}

// putDecimal casts a decimal with the given scale to out's integer or decimal type, as value i. It reports whether the value
// fits.
func putDecimal(out *Vec, i int, v decimal128.Num, scale int32) bool {
	if d, ok := out.Typ.(*arrow.Decimal128Type); ok {
		v, fits := rescale(v, scale, d.Scale)
		out.Decs[i] = v
		return fits && v.FitsInPrecision(d.Precision)
	}
	v, _ = rescale(v, scale, 0)
	if PhysicalOf(out.Typ) == PhysicalUint {
		out.Uints[i] = v.LowBits()
		return v.HighBits() == 0
	}
	return fitsInt64(v) && putInt(out, i, int64(v.LowBits()))
}

// putInt stores an integer as value i of out, and reports whether it fits out's type.
func putInt(out *Vec, i int, v int64) bool {
	out.Ints[i] = v
	switch out.Typ.ID() {
	case arrow.INT8:
		return v == int64(int8(v))
	case arrow.INT16:
		return v == int64(int16(v))
	case arrow.INT32, arrow.DATE32, arrow.TIME32:
		return v == int64(int32(v))
	case arrow.UINT8:
		return v == int64(uint8(v))
	case arrow.UINT16:
		return v == int64(uint16(v))
	case arrow.UINT32:
		return v == int64(uint32(v))
	}

	return true
}

// putFloat rounds f to out's float type and stores it as value i. It returns false if a finite value overflows.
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

// putRounded casts a float to out's integer or decimal type, as value i. It reports whether the value fits.
func putRounded(out *Vec, i int, f float64) bool {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return false
	}
	if d, ok := out.Typ.(*arrow.Decimal128Type); ok {
		if scaled := math.Round(f * math.Pow10(int(d.Scale))); math.Abs(scaled) < 1<<53 {
			return putDecimal(out, i, decimal128.FromI64(int64(scaled)), d.Scale)
		}
		n, ok := ParseNumber(strconv.FormatFloat(f, 'f', -1, 64))
		return ok && putNumber(out, i, n)
	}
	b, _ := big.NewFloat(math.RoundToEven(f)).Int(nil)
	v, ok := fromBig(b)
	return ok && putDecimal(out, i, v, 0)
}

// convertTime casts value i of x, a date, time or timestamp, to out's time unit. A timestamp in microseconds is rounded; other
// values are truncated toward the past.
func convertTime(x, out *Vec, i int) bool {
	if per := microsecondsPer(x.Typ, out.Typ); per > 1 {
		return putInt(out, i, roundedQuotient(x.Ints[i], per))
	}
	at := instantIn(x.Typ, x.Ints[i])
	if out.Typ.ID() == arrow.DATE32 {
		return putInt(out, i, floorDiv(at.sec, secondsPerDay))
	}
	_, scale := timeScale(out.Typ)
	q, _ := at.number().floor(scale)
	return q.IsInt64() && putInt(out, i, q.Int64())
}

// microsecondsPer returns the microseconds per target unit for a cast from timestamp[us] to another timestamp, or 0 for other
// casts.
func microsecondsPer(from, to arrow.DataType) int64 {
	x, okX := from.(*arrow.TimestampType)
	y, okY := to.(*arrow.TimestampType)
	if !okX || !okY || x.Unit != arrow.Microsecond {
		return 0
	}
	return perSecond(x.Unit) / perSecond(y.Unit)
}

// roundedQuotient returns v / by, rounded half away from zero. The even number by is at least 2.
func roundedQuotient(v, by int64) int64 {
	halves := v / (by / 2)
	if halves < 0 {
		return (halves - 1) / 2
	}
	return (halves + 1) / 2
}

// TextOf returns a function that formats value i of v as text.
func TextOf(v *Vec) func(i int) string {
	switch PhysicalOf(v.Typ) {
	case PhysicalUint:
		return func(i int) string { return strconv.FormatUint(v.Uints[i], 10) }
	case PhysicalFloat:
		return func(i int) string { return floatText(v.Floats[i], v.Typ) }
	case PhysicalDec:
		scale := v.Typ.(*arrow.Decimal128Type).Scale
		return func(i int) string { return schema.DecimalText(v.Decimals()[i], scale) }
	case PhysicalBool:
		return func(i int) string { return strconv.FormatBool(v.Bools.Has(i)) }
	case PhysicalStr:
		return textOfStr(v)
	case PhysicalNested:
		return func(i int) string { return fmt.Sprint(v.arr.ValueStr(i)) }
	}

	if isTemporal(v.Typ) {
		zone, err := zoneOf(v.Typ)
		if err != nil {
			zone = time.UTC // only for messages, because queries with an unknown zone are rejected
		}
		return func(i int) string { return temporalText(v.Typ, v.Ints[i], zone) }
	}

	return func(i int) string { return strconv.FormatInt(v.Ints[i], 10) }
}

func textOfStr(v *Vec) func(i int) string {
	switch {
	case v.Typ.ID() == arrow.STRING:
		return func(i int) string { return v.Strs[i] }
	case schema.IsUUID(v.Typ):
		return func(i int) string { return string(schema.AppendUUID(nil, []byte(v.Strs[i]))) }
	}
	return func(i int) string { return hex.EncodeToString([]byte(v.Strs[i])) }
}

// floatText returns the shortest text that parses as f, with a decimal point.
func floatText(f float64, t arrow.DataType) string {
	width := 64
	if t.ID() != arrow.FLOAT64 {
		width = 32
	}

	switch {
	case math.IsNaN(f):
		return "nan"
	case math.IsInf(f, 0):
		return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'g', -1, width), "+"))
	case f != 0 && (math.Abs(f) < 1e-4 || math.Abs(f) >= 1e16):
		return strconv.FormatFloat(f, 'e', -1, width)
	}

	s := strconv.FormatFloat(f, 'f', -1, width)
	if !strings.Contains(s, ".") {
		s += ".0"
	}

	return s
}
