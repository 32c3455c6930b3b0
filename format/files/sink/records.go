package sink

import (
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// records draws each row as a block with one column per line, for results that
// are wider than the terminal:
//
//	── row 1 ─────────────────
//	id      │ 7
//	comment │ a long text that
//	        │ takes two lines
func (t *tableSink) records() string {
	names := make([]string, t.schema.NumFields())
	widest := 0
	for i, f := range t.schema.Fields() {
		names[i] = shorten(Printable(f.Name), t.opts.Width/2)
		widest = max(widest, text.StringWidth(names[i]))
	}

	const border = " │ "
	room := max(t.opts.Width-widest-len([]rune(border)), 1)
	var b strings.Builder
	for row, cells := range t.cells {
		title := fmt.Sprintf("── row %d ", row+1)
		b.WriteString(t.dim(text.Pad(title, t.opts.Width, '─')) + "\n")
		for i, cell := range cells {
			name := names[i]
			for _, line := range Wrap(cell, room) {
				b.WriteString(strings.TrimRight(text.Pad(name, widest, ' ')+border+line, " ") + "\n")
				name = ""
			}
		}
	}
	return b.String()
}

// Wrap splits a line into lines of at most width terminal columns. It breaks at
// spaces, and within words that are longer than a line.
func Wrap(s string, width int) []string {
	var lines []string
	for text.StringWidthWithoutEscSequences(s) > width {
		at := lineEnd(s, width)
		if at == len(s) {
			break // a single character that is wider than the line
		}
		lines = append(lines, strings.TrimRight(s[:at], " "))
		s = strings.TrimLeft(s[at:], " ")
	}
	return append(lines, s)
}

// lineEnd returns the index in s at which the first line ends.
func lineEnd(s string, width int) int {
	columns := 0
	space := 0 // behind the last space between words
	words := false
	for i, r := range s {
		columns += text.RuneWidth(r)
		switch {
		case columns > width && i > 0 && r != ' ' && space > 0:
			return space
		case columns > width && i > 0:
			return i
		case r != ' ':
			words = true
		case words: // not the indentation
			space = i + 1
		}
	}
	return len(s)
}
