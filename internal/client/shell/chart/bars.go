package chart

import (
	"fmt"
	"math"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// maxBars limits the categories in a bar chart.
const maxBars = 50

// eighths are the block characters that fill 0/8 to 7/8 of a cell from the left.
var eighths = []rune{' ', '▏', '▎', '▍', '▌', '▋', '▊', '▉'}

// bars draws a horizontal bar for each category and series:
//
//	DE │████████████████ 987.7k
//	FR │████████ 512.1k
func (d *data) bars(all []series, o Options) string {
	values := make([][]float64, len(all)) // by series and category
	for i, s := range all {
		values[i] = make([]float64, len(d.labels))
		for c := range values[i] {
			values[i][c] = math.NaN()
		}
		for _, p := range s.points {
			values[i][p.x] = p.y
		}
	}

	labels := d.labels[:min(len(d.labels), maxBars)]
	frame := newBarFrame(labels, values, o.Width)
	var b strings.Builder
	for c, label := range labels {
		for i := range all {
			if v := values[i][c]; !math.IsNaN(v) || len(all) == 1 {
				b.WriteString(frame.label(label) + frame.bar(v, i, o) + "\n")
				label = ""
			}
		}
	}
	if more := len(d.labels) - len(labels); more > 0 {
		fmt.Fprintf(&b, "… %d more\n", more)
	}
	return b.String()
}

// barFrame is a bar chart's horizontal layout.
type barFrame struct {
	labels int // columns for the labels
	left   int // columns for bars of negative values
	unit   float64
}

func newBarFrame(labels []string, values [][]float64, width int) barFrame {
	f := barFrame{}
	for _, l := range labels {
		f.labels = max(f.labels, text.StringWidth(l))
	}
	f.labels = min(f.labels, width/3)

	low := 0.0
	high := 0.0
	number := 0 // columns of the longest number
	for _, series := range values {
		for _, v := range series[:len(labels)] {
			if !math.IsNaN(v) {
				low = math.Min(low, v)
				high = math.Max(high, v)
				number = max(number, len(Short(v)))
			}
		}
	}

	room := float64(max(width-f.labels-number-3, 2)) // without the line and two spaces
	f.unit = (high - low) / room
	if low < 0 {
		f.left = int(math.Ceil(-low / f.unit))
		f.unit = math.Max(-low/float64(f.left), high/math.Max(room-float64(f.left), 1))
	}
	return f
}

func (f barFrame) label(s string) string {
	if text.StringWidth(s) > f.labels {
		s = text.Trim(s, f.labels-1) + "…"
	}
	return text.Pad(s, f.labels, ' ') + " "
}

// bar draws a value's bar, followed by the number.
func (f barFrame) bar(v float64, series int, o Options) string {
	switch {
	case math.IsNaN(v):
		return strings.Repeat(" ", f.left) + "│ NULL"
	case v < 0:
		n := max(int(math.Round(-v/f.unit)), 1)
		n = min(n, f.left)
		return strings.Repeat(" ", f.left-n) + paint(strings.Repeat(string(fill(series, o)), n), series, o) + "│ " +
			Short(v)
	}

	bar := ""
	if v > 0 {
		bar = barText(v/f.unit, fill(series, o))
	}
	return strings.Repeat(" ", f.left) + "│" + paint(bar, series, o) + " " + Short(v)
}

// Gauge returns a progress bar of a width in cells, for a fraction from 0 to 1.
func Gauge(fraction float64, width int) string {
	return fmt.Sprintf("▕%-*s▏", width, barText(fraction*float64(width), '█'))
}

// barText returns a bar of the given length in cells. A non-zero value always gets a visible bar.
func barText(cells float64, fill rune) string {
	if fill != '█' {
		return strings.Repeat(string(fill), max(int(math.Round(cells)), 1))
	}

	parts := max(int(cells*8), 1)
	bar := strings.Repeat("█", parts/8)
	if parts%8 > 0 {
		bar += string(eighths[parts%8])
	}
	return bar
}

// fill returns the character that draws a series' bars.
func fill(series int, o Options) rune {
	if o.Color {
		return '█'
	}
	return fills[series]
}
