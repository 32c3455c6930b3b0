package value

import (
	"encoding/hex"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// The protocol's format codes.
const (
	TextFormat   = 0
	BinaryFormat = 1
)

// Style has the session settings that affect the text format.
type Style struct {
	Zone             *time.Location // TimeZone
	ISOIntervals     bool           // IntervalStyle is iso_8601, not postgres
	ExtraFloatDigits int            // above 0, floats have the shortest text that preserves them
}

// Cells returns a function that appends a column's non-null value in PostgreSQL's text or binary format. The array must
// have a result type (see schema.ResultType).
func (s Style) Cells(a arrow.Array, format int16) schema.AppendText {
	if format == BinaryFormat {
		return binaryOf(a)
	}
	return s.textOf(a)
}

// textOf returns a column's encoder for PostgreSQL's text format.
func (s Style) textOf(a arrow.Array) schema.AppendText {
	switch a := a.(type) {
	case *array.Boolean:
		return func(dst []byte, i int) []byte { return append(dst, "ft"[bit(a.Value(i))]) }
	case *array.Float32:
		return func(dst []byte, i int) []byte { return s.AppendFloat(dst, float64(a.Value(i)), 32) }
	case *array.Float64:
		return func(dst []byte, i int) []byte { return s.AppendFloat(dst, a.Value(i), 64) }
	case *array.Binary:
		return func(dst []byte, i int) []byte { return hex.AppendEncode(append(dst, `\x`...), a.Value(i)) }
	case *array.FixedSizeBinary:
		return func(dst []byte, i int) []byte { return hex.AppendEncode(append(dst, `\x`...), a.Value(i)) }
	case *array.Decimal128:
		return exactText(a)
	case *array.Date32:
		return func(dst []byte, i int) []byte { return AppendDate(dst, a.Value(i)) }
	case *array.Time32:
		return clockText(a.Value, a.DataType().(*arrow.Time32Type).Unit)
	case *array.Time64:
		return clockText(a.Value, a.DataType().(*arrow.Time64Type).Unit)
	case *array.Timestamp:
		return timestampText(a, s.Zone)
	case *array.MonthDayNanoInterval:
		return s.intervalText(a)
	case *array.Map:
		return schema.CellOf(a)
	case *array.List:
		if TypeOf(a.DataType()).OID != JSON {
			return s.arrayText(a)
		}
	}
	return schema.CellOf(a)
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// AppendFloat writes a float like C's %g.
func (s Style) AppendFloat(dst []byte, v float64, bits int) []byte {
	digits := 15
	if bits == 32 {
		digits = 6
	}
	switch abs := math.Abs(v); {
	case math.IsInf(v, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(v, -1):
		return append(dst, "-Infinity"...)
	case s.ExtraFloatDigits <= 0:
		return strconv.AppendFloat(dst, v, 'g', max(1, digits+s.ExtraFloatDigits), bits)
	case abs != 0 && (abs < 1e-4 || abs >= math.Pow10(digits)):
		return appendScientific(dst, v, bits)
	}
	return strconv.AppendFloat(dst, v, 'f', -1, bits)
}

// appendScientific writes the shortest digits that identify a finite float. Unlike strconv, PostgreSQL never writes a
// number that is halfway between two floats, so 1e23 becomes 9.999999999999999e+22.
func appendScientific(dst []byte, v float64, bits int) []byte {
	mantissaBits := 53
	if bits == 32 {
		mantissaBits = 24
	}
	if math.Abs(v) < math.Ldexp(1, mantissaBits) { // its halfway points are fractions with more digits
		return strconv.AppendFloat(dst, v, 'e', -1, bits)
	}

	text := strconv.FormatFloat(v, 'e', -1, bits)
	for significantBits(text) == mantissaBits+1 { // which only a halfway point has
		mantissa, _, _ := strings.Cut(text, "e")
		_, fraction, _ := strings.Cut(mantissa, ".")
		text = strconv.FormatFloat(v, 'e', len(fraction)+1, bits)
	}
	return append(dst, text...)
}

// significantBits returns the width of an integer without its trailing zero bits. The text may have an exponent.
func significantBits(text string) int {
	exact, _ := new(big.Rat).SetString(text)
	return exact.Num().BitLen() - int(exact.Num().TrailingZeroBits())
}

// arrayText writes a list as {a,"b c",NULL}.
func (s Style) arrayText(a *array.List) schema.AppendText {
	values := a.ListValues()
	cell := s.textOf(values)
	return func(dst []byte, i int) []byte {
		from, to := a.ValueOffsets(i)
		dst = append(dst, '{')
		for v := from; v < to; v++ {
			if v > from {
				dst = append(dst, ',')
			}
			if values.IsNull(int(v)) {
				dst = append(dst, "NULL"...)
				continue
			}
			start := len(dst)
			dst = QuoteElement(cell(dst, int(v)), start)
		}
		return append(dst, '}')
	}
}

// QuoteElement quotes the PostgreSQL array element in dst[start:] if it is empty, spells NULL or has special
// characters.
func QuoteElement(dst []byte, start int) []byte {
	text := string(dst[start:])
	if text != "" && !strings.ContainsAny(text, "{},\"\\ \t\r\n\v\f") && !strings.EqualFold(text, "null") {
		return dst
	}
	dst = append(dst[:start], '"')
	for i := range len(text) {
		if text[i] == '"' || text[i] == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, text[i])
	}
	return append(dst, '"')
}
