package eval

import (
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// TestChosenKeysDoNotCollide inserts integers whose hashes would be 0, 1, 2, … without the seed.
func TestChosenKeysDoNotCollide(t *testing.T) {
	inverse := func(x uint64) uint64 {
		return new(big.Int).ModInverse(new(big.Int).SetUint64(x), new(big.Int).Lsh(one, 64)).Uint64()
	}
	first := inverse(0x9e3779b97f4a7c15)
	second := inverse(0xd6e8feb86659fd93)
	var keys IntKeys
	for hash := range uint64(10_000) {
		h := hash * second
		keys.Number(int64((h ^ h>>32) * first))
	}

	longest := 0
	run := 0
	for _, slot := range keys.table {
		run = (run + 1) * int(min(slot, 1))
		longest = max(longest, run)
	}
	if len(keys.Keys) != 10_000 || longest > 500 {
		t.Errorf("%d keys, and a probe sequence of %d slots", len(keys.Keys), longest)
	}
}

// TestKeysWithEqualHashes uses so many keys that some share all 32 bits of their hash.
func TestKeysWithEqualHashes(t *testing.T) {
	const n = 400_000
	rng := rand.New(rand.NewPCG(1, 2))
	ints := &Vec{Typ: bigint, N: n, Ints: make([]int64, n), Valid: Fill(n, func(i int) bool { return i != 1000 })}
	want := make([]int32, n)
	for i := range n {
		ints.Ints[i] = rng.Int64()
		want[i] = int32(i)
	}
	texts := &Vec{
		Typ:   varchar,
		N:     n,
		Valid: ints.Valid,
		Strs:  Convert(ints.Ints, func(v int64) string { return "(" + strconv.FormatInt(v, 36) + ")" }),
	}

	for _, v := range []*Vec{ints, texts} {
		var keys VecKeys
		ids := make([]int32, n)
		keys.Number(ids[:n/2], v.Pick(want[:n/2]), func(int) {})
		keys.Find(ids, v)
		if slices.Max(ids[n/2:]) != -1 || !slices.Equal(ids[:n/2], want[:n/2]) {
			t.Errorf("%s: wrong ids, or the second half is not absent", v.Typ)
		}
		keys.Number(ids, v, func(int) {})
		if !slices.Equal(ids, want) {
			t.Errorf("%s: the ids are not the row numbers", v.Typ)
		}
		clear(ids)
		keys.Find(ids, v)
		if !slices.Equal(ids, want) {
			t.Errorf("%s: wrong ids after all values were added", v.Typ)
		}
	}

	var words []int64
	for _, v := range ints.Ints {
		words = append(words, v&1, v>>1, 7)
	}
	var tuples TupleKeys
	for _, rows := range []int{n / 2, n, n} {
		ids := make([]int32, rows)
		tuples.NumberAll(ids, words[:3*rows])
		if !slices.Equal(ids, want[:rows]) || !slices.Equal(tuples.Keys, words[:3*rows]) {
			t.Errorf("the ids of %d tuples are not the row numbers", rows)
		}
	}
}
