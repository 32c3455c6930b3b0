package aggregate

import (
	"slices"
	"sync/atomic"
	"testing"
)

// TestKnownByCode checks that a block's codes are translated at once only if each value in it has a number.
func TestKnownByCode(t *testing.T) {
	for _, c := range []struct {
		name  string
		known []int32 // numbers plus one, the last for null
		key   rowKey
		want  []int32
	}{
		{"all known", []int32{3, 1, 2}, rowKey{}, []int32{2, 0, 1}},
		{"new string", []int32{1, 0, 2}, rowKey{}, nil},
		{"first null", []int32{2, 1, 0}, rowKey{}, nil},
		{"no null", []int32{2, 1, 0}, rowKey{hasNoNulls: true}, []int32{1, 0, -1}},
		{"part of the dictionary", []int32{0, 1, 2}, rowKey{places: []uint32{1}}, []int32{0, 1}},
		{"too many", slices.Repeat([]int32{1}, maxCodeTable+1), rowKey{}, nil},
	} {
		known := make([]atomic.Int32, len(c.known))
		for i, number := range c.known {
			known[i].Store(number)
		}
		if got := knownByCode(new([maxCodeTable]int32), known, &c.key); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v; want %v", c.name, got, c.want)
		}
	}
}
