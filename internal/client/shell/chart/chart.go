package chart

import (
	"fmt"
	"iter"
	"math"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jedib0t/go-pretty/v6/text"
)

// Options sets a chart's size and style. The zero value is valid.
type Options struct {
	Width int  // columns of the terminal; 0: 80
	Color bool // series differ by color, and otherwise by their characters
}

const (
	defaultWidth = 80
	minWidth     = 30 // a narrower chart would have no room for its bars
	maxSeries    = 8  // colors and characters that differ enough
)

// Draw reads all batches and returns the chart as multi-line text. It fails unless the result has a numeric column and
// a column for the axis.
func Draw(s *arrow.Schema, batches iter.Seq2[arrow.RecordBatch, error], o Options) (string, error) {
	if o.Width == 0 {
		o.Width = defaultWidth
	}
	o.Width = max(o.Width, minWidth)

	d, err := read(s, batches)
	if err != nil {
		return "", err
	}

	var b strings.Builder
	for i, series := range comparable(d.series) {
		if i > 0 {
			b.WriteByte('\n')
		}
		more := len(series) - maxSeries
		if more > 0 {
			series = series[:maxSeries]
		}
		b.WriteString(legend(series, o))
		if more > 0 {
			fmt.Fprintf(&b, "… %d more series\n", more)
		}
		b.WriteString(d.draw(series, o))
	}
	return b.String(), nil
}

// draw renders series that share a scale: as bars for categories, and as columns or lines for times.
func (d *data) draw(s []series, o Options) string {
	if !d.isTime {
		return d.bars(s, o)
	}
	if slots := d.slots(s); slots != nil {
		if text := columns(slots, s[0], o); text != "" {
			return text + d.caption()
		}
	}
	return d.lines(s, o) + d.caption()
}

// comparable groups series that can share a scale. Otherwise a count beside a sum of money would be invisible.
func comparable(all []series) (groups [][]series) {
	const most = 20 // largest ratio between series on one scale
	largest := map[int]float64{}
	for _, s := range all {
		largest[s.measure] = math.Max(largest[s.measure], s.largest())
	}

	group := map[int]int{} // group index by measure
	for _, s := range all {
		at, known := group[s.measure]
		for g := 0; !known && g < len(groups); g++ {
			ratio := largest[s.measure] / largest[groups[g][0].measure]
			known = ratio <= most && ratio >= 1.0/most
			at = g
		}
		if !known {
			at = len(groups)
			groups = append(groups, nil)
		}
		group[s.measure] = at
		groups[at] = append(groups[at], s)
	}
	return groups
}

// colors has the ANSI color code of each chart series.
var colors = [maxSeries]int{36, 33, 35, 32, 34, 31, 96, 93}

// fills (for bars) and marks (for lines) are the characters that distinguish chart series when color is off.
var (
	fills = [maxSeries]rune{'█', '░', '▓', '▒', '#', '=', '+', '-'}
	marks = [maxSeries]rune{'*', 'o', '+', 'x', '#', '@', '%', '&'}
)

// legend renders a chart's legend: each series' symbol and name, wrapped to the chart width.
func legend(all []series, o Options) string {
	if len(all) == 1 {
		return all[0].name + "\n"
	}

	var b strings.Builder
	used := 0
	for i, s := range all {
		entry := text.StringWidth(s.name) + 4
		if used > 0 && used+entry > o.Width {
			b.WriteByte('\n')
			used = 0
		}
		used += entry
		b.WriteString(paint(string(all[i].sign(i, o)), i, o) + " " + s.name + "  ")
	}
	return strings.ReplaceAll(b.String()+"\n", "  \n", "\n")
}

// sign returns the character of series i in the legend.
func (s series) sign(i int, o Options) rune {
	switch {
	case o.Color:
		return '■'
	case s.isTime:
		return marks[i]
	}
	return fills[i]
}

// paint gives text the color of series i.
func paint(s string, i int, o Options) string {
	if !o.Color || s == "" {
		return s
	}
	return fmt.Sprintf("\x1b[%dm%s\x1b[0m", colors[i], s)
}
