package engine

import (
	"context"
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// batches is a query result as Arrow record batches.
type batches struct {
	kept  []arrow.RecordBatch // while there are few
	rows  int64
	bytes int64
}

// keepRows limits the rows kept for comparison. A larger result is an export, of which only rows and bytes are counted.
const keepRows = 1 << 16

func (b *batches) add(batch arrow.RecordBatch) {
	b.rows += batch.NumRows()
	b.bytes += schema.BatchBytes(batch)
	if b.rows <= keepRows {
		batch.Retain()
		b.kept = append(b.kept, batch)
	}
}

func answerOf(ctx context.Context, e executor, sql string) (Answer, error) {
	rows := &batches{}
	defer rows.release()
	if err := e.ask(ctx, sql, rows.add); err != nil {
		return nil, err
	}
	return rows.answer()
}

func (b *batches) size() (rows, bytes int64) { return b.rows, b.bytes }

func (b *batches) answer() (Answer, error) {
	if b.rows > keepRows {
		return nil, fmt.Errorf("a result of %d rows is too large to compare", b.rows)
	}
	out := Answer{}
	for _, batch := range b.kept {
		for i := range int(batch.NumRows()) {
			row := make([]string, batch.NumCols())
			for c, col := range batch.Columns() {
				row[c] = arrowText(col, i)
			}
			out = append(out, row)
		}
	}
	return out, nil
}

// release frees the kept batches. DuckDB's are outside Go's heap.
func (b *batches) release() {
	for _, batch := range b.kept {
		batch.Release()
	}
}

func arrowText(a arrow.Array, i int) string {
	if a.IsNull(i) {
		return null
	}
	switch a := a.(type) {
	case *array.Boolean:
		if a.Value(i) {
			return "1"
		}
		return "0"
	case *array.Float64:
		return floatText(a.Value(i))
	case *array.Float32:
		return floatText(float64(a.Value(i)))
	case *array.Date32:
		return timeText(a.Value(i).ToTime())
	case *array.Timestamp:
		return timeText(a.Value(i).ToTime(a.DataType().(*arrow.TimestampType).Unit))
	case *array.Decimal128, *array.Decimal256:
		return decimalText(a.ValueStr(i))
	}
	return strings.Clone(a.ValueStr(i)) // strings point into the batch
}
