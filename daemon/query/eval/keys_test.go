package eval

import (
	"math/big"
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
