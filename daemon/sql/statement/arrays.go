package statement

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// mem allocates garbage-collected memory, so arrays need not be released.
var mem = memory.DefaultAllocator

// batchOf returns a batch of table columns.
func batchOf(fields []schema.Field, columns []arrow.Array, rows int) arrow.RecordBatch {
	named := make([]arrow.Field, len(fields))
	for i, f := range fields {
		named[i] = arrow.Field{Name: f.Name, Type: f.Type, Nullable: true}
	}
	return array.NewRecordBatch(arrow.NewSchema(named, nil), columns, int64(rows))
}

// scattered collects rows that arrive in groups and out of order.
type scattered struct {
	groups    [][]arrow.Array // the columns of each group
	positions []int32         // of the rows of all groups
	bytes     int64
}

// add adds a group of rows with their positions.
func (s *scattered) add(columns []arrow.Array, positions []int32) {
	s.groups = append(s.groups, columns)
	s.positions = append(s.positions, positions...)
	for _, column := range columns {
		s.bytes += schema.Bytes(column)
	}
}

// gather returns the columns of all rows, ordered by position. Positions are distinct and less than limit; unused
// positions are left out. There must be a group.
func (s *scattered) gather(limit int) ([]arrow.Array, error) {
	byPosition := make([]int32, limit) // row + 1
	for row, position := range s.positions {
		byPosition[position] = int32(row) + 1
	}
	rows := make([]int32, 0, len(s.positions))
	for _, next := range byPosition {
		if next > 0 {
			rows = append(rows, next-1)
		}
	}

	all, err := schema.ConcatenateColumns(s.groups)
	if err != nil {
		return nil, err
	}
	return schema.TakeColumns(all, rows)
}

// pick returns the values at the given indexes.
func pick[T any](values []T, indexes []int32) []T {
	picked := make([]T, len(indexes))
	for i, at := range indexes {
		picked[i] = values[at]
	}
	return picked
}

// rowNumbers returns 0, 1, … n-1.
func rowNumbers(n int) *array.Int32 {
	b := array.NewInt32Builder(mem)
	for i := range int32(n) {
		b.Append(i)
	}
	return b.NewInt32Array()
}
