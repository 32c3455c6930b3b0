package resultset

import (
	"context"
	"errors"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

var errStopped = errors.New("the consumer has stopped")

// Stream runs a query, and calls consume with the columns of a table for its result, and with its rows in these types.
// consume may range over the rows once, and must retain a batch to keep it.
func (run Runner) Stream(
	ctx context.Context, sess session.Session, request transport.Forwarded,
	consume func([]schema.Field, iter.Seq2[arrow.RecordBatch, error]) error,
) error {
	rows, err := run.Start(ctx, sess, request)
	if err != nil {
		return err
	}
	defer rows.Close()
	fields, err := FieldsOf(rows.Schema())
	if err != nil {
		return err
	}
	return consume(fields, func(yield func(arrow.RecordBatch, error) bool) {
		err := rows.Each(func(batch arrow.RecordBatch) error {
			stored, err := AsStored(batch)
			if err == nil && !yield(stored, nil) {
				return errStopped
			}
			return err
		})
		if err != nil && err != errStopped {
			yield(nil, err)
		}
	})
}

// Collect is like Runner.Stream, but calls add with each batch, and returns the columns.
func Collect(
	ctx context.Context, sess session.Session, run Runner, request transport.Forwarded,
	add func(arrow.RecordBatch) error,
) (columns []schema.Field, _ error) {
	err := run.Stream(ctx, sess, request, func(fields []schema.Field, rows iter.Seq2[arrow.RecordBatch, error]) error {
		columns = fields
		for batch, err := range rows {
			if err == nil {
				err = add(batch)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return columns, err
}

// ColumnNames returns the names of the columns of a result.
func ColumnNames(s *arrow.Schema) []string {
	names := make([]string, s.NumFields())
	for i, f := range s.Fields() {
		names[i] = f.Name
	}
	return names
}

// FieldsOf returns table columns for a query's result schema. Duplicate names get a numeric suffix.
func FieldsOf(s *arrow.Schema) ([]schema.Field, error) {
	names := schema.UniqueNames(ColumnNames(s))
	fields := make([]schema.Field, s.NumFields())
	for i, f := range s.Fields() {
		t, err := schema.Canonical(f.Type)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err)
		}
		fields[i] = schema.Field{Name: names[i], Type: t, Nullable: true}
	}
	return fields, nil
}

// AsStored converts a query's rows to the columns that FieldsOf returns. Unlike assignment, it never rounds.
func AsStored(batch arrow.RecordBatch) (arrow.RecordBatch, error) {
	names := schema.UniqueNames(ColumnNames(batch.Schema()))
	fields := make([]arrow.Field, len(names))
	columns := make([]arrow.Array, len(names))
	for i, name := range names {
		var err error
		columns[i], err = schema.Canonicalize(memory.DefaultAllocator, batch.Column(i))
		if err != nil {
			return nil, fault.Errorf(fault.SchemaMismatch, "column %q: %w", name, err)
		}
		fields[i] = arrow.Field{Name: name, Type: columns[i].DataType(), Nullable: true}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, batch.NumRows()), nil
}
