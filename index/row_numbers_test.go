package index

import (
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
)

// TestRowsSince counts newly deleted rows among those that were left before.
func TestRowsSince(t *testing.T) {
	rows := func(all ...uint32) RowNumbers {
		if len(all) == 0 {
			return nil
		}
		packed, err := NewRowNumbers(nil, roaring.BitmapOf(all...))
		if err != nil {
			t.Fatal(err)
		}
		return packed
	}
	for _, c := range []struct {
		before, now RowNumbers
		want        []uint32
		ok          bool
	}{
		{rows(1), rows(1, 3), []uint32{2}, true},
		{nil, rows(0, 70000), []uint32{0, 70000}, true},
		{rows(0, 2, 69999), rows(0, 1, 2, 69999, 70000), []uint32{0, 69997}, true},
		{rows(1), rows(1), nil, true},
		{rows(1), rows(2), nil, false},
		{rows(1), nil, nil, false},
	} {
		got, ok, err := c.now.Since(c.before)
		if err != nil || ok != c.ok || (ok && !slices.Equal(got.ToArray(), c.want)) {
			t.Errorf("%v since %v: %v, %v, %v; want %v, %v", c.now, c.before, got, ok, err, c.want, c.ok)
		}
	}
}
