package eval

import (
	"math"

	"github.com/tarnlake/tarn/format/kern"
)

// MagnitudeOf returns the largest absolute value in values.
func MagnitudeOf(values []int64) uint64 {
	lo, hi := RangeOfInts(values)
	return max(uint64(max(hi, 0)), -uint64(min(lo, 0)))
}

// RangeOfInts returns the smallest and the largest value. Without values, lo is greater than
// hi.
func RangeOfInts(values []int64) (lo, hi int64) {
	lo = math.MaxInt64
	hi = math.MinInt64
	for ; len(values) >= kern.Vector; values = values[kern.Vector:] {
		l, h, _ := kern.MinMaxOf((*[kern.Vector]int64)(values), &FullMask)
		lo = min(lo, l)
		hi = max(hi, h)
	}
	for _, v := range values {
		lo = min(lo, v)
		hi = max(hi, v)
	}
	return lo, hi
}

// FullMask selects every row of a vector.
var FullMask = func() (m kern.Mask) {
	m.Fill(true)
	return m
}()

// within reports whether all values are in [lo, hi].
func within(values []int64, lo, hi int64) bool {
	if lo == math.MinInt64 && hi == math.MaxInt64 {
		return true
	}
	least, most := RangeOfInts(values)
	return lo <= least && most <= hi
}
