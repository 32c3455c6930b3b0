// Package compare detects performance regressions from interleaved timings of an old and a new binary.
//
// Example: three rounds take 10, 20 and 10 ms before, and 11, 22 and 11 ms now. The machine was busy in the second
// round, but the ratio is 1.1 in each.
package compare

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// Limit is the largest ratio of new time to old time that does not count as a regression.
const Limit = 1.10

// Pairs holds the measurements of both binaries in one session (one set of processes): one pair per round, in any unit
// where lower is better.
type Pairs struct {
	before, now []float64
	parts       map[string]*Pairs // see AddParts
}

// Add records one measurement of the old binary and the matching measurement of the new binary.
func (p *Pairs) Add(before, now float64) {
	p.before = append(p.before, before)
	p.now = append(p.now, now)
}

// AddParts records the measurements of a suite's single queries, or the further figures of a workload.
func (p *Pairs) AddParts(before, now map[string]float64) {
	if p.parts == nil {
		p.parts = map[string]*Pairs{}
	}
	for name, value := range now {
		if p.parts[name] == nil {
			p.parts[name] = &Pairs{}
		}
		p.parts[name].Add(before[name], value)
	}
}

// describeParts returns a line for each part of a workload, or one line with the highest ratios if there are many.
func describeParts(sessions []*Pairs) (lines []string) {
	const maxLines, maxWorst = 8, 5
	summaries := map[string]Summary{}
	for name := range sessions[0].parts {
		var parts []*Pairs
		for _, p := range sessions {
			if p.parts[name] != nil {
				parts = append(parts, p.parts[name])
			}
		}
		summaries[name] = Summarize(parts)
	}

	names := slices.Sorted(maps.Keys(summaries))
	if len(names) <= maxLines {
		for _, name := range names {
			s := summaries[name]
			lines = append(lines, fmt.Sprintf("  %-20s %10.3f %10.3f %-6s %6.2f", name, s.Before, s.Now, "", s.Ratio))
		}
		return lines
	}

	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(summaries[b].Ratio, summaries[a].Ratio) })
	var worst []string
	for _, name := range names[:maxWorst] {
		worst = append(worst, fmt.Sprintf("%s %.2f", name, summaries[name].Ratio))
	}
	return []string{"  highest ratios: " + strings.Join(worst, ", ")}
}

// ratio returns the median ratio of the new binary's measurements to the old binary's.
func (p *Pairs) ratio() float64 {
	ratios := make([]float64, len(p.now))
	for i, now := range p.now {
		ratios[i] = now / p.before[i]
	}
	return quantile(ratios, 0.5)
}

// Summary compares the old and the new binary on one workload, over all measurements.
type Summary struct {
	Before, Now float64 // medians
	Ratio       float64 // median of the sessions' ratios now/before: 1.2 means 20% slower
	Low, High   float64 // 99% confidence interval of Ratio
}

// Summarize returns the median timings, their ratio and its confidence interval. It needs at least one session (set of
// processes), each with a measurement. The interval counts sessions, not measurements, because those within a session
// share memory layout and machine load.
func Summarize(sessions []*Pairs) Summary {
	var before, now, ratios []float64
	for _, p := range sessions {
		before = append(before, p.before...)
		now = append(now, p.now...)
		ratios = append(ratios, p.ratio())
	}
	return Summary{
		Before: quantile(before, 0.5),
		Now:    quantile(now, 0.5),
		Ratio:  quantile(ratios, 0.5),
		Low:    quantile(ratios, 0.5-margin(len(ratios))),
		High:   quantile(ratios, 0.5+margin(len(ratios))),
	}
}

// margin returns the half-width of the 99% confidence interval for the median of n values, as a quantile. It holds for
// any distribution, because the number of values below the median is binomial.
func margin(n int) float64 { return min(0.5, 2.576/2/math.Sqrt(float64(n))) }

// Suspicious reports whether the new binary seems slower by more than the limit.
func (s Summary) Suspicious() bool { return s.Ratio > Limit }

// Slower reports whether the new binary is slower by more than Limit, and the slowdown is statistically significant. On
// a busy machine, a ratio above the limit alone can be noise.
func (s Summary) Slower() bool { return s.Suspicious() && s.Low > 1 }

// quantile returns the value below which a share of the values lies, from 0 to
// 1, and interpolates between the two nearest.
func quantile(values []float64, share float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	place := share * float64(len(sorted)-1)
	below := int(place)
	above := min(below+1, len(sorted)-1)
	return sorted[below] + (place-float64(below))*(sorted[above]-sorted[below])
}
