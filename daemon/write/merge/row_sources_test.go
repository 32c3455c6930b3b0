package merge

import (
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"pgregory.net/rapid"
)

// TestRowSources finds rows of random inputs in the outputs.
func TestRowSources(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, err := newRowSources(1 << 30)
		if err != nil {
			t.Fatal(err)
		}
		inputs := rapid.IntRange(1, 5).Draw(t, "inputs")
		positions := make([]*roaring.Bitmap, inputs)
		for i := range positions {
			positions[i] = roaring.New()
		}
		next := make([]uint32, inputs) // position of the next row of each input
		var want []int64
		row := int64(0)
		for range rapid.IntRange(1, 4).Draw(t, "batches") {
			batch := make([]byte, rapid.SampledFrom([]int{1, 7, 1000, sourceRows - 1, sourceRows + 3}).Draw(t, "rows"))
			period := rapid.IntRange(1, 9).Draw(t, "period")
			for i := range batch {
				in := (i / period) % inputs
				batch[i] = byte(in)
				if i%997 == 3 {
					positions[in].Add(next[in])
					want = append(want, row)
				}
				next[in]++
				row++
			}
			s.add(batch)
		}

		var got []int64
		for row, err := range s.find(positions) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, row)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("rows %v; want %v", got, want)
		}
	})
}

// TestRowSourcesAreBounded: a merge with too many rows forgets their inputs.
func TestRowSourcesAreBounded(t *testing.T) {
	s, err := newRowSources(20)
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		s.add(make([]byte, sourceRows))
	}
	if !s.tooMany || s.packed != nil {
		t.Errorf("%d bytes are remembered; want none", s.bytes)
	}
}
