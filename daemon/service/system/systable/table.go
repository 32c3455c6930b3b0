// Package systable declares the columns of the system tables, and converts Go values to their rows. It does no I/O.
package systable

import (
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Table has the columns of a system table whose rows are values of type T. It is immutable.
type Table[T any] struct {
	Schema  *schema.Schema
	columns []column[T]
}

type column[T any] struct {
	name   string
	typ    arrow.DataType
	append func(array.Builder, T)
}

func tableOf[T any](columns ...column[T]) *Table[T] {
	s := &schema.Schema{ID: 1}
	for i, c := range columns {
		s.Fields = append(s.Fields, schema.Field{ID: int32(i + 1), Name: c.name, Type: c.typ, Nullable: true})
	}
	return &Table[T]{s, columns}
}

// Batch converts values to rows.
func (t *Table[T]) Batch(rows []T) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, t.Schema.Arrow())
	b.Reserve(len(rows))
	for i, c := range t.columns {
		for _, row := range rows {
			c.append(b.Field(i), row)
		}
	}
	return b.NewRecordBatch()
}

// withColumns returns a table with further columns.
func (t *Table[T]) withColumns(columns ...column[T]) *Table[T] {
	return tableOf(slices.Concat(t.columns, columns)...)
}

// text returns a column in which "" is null.
func text[T any](name string, value func(T) string) column[T] {
	return column[T]{name, arrow.BinaryTypes.String, func(b array.Builder, row T) {
		if v := value(row); v != "" {
			b.(*array.StringBuilder).Append(v)
		} else {
			b.AppendNull()
		}
	}}
}

func texts[T any](name string, value func(T) []string) column[T] {
	return column[T]{name, arrow.ListOf(arrow.BinaryTypes.String), func(b array.Builder, row T) {
		list := b.(*array.ListBuilder)
		list.Append(true)
		list.ValueBuilder().(*array.StringBuilder).AppendValues(value(row), nil)
	}}
}

func integer[T any](name string, value func(T) int64) column[T] {
	return column[T]{name, arrow.PrimitiveTypes.Int64, func(b array.Builder, row T) {
		b.(*array.Int64Builder).Append(value(row))
	}}
}

// nullable returns an integer column that is null where a value is not valid.
func nullable[T any](name string, value func(T) (v int64, valid bool)) column[T] {
	return column[T]{name, arrow.PrimitiveTypes.Int64, func(b array.Builder, row T) {
		v, valid := value(row)
		b.(*array.Int64Builder).AppendValues([]int64{v}, []bool{valid})
	}}
}

// optional returns an integer column in which 0 is null.
func optional[T any](name string, value func(T) int64) column[T] {
	return nullable(name, func(row T) (int64, bool) {
		v := value(row)
		return v, v != 0
	})
}

// statistic returns an integer column that is null for a table of which the caller may not read all.
func statistic(name string, value func(wire.TableInfo) int64) column[wire.TableInfo] {
	return nullable(name, func(t wire.TableInfo) (int64, bool) { return value(t), !t.Restricted })
}

func float[T any](name string, value func(T) float64) column[T] {
	return column[T]{name, arrow.PrimitiveTypes.Float64, func(b array.Builder, row T) {
		b.(*array.Float64Builder).Append(value(row))
	}}
}

// nullableFloat is nullable for a floating-point column.
func nullableFloat[T any](name string, value func(T) (v float64, valid bool)) column[T] {
	return column[T]{name, arrow.PrimitiveTypes.Float64, func(b array.Builder, row T) {
		v, valid := value(row)
		b.(*array.Float64Builder).AppendValues([]float64{v}, []bool{valid})
	}}
}

// millis returns a column of milliseconds with three decimal places.
func millis[T any](name string, value func(T) time.Duration) column[T] {
	return float(name, func(row T) float64 { return float64(value(row).Microseconds()) / 1000 })
}

func flag[T any](name string, value func(T) bool) column[T] {
	return column[T]{name, arrow.FixedWidthTypes.Boolean, func(b array.Builder, row T) {
		b.(*array.BooleanBuilder).Append(value(row))
	}}
}

// instant returns a column in which the zero time is null.
func instant[T any](name string, value func(T) time.Time) column[T] {
	return column[T]{
		name, &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"}, func(b array.Builder, row T) {
			if v := value(row); !v.IsZero() {
				b.(*array.TimestampBuilder).Append(arrow.Timestamp(v.UnixMicro()))
			} else {
				b.AppendNull()
			}
		},
	}
}
