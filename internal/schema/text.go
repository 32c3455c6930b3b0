package schema

import (
	"encoding/hex"
	"math"
	"math/big"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/decimal256"
)

// AppendText is a formatter: it appends the text of non-null row i to dst.
type AppendText = func(dst []byte, i int) []byte

// TextOf returns a formatter for the values of a, as they are displayed and exported: 2.50, 2010-12-01 08:26:00. The
// array must have a result type (see ResultType). It returns nil for nested types.
func TextOf(a arrow.Array) AppendText {
	switch a := a.(type) {
	case *array.Boolean:
		return func(dst []byte, i int) []byte { return strconv.AppendBool(dst, a.Value(i)) }
	case *array.Int8:
		return intText(a.Int8Values())
	case *array.Int16:
		return intText(a.Int16Values())
	case *array.Int32:
		return intText(a.Int32Values())
	case *array.Int64:
		return intText(a.Int64Values())
	case *array.Uint8:
		return intText(a.Uint8Values())
	case *array.Uint16:
		return intText(a.Uint16Values())
	case *array.Uint32:
		return intText(a.Uint32Values())
	case *array.Uint64:
		return func(dst []byte, i int) []byte { return appendDigits(dst, a.Value(i), 1) }
	case *array.Float16:
		return func(dst []byte, i int) []byte { return appendFloat(dst, HalfFloat(a.Value(i)), 32) }
	case *array.Float32:
		return func(dst []byte, i int) []byte { return appendFloat(dst, float64(a.Value(i)), 32) }
	case *array.Float64:
		return func(dst []byte, i int) []byte { return appendFloat(dst, a.Value(i), 64) }
	case *array.Decimal64:
		scale := a.DataType().(*arrow.Decimal64Type).Scale
		values := a.Values()
		return func(dst []byte, i int) []byte { return appendSmallDecimal(dst, int64(values[i]), scale) }
	case *array.Decimal128:
		scale := a.DataType().(*arrow.Decimal128Type).Scale
		return func(dst []byte, i int) []byte { return appendDecimal(dst, a.Value(i), scale) }
	case *array.Decimal256:
		scale := a.DataType().(*arrow.Decimal256Type).Scale
		return func(dst []byte, i int) []byte { return appendWideDecimal(dst, a.Value(i), scale) }
	case *array.String:
		return func(dst []byte, i int) []byte { return append(dst, a.Value(i)...) }
	case *array.Binary:
		return func(dst []byte, i int) []byte { return hex.AppendEncode(dst, a.Value(i)) }
	case *array.FixedSizeBinary:
		return func(dst []byte, i int) []byte { return hex.AppendEncode(dst, a.Value(i)) }
	case array.ExtensionArray:
		if IsJSON(a.DataType()) {
			return TextOf(a.Storage())
		}
		ids := a.Storage().(*array.FixedSizeBinary)
		return func(dst []byte, i int) []byte { return AppendUUID(dst, ids.Value(i)) }
	}
	return timeText(a)
}

// timeText returns a formatter for a temporal array, or nil for other types.
func timeText(a arrow.Array) AppendText {
	switch a := a.(type) {
	case *array.Date32:
		return func(dst []byte, i int) []byte { return appendDate(dst, int64(a.Value(i))) }
	case *array.Time32:
		per, frac := unit(a.DataType().(*arrow.Time32Type).Unit)
		return func(dst []byte, i int) []byte { return appendClock(dst, int64(a.Value(i)), per, frac) }
	case *array.Time64:
		per, frac := unit(a.DataType().(*arrow.Time64Type).Unit)
		return func(dst []byte, i int) []byte { return appendClock(dst, int64(a.Value(i)), per, frac) }
	case *array.Timestamp:
		t := a.DataType().(*arrow.TimestampType)
		per, frac := unit(t.Unit)
		return func(dst []byte, i int) []byte {
			return appendStamp(dst, int64(a.Value(i)), per, frac, t.TimeZone != "")
		}
	case *array.Duration:
		suffix := a.DataType().(*arrow.DurationType).Unit.String()
		return func(dst []byte, i int) []byte {
			return append(strconv.AppendInt(dst, int64(a.Value(i)), 10), suffix...)
		}
	case *array.MonthDayNanoInterval:
		return func(dst []byte, i int) []byte {
			v := a.Value(i)
			return AppendInterval(dst, int64(v.Months), int64(v.Days), v.Nanoseconds)
		}
	}
	return nil
}

// AppendTemporal appends the text of a date, time or timestamp, as TextOf does. v counts the unit of t.
func AppendTemporal(dst []byte, t arrow.DataType, v int64) []byte {
	timed, hasUnit := t.(arrow.TemporalWithUnit)
	if !hasUnit {
		return appendDate(dst, v)
	}
	per, frac := unit(timed.TimeUnit())
	if stamp, ok := t.(*arrow.TimestampType); ok {
		return appendStamp(dst, v, per, frac, stamp.TimeZone != "")
	}
	return appendClock(dst, v, per, frac)
}

func unit(u arrow.TimeUnit) (perSecond int64, fracDigits int) {
	return int64(1e9) / int64(u.Multiplier()), unitDigits[u]
}

func intText[T int8 | int16 | int32 | int64 | uint8 | uint16 | uint32](values []T) AppendText {
	return func(dst []byte, i int) []byte {
		if values[i] < 0 {
			dst = append(dst, '-')
		}
		return appendDigits(dst, magnitude(int64(values[i])), 1)
	}
}

// appendFloat writes the shortest text that reads back as the same float.
func appendFloat(dst []byte, v float64, bits int) []byte {
	if whole, fraction, places, short := shortFloat(v); short && bits == 64 {
		if math.Signbit(v) {
			dst = append(dst, '-')
		}
		return appendPoint(dst, whole, fraction, places)
	}

	switch {
	case math.IsNaN(v):
		return append(dst, "NaN"...)
	case math.IsInf(v, 1):
		return append(dst, "inf"...)
	case math.IsInf(v, -1):
		return append(dst, "-inf"...)
	}
	format := byte('f')
	if abs := math.Abs(v); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		format = 'e'
	}
	return strconv.AppendFloat(dst, v, format, -1, bits)
}

// DecimalText formats the unscaled value v with all digits of its scale: 250 with scale 2 is 2.50.
func DecimalText(v decimal128.Num, scale int32) string { return string(appendDecimal(nil, v, scale)) }

// appendDecimal formats a decimal with all digits of its scale: 2.50 for decimal(9,2).
func appendDecimal(dst []byte, v decimal128.Num, scale int32) []byte {
	if _, small := smallDecimal(v); small && scale >= 0 {
		return appendSmallDecimal(dst, int64(v.LowBits()), scale)
	}

	start := len(dst)
	if v.HighBits() < 0 {
		dst = append(dst, '-')
		start++
	}
	dst = appendUnscaled(dst, v)
	if v.Sign() != 0 {
		for ; scale < 0; scale++ {
			dst = append(dst, '0')
		}
	}
	return withPoint(dst, start, scale)
}

// appendSmallDecimal formats a decimal whose unscaled value fits 64 bits and whose scale is not negative.
func appendSmallDecimal(dst []byte, v int64, scale int32) []byte {
	if v < 0 {
		dst = append(dst, '-')
	}
	start := len(dst)
	dst = appendDigits(dst, magnitude(v), int(scale)+1)
	if scale != 2 {
		return withPoint(dst, start, scale)
	}
	cents := dst[len(dst)-2:] // most decimals are money
	return append(dst[:len(dst)-2], '.', cents[0], cents[1])
}

// appendWideDecimal formats a decimal256, whose scale is not negative.
func appendWideDecimal(dst []byte, v decimal256.Num, scale int32) []byte {
	start := len(dst)
	dst = v.BigInt().Append(dst, 10)
	if v.Sign() < 0 {
		start++
	}
	return withPoint(dst, start, scale)
}

// withPoint puts the decimal point into the digits that begin at start.
func withPoint(dst []byte, start int, scale int32) []byte {
	if scale <= 0 {
		return dst
	}
	for len(dst)-start <= int(scale) { // at least one digit before the point
		dst = append(dst, 0)
		copy(dst[start+1:], dst[start:])
		dst[start] = '0'
	}
	point := len(dst) - int(scale)
	dst = append(dst, 0)
	for i := len(dst) - 1; i > point; i-- { // faster than copy for a few digits
		dst[i] = dst[i-1]
	}
	dst[point] = '.'
	return dst
}

// appendUnscaled writes the digits of |v|.
func appendUnscaled(dst []byte, v decimal128.Num) []byte {
	abs := v.Abs()
	if abs.HighBits() == 0 {
		return strconv.AppendUint(dst, abs.LowBits(), 10)
	}
	n := new(big.Int).SetUint64(uint64(abs.HighBits()))
	n.Lsh(n, 64).Or(n, new(big.Int).SetUint64(abs.LowBits()))
	return n.Append(dst, 10)
}
