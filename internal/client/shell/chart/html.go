package chart

import (
	"fmt"
	"html"
	"iter"
	"math"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
)

const (
	htmlColumns = 56 // letters that fit below the narrowest plot
	htmlSteps   = 4  // intervals of the vertical axis
	htmlBars    = 50 // categories
	htmlDots    = 60 // most points of a series that get a dot with a tooltip
)

// HTML reads all batches and returns the chart of Draw as HTML with inline SVG: lines for times, and bars for
// categories. All text is escaped. The markup has no styles or fixed width; series i has the class "si".
func HTML(s *arrow.Schema, batches iter.Seq2[arrow.RecordBatch, error]) (string, error) {
	d, err := read(s, batches)
	if err != nil {
		return "", err
	}

	var b strings.Builder
	for _, group := range comparable(d.series) {
		shown := group[:min(len(group), maxSeries)]
		b.WriteString(`<figure class="chart"><figcaption>`)
		for i, s := range shown {
			fmt.Fprintf(&b, `<span class="key s%d">%s</span> `, i, html.EscapeString(s.name))
		}
		if more := len(group) - len(shown); more > 0 {
			fmt.Fprintf(&b, `<span>and %d more series</span>`, more)
		}
		b.WriteString(`</figcaption>`)
		if d.isTime {
			d.htmlLines(&b, shown)
		} else {
			d.htmlBars(&b, shown)
		}
		b.WriteString(`</figure>`)
	}
	return b.String(), nil
}

// spanWithZero returns the range of the series' values, extended to zero.
func spanWithZero(all []series) (low, high float64) {
	for _, s := range all {
		for _, p := range s.points {
			if !math.IsNaN(p.y) {
				low = min(low, p.y)
				high = max(high, p.y)
			}
		}
	}
	return low, high
}

// htmlLines draws a plot whose coordinates are percentages, so that it takes any width without scaling its text.
func (d *data) htmlLines(b *strings.Builder, all []series) {
	low, high := spanWithZero(all)
	scale := newScale(low, high, htmlSteps)
	first, last := ends(all)
	x := func(at int64) float64 { return 100 * float64(at-first) / math.Max(float64(last-first), 1) }
	y := func(v float64) float64 { return 100 - 100*scale.place(v) }

	fmt.Fprintf(b, `<div class="plot"><svg role="img" aria-label="%s">`,
		html.EscapeString(all[0].name+" by "+strings.TrimSpace(d.caption())))
	for i := range scale.steps() + 1 {
		at := y(scale.low + float64(i)*scale.step)
		fmt.Fprintf(b, `<line x2="100%%" y1="%.1f%%" y2="%.1[1]f%%"/><text x="-8" y="%.1[1]f%%" dy="4" `+
			`text-anchor="end">%s</text>`, at, scale.label(i))
	}
	times := map[int]int64{}
	column := func(t time.Time) int {
		c := int(x(t.UnixMicro()) * htmlColumns / 100)
		times[c] = t.UnixMicro()
		return c
	}
	for _, t := range ticks(d.timeOf(first), d.timeOf(last), htmlColumns, 0, column) {
		fmt.Fprintf(b, `<text x="%.1f%%" y="100%%" dy="20" text-anchor="middle">%s</text>`, x(times[t.column]), t.label)
	}

	for i, s := range all {
		var line, dots strings.Builder
		var from, to float64
		for _, p := range s.points {
			if math.IsNaN(p.y) {
				continue
			}
			to = x(p.x)
			if line.Len() == 0 {
				from = to
			}
			fmt.Fprintf(&line, "%.2f,%.2f ", to, y(p.y))
			if len(s.points) <= htmlDots {
				fmt.Fprintf(&dots, `<circle cx="%.2f%%" cy="%.2f%%" r="2.5"><title>%s: %s</title></circle>`,
					to, y(p.y), d.timeOf(p.x).Format(time.DateTime), Short(p.y))
			}
		}
		fmt.Fprintf(b, `<g class="s%d"><svg viewBox="0 0 100 100" preserveAspectRatio="none">`, i)
		if len(all) == 1 {
			fmt.Fprintf(b, `<polygon points="%.2f,%.2f %s%.2f,%.2[2]f"/>`, from, y(0), line.String(), to)
		}
		fmt.Fprintf(b, `<polyline points="%s"/></svg>%s</g>`, line.String(), dots.String())
	}
	b.WriteString(`</svg></div>`)
}

func (d *data) htmlBars(b *strings.Builder, all []series) {
	low, high := spanWithZero(all)
	x := func(v float64) float64 { return 100 * (v - low) / math.Max(high-low, math.SmallestNonzeroFloat64) }
	shown := d.labels[:min(len(d.labels), htmlBars)]
	bars := make([]strings.Builder, len(shown))
	for i, s := range all {
		for _, p := range s.points {
			if int(p.x) < len(shown) && !math.IsNaN(p.y) {
				fmt.Fprintf(&bars[p.x], `<svg class="s%d" role="img" aria-label="%s"><rect x="%.2f%%" width="%.2f%%" `+
					`height="100%%" rx="3"/></svg><span>%s</span>`,
					i, html.EscapeString(s.name), x(min(p.y, 0)), math.Abs(x(p.y)-x(0)), Short(p.y))
			}
		}
	}

	b.WriteString(`<dl class="bars">`)
	for i, label := range shown {
		fmt.Fprintf(b, `<dt>%s</dt><dd>%s</dd>`, html.EscapeString(label), bars[i].String())
	}
	b.WriteString(`</dl>`)
	if more := len(d.labels) - len(shown); more > 0 {
		fmt.Fprintf(b, `<p>and %d more categories</p>`, more)
	}
}
