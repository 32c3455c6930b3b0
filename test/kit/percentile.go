package kit

import "slices"

// Median returns the middle value, or the upper of the two middle values.
func Median(values []float64) float64 { return Percentile(values, 0.5) }

// Percentile returns the value below which a share of the values lies, or 0 without values.
func Percentile(values []float64, share float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(int(share*float64(len(sorted))), len(sorted)-1)]
}
