package compare

import (
	"math"
	"slices"
	"testing"
)

func pairs(before, now []float64) *Pairs {
	p := &Pairs{}
	for i := range before {
		p.Add(before[i], now[i])
	}
	return p
}

func TestSummary(t *testing.T) {
	cases := map[string]struct {
		before, now []float64
		want        Summary
	}{
		"one round":                   {[]float64{4}, []float64{5}, Summary{4, 5, 1.25, 1.25, 1.25}},
		"an even number of rounds":    {[]float64{4, 6}, []float64{4, 6}, Summary{5, 5, 1, 1, 1}},
		"faster":                      {[]float64{4, 4, 4}, []float64{2, 2, 2}, Summary{4, 2, 0.5, 0.5, 0.5}},
		"one outlier":                 {[]float64{10, 10, 10}, []float64{10, 90, 10}, Summary{10, 10, 1, 1, 1}},
		"a machine that slows down":   {[]float64{10, 20, 40}, []float64{10, 20, 40}, Summary{20, 20, 1, 1, 1}},
		"equal medians, slower pairs": {[]float64{10, 20, 30}, []float64{12, 24, 20}, Summary{20, 20, 1.2, 1.2, 1.2}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			if got := Summarize([]*Pairs{pairs(c.before, c.now)}); !near(got, c.want) {
				t.Errorf("got %+v; want %+v", got, c.want)
			}
		})
	}
}

func near(a, b Summary) bool {
	x := []float64{a.Before, a.Now, a.Ratio, a.Low, a.High}
	y := []float64{b.Before, b.Now, b.Ratio, b.Low, b.High}
	return slices.EqualFunc(x, y, func(v, w float64) bool { return math.Abs(v-w) < 1e-9 })
}

// sessionsOf makes a session of 50 equal rounds for each ratio.
func sessionsOf(ratios ...float64) []*Pairs {
	var all []*Pairs
	for _, r := range ratios {
		all = append(all, pairs(slices.Repeat([]float64{100}, 50), slices.Repeat([]float64{100 * r}, 50)))
	}
	return all
}

func TestVerdict(t *testing.T) {
	cases := map[string]struct {
		ratios             []float64 // of 11 sessions
		suspicious, slower bool
	}{
		"equal":                  {slices.Repeat([]float64{1}, 11), false, false},
		"9% slower":              {slices.Repeat([]float64{1.09}, 11), false, false},
		"11% slower":             {slices.Repeat([]float64{1.11}, 11), true, true},
		"slower, with noise":     {[]float64{0.98, 1.04, 1.06, 1.1, 1.12, 1.15, 1.2, 1.2, 1.3, 1.5, 2}, true, true},
		"equal, with outliers":   {[]float64{0.9, 0.95, 0.98, 1, 1, 1, 1.02, 1.05, 3, 4, 5}, false, false},
		"noise above the limit":  {[]float64{0.6, 0.8, 0.9, 0.95, 1.05, 1.15, 1.2, 1.3, 1.4, 1.5, 2}, true, false},
		"sessions far apart":     {[]float64{0.5, 0.5, 0.5, 0.5, 0.5, 1.5, 1.5, 1.5, 1.5, 1.5, 1.5}, true, false},
		"faster, with one spike": {[]float64{0.8, 0.8, 0.8, 0.8, 0.8, 0.8, 0.8, 0.8, 0.8, 0.8, 9}, false, false},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			s := Summarize(sessionsOf(c.ratios...))
			if s.Suspicious() != c.suspicious || s.Slower() != c.slower {
				t.Errorf("%+v is suspicious: %t, slower: %t; want %t, %t",
					s, s.Suspicious(), s.Slower(), c.suspicious, c.slower)
			}
		})
	}
}

func TestMoreSessionsNarrowTheInterval(t *testing.T) {
	ratios := []float64{0.8, 0.9, 1, 1.1, 1.2}
	width := func(times int) float64 {
		s := Summarize(sessionsOf(slices.Repeat(ratios, times)...))
		return s.High - s.Low
	}
	if few, many := width(1), width(20); many >= few {
		t.Errorf("the interval of 5 sessions is %.2f wide, that of 100 %.2f; want less", few, many)
	}
}
