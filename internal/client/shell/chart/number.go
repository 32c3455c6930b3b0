package chart

import (
	"math"
	"strconv"
	"strings"
)

// scale is a vertical axis with ticks at round numbers.
type scale struct{ low, high, step float64 }

// newScale returns a vertical axis that covers low to high, with about the given number of tick intervals.
func newScale(low, high float64, steps int) scale {
	if (low > 0 && low < high/2) || (low == high && low > 0) {
		low = 0 // a baseline elsewhere exaggerates differences
	}
	if low == high {
		high = low + 1
	}
	step := roundStep((high - low) / float64(steps))
	return scale{math.Floor(low/step) * step, math.Ceil(high/step) * step, step}
}

// roundStep rounds v up to 1, 2, 2.5 or 5 times a power of ten.
func roundStep(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(v)))
	for _, n := range []float64{1, 2, 2.5, 5} {
		if v <= n*power*(1+1e-9) {
			return n * power
		}
	}
	return 10 * power
}

// steps returns the number of tick intervals on the axis.
func (s scale) steps() int { return int(math.Round((s.high - s.low) / s.step)) }

// place returns v's relative position on the vertical axis, from 0 (bottom) to 1 (top).
func (s scale) place(v float64) float64 { return (v - s.low) / (s.high - s.low) }

// label returns the text of tick i. All ticks have the same unit.
func (s scale) label(i int) string {
	v := s.low + float64(i)*s.step
	if math.Abs(v) < s.step/1e6 {
		return "0"
	}
	unit, sign := unitOf(math.Max(math.Abs(s.low), math.Abs(s.high)))
	return digits(v/unit) + sign
}

// Short formats a number with four significant digits and a unit suffix: 987743.12 becomes 987.7k.
func Short(v float64) string {
	unit, sign := unitOf(math.Abs(v))
	return digits(v/unit) + sign
}

// unitOf returns the divisor and the suffix, such as k or M, for numbers of this size.
func unitOf(size float64) (unit float64, sign string) {
	switch {
	case size < 10_000 || size >= 1e16:
		return 1, ""
	case size < 999_950:
		return 1e3, "k"
	case size < 999_950_000:
		return 1e6, "M"
	case size < 999_950_000_000:
		return 1e9, "B"
	}
	return 1e12, "T"
}

// digits formats v with four significant digits, but never truncates the integer part.
func digits(v float64) string {
	if v == 0 {
		return "0"
	}
	before := int(math.Floor(math.Log10(math.Abs(v)))) + 1
	if before > 16 || before < -4 {
		return strconv.FormatFloat(v, 'g', 4, 64)
	}
	text := strconv.FormatFloat(v, 'f', max(4-before, 0), 64)
	if strings.Contains(text, ".") {
		text = strings.TrimRight(strings.TrimRight(text, "0"), ".")
	}
	return text
}
