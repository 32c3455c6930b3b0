package chart

import (
	"fmt"
	"html"
	"iter"
	"math"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
)

// The layout of an SVG chart, in pixels.
const (
	svgWidth  = 800
	svgHeight = 400
	svgLeft   = 70 // for the labels of the vertical axis
	svgTop    = 40 // for the legend
	svgBottom = 30 // for the labels of the horizontal axis
	svgRight  = 20
)

// svgColors is a colorblind-safe palette for the series (Okabe and Ito, 2008).
var svgColors = [maxSeries]string{
	"#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#d55e00", "#f0e442", "#000000",
}

// SVG reads all batches and returns an SVG line chart, with one line per numeric column and the first time column as
// the horizontal axis. It fails if either kind of column is missing.
func SVG(s *arrow.Schema, batches iter.Seq2[arrow.RecordBatch, error]) (string, error) {
	d, err := read(s, batches)
	if err != nil {
		return "", err
	}
	if !d.isTime {
		return "", fault.Errorf(fault.InvalidArgument, "an SVG chart needs a date or timestamp column")
	}

	all := d.series[:min(len(d.series), maxSeries)]
	p := &picture{scale: newScale(0, math.Max(highest(all), 0), plotSteps)}
	p.first, p.last = ends(all)
	fmt.Fprintf(&p.text,
		`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12">`+"\n",
		svgWidth, svgHeight)
	fmt.Fprintf(&p.text, `<rect width="%d" height="%d" fill="white"/>`+"\n", svgWidth, svgHeight)
	p.axes(d)
	for i, s := range all {
		p.line(s, i)
	}
	p.text.WriteString("</svg>\n")
	return p.text.String(), nil
}

// picture is an SVG line chart that is being written.
type picture struct {
	scale
	first, last int64 // ends of the horizontal axis
	text        strings.Builder
}

func (p *picture) x(at int64) float64 {
	return svgLeft + float64(at-p.first)/math.Max(float64(p.last-p.first), 1)*(svgWidth-svgLeft-svgRight)
}

func (p *picture) y(value float64) float64 {
	return svgHeight - svgBottom - p.place(value)*(svgHeight-svgTop-svgBottom)
}

// axes draws the ticks of both axes, and horizontal grid lines.
func (p *picture) axes(d *data) {
	for i := range p.steps() + 1 {
		y := p.y(p.low + float64(i)*p.step)
		fmt.Fprintf(&p.text, `<line x1="%d" x2="%d" y1="%.1f" y2="%.1f" stroke="#dddddd"/>`,
			svgLeft, svgWidth-svgRight, y, y)
		fmt.Fprintf(&p.text, `<text x="%d" y="%.1f" text-anchor="end">%s</text>`+"\n", svgLeft-8, y+4, p.label(i))
	}

	columns := (svgWidth - svgLeft - svgRight) / 8 // a letter has about 8 pixels
	at := map[int]time.Time{}
	column := func(t time.Time) int {
		c := int((p.x(t.UnixMicro()) - svgLeft) / 8)
		at[c] = t
		return c
	}
	for _, t := range ticks(d.timeOf(p.first), d.timeOf(p.last), columns, 0, column) {
		fmt.Fprintf(&p.text, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n",
			p.x(at[t.column].UnixMicro()), svgHeight-10, t.label)
	}
}

// line draws a series and its entry in the legend.
func (p *picture) line(s series, i int) {
	var points strings.Builder
	for _, point := range s.points {
		if !math.IsNaN(point.y) {
			fmt.Fprintf(&points, "%.1f,%.1f ", p.x(point.x), p.y(point.y))
		}
	}
	fmt.Fprintf(&p.text, `<polyline fill="none" stroke="%s" stroke-width="2" points="%s"/>`+"\n",
		svgColors[i], strings.TrimSpace(points.String()))
	const perRow = 4
	x := svgLeft + i%perRow*(svgWidth-svgLeft)/perRow
	y := 4 + i/perRow*16
	fmt.Fprintf(&p.text, `<rect x="%d" y="%d" width="12" height="12" fill="%s"/><text x="%d" y="%d">%s</text>`+"\n",
		x, y, svgColors[i], x+18, y+10, html.EscapeString(s.name))
}

// highest returns the largest value of all series.
func highest(all []series) float64 {
	most := math.Inf(-1)
	for _, s := range all {
		for _, p := range s.points {
			if !math.IsNaN(p.y) {
				most = math.Max(most, p.y)
			}
		}
	}
	return most
}
