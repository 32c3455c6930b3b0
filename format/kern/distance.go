package kern

import "math/bits"

// All tiers add the terms of a distance in the same order and without fused multiply-add, so that results and index
// files do not depend on the CPU. Term i goes to the partial sum i mod floatLanes. The terms after the last full group
// are added at the end.
const floatLanes = 32

// Dot returns the inner product of two vectors with the same length.
func Dot(a, b []float32) float32 {
	full := len(a) / floatLanes * floatLanes
	var sums [8]float32
	if !dotFast(&sums, a[:full], b[:full]) {
		var lanes [floatLanes]float32
		for i, x := range a[:full] {
			lanes[i%floatLanes] += float32(x * b[i])
		}
		foldLanes(&sums, &lanes)
	}
	sum := sumOfEight(&sums)
	for i := full; i < len(a); i++ {
		sum += float32(a[i] * b[i])
	}
	return sum
}

// SquaredDistance returns the squared Euclidean distance of two vectors with the same length.
func SquaredDistance(a, b []float32) float32 {
	full := len(a) / floatLanes * floatLanes
	var sums [8]float32
	if !squaredDistanceFast(&sums, a[:full], b[:full]) {
		var lanes [floatLanes]float32
		for i, x := range a[:full] {
			lanes[i%floatLanes] += float32((x - b[i]) * (x - b[i]))
		}
		foldLanes(&sums, &lanes)
	}
	sum := sumOfEight(&sums)
	for i := full; i < len(a); i++ {
		sum += float32((a[i] - b[i]) * (a[i] - b[i]))
	}
	return sum
}

func foldLanes(sums *[8]float32, lanes *[floatLanes]float32) {
	for i := range sums {
		sums[i] = (lanes[i] + lanes[i+8]) + (lanes[i+16] + lanes[i+24])
	}
}

func sumOfEight(s *[8]float32) float32 {
	return ((s[0] + s[4]) + (s[2] + s[6])) + ((s[1] + s[5]) + (s[3] + s[7]))
}

// CodeGroup holds one 64-bit word of each of eight binary codes.
type CodeGroup = [8]uint64

// BitPlanes holds 64 numbers of 4 bits: element b has bit b of each number.
type BitPlanes = [4]uint64

// Quantize approximates a−b as low + step × level with levels from 0 to 15, and stores the levels in planes. Both
// vectors have 64 × len(planes) finite elements. total is the sum of the levels.
func Quantize(planes []BitPlanes, a, b []float32) (low, step float32, total int) {
	low, high, isFast := differenceRangeFast(a, b)
	if !isFast {
		for i := range a {
			low = min(low, a[i]-b[i])
			high = max(high, a[i]-b[i])
		}
	}

	step = max(high-low, 1e-30) / 15
	inverse := 1 / step
	if !levelsFast(planes, a, b, low, inverse) {
		clear(planes)
		for i, x := range a {
			level := uint64(int32(float32((x-b[i]-low)*inverse) + 0.5))
			for bit := range 4 {
				planes[i/64][bit] |= ((level >> bit) & 1) << (i % 64)
			}
		}
	}
	for _, p := range planes {
		for bit, word := range p {
			total += bits.OnesCount64(word) << bit
		}
	}
	return low, step, total
}

// BitDots computes the inner products of binary codes with a vector of 4-bit numbers. Each len(planes) groups in codes
// hold eight codes, whose products are one element of dots. A product is in the low 32 bits, and the number of ones in
// the code is in the high 32 bits.
func BitDots(dots [][8]uint64, codes []CodeGroup, planes []BitPlanes) {
	if bitDotsFast(dots, codes, planes) {
		return
	}
	for g := range dots {
		dots[g] = [8]uint64{}
		for w, p := range planes {
			for i, code := range &codes[g*len(planes)+w] {
				product := bits.OnesCount64(code & p[0])
				product += 2 * bits.OnesCount64(code&p[1])
				product += 4 * bits.OnesCount64(code&p[2])
				product += 8 * bits.OnesCount64(code&p[3])
				dots[g][i] += uint64(bits.OnesCount64(code))<<32 + uint64(product)
			}
		}
	}
}
