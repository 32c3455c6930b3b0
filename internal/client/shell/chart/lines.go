package chart

import (
	"math"
	"time"
)

// dots are the bits of a Braille character, by column and by row from the top.
var dots = [2][4]rune{{0x01, 0x02, 0x04, 0x40}, {0x08, 0x10, 0x20, 0x80}}

const braille = 0x2800 // the character without dots

// lines draws a line chart. Without color, multiple series use distinct characters instead of Braille dots.
func (d *data) lines(all []series, o Options) string {
	low := math.Inf(1)
	high := math.Inf(-1)
	for _, s := range all {
		for _, p := range s.points {
			if !math.IsNaN(p.y) {
				low = math.Min(low, p.y)
				high = math.Max(high, p.y)
			}
		}
	}
	if low > high { // only nulls
		low = 0
		high = 0
	}

	p := newPlot(newScale(low, high, plotSteps), o.Width)
	first, last := ends(all)
	column := func(x int64, columns int) int {
		if first == last {
			return columns / 2
		}
		return int(math.Round(float64(x-first) / float64(last-first) * float64(columns-1)))
	}

	pen := p.dot
	wide := 2
	high4 := 4
	if len(all) > 1 && !o.Color {
		pen = p.mark
		wide = 1
		high4 = 1
	}
	for i, s := range all {
		var before *[2]int
		for _, point := range s.points {
			if math.IsNaN(point.y) {
				before = nil // a gap
				continue
			}
			row := int(math.Round(p.place(point.y)*float64(p.rows*high4))) - 1
			at := [2]int{column(point.x, p.columns*wide), max(row, 0)}
			if before == nil {
				before = &at
			}
			segment(*before, at, func(x, y int) { pen(x, y, i) })
			before = &at
		}
	}

	return p.draw(ticks(d.timeOf(first), d.timeOf(last), p.columns, 0, func(t time.Time) int {
		return column(t.UnixMicro(), p.columns)
	}), o)
}

// segment calls draw for the dots of a line between two points.
func segment(from, to [2]int, draw func(x, y int)) {
	width := to[0] - from[0]
	height := to[1] - from[1]
	steps := max(width, height, -height, 1)
	for i := range steps + 1 {
		part := float64(i) / float64(steps)
		draw(from[0]+int(math.Round(part*float64(width))), from[1]+int(math.Round(part*float64(height))))
	}
}

// dot plots a point of a line chart as a Braille dot. y counts from the bottom.
func (p *plot) dot(x, y, series int) {
	c := &p.cells[p.rows-1-y/4][x/2]
	if c.char == 0 {
		c.char = braille
	}
	c.char |= dots[x%2][3-y%4]
	c.series = series
}

// mark plots a point with its series' marker character.
func (p *plot) mark(x, y, series int) {
	p.cells[p.rows-1-y][x] = cell{marks[series], series}
}
