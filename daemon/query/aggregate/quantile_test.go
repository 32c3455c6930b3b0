package aggregate

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/blocktest"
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
	table := blocktest.New(t, "qty INTEGER", "price DECIMAL(10,2)", "ok BOOLEAN")
	q := testQuery{aggs: "median(qty), quantile_disc(qty, 0.9), median(price), median(qty) FILTER (WHERE ok)"}
	p := q.plan(t, table)
	for i, a := range p.newPartial().aggs {
		if _, shares := a.(*sharedQuantile); shares != (i == 1) {
			t.Errorf("%s shares its values: %v", p.Aggs[i].Text, shares)
		}
	}
}
