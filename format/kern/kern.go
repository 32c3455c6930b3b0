// Package kern has the inner loops of the encodings and of scans: functions over
// slices and arrays that neither allocate nor fail. For example, Within compares
// 1,024 packed values with a range without unpacking them:
//
//	var m kern.Mask
//	kern.Within(&m, packed, 5, lo-base, hi-lo) // bit i: lo <= value i <= hi
//
// A vector has 1,024 values. A mask has one bit for each value of a vector. A
// word is one value of the unsigned type T in packed data. A tier is a set of
// CPU features for which the functions are compiled.
//
// All functions take whole vectors and access only their arguments, so they can
// run concurrently on different memory. The caller must check lengths and codes
// once before the calls; the doc comments say which.
//
// The scalar Go code in this package is the reference, and the only tier of a
// plain build. With GOEXPERIMENT=simd there are faster tiers, generated from one
// template by gen, with identical results; see Tier.
//
// Packed data is interleaved. A type T of b bits has 1024/b lanes (32 for
// uint32), which are columns of words, one for each element of a SIMD register.
// Value i of a vector is in lane i mod lanes, row i div lanes. The b rows of a
// lane, w bits each, fill w words from their low bits up. Word k of lane l is
// word k*lanes+l of the packed data. So a vector takes w*128 bytes for any T, one
// shift serves all lanes of a row, and a register of adjacent lanes unpacks to
// adjacent values, so that masks are in row order.
//
// Files have little-endian values, which this package uses as Go slices without
// conversion. So it works only on little-endian processors.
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
