//go:build goexperiment.simd && amd64 && !go1.27

package packed

import "simd/archsimd"

// Right16 holds multipliers that shift 16-bit lanes right: multiply by Right16[n] and keep the high halves to shift by
// n bits, 1 <= n <= 15.
var Right16 [16][16]uint16

// right32 and right64 hold shift counts for variable shifts, broadcast to all lanes.
var (
	right32 [32][8]uint32
	right64 [64][4]uint64
)

func init() {
	for by := 1; by < len(Right16); by++ {
		for lane := range Right16[by] {
			Right16[by][lane] = 1 << (16 - by)
		}
	}
	for by := range right32 {
		for lane := range right32[by] {
			right32[by][lane] = uint32(by)
		}
	}
	for by := range right64 {
		for lane := range right64[by] {
			right64[by][lane] = uint64(by)
		}
	}
}

// Bits8 joins the results of two comparisons of 8-bit lanes into one mask, with a bit per lane.
func Bits8(a, b archsimd.Mask8x32) uint64 { return uint64(a.ToBits()) | uint64(b.ToBits())<<32 }

// Bits32 joins two comparison results with 32-bit lanes into one bit mask.
func Bits32(a, b archsimd.Mask32x8) uint16 { return uint16(a.ToBits()) | uint16(b.ToBits())<<8 }

// Bits64 joins two comparison results with 64-bit lanes into one bit mask.
func Bits64(a, b archsimd.Mask64x4) uint8 { return a.ToBits() | b.ToBits()<<4 }

var (
	evenLow = [32]int8{
		0, 2, 4, 6, 8, 10, 12, 14, -1, -1, -1, -1, -1, -1, -1, -1,
		0, 2, 4, 6, 8, 10, 12, 14, -1, -1, -1, -1, -1, -1, -1, -1,
	}
	evenHigh = [32]int8{
		-1, -1, -1, -1, -1, -1, -1, -1, 0, 2, 4, 6, 8, 10, 12, 14,
		-1, -1, -1, -1, -1, -1, -1, -1, 0, 2, 4, 6, 8, 10, 12, 14,
	}
	quarters = [8]uint32{0, 1, 4, 5, 2, 3, 6, 7}
)

// Bits16 joins two comparison results with 16-bit lanes into one bit mask. It takes one byte per lane, because AVX2 has
// no 16-bit movemask.
func Bits16(a, b archsimd.Mask16x16) uint32 {
	low := a.ToInt16x16().AsInt8x32().PermuteOrZeroGrouped(archsimd.LoadInt8x32(&evenLow))
	high := b.ToInt16x16().AsInt8x32().PermuteOrZeroGrouped(archsimd.LoadInt8x32(&evenHigh))
	all := low.Or(high).AsUint32x8().Permute(archsimd.LoadUint32x8(&quarters))
	return all.AsInt8x32().Less(archsimd.Int8x32{}).ToBits()
}
