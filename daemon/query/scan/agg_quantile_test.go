package scan

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

func TestNthSmallest(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		values := make([]int64, 1+rng.IntN(2000))
		narrowing := rng.IntN(64)
		for i := range values {
			values[i] = int64(rng.Uint64()) >> narrowing >> rng.IntN(1+narrowing)
		}

		sorted := slices.Sorted(slices.Values(values))
		for _, n := range []int{rng.IntN(len(values)), 0, len(values) - 1} {
			if got := nthSmallest(values, n); got != sorted[n] {
				t.Fatalf("value %d of %d: %d; want %d", n, len(values), got, sorted[n])
			}
		}
	}
}

func TestQuantilesShareValues(t *testing.T) {
	l := shop(t)
	p := mustPlan(t, l,
		"SELECT median(qty), quantile_disc(qty, 0.9), median(price), median(qty) FILTER (WHERE ok) FROM t", Options{})
	for i, a := range p.newPartial().aggs {
		if _, shares := a.(*sharedQuantile); shares != (i == 1) {
			t.Errorf("%s shares its values: %v", p.aggs[i].text, shares)
		}
	}
}

func TestStatisticsCountAsMemory(t *testing.T) {
	l := far(t, 0)
	for items, fits := range map[string]bool{
		"stddev(id), approx_count_distinct(s), arg_max(s, id)": true,
		"median(id)": false,
	} {
		_, err := l.query(parse(t, "SELECT "+items+" FROM t"), Options{MemoryBytes: 512 << 10})
		if (fits && err != nil) || (!fits && fault.FromError(err).Code != fault.LimitExceeded) {
			t.Errorf("%s: got the error %v; want it to fit: %v", items, err, fits)
		}
	}
}
