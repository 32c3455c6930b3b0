package replica

import (
	"bytes"
	"cmp"
	"fmt"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
)

// builder converts rows to record batches.
type builder struct {
	table   string // in the source, for errors
	arrow   *array.RecordBuilder
	columns []columnBuilder
	bytes   int // of the cells since the last take
}

type columnBuilder struct {
	array.Builder
	cell   int
	append func([]byte) error

	isNullable, nullsZeroDates bool
}

// newBuilder returns a builder that parses text. cells has each field's index in a row; nil: its own index. Only a
// source can parse its arrays, so the caller must set their append functions.
func newBuilder(fields []schema.Field, cells []int) *builder {
	columns := make([]arrow.Field, len(fields))
	for i, f := range fields {
		columns[i] = arrow.Field{Name: f.Name, Type: f.Type, Nullable: true}
	}
	b := &builder{arrow: array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(columns, nil))}
	for i, column := range b.arrow.Fields() {
		b.columns = append(b.columns, columnBuilder{Builder: column, cell: i, isNullable: fields[i].Nullable})
		if !arrow.IsNested(column.Type().ID()) {
			b.columns[i].append = convert.Load.Appender(column)
		}
		if cells != nil {
			b.columns[i].cell = cells[i]
		}
	}
	return b
}

// builder returns a builder for rows of the source.
func (s *session) builder(t *table, l layout) *builder {
	b := newBuilder(l.fields, l.cells)
	b.table = t.Source
	for i, c := range l.columns {
		b.columns[i].nullsZeroDates = c.NullsZeroDates
		if !c.IsText {
			b.columns[i].append = s.source.Appender(c, b.columns[i].Builder)
		}
	}
	return b
}

// append adds a row. cdc.Unchanged becomes null. After an error the builder is invalid.
func (b *builder) append(row cdc.Row) error {
	for i := range b.columns {
		c := &b.columns[i]
		cell := row[c.cell]
		b.bytes += len(cell) + 4
		hasNoValue := cell == nil || cdc.IsUnchanged(cell)
		if hasNoValue || (c.nullsZeroDates && isZeroDate(cell)) {
			c.AppendNull()
		} else if err := c.append(cell); err != nil {
			return b.cellError(i, cell, err)
		}
	}
	return nil
}

// isZeroDate reports whether a cell is MySQL's 0000-00-00, with or without the time 00:00:00.
func isZeroDate(cell []byte) bool {
	clock, isZero := bytes.CutPrefix(cell, []byte("0000-00-00"))
	return isZero && len(bytes.Trim(clock, " 0:.")) == 0
}

// cellError explains a cell that its column has refused. The stored form has the column and the remedy, but no value.
func (b *builder) cellError(column int, cell []byte, err error) error {
	f := b.arrow.Schema().Field(column)
	cause := fault.FromError(err)
	remedy := cmp.Or(cause.Hint, fmt.Sprintf("--text-columns %s.%s", b.table, f.Name))
	if isZeroDate(cell) && b.columns[column].isNullable {
		remedy = fmt.Sprintf("--null-zero-dates %s.%s, %s", b.table, f.Name, remedy)
	}
	hint := fmt.Sprintf("%s, or --exclude-columns %s.%s", remedy, b.table, f.Name)

	reason := "a value does not fit the type " + schema.TypeText(f.Type)
	switch {
	case cause.Code == fault.BadInput:
		reason = fault.Redact(cause)
	case !utf8.Valid(cell):
		reason = "a value is not valid UTF-8"
	}
	return fault.Errorf(fault.BadInput, "column %q: %s", f.Name, cause.Message).
		WithHint("%s", hint).
		WithRedacted(fmt.Sprintf("column %q: %s; try: %s", f.Name, reason, hint))
}

// take returns the rows since the last call.
func (b *builder) take() arrow.RecordBatch {
	b.bytes = 0
	return b.arrow.NewRecordBatch()
}

// convert returns rows of the source as a record batch.
func (s *session) convert(t *table, l layout, rows []cdc.Row) (arrow.RecordBatch, error) {
	b := s.builder(t, l)
	b.arrow.Reserve(len(rows))
	for _, row := range rows {
		if err := b.append(row); err != nil {
			return nil, err
		}
	}
	return b.take(), nil
}
