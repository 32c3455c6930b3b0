package filesizes

import (
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Measure computes a layout only from the rows of each block, which have the given columns. With text it is like
// Source.Text, otherwise like Source.Columns without dictionaries and bounds.
func Measure(
	fields []schema.Field, blocks int, text bool, rowsOf func(block int) iter.Seq2[arrow.RecordBatch, error],
) (wire.Layout, error) {
	out := emptyLayout(fields, blocks, text)
	for b := range blocks {
		var measures []measure
		for i, f := range fields {
			if text {
				measures = append(measures, measureText(f, out.Text, b))
			} else {
				measures = append(measures, measureColumn(f, out.Columns[i], b, false))
			}
		}

		for batch, err := range rowsOf(b) {
			if err != nil {
				return wire.Layout{}, err
			}
			out.Rows[b] += int(batch.NumRows())
			for i, m := range measures {
				m.add(batch.Column(i))
			}
		}
	}
	return out, nil
}

func emptyLayout(fields []schema.Field, blocks int, text bool) wire.Layout {
	out := wire.Layout{Rows: make([]int, blocks), Measured: true}
	if text {
		out.Text = make([]schema.TextSize, blocks)
		return out
	}
	for _, f := range fields {
		c := wire.ColumnLayout{Nulls: make([]int, blocks)}
		if schema.HasLeaves(f.Type) {
			c.Leaves = make([][]wire.LeafSize, blocks)
		}
		out.Columns = append(out.Columns, c)
	}
	return out
}
