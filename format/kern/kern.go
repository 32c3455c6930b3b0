package kern

import "unsafe"

// Vector is the number of values that one call packs or unpacks.
const Vector = 1024

// VectorBytes is the size of a bit-packed vector in bytes, per bit of width.
const VectorBytes = Vector / 8

// Uint is the set of unsigned integer types that hold bit-packed data. Signed values are passed as unsigned values with
// the same bits.
type Uint interface {
	uint8 | uint16 | uint32 | uint64
}

// Bits returns the number of bits of T.
func Bits[T Uint]() int {
	var v T
	return int(unsafe.Sizeof(v)) * 8
}

// Words returns how many elements of type T a vector takes when it is bit-packed with the given width.
func Words[T Uint](width int) int { return width * Vector / Bits[T]() }
