package sink

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/tarnlake/tarn/internal/schema"
)

// maxColumnWidth limits the padding. A longer cell sticks out of its column, and does not widen all other rows.
const maxColumnWidth = 200

// boxLayout draws the lines of a table.
type boxLayout struct {
	names, types []string
	widths       []int
	alignments   []text.Align
}

func (t *tableSink) newBoxLayout() *boxLayout {
	b := &boxLayout{widths: make([]int, t.schema.NumFields())}
	for _, f := range t.schema.Fields() {
		b.names = append(b.names, Printable(f.Name))
		b.types = append(b.types, t.dim(t.fit(schema.TypeText(f.Type), maxCellWidth)))
		b.alignments = append(b.alignments, alignment(f.Type))
	}
	b.widen([][]string{b.names, b.types})
	return b
}

// alignment right-aligns numbers, so that they are easy to compare.
func alignment(t arrow.DataType) text.Align {
	if id := t.ID(); arrow.IsInteger(id) || arrow.IsFloating(id) || arrow.IsDecimal(id) {
		return text.AlignRight
	}
	return text.AlignLeft
}

// widen makes room for rows.
func (b *boxLayout) widen(rows [][]string) {
	for _, cells := range rows {
		for i, cell := range cells {
			if width := text.StringWidthWithoutEscSequences(cell); width <= maxColumnWidth {
				b.widths[i] = max(b.widths[i], width)
			}
		}
	}
}

func (b *boxLayout) header() string {
	centered := func(int) text.Align { return text.AlignCenter }
	return b.rule("┌", "┬", "┐") + b.line(b.names, centered) + b.line(b.types, centered) + b.rule("├", "┼", "┤")
}

func (b *boxLayout) body(rows [][]string) string {
	var out strings.Builder
	for _, cells := range rows {
		out.WriteString(b.line(cells, func(column int) text.Align { return b.alignments[column] }))
	}
	return out.String()
}

func (b *boxLayout) footer() string { return b.rule("└", "┴", "┘") }

func (b *boxLayout) line(cells []string, align func(column int) text.Align) string {
	padded := make([]string, len(cells))
	for i, cell := range cells {
		padded[i] = align(i).Apply(cell, b.widths[i])
	}
	return "│ " + strings.Join(padded, " │ ") + " │\n"
}

func (b *boxLayout) rule(left, cross, right string) string {
	dashes := make([]string, len(b.widths))
	for i, width := range b.widths {
		dashes[i] = strings.Repeat("─", width+2)
	}
	return left + strings.Join(dashes, cross) + right + "\n"
}
