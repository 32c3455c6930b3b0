package report

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// The layout of the plot, in pixels, and the range of its logarithmic axis.
const (
	plotWidth = 900
	rowHeight = 20
	axisLeft  = 440
	axisRight = 880
	axisTop   = 70

	lowestCost  = 0.01
	highestCost = 30
)

// style follows the reader's colour scheme. The dots have colour-blind-safe colours (Okabe and Ito).
const style = `<style>
text { font: 13px system-ui, sans-serif; fill: #1f2328 }
.dim { fill: #59636e; font-size: 12px } .head { font-weight: 600 }
.ahead { fill: #0090d8 } .behind { fill: #d55e00 } circle { fill-opacity: .55 }
.grid { stroke: #8c959f; stroke-opacity: .3 } .one { stroke: #8c959f; stroke-width: 1.5 }
.mean { stroke: #1f2328; stroke-width: 3 }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .dim { fill: #9198a1 } .mean { stroke: #e6edf3 } }
</style>`

// plot draws the rows of the overview table as an SVG document.
func plot(comparisons []comparison) string {
	const title = "Tarn's cost as a multiple of the other system's"
	bottom := axisTop + rowHeight*len(comparisons)
	d := &drawing{}
	d.add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" role="img" aria-label="%[3]s">`,
		plotWidth, bottom+26, title)
	d.add("%s", style)
	d.text(8, 20, "head", "start", title)
	d.text(8, 38, "dim", "start",
		"A dot is a case, and a bar the geometric mean. Cases beyond the axis are at its end.")
	d.text(position(1)-8, axisTop-10, "ahead", "end", "← Tarn is ahead")
	d.text(position(1)+8, axisTop-10, "behind", "start", "Tarn is behind →")
	for _, cost := range []float64{lowestCost, 0.03, 0.1, 0.3, 1, 3, 10, highestCost} {
		d.line(position(cost), axisTop, position(cost), bottom, "grid")
		d.text(position(cost), bottom+16, "dim", "middle", number(cost)+"×")
	}
	d.line(position(1), axisTop-22, position(1), bottom, "one")

	for i, c := range comparisons {
		top := axisTop + i*rowHeight
		if i == 0 || c.title != comparisons[i-1].title {
			d.line(8, top, axisRight, top, "grid")
			d.text(8, top+14, "name", "start", c.title)
		}
		d.row(c, top+rowHeight/2)
	}
	d.add("</svg>")
	return d.String()
}

// position returns the x coordinate of a cost.
func position(cost float64) int {
	cost = min(max(cost, lowestCost), highestCost)
	share := math.Log(cost/lowestCost) / math.Log(highestCost/lowestCost)
	return axisLeft + int(math.Round(share*(axisRight-axisLeft)))
}

type drawing struct{ strings.Builder }

func (d *drawing) row(c comparison, y int) {
	d.text(axisLeft-14, y+4, "dim", "end", c.peer)
	for _, cost := range c.costs {
		class := "ahead"
		if cost > 1 {
			class = "behind"
		}
		d.add(`<circle cx="%d" cy="%d" r="4.5" class="%s"/>`, position(cost), y, class)
	}
	mean := position(geometricMean(c.costs))
	d.line(mean, y-7, mean, y+7, "mean")
}

func (d *drawing) add(format string, args ...any) { fmt.Fprintf(d, format+"\n", args...) }

func (d *drawing) text(x, y int, class, anchor, text string) {
	d.add(`<text x="%d" y="%d" class="%s" text-anchor="%s">%s</text>`, x, y, class, anchor, html.EscapeString(text))
}

func (d *drawing) line(x1, y1, x2, y2 int, class string) {
	d.add(`<line x1="%d" y1="%d" x2="%d" y2="%d" class="%s"/>`, x1, y1, x2, y2, class)
}
