package statement

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/schema"
)

// Collect runs a query, and calls add with each batch of its rows, converted to the columns that it returns. run is like Node.Query.
func Collect(ctx context.Context, run func(wire.Forwarded, flight.FlightService_DoGetServer) error, request wire.Forwarded, add func(arrow.RecordBatch) error) ([]schema.Field, error) {
	rows, err := start(ctx, func(out *stream) error { return run(request, out) })
	if err != nil {
		return nil, err
	}
	defer rows.close()
	fields, err := FieldsOf(rows.Schema())
	if err != nil {
		return nil, err
	}
	return fields, rows.each(func(batch arrow.RecordBatch) error {
		stored, err := asStored(batch)
		if err != nil {
			return err
		}
		return add(stored)
	})
}
