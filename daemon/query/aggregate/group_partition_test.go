package aggregate

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/eval"
)

// TestKeySplit checks that keys with a regular pattern are spread evenly, and can be restored.
func TestKeySplit(t *testing.T) {
	const n = 1 << 14
	for _, step := range []int64{1, -1, 64, 1000, 1 << 20, 1 << 49} {
		for _, split := range []keySplit{minPartitionBits, setSplit, maxShardBits} {
			want := eval.Convert(eval.FirstRows(n), func(i int32) int64 { return (int64(i) - n/2) * step })
			of := make([]uint8, n)
			stored := split.apply(of, []rowKey{{ints: want}}, nil)[0].ints

			counts := make([]int, 1<<split)
			for row, partition := range of {
				counts[partition]++
				split.undo(partition, []rowKey{{ints: stored[row : row+1]}}, 1)
			}
			if most := slices.Max(counts); most > 3*n>>split || !slices.Equal(stored, want) {
				t.Errorf("step %d, %d bits: %d keys in one partition; restored: %v",
					step, split, most, slices.Equal(stored, want))
			}
		}
	}
}
