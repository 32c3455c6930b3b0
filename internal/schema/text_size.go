package schema

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// TextSize is the length in bytes of values in CSV and in JSON, with their quotes and without separators. The values 7,
// null and -12 have 4 bytes in CSV and 8 in JSON.
//
// Segments store these lengths, so the text of a value must never change.
type TextSize struct {
	CSV  int64 `json:"csv"`
	JSON int64 `json:"json"`
}

// Plus adds two text sizes, separately for CSV and JSON.
func (s TextSize) Plus(t TextSize) TextSize { return TextSize{s.CSV + t.CSV, s.JSON + t.JSON} }

// NullsSize returns the CSV and JSON size of n nulls.
func NullsSize(n int64) TextSize { return TextSize{JSON: n * int64(len("null"))} }

// TextSizeOf returns the total length of an array's values in CSV and in JSON. The type must be canonical. Common
// values are measured without formatting them.
func TextSizeOf(a arrow.Array) TextSize {
	size, known := computedSize(a)
	if !known {
		size = writtenSize(a)
	}
	return size.Plus(NullsSize(int64(a.NullN())))
}

// writtenSize measures the text size by formatting each non-null value.
func writtenSize(a arrow.Array) (size TextSize) {
	cell := TextOf(a)
	if cell == nil {
		return nestedSize(a)
	}
	json := JSONOf(a)
	var text []byte
	for i := range a.Len() {
		if a.IsNull(i) {
			continue
		}
		text = json(text[:0], i)
		size.JSON += int64(len(text))
		text = cell(text[:0], i)
		size.CSV += int64(len(QuoteCell(text, 0, false)))
	}
	return size
}

// nestedSize is writtenSize for lists, maps and structs. It counts a value's text piece by piece, because the text
// repeats the field names for each element, and so can be hundreds of times as large as the value.
func nestedSize(a arrow.Array) (size TextSize) {
	const piece = 4 << 10
	quoted := false
	count := func(text []byte) []byte {
		size.JSON += int64(len(text))
		size.CSV += int64(len(text) + bytes.Count(text, []byte{'"'}))
		quoted = quoted || slices.ContainsFunc(text, endsCell)
		return text[:0]
	}
	json := drainedJSON(a, func(text []byte) []byte {
		if len(text) < piece {
			return text
		}
		return count(text)
	})

	var text []byte
	for i := range a.Len() {
		if a.IsValid(i) {
			quoted = false
			text = count(json(text, i))
			size.CSV += int64(2 * oneIf(quoted))
		}
	}
	return size
}

func computedSize(a arrow.Array) (size TextSize, known bool) {
	switch a := a.(type) {
	case *array.Boolean:
		return sumLengths(a, 0, func(i int) int { return len("false") - oneIf(a.Value(i)) }), true
	case *array.Int8:
		return intsSize(a, a.Int8Values()), true
	case *array.Int16:
		return intsSize(a, a.Int16Values()), true
	case *array.Int32:
		return intsSize(a, a.Int32Values()), true
	case *array.Int64:
		return intsSize(a, a.Int64Values()), true
	case *array.Uint8:
		return intsSize(a, a.Uint8Values()), true
	case *array.Uint16:
		return intsSize(a, a.Uint16Values()), true
	case *array.Uint32:
		return intsSize(a, a.Uint32Values()), true
	case *array.Uint64:
		return sumLengths(a, 0, func(i int) int { return countDigits(a.Value(i)) }), true
	case *array.Float32:
		return floatsSize(a, a.Float32Values(), 32), true
	case *array.Float64:
		return floatsSize(a, a.Float64Values(), 64), true
	case *array.Decimal128:
		return decimalsSize(a), true
	case *array.Date32:
		return datesSize(a), true
	case *array.Timestamp:
		return stampsSize(a), true
	case *array.String:
		return stringsSize(a)
	case *array.Binary:
		return blobsSize(a), true
	case *array.List:
		if a.ListValues().Len() == 0 {
			return sumLengths(a, 0, func(int) int { return len("[]") }), true
		}
		if Dimensions(a.DataType()) > 0 {
			return vectorsSize(a)
		}
	}
	if IsUUID(a.DataType()) {
		return sumLengths(a, 2, func(int) int { return 36 }), true
	}
	return size, false
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// sumLengths sums the lengths of the non-null values. In JSON, each value has the given number of quotes in addition.
func sumLengths(a arrow.Array, quotes int, length func(i int) int) TextSize {
	nulls := a.NullN()
	n := 0
	for i := range a.Len() {
		if nulls == 0 || a.IsValid(i) {
			n += length(i)
		}
	}
	return TextSize{int64(n), int64(n + quotes*(a.Len()-nulls))}
}

// blobsSize counts two hex digits for each byte. CSV quotes only an empty value.
func blobsSize(a *array.Binary) TextSize {
	if a.NullN() == a.Len() {
		return TextSize{}
	}
	offsets := a.ValueOffsets()
	empty := 0
	size := sumLengths(a, 2, func(i int) int {
		empty += oneIf(offsets[i] == offsets[i+1])
		return 2 * int(offsets[i+1]-offsets[i])
	})
	return size.Plus(TextSize{CSV: int64(2 * empty)})
}

func intLength(v int64) int { return countDigits(magnitude(v)) + int(uint64(v)>>63) }

func intsSize[T int8 | int16 | int32 | int64 | uint8 | uint16 | uint32](a arrow.Array, values []T) TextSize {
	if a.NullN() > 0 {
		return sumLengths(a, 0, func(i int) int { return intLength(int64(values[i])) })
	}
	n := 0
	for _, v := range values {
		n += intLength(int64(v))
	}
	return TextSize{int64(n), int64(n)}
}

func floatsSize[T float32 | float64](a arrow.Array, values []T, bits int) TextSize {
	var text []byte
	quotes := int64(0)
	size := sumLengths(a, 0, func(i int) int {
		v := float64(values[i])
		if whole, _, places, short := shortFloat(v); short && bits == 64 {
			return oneIf(math.Signbit(v)) + countDigits(whole) + oneIf(places > 0) + places
		}
		if bits == 32 {
			if n, known := float32Length(float32(v)); known {
				return n
			}
		}
		if math.IsNaN(v) || math.IsInf(v, 0) {
			quotes += 2
		}
		text = appendFloat(text[:0], v, bits)
		return len(text)
	})
	return size.Plus(TextSize{JSON: quotes})
}

// vectorsSize returns the text size of lists of float32; known is false if an element is null or not finite.
func vectorsSize(a *array.List) (size TextSize, known bool) {
	known = a.ListValues().NullN() == 0
	quotes := 0
	var text []byte
	size = sumLengths(a, 0, func(row int) int {
		vector := VectorAt(a, row)
		quotes += 2 * oneIf(len(vector) > 1)
		total := len("[]") + max(len(vector)-1, 0)
		for _, x := range vector {
			n, isCommon := float32Length(x)
			if !isCommon {
				known = known && x-x == 0
				text = appendFloat(text[:0], float64(x), 32)
				n = len(text)
			}
			total += n
		}
		return total
	})
	return size.Plus(TextSize{CSV: int64(quotes)}), known
}

// float32Length returns the length of the shortest decimal that reads back as x. known is false unless |x| is between
// 2^-16 and 2^23, and not a power of two.
func float32Length(x float32) (n int, known bool) {
	word := math.Float32bits(x)
	shift := 150 - int(word>>23&0xff) // floats around x are 2^-shift apart
	if uint(shift-1) >= 39 || word<<9 == 0 {
		return 0, false
	}

	// With these decimal places, 1 to 10 decimals read back as x. They lie strictly between its midpoints with its
	// neighbours.
	places := shift*1233>>12 + 1
	mantissa := uint64(word&(1<<23-1) | 1<<23)
	scale := powersOfTen[places] >> places // a power of 5
	below := (2*mantissa - 1) * scale >> (shift + 1 - places)
	last := (2*mantissa + 1) * scale >> (shift + 1 - places)
	places -= oneIf(last/10 > below/10)
	for ; last/100 > below/100 && places > 0; places-- {
		last /= 10
		below /= 10
	}
	return int(word>>31) + countDigits(mantissa>>shift) + oneIf(places > 0) + places, true
}

func decimalsSize(a *array.Decimal128) TextSize {
	scale := a.DataType().(*arrow.Decimal128Type).Scale
	values := a.Values()
	var text []byte
	return sumLengths(a, 0, func(i int) int {
		if n, small := smallDecimal(values[i]); small && scale >= 0 {
			return oneIf(values[i].HighBits() < 0) + max(countDigits(n), int(scale)+1) + oneIf(scale > 0)
		}
		text = appendDecimal(text[:0], values[i], scale)
		return len(text)
	})
}

// dateLength returns the length of a formatted date.
func dateLength(days int64) int {
	const first, last = -719528, 2932896 // 0000-01-01 and 9999-12-31
	if first <= days && days <= last {
		return len("2006-01-02")
	}
	return len(appendDate(nil, days))
}

func datesSize(a *array.Date32) TextSize {
	values := a.Date32Values()
	return sumLengths(a, 2, func(i int) int { return dateLength(int64(values[i])) })
}

func stampsSize(a *array.Timestamp) TextSize {
	t := a.DataType().(*arrow.TimestampType)
	perSecond, places := unit(t.Unit)
	clock := len(" 15:04:05") + oneIf(t.TimeZone != "")
	values := a.TimestampValues()
	allValid := a.Len() > 0 && a.NullN() == 0
	if allValid && hasPlainYear(slices.Min(values), perSecond) && hasPlainYear(slices.Max(values), perSecond) {
		n := a.Len()*(len("2006-01-02")+clock) + countFractions(values, perSecond)*(1+places)
		return TextSize{int64(n), int64(n + 2*a.Len())}
	}
	return sumLengths(a, 2, func(i int) int {
		seconds, fraction := splitSeconds(int64(values[i]), perSecond)
		return dateLength(floorDiv(seconds, 86400)) + clock + oneIf(fraction != 0)*(1+places)
	})
}

// hasPlainYear reports whether a timestamp's year is formatted with four digits.
func hasPlainYear(v arrow.Timestamp, perSecond int64) bool {
	return dateLength(floorDiv(floorDiv(int64(v), perSecond), 86400)) == len("2006-01-02")
}

// countFractions returns the number of timestamps with a fraction of a second. It divides by constants, which is
// several times faster.
func countFractions(values []arrow.Timestamp, perSecond int64) (n int) {
	for _, v := range values {
		switch perSecond {
		case 1e3:
			n += oneIf(v%1e3 != 0)
		case 1e6:
			n += oneIf(v%1e6 != 0)
		case 1e9:
			n += oneIf(v%1e9 != 0)
		}
	}
	return n
}

// stringsSize returns a string array's total length in CSV and in JSON; known is false for invalid UTF-8. It scans all
// bytes in one pass, because few strings need quotes or escapes.
func stringsSize(a *array.String) (size TextSize, known bool) {
	if a.Len() == 0 {
		return size, true
	}
	offsets := a.ValueOffsets()
	size = plainSize(a, offsets)

	all := textOfBytes(a.ValueBytes())
	at := plainPrefix(all)
	// then only quotes and backslashes are escaped, as in JSON text
	printable := a.NullN() == 0 && isPrintable(all[at:])
	if printable {
		quotes := strings.Count(all[at:], `"`)
		size = size.Plus(TextSize{int64(quotes), int64(quotes + strings.Count(all[at:], `\`))})
	}

	for row := 0; at < len(all); at += plainPrefix(all[at:]) {
		for int(offsets[row+1]-offsets[0]) <= at {
			row++
		}
		end := int(offsets[row+1] - offsets[0])
		if printable {
			size.CSV += int64(2 * oneIf(all[at] != '\\' || strings.ContainsAny(all[at:end], `",`)))
		} else if a.IsValid(row) {
			escapes, ascii := escapesSize(all[at:end])
			if !ascii && !utf8.ValidString(all[at:end]) {
				return size, false
			}
			size = size.Plus(escapes)
		}
		at = end
	}
	return size, true
}

// isPrintable reports whether s has only ASCII from the space on. It tests eight bytes at once.
func isPrintable(s string) bool {
	for ; len(s) >= 8; s = s[8:] {
		if w := wordOf(s); (w|(w-' '*everyByte))&(0x80*everyByte) != 0 {
			return false
		}
	}
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r >= utf8.RuneSelf })
}

// plainSize returns the text size of strings without escapes. CSV quotes only the empty string.
func plainSize(a *array.String, offsets []int32) TextSize {
	nulls := a.NullN()
	text := 0
	empty := 0
	for i, end := range offsets[1:] {
		if nulls == 0 || a.IsValid(i) {
			text += int(end - offsets[i])
			empty += oneIf(end == offsets[i])
		}
	}
	return TextSize{int64(text + 2*empty), int64(text + 2*(a.Len()-nulls))}
}

// escapesSize returns the bytes that quotes and escapes add to a string, and whether it has only ASCII. It tests eight
// bytes at once.
func escapesSize(s string) (size TextSize, ascii bool) {
	var all, quoted uint64
	for len(s) > 0 {
		word := uint64(' ' * everyByte)
		if len(s) >= 8 {
			word = wordOf(s)
		} else {
			for i := range len(s) {
				word = word<<8 | uint64(s[i])
			}
		}

		quotes := zeroBytes(word ^ '"'*everyByte)
		size.CSV += int64(bits.OnesCount64(quotes))
		size.JSON += int64(bits.OnesCount64(quotes | zeroBytes(word^'\\'*everyByte)))
		quoted |= quotes | zeroBytes(word^','*everyByte)
		all |= word
		for controls := zeroBytes(word & (0xe0 * everyByte)); controls != 0; controls &= controls - 1 {
			var escaped [6]byte
			c := byte(word >> (bits.TrailingZeros64(controls) - 7))
			size.JSON += int64(len(appendJSONByte(escaped[:0], c)) - 1)
			quoted |= uint64(oneIf(endsCell(c)))
		}
		s = s[min(8, len(s)):]
	}
	return size.Plus(TextSize{CSV: int64(2 * oneIf(quoted != 0))}), all&(0x80*everyByte) == 0
}

// everyByte repeats a byte eight times, by multiplication.
const everyByte = 0x01010101_01010101

// zeroBytes returns the top bit of each byte of w that is zero. Source: Warren, Hacker's Delight, section 6-1.
func zeroBytes(w uint64) uint64 {
	const low = 0x7f * everyByte
	return ^(w&low + low | w | low)
}

// wordOf returns the first eight bytes of s, the first one in the lowest byte.
func wordOf(s string) uint64 {
	return binary.LittleEndian.Uint64(unsafe.Slice(unsafe.StringData(s), 8))
}

// plainPrefix returns the length of the longest prefix of s that has only printable ASCII without quotes, commas and
// backslashes. It tests eight bytes at once. Source: Warren, Hacker's Delight, section 6-1.
func plainPrefix(s string) (n int) {
	for ; len(s)-n >= 8; n += 8 {
		w := wordOf(s[n:])
		found := (w | (w - ' '*everyByte) | (w ^ '"'*everyByte - everyByte) | (w ^ ','*everyByte - everyByte) |
			(w ^ '\\'*everyByte - everyByte)) & (0x80 * everyByte)
		if found != 0 {
			return n + bits.TrailingZeros64(found)/8
		}
	}
	for n < len(s) && s[n] >= ' ' && s[n] < utf8.RuneSelf && s[n] != '"' && s[n] != ',' && s[n] != '\\' {
		n++
	}
	return n
}

func textOfBytes(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func endsCell(c byte) bool { return c == '"' || c == ',' || c == '\r' || c == '\n' }

// QuoteCell quotes the CSV cell buf[start:] if it is empty, if it contains a quote, a comma or a line break, or if
// always is set. Source: RFC 4180.
func QuoteCell(buf []byte, start int, always bool) []byte {
	cell := buf[start:]
	needed := always || len(cell) == 0
	quotes := 0
	for _, c := range cell[plainPrefix(textOfBytes(cell)):] {
		needed = needed || endsCell(c)
		quotes += oneIf(c == '"')
	}
	if !needed {
		return buf
	}

	from := len(buf) - 1
	buf = append(buf, make([]byte, quotes+2)...)
	buf[len(buf)-1] = '"'
	for to := len(buf) - 2; from >= start; from-- {
		buf[to] = buf[from]
		to--
		if buf[from] == '"' {
			buf[to] = '"'
			to--
		}
	}
	buf[start] = '"'
	return buf
}
