package console

import (
	"iter"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
)

// grid is the start of a result, as text.
type grid struct {
	Columns []cell
	Rows    [][]cell
	More    bool // rows were left out
}

type cell struct {
	Text, Class string
	Whole       string // the value, if Text is only its start
}

// Limits of the long values that a grid has whole.
const (
	wholeCellBytes = 64 << 10
	wholeGridBytes = 1 << 20
)

// gridOf reads the start of a result, which shares the limits of a page with so many results.
func gridOf(rows *rpc.Result, results int) (*grid, error) {
	g := new(grid)
	for _, f := range rows.Schema().Fields() {
		g.Columns = append(g.Columns, cell{Text: f.Name, Class: classOf(f.Type)})
	}
	room := wholeGridBytes / results
	for line, err := range cellsOf(rows) {
		if err != nil {
			return nil, err
		}
		if len(g.Rows) == gridRows/results || len(g.Rows)*len(g.Columns) >= gridCells/results {
			g.More = true
			break
		}
		for i := range line {
			room -= len(line[i].Whole)
			if room < 0 {
				line[i].Whole = ""
			}
		}
		g.Rows = append(g.Rows, line)
	}
	return g, nil
}

func classOf(t arrow.DataType) string {
	if id := t.ID(); arrow.IsInteger(id) || arrow.IsFloating(id) || arrow.IsDecimal(id) {
		return "number"
	}
	return ""
}

// cellsOf yields the rows of a result.
func cellsOf(rows *rpc.Result) iter.Seq2[[]cell, error] {
	return func(yield func([]cell, error) bool) {
		for batch, err := range rows.Batches() {
			if err != nil {
				yield(nil, err)
				return
			}
			var texts []schema.AppendText
			for _, values := range batch.Columns() {
				texts = append(texts, schema.CellOf(values))
			}
			for row := range int(batch.NumRows()) {
				line := make([]cell, len(texts))
				for i, values := range batch.Columns() {
					line[i] = cellOf(values, texts[i], row)
				}
				if !yield(line, nil) {
					return
				}
			}
		}
	}
}

func cellOf(values arrow.Array, text schema.AppendText, row int) cell {
	class := classOf(values.DataType())
	if values.IsNull(row) || values.DataType().ID() == arrow.NULL {
		return cell{Text: "NULL", Class: "null " + class}
	}
	value := text(nil, row)
	c := cell{Text: clip(value, cellBytes), Class: class}
	if len(value) > cellBytes {
		c.Whole = clip(value, wholeCellBytes)
	}
	return c
}

func clip(text []byte, bytes int) string {
	if len(text) > bytes {
		return strings.ToValidUTF8(string(text[:bytes]), "") + "…"
	}
	return string(text)
}
