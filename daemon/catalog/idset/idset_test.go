package idset

import (
	"math/rand/v2"
	"testing"
)

// TestSet packs random ranges of ids. The set has all of them, or if it may not be that large, those from the cut on.
func TestSet(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		in := map[uint64]bool{}
		var runs []Run[uint64]
		for range rng.IntN(40) {
			first := uint64(1+rng.IntN(3))<<32 + uint64(1+rng.IntN(300))
			r := Run[uint64]{first, first + uint64(rng.IntN(6))}
			runs = append(runs, r)
			for id := r.First; id <= r.Last; id++ {
				in[id] = true
			}
		}
		most := rng.IntN(120)
		set, cut := Pack(runs, most)
		if err := set.Check(most); err != nil || len(set) > most {
			t.Fatalf("seed %d: %d bytes of %d, %v", seed, len(set), most, err)
		}
		for e := range uint64(5) {
			for n := range uint64(310) {
				id := e<<32 + n
				got := len(Among(set, []uint64{id})) == 1
				want := in[id] && id >= cut
				if got != want {
					t.Fatalf("seed %d: %x is in it: %v; want %v (cut %x)", seed, id, got, want, cut)
				}
			}
		}
	}
}

func TestSetRefuses(t *testing.T) {
	for _, s := range []Set{
		{1}, {0, 0}, {1, 1}, {5, 0, 5, 0}, {5, 0, 0, 0}, {0x80}, {5, 0x80}, {5, 0, 9, 0}, make(Set, 101),
	} {
		if s.Check(100) == nil {
			t.Errorf("% x is taken", s)
		}
	}
}
