package source

import (
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
)

// scalarCaster returns a lossless cast between type families, such as from the float 3.0 to the integer 3, or from a
// date to its midnight timestamp. A float is never cast to a decimal, because its exact value is rarely the printed
// value.
func scalarCaster(from, to arrow.DataType) arrayCaster {
	number := func(t arrow.DataType) bool { return arrow.IsInteger(t.ID()) || arrow.IsFloating(t.ID()) }
	clock, isTimestamp := to.(*arrow.TimestampType)
	isPrintable := number(from) || from.ID() == arrow.DECIMAL128 || from.ID() == arrow.BOOL || from.ID() == arrow.DATE32
	switch {
	case number(from) && number(to):
		return floatCaster(to)
	case from.ID() == arrow.DECIMAL128 && arrow.IsFloating(to.ID()):
		return byText(to)
	case from.ID() == arrow.DATE32 && isTimestamp && clock.TimeZone == "":
		return byText(to)
	case to.ID() == arrow.STRING && isPrintable:
		return byText(to)
	}
	return nil
}

// byText returns a cast that prints each value and parses it as the target type, like a CSV cell. It is slow, but
// correct for all types and rarely needed.
func byText(to arrow.DataType) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		var add cellAppender
		return convert(a, to, func(b array.Builder, i int) error {
			if add == nil {
				add = newTextAppender(b, nil)
			}
			return add(bytesView(textAt(a, i)))
		})
	}
}

// wholeDecimals converts decimals to integers. Each must be a whole number.
func wholeDecimals(from *arrow.Decimal128Type, to arrow.DataType) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		var add cellAppender
		d := a.(*array.Decimal128)
		return convert(a, to, func(b array.Builder, i int) error {
			if add == nil {
				add = newTextAppender(b, nil)
			}
			v, err := d.Value(i).Rescale(from.Scale, 0)
			if err != nil || add(bytesView(schema.DecimalText(v, 0))) != nil {
				return misfit(bytesView(textAt(a, i)), to)
			}
			return nil
		})
	}
}

// textAt returns a value as in a CSV file; a decimal has all its digits.
func textAt(a arrow.Array, i int) string {
	if d, ok := a.(*array.Decimal128); ok {
		return schema.DecimalText(d.Value(i), d.DataType().(*arrow.Decimal128Type).Scale)
	}
	if schema.IsInterval(a.DataType()) {
		return string(schema.TextOf(a)(nil, i))
	}
	return a.ValueStr(i)
}

// floatCaster returns a converter that goes through float64, for casts from or to a float type.
func floatCaster(to arrow.DataType) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		var add func(float64) bool
		return convert(a, to, func(b array.Builder, i int) error {
			if add == nil {
				add = floatAppender(b)
			}
			v, ok := floatAt(a, i)
			if !ok || !add(v) {
				return misfit(bytesView(a.ValueStr(i)), to)
			}
			return nil
		})
	}
}

// floatAt returns a number as a float, and whether the conversion is exact.
func floatAt(a arrow.Array, i int) (v float64, same bool) {
	switch a := a.(type) {
	case *array.Float16:
		return schema.HalfFloat(a.Value(i)), true
	case *array.Float32:
		return float64(a.Value(i)), true
	case *array.Float64:
		return a.Value(i), true
	}
	text := a.ValueStr(i)
	v, err := strconv.ParseFloat(text, 64)
	return v, err == nil && strconv.FormatFloat(v, 'f', 0, 64) == text
}

// floatAppender returns a function that adds a float to a float or integer column, and reports whether it was stored
// exactly.
func floatAppender(b array.Builder) func(float64) bool {
	switch b := b.(type) {
	case *array.Float64Builder:
		return func(v float64) bool {
			b.Append(v)
			return true
		}
	case *array.Float32Builder:
		return func(v float64) bool {
			b.Append(float32(v))
			return float64(float32(v)) == v || math.IsNaN(v)
		}
	case *array.Float16Builder:
		return func(v float64) bool {
			n, fits := schema.ToHalf(v)
			b.Append(n)
			return fits && (schema.HalfFloat(n) == v || math.IsNaN(v))
		}
	}
	add := newTextAppender(b, nil)
	return func(v float64) bool {
		return v == math.Trunc(v) && add(strconv.AppendFloat(nil, v, 'f', 0, 64)) == nil
	}
}
