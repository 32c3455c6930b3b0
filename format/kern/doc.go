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
// Packed data is interleaved. A type T of b bits has 1024/b lanes (32 for
// uint32), which are columns of words, one for each element of a SIMD register.
// Value i of a vector is in lane i mod lanes, row i div lanes. The b rows of a
// lane, w bits each, fill w words from their low bits up. Word k of lane l is
// word k*lanes+l of the packed data. So a vector takes w*128 bytes for any T, one
// shift serves all lanes of a row, and a register of adjacent lanes unpacks to
// adjacent values, so that masks are in row order.
//
// # Invariants
//
//   - The scalar Go code is the reference, and the only tier of a plain build. With GOEXPERIMENT=simd there are faster
//     tiers, which give identical results; see [Tier].
//   - Kernels write only to their arguments, so they can run concurrently on different memory.
//   - Kernels do not validate their input. The caller checks lengths and codes once before the calls; the doc comments
//     say which.
//   - Files have little-endian values, which this package uses as Go slices without conversion. So it works only on
//     little-endian processors.
//
// # Files to read first
//
//   - mask.go and pack.go define masks and packed vectors.
//   - within.go is a typical kernel: Within tries withinFast, and falls back to withinScalar.
//   - fast_amd64.go dispatches to the active tier. plain.go replaces it in a build without SIMD.
//   - gen/kernels.tmpl is the source of the generated kernels. After a change, run go generate ./format/kern.
//
// docs/internals/encodings.md explains the design.
package kern
