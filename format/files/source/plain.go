package source

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
)

// plainColumn is the CSV fast path for one column. It parses and appends fields in bulk, starting at row, until a field
// is null or in an unusual notation, and returns the number appended. Package convert produces the same values.
type plainColumn func(s *plainRows, column, row int) int

// newPlainColumn returns the fast bulk CSV parser for a column's type, or nil if the type has none. t is a
// result of columnSpelling.parsedAs.
func newPlainColumn(b array.Builder, t arrow.DataType) plainColumn {
	switch b := b.(type) {
	case *array.StringBuilder:
		return plainTexts(b)
	case *array.Int8Builder:
		return plainValues(b, plainInt[int8])
	case *array.Int16Builder:
		return plainValues(b, plainInt[int16])
	case *array.Int32Builder:
		return plainValues(b, plainInt[int32])
	case *array.Int64Builder:
		return plainValues(b, plainInt[int64])
	case *array.Float64Builder:
		return plainValues(b, func(s *plainRows, at fieldSpan) (float64, bool) {
			v, err := parseDouble(stringView(s.data[at.from:at.to]))
			return v.Float(), err == nil
		})
	case *array.Decimal128Builder:
		return plainDecimals(b, b.Type().(*arrow.Decimal128Type))
	case *array.Time64Builder:
		parse := convert.Load.Parser(b.Type())
		return plainValues(b, func(s *plainRows, at fieldSpan) (arrow.Time64, bool) {
			v, err := parse(stringView(s.data[at.from:at.to]))
			return arrow.Time64(v.Int()), err == nil
		})
	case *array.Date32Builder:
		return plainValues(b, plainDate)
	case *array.TimestampBuilder:
		return plainStamps(b, t.(*arrow.TimestampType))
	}
	return nil
}

// bulkBuilder is an Arrow builder for values of type T.
type bulkBuilder[T any] interface {
	AppendValues(values []T, valid []bool)
}

// plainValues wraps a field parser as the CSV fast path for one column.
func plainValues[T any](b bulkBuilder[T], parse func(s *plainRows, at fieldSpan) (T, bool)) plainColumn {
	var values []T
	return func(s *plainRows, column, row int) int {
		values = slices.Grow(values[:0], s.rows()-row)
		for at := row*s.fields + column; at < len(s.spans); at += s.fields {
			v, ok := parse(s, s.spans[at])
			if !ok {
				break
			}
			values = append(values, v)
		}
		b.AppendValues(values, nil)
		return len(values)
	}
}

// plainTexts is the CSV fast path for non-empty strings. An empty string may mean null.
func plainTexts(b *array.StringBuilder) plainColumn {
	return func(s *plainRows, column, row int) int {
		if !s.texts {
			return 0
		}
		n := 0
		size := 0
		for at := row*s.fields + column; at < len(s.spans) && s.spans[at].from < s.spans[at].to; at += s.fields {
			size += int(s.spans[at].to - s.spans[at].from)
			n++
		}
		b.Reserve(n)
		if b.DataLen()+size > b.DataCap() { // the builder grows only by the requested amount
			b.ReserveData(max(size, b.DataLen()))
		}
		for i := range n {
			at := s.spans[(row+i)*s.fields+column]
			b.BinaryBuilder.UnsafeAppend(s.data[at.from:at.to])
		}
		return n
	}
}

// zeroes is eight ASCII '0' digits in one word.
const zeroes = lowBits * '0'

// digitsAt returns the number in the first n bytes of b, for n from 1 to 8.
func digitsAt(b []byte, n int) (uint64, bool) {
	if len(b) < 8 {
		var padded [8]byte
		copy(padded[:], b)
		b = padded[:]
	}
	return eightDigits((binary.LittleEndian.Uint64(b) ^ zeroes) << (64 - 8*n))
}

// eightDigits parses the eight ASCII digits in w, with the first digit in the lowest byte.
func eightDigits(w uint64) (uint64, bool) {
	ok := (w+lowBits*(0x80-10)|w)&highBits == 0
	w = w*10 + w>>8 // in each second byte a number of two digits
	const mask = 0x000000ff000000ff
	return ((w&mask)*(100+1000000<<32) + (w>>16&mask)*(1+10000<<32)) >> 32, ok
}

// hasLeadingZero reports whether a number has a leading zero, as in 01234.
func hasLeadingZero(s *plainRows, at fieldSpan) bool {
	return at.to-at.from > 1 && s.data[at.from] == '0' && s.data[at.from+1] != '.'
}

// plainUint parses a CSV field of 1 to 16 digits, without leading zeros, as an unsigned integer.
func plainUint(s *plainRows, at fieldSpan) (uint64, bool) {
	if hasLeadingZero(s, at) {
		return 0, false
	}
	n := int(at.to - at.from)
	if n-1 < 8 {
		if n == 0 {
			return 0, false
		}
		return digitsAt(s.data[at.from:], n)
	}
	if n > 16 {
		return 0, false
	}
	high, ok := digitsAt(s.data[at.from:], n-8)
	low, ok2 := digitsAt(s.data[at.to-8:], 8)
	return high*1e8 + low, ok && ok2
}

// cutSign removes a minus sign.
func cutSign(s *plainRows, at fieldSpan) (fieldSpan, bool) {
	negative := at.from < at.to && s.data[at.from] == '-'
	if negative {
		at.from++
	}
	return at, negative
}

func plainInt[T int8 | int16 | int32 | int64](s *plainRows, at fieldSpan) (T, bool) {
	at, negative := cutSign(s, at)
	u, ok := plainUint(s, at)
	v := int64(u)
	if negative {
		v = -v
		ok = ok && v != 0 // -0 is rare
	}
	return T(v), ok && int64(T(v)) == v
}

// powers holds the powers of ten that fit a uint64.
var powers = func() (p [20]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = 10 * p[i-1]
	}
	return p
}()

// plainDecimals returns the CSV fast path for a decimal column. It handles values with up to 16 digits that do not
// exceed the column's scale.
func plainDecimals(b *array.Decimal128Builder, t *arrow.Decimal128Type) plainColumn {
	if t.Scale < 0 || t.Scale > t.Precision {
		return nil
	}
	scale := int(t.Scale)
	most := powers[min(t.Precision, 18)]
	return plainValues(b, func(s *plainRows, at fieldSpan) (decimal128.Num, bool) {
		at, negative := cutSign(s, at)
		v, behind, ok := plainFixed(s, at)
		if !ok || behind > scale || scale-behind > 18 {
			return decimal128.Num{}, false
		}
		over, u := bits.Mul64(v, powers[scale-behind])
		if over != 0 || u >= most {
			return decimal128.Num{}, false
		}
		if negative {
			return decimal128.FromI64(-int64(u)), true
		}
		return decimal128.FromI64(int64(u)), true
	})
}

// plainFixed parses a CSV field such as 12.50 into its unscaled integer and the number of digits after the point.
func plainFixed(s *plainRows, at fieldSpan) (v uint64, behind int, ok bool) {
	if hasLeadingZero(s, at) {
		return 0, 0, false
	}
	n := int(at.to - at.from)
	if n == 0 || n > 8 || int(at.from)+8 > len(s.data) {
		return longFixed(s, at)
	}
	w := (binary.LittleEndian.Uint64(s.data[at.from:]) ^ zeroes) << (64 - 8*n)
	point := equals(w, lowBits*('.'^'0'))
	if point == 0 {
		v, ok = eightDigits(w)
		return v, 0, ok
	}
	place := bits.TrailingZeros64(point) &^ 7 // the bits before the point
	v, ok = eightDigits(w&(1<<place-1)<<8 | w>>8>>place<<8<<place)
	return v, 7 - place/8, ok && n > 1
}

// longFixed parses a number such as 12.50 byte by byte. It is plainFixed's fallback for long numbers and for the end of
// the buffer.
func longFixed(s *plainRows, at fieldSpan) (v uint64, behind int, ok bool) {
	text := s.data[at.from:at.to]
	if len(text) == 0 || len(text) > 17 {
		return 0, 0, false
	}
	point := -1
	for i, c := range text {
		switch d := uint64(c - '0'); {
		case d <= 9:
			v = 10*v + d
		case c == '.' && point < 0:
			point = i
		default:
			return 0, 0, false
		}
	}
	if point < 0 {
		return v, 0, true
	}
	return v, len(text) - 1 - point, len(text) > 1
}

// The range of years that the fast date parser supports.
const (
	firstYear = 1900
	lastYear  = 2199
)

// monthStarts has the first day of each month in days from 1970, with one more month at the end.
var monthStarts = func() (days [(lastYear-firstYear+1)*12 + 1]int32) {
	for i := range days {
		days[i] = int32(convert.DaysSince1970(firstYear+int64(i/12), 1+int64(i%12), 1))
	}
	return days
}()

// plainDate parses YYYY-MM-DD for the years firstYear to lastYear.
func plainDate(s *plainRows, at fieldSpan) (arrow.Date32, bool) {
	if at.to-at.from != 10 {
		return 0, false
	}
	return dateOf(s.data[at.from:][:10])
}

func dateOf(b []byte) (arrow.Date32, bool) {
	const pattern = zeroes ^ (0xff<<32|0xff<<56)&(zeroes^lowBits*'-') // "0000-00-"
	const most = lowBits*(0x80-10) | 0x09<<32 | 0x09<<56              // digits up to 9, separators 0
	w := binary.LittleEndian.Uint64(b) ^ pattern
	d1 := int(b[8] - '0')
	d2 := int(b[9] - '0')
	if (w+most|w)&highBits != 0 || d1 > 9 || d2 > 9 {
		return 0, false
	}
	w = w*10 + w>>8
	year := int(w&0xff)*100 + int(w>>16&0xff)
	month := int(w >> 40 & 0xff)
	day := 10*d1 + d2
	if year < firstYear || year > lastYear || month < 1 || month > 12 {
		return 0, false
	}
	place := (year-firstYear)*12 + month - 1
	start := monthStarts[place]
	return arrow.Date32(int(start) + day - 1), day >= 1 && day <= int(monthStarts[place+1]-start)
}

// plainStamps returns the CSV fast path for timestamps. It reads the form YYYY-MM-DD HH:MM:SS itself.
func plainStamps(b *array.TimestampBuilder, t *arrow.TimestampType) plainColumn {
	parse := convert.Load.Parser(t)
	needsOffset := !convert.ReadsUTC(t)
	perSecond := int64(1e9) / int64(t.Unit.Multiplier())
	const most = math.MaxInt64 / (200 * 366 * 86400) // seconds of a table's year in a unit that cannot overflow
	if perSecond > most {
		return nil
	}
	return plainValues(b, func(s *plainRows, at fieldSpan) (arrow.Timestamp, bool) {
		if at.to-at.from != 19 || needsOffset {
			v, err := parse(stringView(s.data[at.from:at.to]))
			return arrow.Timestamp(v.Int()), err == nil
		}
		b := s.data[at.from:at.to]
		days, ok := dateOf(b[:10])
		seconds, isClock := clockOf(b[11:])
		ok = ok && isClock && (b[10] == ' ' || b[10] == 'T')
		return arrow.Timestamp((int64(days)*86400 + seconds) * perSecond), ok
	})
}

// clockOf returns HH:MM:SS in seconds.
func clockOf(b []byte) (int64, bool) {
	const pattern = zeroes ^ (0xff<<16|0xff<<40)&(zeroes^lowBits*':') // "00:00:00"
	const most = lowBits*(0x80-10) | 0x09<<16 | 0x09<<40              // digits up to 9, separators 0
	w := binary.LittleEndian.Uint64(b) ^ pattern
	if (w+most|w)&highBits != 0 {
		return 0, false
	}
	w = w*10 + w>>8
	hour := int64(w & 0xff)
	minute := int64(w >> 24 & 0xff)
	second := int64(w >> 48 & 0xff)
	return hour*3600 + minute*60 + second, hour < 24 && minute < 60 && second < 60
}
