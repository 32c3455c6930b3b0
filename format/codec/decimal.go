package codec

import (
	"fmt"
	"math"
	"strconv"

	"github.com/tarnlake/tarn/format/kern"
)

// Decimal: floats with a short decimal form and a similar number of digits,
// with the decimal point in any place. For example, 1.25 and 12.5 are 125 with
// 2 and 1 places. A value is its digits divided by 10^places. The division is
// rounded once, so the result equals that of parsing the text. ALP's product
// with 10^-e is rounded twice, and from 15 digits on fails for half of such
// values. Three buffers, the exceptions; two nodes: digits (of the same shape,
// signed) and places (Word8).

// decimalColumn is a float column converted to integer digits and decimal places.
type decimalColumn[T kern.Uint] struct {
	digits []T
	places []uint8
	floatExceptions[T]
}

// maxDigits returns how many decimal digits float type F always represents exactly.
func maxDigits[F floatType]() int {
	if wholeLimit[F]() > 1<<24 {
		return 15
	}
	return 7
}

// sampleDecimal returns the significant digit count that the Decimal encoding needs for float sample s, and the
// sample's encoded size, in bits.
func sampleDecimal[F floatType, T kern.Uint](s []T) (digits, least int) {
	var text [32]byte
	wanted := 0
	looks := 0
	for i := 0; i < len(s); i += 16 {
		v := float64(floatsOf[F](s)[i])
		if math.IsNaN(v) || math.IsInf(v, 0) {
			continue
		}
		looks++
		shortest := strconv.AppendFloat(text[:0], v, 'e', -1, kern.Bits[T]())
		if n := significantDigits(shortest); n <= maxDigits[F]() {
			wanted++
			digits = max(digits, n)
		}
	}
	if wanted*8 < looks*7 || looks == 0 {
		return 0, math.MaxInt32
	}

	c := decimalOf[F](s, digits)
	packedBytes := scanInts(c.digits, signed, true).patched + scanInts(c.places, unsigned, true).patched
	paddedRows := vectors(len(s)) * kern.Vector
	exceptionBits := len(c.floatExceptions.values) * (kern.Bits[T]() + 16)
	return digits, packedBytes*8*len(s)/paddedRows + exceptionBits
}

// significantDigits counts the significant digits of a number in scientific notation, such as 1.23e+4.
func significantDigits(text []byte) (n int) {
	for _, c := range text {
		if c == 'e' {
			break
		}
		if c >= '0' && c <= '9' {
			n++
		}
	}
	return n
}

func planDecimal[F floatType, T kern.Uint](e *Encoder, plan *intPlan[T], v []T, digits int, r planLimits) {
	c := decimalOf[F](v, digits)
	digitsPlan := planInts(e, c.digits, signed, r.below(Patched, Sparse))
	placesPlan := planInts(e, c.places, unsigned, r.below(Patched, Sparse))
	plan.offer(digitsPlan.cost+placesPlan.cost+c.bytes()+nodeSize, costDecimal, func() {
		e.node(Decimal, shapeOf[T](), len(v), 0)
		c.put(e)
		digitsPlan.write()
		placesPlan.write()
	})
}

// decimalOf converts every float in v to an integer with the given digit count and a number of decimal places: 1.25 is
// 125 with 2 places.
func decimalOf[F floatType, T kern.Uint](v []T, digits int) *decimalColumn[T] {
	c := &decimalColumn[T]{
		digits:          make([]T, len(v)),
		places:          make([]uint8, len(v)),
		floatExceptions: newFloatExceptions[T](len(v)),
	}
	powers := powers[F]()
	lastDigits := T(0)
	lastPlaces := uint8(0)
	for i, x := range floatsOf[F](v) {
		m, p, ok := toDecimal(x, digits, int(lastPlaces), powers)
		if ok {
			lastDigits = T(m)
			lastPlaces = uint8(p)
		} else {
			c.add(i, v[i])
		}
		c.digits[i] = lastDigits
		c.places[i] = lastPlaces
	}

	return c
}

// toDecimal returns the digits and decimal places of v, and whether they convert back to exactly v. Zero reuses last,
// the previous value's places.
func toDecimal[F floatType](v F, digits, last int, powers []F) (m int64, places int, ok bool) {
	size := math.Abs(float64(v))
	if size == 0 {
		return 0, last, roundTrips(v, 0, 0)
	}
	places = min(digits-beforePoint(size), len(powers)-1)
	if places < 0 || size > wholeLimit[F]() { // also true for NaN
		return 0, 0, false
	}
	x := float64(v * powers[places])
	if !(math.Abs(x) < wholeLimit[F]()) {
		return 0, 0, false
	}
	m = int64(math.RoundToEven(x))
	return m, places, roundTrips(v, F(m)/powers[places], m)
}

// beforePoint returns the number of digits of x before the decimal point. For x below 0.1 it is negative: minus the
// number of zeros after the point. If the Decimal encoding cannot represent x, the result is just out of range.
func beforePoint(x float64) int {
	binary := int(math.Float64bits(x)>>52) - 1023
	n := (binary*1233)>>12 + 1 // 1233/4096 is a bit less than log10(2)
	switch {
	case n >= 0 && n < len(powers64) && x >= powers64[n]:
		n++
	case n < 0 && -n < len(powers64) && x*powers64[-n] >= 1:
		n++
	}
	return n
}

func getDecimal[T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	switch wordBytes[T]() {
	case 8:
		return getDecimalOf[float64](d, n, dst, depth)
	case 4:
		return getDecimalOf[float32](d, n, dst, depth)
	}
	return n.invalidEncoding()
}

func getDecimalOf[F floatType, T kern.Uint](d *Decoder, n pageNode, dst []T, depth int) error {
	if err := n.checkNoParam(); err != nil {
		return err
	}

	x, err := getExceptions[T](d, len(dst))
	if err != nil {
		return err
	}
	if err := getInts(d, dst, depth+1); err != nil {
		return err
	}
	if err := d.Spend(int64(len(dst))); err != nil {
		return err
	}

	places := make([]uint8, len(dst))
	if err := getInts(d, places, depth+1); err != nil {
		return err
	}

	powers := powers[F]()
	top := kern.Max(places)
	if int(top) >= len(powers) {
		return fmt.Errorf("invalid decimal-encoded float with %d decimal places", top)
	}

	whole := 0
	if doubles, ok := any(dst).([]uint64); ok {
		for ; len(dst)-whole >= kern.Vector; whole += kern.Vector {
			kern.ScaleDecimal((*[kern.Vector]uint64)(doubles[whole:]), (*[kern.Vector]uint8)(places[whole:]))
		}
	}

	decimalDecode(floatsOf[F](dst[whole:]), dst[whole:], places[whole:], powers)
	return x.restore(dst)
}

// decimalDecode converts integers to floats by dividing each by 10^places. It works in place: dst and src are the same
// memory.
func decimalDecode[F floatType, T kern.Uint](dst []F, src []T, places []uint8, powers []F) {
	for i, p := range places {
		dst[i] = F(int64Of(src[i])) / powers[p]
	}
}
