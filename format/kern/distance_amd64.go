//go:build goexperiment.simd && amd64 && !go1.27

package kern

import (
	"simd/archsimd"
	"slices"
)

// Both SIMD tiers compute distances with AVX2, because memory limits their speed.

func eight(v *[floatLanes]float32, at int) archsimd.Float32x8 {
	return archsimd.LoadFloat32x8((*[8]float32)(v[at:]))
}

func dotFast(sums *[8]float32, a, b []float32) bool {
	if activeTier == scalar {
		return false
	}
	var s0, s1, s2, s3 archsimd.Float32x8
	for i := 0; i < len(a); i += floatLanes {
		x := (*[floatLanes]float32)(a[i:])
		y := (*[floatLanes]float32)(b[i:])
		s0 = s0.Add(eight(x, 0).Mul(eight(y, 0)))
		s1 = s1.Add(eight(x, 8).Mul(eight(y, 8)))
		s2 = s2.Add(eight(x, 16).Mul(eight(y, 16)))
		s3 = s3.Add(eight(x, 24).Mul(eight(y, 24)))
	}
	s0.Add(s1).Add(s2.Add(s3)).Store(sums)
	archsimd.ClearAVXUpperBits()
	return true
}

func square(x archsimd.Float32x8) archsimd.Float32x8 { return x.Mul(x) }

func squaredDistanceFast(sums *[8]float32, a, b []float32) bool {
	if activeTier == scalar {
		return false
	}
	var s0, s1, s2, s3 archsimd.Float32x8
	for i := 0; i < len(a); i += floatLanes {
		x := (*[floatLanes]float32)(a[i:])
		y := (*[floatLanes]float32)(b[i:])
		s0 = s0.Add(square(eight(x, 0).Sub(eight(y, 0))))
		s1 = s1.Add(square(eight(x, 8).Sub(eight(y, 8))))
		s2 = s2.Add(square(eight(x, 16).Sub(eight(y, 16))))
		s3 = s3.Add(square(eight(x, 24).Sub(eight(y, 24))))
	}
	s0.Add(s1).Add(s2.Add(s3)).Store(sums)
	archsimd.ClearAVXUpperBits()
	return true
}

func differenceAt(a, b []float32, i int) archsimd.Float32x8 {
	return archsimd.LoadFloat32x8((*[8]float32)(a[i:])).Sub(archsimd.LoadFloat32x8((*[8]float32)(b[i:])))
}

// differenceRangeFast returns the bounds of a−b and 0.
func differenceRangeFast(a, b []float32) (low, high float32, ok bool) {
	if activeTier == scalar {
		return 0, 0, false
	}
	var least, most archsimd.Float32x8
	for i := 0; i < len(a); i += 8 {
		d := differenceAt(a, b, i)
		least = least.Min(d)
		most = most.Max(d)
	}
	var lows, highs [8]float32
	least.Store(&lows)
	most.Store(&highs)
	archsimd.ClearAVXUpperBits()
	return slices.Min(lows[:]), slices.Max(highs[:]), true
}

func levelsFast(planes []BitPlanes, a, b []float32, low, inverse float32) bool {
	if activeTier == scalar {
		return false
	}
	lows := archsimd.BroadcastFloat32x8(low)
	inverses := archsimd.BroadcastFloat32x8(inverse)
	half := archsimd.BroadcastFloat32x8(0.5)
	var zero archsimd.Int32x8
	for w := range planes {
		var p0, p1, p2, p3 uint64
		for at := 0; at < 64; at += 8 {
			levels := differenceAt(a, b, 64*w+at).Sub(lows).Mul(inverses).Add(half).ConvertToInt32()
			p0 |= uint64(zero.Greater(levels.ShiftAllLeft(31)).ToBits()) << at
			p1 |= uint64(zero.Greater(levels.ShiftAllLeft(30)).ToBits()) << at
			p2 |= uint64(zero.Greater(levels.ShiftAllLeft(29)).ToBits()) << at
			p3 |= uint64(zero.Greater(levels.ShiftAllLeft(28)).ToBits()) << at
		}
		planes[w] = BitPlanes{p0, p1, p2, p3}
	}
	archsimd.ClearAVXUpperBits()
	return true
}

// bitDotsFast needs the population count of AVX-512.
func bitDotsFast(dots [][8]uint64, codes []CodeGroup, planes []BitPlanes) bool {
	if activeTier != avx512 {
		return false
	}
	for g := range dots {
		var ones, s0, s1, s2, s3 archsimd.Uint64x8
		for w := range planes {
			p := &planes[w]
			code := archsimd.LoadUint64x8(&codes[g*len(planes)+w])
			ones = ones.Add(code.OnesCount())
			s0 = s0.Add(code.And(archsimd.BroadcastUint64x8(p[0])).OnesCount())
			s1 = s1.Add(code.And(archsimd.BroadcastUint64x8(p[1])).OnesCount())
			s2 = s2.Add(code.And(archsimd.BroadcastUint64x8(p[2])).OnesCount())
			s3 = s3.Add(code.And(archsimd.BroadcastUint64x8(p[3])).OnesCount())
		}
		products := s0.Add(s1.ShiftAllLeft(1)).Add(s2.ShiftAllLeft(2)).Add(s3.ShiftAllLeft(3))
		ones.ShiftAllLeft(32).Add(products).Store(&dots[g])
	}
	archsimd.ClearAVXUpperBits()
	return true
}
