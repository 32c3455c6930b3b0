package keys

import (
	"slices"
	"sort"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
)

// maxComparedKeys is the key count up to which one SIMD comparison per key is faster than a hash lookup per row.
const maxComparedKeys = 16

// fewInts returns the keys in ascending order, or nil unless they are at most fewKeys integers.
func (s *Set) fewInts() (sorted []int64) {
	if s.wide || s.Len() > fewKeys {
		return nil
	}
	for _, key := range s.lo {
		sorted = append(sorted, int64(key))
	}
	slices.Sort(sorted)
	return sorted
}

// ints appends the rows of an integer key column that have a searched key, in row order. first is the number of its
// first row.
func (s *Search) ints(column *codec.Ints, first uint32, rows []Match) []Match {
	if s.sorted == nil {
		return s.hashInts(column, first, rows)
	}
	lo, hi := column.Bounds()
	from, _ := slices.BinarySearch(s.sorted, lo)
	end := sort.Search(len(s.sorted), func(i int) bool { return s.sorted[i] > hi })
	if end-from > maxComparedKeys {
		return s.hashInts(column, first, rows)
	}
	return append(rows, s.compareInts(column, s.sorted[from:end], first)...)
}

// compareInts searches the encoded column for each key. It skips the vectors whose bounds exclude the key.
func (s *Search) compareInts(column *codec.Ints, keys []int64, first uint32) (rows []Match) {
	masks := make([]kern.Mask, kern.MasksFor(column.Len()))
	var found [kern.Vector]uint32
	for _, key := range keys {
		for v := range masks {
			masks[v].First(min(kern.Vector, column.Len()-v*kern.Vector))
		}
		column.Within(masks, key, key)

		number := uint32(s.Set.Find(Key{lo: uint64(key)}))
		for v := range masks {
			if !masks[v].Any() {
				continue
			}
			for _, row := range found[:kern.Rows(&found, &masks[v], first+uint32(v*kern.Vector))] {
				rows = append(rows, Match{Row: row, Key: number})
			}
		}
	}
	slices.SortFunc(rows, func(a, b Match) int { return int(a.Row) - int(b.Row) })
	return rows
}

// hashInts decodes the column, and looks up each value in the key set.
func (s *Search) hashInts(column *codec.Ints, first uint32, rows []Match) []Match {
	var values [kern.Vector]int64
	filter := s.Set.filter // rejects most values without a call
	count := column.Len()
	for at := 0; at < count; at += kern.Vector {
		column.ReadVector(&values, at/kern.Vector)
		for i, value := range values[:min(kern.Vector, count-at)] {
			k := Key{lo: uint64(value)}
			h := hashOf(k)
			if !mayHave(filter, h) {
				continue
			}
			if n := s.Set.find(k, h); n >= 0 {
				rows = append(rows, Match{Row: first + uint32(at+i), Key: uint32(n)})
			}
		}
	}
	return rows
}
