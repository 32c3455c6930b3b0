package source

import (
	"bytes"
	"math"
	"strconv"
	"unsafe"
)

// Most decimal numbers have no exact float: 0.1 becomes 0.1000000000000000055…. A text is accepted if the
// float, printed with the same number of digits, gives the same number, or if the text is the shortest one
// for the float. So 0.1 is accepted, and so is every float that a program has printed with up to 17 digits.
// 9007199254740993 is rejected, because the nearest float is 9007199254740992.

// sureDigits returns the number of decimal digits that a float of this size always preserves.
func sureDigits(bitSize int) int {
	if bitSize == 32 {
		return 6
	}
	return 15
}

// smallestNormal returns the smallest normal float of this bit size. Smaller floats have less precision.
func smallestNormal(bitSize int) float64 {
	if bitSize == 32 {
		return 0x1p-126
	}
	return 0x1p-1022
}

// parseFloat parses fixed and scientific notation, inf and nan.
func parseFloat(b []byte, bitSize int) (float64, bool) {
	n, ok := mantissaDigits(b)
	if !ok || isCode(b) {
		return 0, false
	}
	v, err := strconv.ParseFloat(unsafe.String(&b[0], len(b)), bitSize)
	if err != nil {
		return 0, false
	}
	if n <= sureDigits(bitSize) && (n == 0 || math.Abs(v) >= smallestNormal(bitSize)) {
		return v, true
	}
	return v, roundTrips(v, b, bitSize)
}

// mantissaDigits counts the digits from the first that is not zero, including those of an exponent. It fails
// for the notations 0x1p-2 and 1_000, which only Go has.
func mantissaDigits(b []byte) (n int, ok bool) {
	for _, c := range b {
		switch {
		case ('1' <= c && c <= '9') || (c == '0' && n > 0):
			n++
		case c == '_' || c == 'x' || c == 'X' || c == 'p' || c == 'P':
			return 0, false
		}
	}
	return n, len(b) > 0
}

// roundTrips reports whether text survives a round trip through the float v: it equals v printed with as many digits,
// or v's shortest form.
func roundTrips(v float64, text []byte, bitSize int) bool {
	var room, room2, room3 [48]byte
	want, exponent := significand(text, room[:0])
	if len(want) == 0 || len(want) > maxFloatDigits {
		return len(want) == 0
	}
	for _, precision := range []int{len(want) - 1, -1} {
		written := strconv.AppendFloat(room2[:0], v, 'e', precision, bitSize)
		got, e := significand(written, room3[:0])
		if e == exponent && bytes.Equal(got, want) {
			return true
		}
	}
	return false
}

// maxFloatDigits is the most significant digits that a float64's exact decimal expansion can have.
const maxFloatDigits = 767

// significand returns the digits of a number without zeros at both ends, and the position of the decimal
// point relative to them: 12 and -1 for 0.0120.
func significand(text, room []byte) (digits []byte, exponent int) {
	digits = room
	behind := false
	for i, c := range text {
		switch {
		case c == '.':
			behind = true
		case c == 'e' || c == 'E':
			e, _ := strconv.Atoi(string(text[i+1:])) // the text has already parsed as a float
			return bytes.TrimRight(digits, "0"), exponent + e
		case c == '0' && len(digits) == 0 && behind:
			exponent--
		case isDigit(c) && (c != '0' || len(digits) > 0):
			digits = append(digits, c)
			if !behind {
				exponent++
			}
		}
	}
	return bytes.TrimRight(digits, "0"), exponent
}
