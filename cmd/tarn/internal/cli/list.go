package cli

import (
	"iter"
	"math"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// column is one column of a list that a command prints.
type column struct {
	name   string
	values arrow.Array

	display arrow.Array // replaces values in the table format; nil: none
}

// texts builds a string column for a printed list, with one value per row. Empty strings become null.
func texts[R any](name string, rows []R, value func(R) string) column {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	for _, r := range rows {
		if s := value(r); s != "" {
			b.Append(s)
		} else {
			b.AppendNull()
		}
	}
	return column{name: name, values: b.NewArray()}
}

func numbers[R any](name string, rows []R, value func(R) int64) column {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	for _, r := range rows {
		b.Append(value(r))
	}
	return column{name: name, values: b.NewArray()}
}

// amounts builds a column of prices, rounded to two decimals.
func amounts[R any](name string, rows []R, value func(R) float64) column {
	b := array.NewFloat64Builder(memory.DefaultAllocator)
	for _, r := range rows {
		b.Append(math.Round(value(r)*100) / 100)
	}
	return column{name: name, values: b.NewArray()}
}

func flags[R any](name string, rows []R, value func(R) bool) column {
	b := array.NewBooleanBuilder(memory.DefaultAllocator)
	for _, r := range rows {
		b.Append(value(r))
	}
	return column{name: name, values: b.NewArray()}
}

// times makes a column of timestamps in UTC; a zero time is null.
func times[R any](name string, rows []R, value func(R) time.Time) column {
	b := array.NewTimestampBuilder(memory.DefaultAllocator, &arrow.TimestampType{
		Unit:     arrow.Millisecond,
		TimeZone: "UTC",
	})
	for _, r := range rows {
		if t := value(r); !t.IsZero() {
			b.Append(arrow.Timestamp(t.UnixMilli()))
		} else {
			b.AppendNull()
		}
	}
	return column{name: name, values: b.NewArray()}
}

// listOf combines columns into an Arrow batch, and also returns its schema.
func listOf(columns ...column) (*arrow.Schema, arrow.RecordBatch) {
	fields := make([]arrow.Field, len(columns))
	values := make([]arrow.Array, len(columns))
	for i, c := range columns {
		fields[i] = arrow.Field{Name: c.name, Type: c.values.DataType(), Nullable: true}
		values[i] = c.values
	}
	s := arrow.NewSchema(fields, nil)
	return s, array.NewRecordBatch(s, values, int64(values[0].Len()))
}

// one returns a sequence with a single batch.
func one(batch arrow.RecordBatch) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) }
}
