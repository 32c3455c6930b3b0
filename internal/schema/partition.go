package schema

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/twmb/murmur3"
)

// keyed returns two functions that evaluate a partition expression on array a: key appends bytes that identify row i's
// partition, and text converts these bytes to the partition value's text.
func (t Transform) keyed(a arrow.Array) (key func([]byte, int) []byte, text func([]byte, int) string) {
	switch t.Kind {
	case Bucket:
		raw := bucketValue(a)
		var scratch []byte
		return func(b []byte, i int) []byte {
				scratch = raw(scratch[:0], i)
				return binary.LittleEndian.AppendUint64(b, uint64(murmur3.Sum32(scratch)&math.MaxInt32)%uint64(t.N))
			}, func(b []byte, _ int) string {
				return strconv.FormatUint(binary.LittleEndian.Uint64(b), 10)
			}
	case Truncate:
		return t.truncated(a)
	}

	return rawValue(a), func(_ []byte, i int) string { return valueText(a, i) }
}

// periodLayout is the time layout that follows the year in a time partition's value.
var periodLayout = map[TransformKind]string{Year: "", Month: "-01", Day: "-01-02", Hour: "-01-02-15"}

// period returns the number of the year, month, day or hour that contains at.
func (t Transform) period(at instant) int64 {
	switch t.Kind {
	case Year:
		year, _ := at.civil()
		return year
	case Month:
		year, rest := at.civil()
		return year*12 + int64(rest.Month())
	case Day:
		return floorDiv(at.sec, secondsPerDay)
	}
	return floorDiv(at.sec, 60*60)
}

// bucketValue returns a function that appends the bytes that Iceberg's bucket transform hashes, for the Iceberg type of
// the column. They do not change when that type is widened, and are part of the storage format. Source: the Iceberg
// Table Spec, appendix B.
func bucketValue(a arrow.Array) func([]byte, int) []byte {
	switch a := a.(type) {
	case *array.Uint64: // decimal(20, 0)
		return func(b []byte, i int) []byte { return appendTwosComplement(b, decimal128.FromU64(a.Value(i))) }
	case *array.Decimal128:
		zeros := min(max(0, -a.DataType().(*arrow.Decimal128Type).Scale), 38)
		return func(b []byte, i int) []byte { return appendTwosComplement(b, a.Value(i).IncreaseScaleBy(zeros)) }
	case *array.Timestamp:
		nanos := int64(a.DataType().(*arrow.TimestampType).Unit.Multiplier())
		return func(b []byte, i int) []byte {
			micros := floorDiv(int64(a.Value(i)), max(1, 1000/nanos)) * max(1, nanos/1000)
			return binary.LittleEndian.AppendUint64(b, uint64(micros))
		}
	}
	return rawValue(a)
}

// appendTwosComplement appends v in the fewest big-endian bytes.
func appendTwosComplement(b []byte, v decimal128.Num) []byte {
	var all [16]byte
	binary.BigEndian.PutUint64(all[:], uint64(v.HighBits()))
	binary.BigEndian.PutUint64(all[8:], v.LowBits())
	first := 0
	for first < 15 && int8(all[first]) == int8(all[first+1])>>7 {
		first++
	}
	return append(b, all[first:]...)
}

// rawValue returns a function that appends a row's value as bytes: integers and times as 8 bytes, decimals as 16,
// little-endian; strings and bytes unchanged; booleans and floats as text.
func rawValue(a arrow.Array) func([]byte, int) []byte {
	if v := integerValue(a); v != nil {
		return func(b []byte, i int) []byte { return binary.LittleEndian.AppendUint64(b, uint64(v(i))) }
	}

	switch a := a.(type) {
	case *array.Boolean:
		return func(b []byte, i int) []byte { return strconv.AppendBool(b, a.Value(i)) }
	case *array.Float32, *array.Float64: // as in Iceberg, all NaNs are one partition, and 0 and -0 are two
		return func(b []byte, i int) []byte { return append(b, valueText(a, i)...) }
	case *array.Decimal128:
		return func(b []byte, i int) []byte {
			b = binary.LittleEndian.AppendUint64(b, a.Value(i).LowBits())
			return binary.LittleEndian.AppendUint64(b, uint64(a.Value(i).HighBits()))
		}
	case *array.String:
		return func(b []byte, i int) []byte { return append(b, a.Value(i)...) }
	case *array.Binary:
		return func(b []byte, i int) []byte { return append(b, a.Value(i)...) }
	case *array.FixedSizeBinary:
		return func(b []byte, i int) []byte { return append(b, a.Value(i)...) }
	case array.ExtensionArray:
		return rawValue(a.Storage())
	}

	panic("BUG: no partition value for type " + a.DataType().String())
}

// integerValue reads integers, dates, times and timestamps as int64; nil for other types.
func integerValue(a arrow.Array) func(int) int64 {
	switch a := a.(type) {
	case *array.Int8:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Int16:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Int32:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Int64:
		return func(i int) int64 { return a.Value(i) }
	case *array.Uint8:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Uint16:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Uint32:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Uint64:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Date32:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Time64:
		return func(i int) int64 { return int64(a.Value(i)) }
	case *array.Timestamp:
		return func(i int) int64 { return int64(a.Value(i)) }
	}

	return nil
}

func (t Transform) truncated(a arrow.Array) (func([]byte, int) []byte, func([]byte, int) string) {
	asText := func(b []byte, _ int) string { return string(b) }
	switch a := a.(type) {
	case *array.String:
		return func(b []byte, i int) []byte { return append(b, firstRunes(a.Value(i), t.N)...) }, asText
	case *array.Binary:
		return func(b []byte, i int) []byte {
			return hex.AppendEncode(b, a.Value(i)[:min(int64(a.ValueLen(i)), t.N)])
		}, asText
	case *array.Decimal128:
		scale := a.DataType().(*arrow.Decimal128Type).Scale
		step := decimalStep(t.N, scale-int32(t.Scale))
		return func(b []byte, i int) []byte {
			return appendDecimal(b, truncateDecimal(a.Value(i), step), scale)
		}, asText
	case *array.Uint64:
		n := uint64(t.N)
		return func(b []byte, i int) []byte { return strconv.AppendUint(b, a.Value(i)/n*n, 10) }, asText
	}

	v := integerValue(a)
	return func(b []byte, i int) []byte { return strconv.AppendInt(b, truncateInt(v(i), t.N), 10) }, asText
}

func firstRunes(s string, n int64) string {
	for i := range s {
		if n == 0 {
			return s[:i]
		}
		n--
	}
	return s
}

// valueText formats row i as the partition value for a table that is partitioned directly by this column. The text does
// not change when the column is widened.
func valueText(a arrow.Array, i int) string {
	switch a := a.(type) {
	case *array.Float32:
		return string(appendFloat(nil, float64(a.Value(i)), 64))
	case *array.String:
		return a.Value(i)
	case *array.Date32:
		return instantOf(a)(i).text("-01-02")
	case *array.Timestamp:
		if a.DataType().(*arrow.TimestampType).TimeZone != "" {
			return instantOf(a)(i).text("-01-02T15:04:05.999999999Z")
		}
		return instantOf(a)(i).text("-01-02 15:04:05.999999999")
	case *array.Decimal128:
		return DecimalText(a.Value(i), a.DataType().(*arrow.Decimal128Type).Scale)
	}
	return string(TextOf(a)(nil, i))
}

// truncateInt rounds v down to a multiple of n. If that multiple is below the
// range of int64, the result is the smallest int64.
func truncateInt(v, n int64) int64 {
	down := floorDiv(v, n) * n
	if down > v {
		return math.MinInt64
	}
	return down
}

// decimalStep returns the truncate width n as an unscaled decimal with the given scale.
func decimalStep(n int64, scale int32) decimal128.Num {
	if scale < 0 {
		return decimal128.FromI64(n)
	}
	return decimal128.FromI64(n).IncreaseScaleBy(scale)
}

// truncateDecimal rounds v down to a multiple of step. Like truncateInt, it saturates at the lower end of the range.
func truncateDecimal(v, step decimal128.Num) decimal128.Num {
	q, rem := v.Div(step)
	if rem.Sign() < 0 {
		q = q.Sub(decimal128.FromI64(1))
	}
	down := q.Mul(step)
	if v.Less(down) {
		return decimal128.New(math.MinInt64, 0)
	}
	return down
}
