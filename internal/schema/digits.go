package schema

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

var powersOfTen = [20]uint64{
	1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19,
}

// countDigits returns the number of decimal digits of v. Source: Warren, Hacker's Delight, section 11-4.
func countDigits(v uint64) int {
	v |= 1
	n := bits.Len64(v) * 1233 >> 12
	_, below := bits.Sub64(v, powersOfTen[n], 0)
	return n + 1 - int(below)
}

func magnitude(v int64) uint64 { return uint64(v^v>>63) - uint64(v>>63) }

// appendDigits writes v with at least width digits. It may overwrite 8 bytes of spare capacity after them.
func appendDigits(dst []byte, v uint64, width int) []byte {
	n := max(countDigits(v), width)
	if n > 8 {
		dst = appendDigits(dst, v/1e8, n-8)
		v %= 1e8
		n = 8
	}
	dst = slices.Grow(dst, 8)
	at := len(dst)
	binary.LittleEndian.PutUint64(dst[at:at+8], eightDigits(v)>>(8*uint(8-n)))
	return dst[:at+n]
}

// eightDigits returns the text of a number below 10⁸, its first digit in the lowest byte. It splits the number into
// halves three times, all parts at once. Source: Paul Khuong, "How to print integers really fast", 2017.
func eightDigits(v uint64) uint64 {
	fours := v/10000 | v%10000<<32
	high := fours * 10486 >> 20 & 0x7f_0000007f
	twos := high | (fours-100*high)<<16
	tens := twos * 103 >> 10 & 0x000f_000f_000f_000f
	return tens | (twos-10*tens)<<8 | 0x30303030_30303030
}

// appendPoint writes a number with the given count of decimal places.
func appendPoint(dst []byte, whole, fraction uint64, places int) []byte {
	dst = appendDigits(dst, whole, 1)
	if places == 0 {
		return dst
	}
	return appendDigits(append(dst, '.'), fraction, places)
}

// shortFloat is a fast path for formatting floats: it returns the digits of |v| if v has at most nine digits before the
// point and six after it, such as a price. No other text of at most 15 digits parses as the same float64, so the result
// is the shortest form.
func shortFloat(v float64) (whole, fraction uint64, places int, short bool) {
	v = math.Abs(v)
	if !(v < 1e9) {
		return 0, 0, 0, false
	}
	millionths := int64(float64(v*1e6) + 0.5)
	if float64(millionths)/1e6 != v {
		return 0, 0, 0, false
	}

	whole = uint64(millionths) / 1e6
	fraction = uint64(millionths) % 1e6
	if fraction == 0 {
		return whole, 0, 0, true
	}
	for places = 6; fraction%10 == 0; places-- {
		fraction /= 10
	}
	return whole, fraction, places, true
}

// smallDecimal returns |v| if v fits an int64.
func smallDecimal(v decimal128.Num) (n uint64, small bool) {
	low := int64(v.LowBits())
	return magnitude(low), v.HighBits() == low>>63
}
