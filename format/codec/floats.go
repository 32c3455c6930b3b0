package codec

import (
	"fmt"
	"math"
	"unsafe"

	"github.com/tarnlake/tarn/format/kern"
)

// Common parts of ALP and Decimal. Both convert floats with a short decimal
// form to integers. Floats that do not convert back bit by bit are stored
// unchanged, as exceptions.
//
// Exceptions are three buffers: their number in each vector (u16), their
// positions in the vector (u16 each), and their bits (a word each).

type floatType interface{ float32 | float64 }

// The powers of ten from 10^0 that floats represent exactly, and their inverses.
var (
	powers64   = powersOf[float64](22)
	powers32   = powersOf[float32](10)
	inverses64 = [...]float64{1e0, 1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6, 1e-7, 1e-8, 1e-9,
		1e-10, 1e-11, 1e-12, 1e-13, 1e-14, 1e-15, 1e-16, 1e-17, 1e-18}
	inverses32 = [...]float32{1e0, 1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6, 1e-7, 1e-8, 1e-9, 1e-10}
)

func powersOf[F floatType](n int) []F {
	p := make([]F, n+1)
	p[0] = 1
	for i := range n {
		p[i+1] = p[i] * 10
	}
	return p
}

// powers returns the powers of ten from 10^0 that float type F represents exactly.
func powers[F floatType]() []F {
	var f F
	if unsafe.Sizeof(f) == 8 {
		return any(powers64).([]F)
	}
	return any(powers32).([]F)
}

// inversePowers returns the powers 10^0, 10^-1 and so on, by which ALP multiplies.
func inversePowers[F floatType]() []F {
	var f F
	if unsafe.Sizeof(f) == 8 {
		return any(inverses64[:]).([]F)
	}
	return any(inverses32[:]).([]F)
}

// wholeLimit returns the limit below which float type F represents all integers exactly.
func wholeLimit[F floatType]() float64 {
	var f F
	if unsafe.Sizeof(f) == 8 {
		return 1 << 53
	}
	return 1 << 24
}

// floatsOf reinterprets unsigned integers as floats; F must have the size of T.
func floatsOf[F floatType, T kern.Uint](v []T) []F {
	return unsafe.Slice((*F)(unsafe.Pointer(unsafe.SliceData(v))), len(v))
}

// roundTrips reports whether float v survives encoding as the integer m: the decoded float back must equal v bit by
// bit. NaN and -0 cannot be computed from an integer.
func roundTrips[F floatType](v, back F, m int64) bool {
	return v == back && (m != 0 || !math.Signbit(float64(v)))
}

// floatExceptions collects the floats that ALP or Decimal cannot convert to integers, and that are stored unencoded.
type floatExceptions[T kern.Uint] struct {
	counts []uint16 // the number of exceptions in each vector
	places []uint16
	values []T
}

func newFloatExceptions[T kern.Uint](n int) floatExceptions[T] {
	return floatExceptions[T]{counts: make([]uint16, vectors(n))}
}

func (x *floatExceptions[T]) add(i int, v T) {
	x.counts[i/kern.Vector]++
	x.places = append(x.places, uint16(i%kern.Vector))
	x.values = append(x.values, v)
}

// bytes returns the stored size of a float column's exceptions (unencoded values), including their positions.
func (x *floatExceptions[T]) bytes() int {
	return 2*len(x.counts) + len(x.places)*(2+wordBytes[T]()) + 24
}

func (x *floatExceptions[T]) put(e *Encoder) {
	e.buffer(bytesOf(x.counts))
	e.buffer(bytesOf(x.places))
	e.buffer(bytesOf(x.values))
}

// getExceptions reads the exceptions (floats stored unencoded) of a node with n values.
func getExceptions[T kern.Uint](d *Decoder, n int) (x floatExceptions[T], err error) {
	x.counts, err = words[uint16](d, vectors(n))
	if err != nil {
		return x, err
	}
	total := 0
	for _, c := range x.counts {
		total += int(c)
	}
	x.places, err = words[uint16](d, total)
	if err != nil {
		return x, err
	}
	x.values, err = words[T](d, total)
	return x, err
}

// restore writes a float column's exceptions (unencoded values) to their rows in dst.
func (x *floatExceptions[T]) restore(dst []T) error {
	places := x.places
	values := x.values
	for k, c := range x.counts {
		vec := dst[k*kern.Vector : min(len(dst), (k+1)*kern.Vector)]
		for i, at := range places[:c] {
			if int(at) >= len(vec) {
				return fmt.Errorf("float exception at position %d is outside a vector of %d values", at, len(vec))
			}
			vec[at] = values[i]
		}
		places = places[c:]
		values = values[c:]
	}
	return nil
}
