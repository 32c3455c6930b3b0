package client

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
)

// Decimal is the exact number Unscaled × 10^-Scale. A value that is read has the scale of its column. For arithmetic,
// use a library such as shopspring/decimal, whose type works as a parameter and as a field too.
type Decimal struct {
	Unscaled decimal128.Num
	Scale    int32
}

// NewDecimal returns unscaled × 10^-scale: NewDecimal(1999, 2) is 19.99.
func NewDecimal(unscaled int64, scale int32) Decimal {
	return Decimal{decimal128.FromI64(unscaled), scale}
}

// String returns all digits, such as 19.90.
func (d Decimal) String() string { return schema.DecimalText(d.Unscaled, d.Scale) }

// Float64 returns the nearest float.
func (d Decimal) Float64() float64 {
	f, _ := strconv.ParseFloat(d.String(), 64) // beyond its range, the result is infinite
	return f
}

// MarshalText implements encoding.TextMarshaler, so a Decimal is a string in JSON.
func (d Decimal) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText parses a number of up to 38 digits, and keeps its decimal places.
func (d *Decimal) UnmarshalText(text []byte) error {
	const maxDigits = 38
	numeral, ok := convert.ScanNumeral(string(text))
	whole, _ := numeral.Digits()
	scale := max(len(numeral.Fraction)-numeral.Exponent, 0)
	if !ok || max(whole, 0)+scale > maxDigits {
		return fault.Errorf(fault.SchemaMismatch, "%.60q is not a decimal of up to %d digits", text, maxDigits)
	}

	t := &arrow.Decimal128Type{Precision: maxDigits, Scale: int32(scale)}
	v, err := convert.Rules{Mode: convert.Exact, Dialect: convert.DuckDB}.Parser(t)(string(text))
	if err != nil {
		return convert.Misfit(string(text), t, err)
	}
	*d = Decimal{v.Decimal(), t.Scale}
	return nil
}

// Interval is a value of the type INTERVAL. Its fields are Months, Days and Nanoseconds.
type Interval = arrow.MonthDayNanoInterval
