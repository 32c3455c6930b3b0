package statement

import (
	"context"
	"errors"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// Runner runs a query and sends its rows, like Node.Query.
type Runner func(wire.Forwarded, flight.FlightService_DoGetServer) error

var errStopped = errors.New("the consumer has stopped")

// Stream runs a query, and calls consume with the columns of a table for its result, and with its rows in these types.
// consume may range over the rows once, and must retain a batch to keep it.
func (run Runner) Stream(
	ctx context.Context,
	request wire.Forwarded,
	consume func([]schema.Field, iter.Seq2[arrow.RecordBatch, error]) error,
) error {
	rows, err := start(ctx, func(out *stream) error { return run(request, out) })
	if err != nil {
		return err
	}
	defer rows.close()
	fields, err := FieldsOf(rows.Schema())
	if err != nil {
		return err
	}
	return consume(fields, func(yield func(arrow.RecordBatch, error) bool) {
		err := rows.each(func(batch arrow.RecordBatch) error {
			stored, err := asStored(batch)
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
	ctx context.Context, run Runner, request wire.Forwarded, add func(arrow.RecordBatch) error,
) (columns []schema.Field, _ error) {
	err := run.Stream(ctx, request, func(fields []schema.Field, rows iter.Seq2[arrow.RecordBatch, error]) error {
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
