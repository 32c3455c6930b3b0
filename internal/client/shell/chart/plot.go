package chart

import (
	"fmt"
	"strings"
)

const (
	plotRows  = 15 // approximate
	plotSteps = 5  // of the vertical axis, about
)

// plot is the area of a chart with a horizontal axis of times:
//
//	400 ┤   ██
//	    │██ ██
//	200 ┤██ ██
//	    │██ ██
//	  0 └┬─────
//	     Jan
//
// A tick is level with the upper edge of its row.
type plot struct {
	scale
	stepRows int // rows between two ticks
	rows     int
	columns  int
	cells    [][]cell // from the top
}

// cell is one character position in a plot, with the series that it belongs to.
type cell struct {
	char   rune // 0: empty
	series int
}

// newPlot returns an empty plot that fits into the width, with its vertical axis.
func newPlot(s scale, width int) *plot {
	p := &plot{scale: s, stepRows: max(1, (plotRows+s.steps()/2)/s.steps())}
	p.rows = p.stepRows * s.steps()
	p.columns = width - p.margin() - 2
	p.cells = make([][]cell, p.rows)
	for r := range p.cells {
		p.cells[r] = make([]cell, p.columns)
	}
	return p
}

// margin returns the width of the vertical axis labels, in terminal columns.
func (p *plot) margin() (most int) {
	for i := range p.steps() + 1 {
		most = max(most, len(p.scale.label(i)))
	}
	return most
}

// draw renders the plot with its axes. ticks belong to the horizontal axis.
func (p *plot) draw(ticks []tick, o Options) string {
	var b strings.Builder
	margin := p.margin()
	for r, row := range p.cells {
		label := ""
		line := "│"
		if (p.rows-r)%p.stepRows == 0 {
			label = p.scale.label((p.rows - r) / p.stepRows)
			line = "┤"
		}
		fmt.Fprintf(&b, "%*s %s%s\n", margin, label, line, rowText(row, o))
	}

	axis := []rune(strings.Repeat("─", p.columns))
	for _, t := range ticks {
		axis[t.column] = '┬'
	}
	fmt.Fprintf(&b, "%*s └%s\n", margin, p.scale.label(0), string(axis))
	fmt.Fprintf(&b, "%*s  %s\n", margin, "", labelRow(ticks))
	return b.String()
}

// rowText renders a row without trailing empty cells. Adjacent cells of a series share one color code.
func rowText(row []cell, o Options) string {
	var b strings.Builder
	for from := 0; from < len(row); {
		to := from
		var run strings.Builder
		for to < len(row) && (row[to].char == 0) == (row[from].char == 0) && row[to].series == row[from].series {
			if row[to].char == 0 {
				run.WriteByte(' ')
			} else {
				run.WriteRune(row[to].char)
			}
			to++
		}
		switch {
		case row[from].char != 0:
			b.WriteString(paint(run.String(), row[from].series, o))
		case to < len(row):
			b.WriteString(run.String())
		}
		from = to
	}
	return b.String()
}

// labelRow renders the line below the horizontal axis, with each label under its tick.
func labelRow(ticks []tick) string {
	row := ""
	for _, t := range ticks {
		row += strings.Repeat(" ", t.start-len(row)) + t.label
	}
	return row
}
