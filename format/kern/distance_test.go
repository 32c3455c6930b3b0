package kern

import (
	"math"
	"math/rand/v2"
	"testing"
)

// onEachTier calls f with each tier active, the scalar tier first.
func onEachTier(t *testing.T, f func()) {
	defer SetTier(Tier())
	for _, name := range Tiers() {
		if err := SetTier(name); err != nil {
			t.Fatal(err)
		}
		f()
	}
}

func TestDistancesHaveTheSameBitsOnAllTiers(t *testing.T) {
	for _, n := range []int{0, 3, 31, 32, 33, 100, 384, 1536} {
		a := make([]float32, n)
		b := make([]float32, n)
		var dot, distance float64
		for i := range a {
			a[i] = float32(rand.NormFloat64())
			b[i] = float32(rand.NormFloat64())
			dot += float64(a[i]) * float64(b[i])
			distance += math.Pow(float64(a[i])-float64(b[i]), 2)
		}
		results := map[[2]float32]bool{}
		onEachTier(t, func() { results[[2]float32{Dot(a, b), SquaredDistance(a, b)}] = true })
		for got := range results {
			if len(results) > 1 || math.Abs(float64(got[0])-dot)+math.Abs(float64(got[1])-distance) > 1e-5*float64(n) {
				t.Errorf("%d dimensions: %v; want %v and %v", n, results, dot, distance)
			}
		}
	}
}

func TestBitDots(t *testing.T) {
	const words = 3
	planes := make([]BitPlanes, words)
	codes := make([]CodeGroup, 2*words)
	var want [2][8]uint64
	for bit := range 64 * words {
		number := rand.Uint64N(16)
		for b := range 4 {
			planes[bit/64][b] |= number >> b & 1 << (bit % 64)
		}
		for code := range 16 {
			one := rand.Uint64N(2)
			codes[code/8*words+bit/64][code%8] |= one << (bit % 64)
			want[code/8][code%8] += one<<32 + one*number
		}
	}
	onEachTier(t, func() {
		got := [2][8]uint64{{1}, {2}}
		BitDots(got[:], codes, planes)
		if got != want {
			t.Errorf("%s: %x; want %x", Tier(), got, want)
		}
	})
}

func TestQuantize(t *testing.T) {
	a := make([]float32, 192)
	b := make([]float32, len(a))
	for i := range a {
		a[i] = float32(rand.NormFloat64())
		b[i] = float32(rand.NormFloat64())
	}
	results := map[[3]BitPlanes]bool{}
	onEachTier(t, func() {
		planes := [3]BitPlanes{{1, 2, 3, 4}}
		low, step, total := Quantize(planes[:], a, b)
		results[planes] = true
		for i := range a {
			level := 0
			for bit, word := range planes[i/64] {
				level += int(word>>(i%64)&1) << bit
			}
			total -= level
			if got := low + step*float32(level); math.Abs(float64(got-(a[i]-b[i]))) > 0.501*float64(step) {
				t.Fatalf("%s: element %d is %v; want %v with the step %v", Tier(), i, got, a[i]-b[i], step)
			}
		}
		if total != 0 || len(results) > 1 {
			t.Errorf("%s: the total is off by %d, with %d different results", Tier(), total, len(results))
		}
	})
}
