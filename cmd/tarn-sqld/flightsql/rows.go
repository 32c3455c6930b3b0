package flightsql

import (
	"context"
	"errors"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/internal/receive"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/share"
	"google.golang.org/grpc"
)

// counting is Arrow's Flight SQL server, with the memory of results and uploads counted, and uploads verified.
type counting struct {
	flight.FlightServer
	answers  *service
	messages *receive.Memory
	memory   *budget.Budget
}

// held is the memory of a call's rows.
type held struct {
	budget.Rows
	largest int64 // bytes of the largest batch or message so far
}

type heldKey struct{}

func heldOf(ctx context.Context) *held { return ctx.Value(heldKey{}).(*held) }

// Copies of a batch that exist at once: in Arrow's reader or writer, and in gRPC's buffers.
const (
	uploadCopies = 2
	resultCopies = 4
)

// grow accounts for the copies of a batch.
func (h *held) grow(bytes, copies int64) error {
	h.largest = min(max(h.largest, bytes), 1<<50)
	return h.Hold(copies * h.largest)
}

// withRows runs a call whose context has a lease for its rows.
func (c *counting) withRows(stream grpc.ServerStream, call func(grpc.ServerStream) error) error {
	ctx, evict, done := share.Evictable(stream.Context())
	defer done()
	h := &held{Rows: c.memory.Rows(share.CallerOf(ctx).User, evict)}
	defer h.Close()

	err := call(&contextStream{stream, context.WithValue(ctx, heldKey{}, h)})
	reason, evicted := errors.AsType[*fault.Error](context.Cause(ctx))
	if evicted && err != nil && !fault.IsCode(err, fault.OutcomeUnknown) {
		return reason
	}
	return err
}

// DoGet implements flight.FlightServer.
func (c *counting) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	return c.withRows(stream, func(stream grpc.ServerStream) error {
		return c.FlightServer.DoGet(
			t, &grpc.GenericServerStream[flight.Ticket, flight.FlightData]{ServerStream: stream},
		)
	})
}

// DoPut implements flight.FlightServer.
func (c *counting) DoPut(stream flight.FlightService_DoPutServer) error {
	return c.withRows(stream, func(stream grpc.ServerStream) error {
		defer heldOf(stream.Context()).Busy()()
		in := c.messages.Put(&grpc.GenericServerStream[flight.FlightData, flight.PutResult]{ServerStream: stream})
		defer in.Close()
		return flightsql.NewFlightServerWithAllocator(c.answers, in.Allocator()).DoPut(upload{in})
	})
}

// upload is a verified stream whose last message stays in memory, because Arrow's reader keeps it.
type upload struct{ *receive.Put }

// Recv implements flight.FlightService_DoPutServer.
func (u upload) Recv() (*flight.FlightData, error) {
	d, err := u.Put.Recv()
	if err != nil {
		return nil, err
	}
	return d, heldOf(u.Context()).grow(u.Last(), uploadCopies)
}

// batchesOf yields the record batches that a client uploads, once they are validated and counted.
func batchesOf(ctx context.Context, rows flight.MessageReader) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for rows.Next() {
			batch := rows.RecordBatch()
			err := validate(batch)
			if err == nil {
				err = heldOf(ctx).grow(schema.BatchBytes(batch), uploadCopies)
			}
			if !yield(batch, err) || err != nil {
				return
			}
		}
		if err := rows.Err(); err != nil {
			yield(nil, readError(err))
		}
	}
}

// validate rejects a batch whose lengths and offsets exceed its buffers, because Arrow's writer allocates by them.
func validate(batch arrow.RecordBatch) error {
	for i, column := range batch.Columns() {
		if int64(column.Len()) != batch.NumRows() {
			return fault.Errorf(fault.BadInput, "column %q has %d values in a batch of %d rows",
				batch.ColumnName(i), column.Len(), batch.NumRows())
		}
		if err := schema.Validate(column); err != nil {
			return fault.Errorf(fault.BadInput, "column %q is not valid: %w", batch.ColumnName(i), err)
		}
	}
	return nil
}

// readError gives a code to an error of Arrow's reader.
func readError(err error) error {
	if known, ok := errors.AsType[*fault.Error](err); ok {
		return known
	}
	if errors.Is(err, wire.ErrBudget) {
		return fault.Errorf(fault.LimitExceeded, "reading the stream: %w", err)
	}
	return fault.Errorf(fault.BadInput, "reading the stream: %w", err)
}
