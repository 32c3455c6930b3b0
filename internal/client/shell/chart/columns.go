package chart

import (
	"math"
	"time"
)

// slots are equal intervals of time with at most one value each, such as the months of a year.
type slots struct {
	first, last time.Time
	length      time.Duration // slot length; for months, that of the shortest month
	index       func(time.Time) int
	values      []float64 // NaN: none
}

// maxSlots limits the columns in a column chart.
const maxSlots = 1000

// slots divides a non-negative series into equal time intervals, or returns nil if a column chart does not suit the
// series.
func (d *data) slots(all []series) *slots {
	if len(all) > 1 {
		return nil
	}

	points := all[0].points
	number, unit := d.calendar(points)
	step := int64(0)
	for i := 1; i < len(points); i++ {
		gap := number(d.timeOf(points[i].x)) - number(d.timeOf(points[i-1].x))
		if gap == 0 || points[i].y < 0 {
			return nil
		}
		step = divisor(step, gap)
	}

	step = max(step, 1)
	first := number(d.timeOf(points[0].x))
	count := (number(d.timeOf(points[len(points)-1].x))-first)/step + 1
	if count > maxSlots || points[0].y < 0 {
		return nil
	}

	s := &slots{
		first:  d.timeOf(points[0].x),
		last:   d.timeOf(points[len(points)-1].x),
		length: time.Duration(step) * unit,
	}
	s.index = func(t time.Time) int { return int((number(t) - first) / step) }
	s.values = make([]float64, count)
	for i := range s.values {
		s.values[i] = math.NaN()
	}
	for _, p := range points {
		s.values[s.index(d.timeOf(p.x))] = p.y
	}
	return s
}

// calendar returns a function that numbers times in months or days, if all points are aligned to that unit, or else in
// microseconds. Months and days vary in length, so they cannot be durations.
func (d *data) calendar(points []point) (number func(time.Time) int64, unit time.Duration) {
	const day = 24 * time.Hour
	days := true
	months := true
	for _, p := range points {
		t := d.timeOf(p.x)
		days = days && isMidnight(t)
		months = months && days && t.Day() == 1
	}

	switch {
	case months:
		return func(t time.Time) int64 { return int64(t.Year())*12 + int64(t.Month()) }, 28 * day
	case days:
		return func(t time.Time) int64 {
			year, month, d := t.Date()
			return time.Date(year, month, d, 0, 0, 0, 0, time.UTC).Unix() / int64(day/time.Second)
		}, day
	}
	return time.Time.UnixMicro, time.Microsecond
}

// divisor returns the greatest common divisor.
func divisor(a, b int64) int64 {
	for b != 0 {
		rest := a % b
		a = b
		b = rest
	}
	return a
}

// heights are the block characters that fill 0/8 to 8/8 of a cell from the bottom.
var heights = []rune{0, '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'}

// columns draws a column chart with one column per time interval, or returns "" if it does not fit the width.
func columns(s *slots, of series, o Options) string {
	p := newPlot(newScale(0, of.largest(), plotSteps), o.Width)
	width := min(p.columns/len(s.values), 12)
	if width == 0 {
		return ""
	}
	p.columns = width * len(s.values)

	gap := 0
	if width > 2 {
		gap = 1
	}
	for i, v := range s.values {
		if !math.IsNaN(v) {
			p.column(i*width, width-gap, v)
		}
	}
	middle := (width - gap) / 2
	column := func(t time.Time) int { return s.index(t)*width + middle }
	return p.draw(ticks(s.first, s.last, p.columns, s.length, column), o)
}

// column draws one vertical bar of a column chart, from the baseline up to the value v.
func (p *plot) column(at, width int, v float64) {
	full := int(math.Round(p.place(v) * float64(p.rows*8)))
	if v > 0 {
		full = max(full, 1)
	}
	for r := p.rows - 1; r >= 0 && full > 0; r-- {
		for c := range width {
			p.cells[r][at+c].char = heights[min(full, 8)]
		}
		full -= 8
	}
}
