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

type cell struct{ Text, Class string }

// gridOf reads the start of a result, which shares the limits of a page with so many results.
func gridOf(rows *rpc.Result, results int) (*grid, error) {
	g := new(grid)
	for _, f := range rows.Schema().Fields() {
		g.Columns = append(g.Columns, cell{f.Name, classOf(f.Type)})
	}
	for line, err := range cellsOf(rows) {
		if err != nil {
			return nil, err
		}
		if len(g.Rows) == gridRows/results || len(g.Rows)*len(g.Columns) >= gridCells/results {
			g.More = true
			break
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
		return cell{"NULL", "null " + class}
	}
	return cell{clip(text(nil, row)), class}
}

func clip(text []byte) string {
	if len(text) > cellBytes {
		return strings.ToValidUTF8(string(text[:cellBytes]), "") + "…"
	}
	return string(text)
}
