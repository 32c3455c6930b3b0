package main

import (
	"context"
	"encoding/json"
	"io"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/sqld/lake"
	"google.golang.org/grpc/metadata"
)

// service is the Flight service that the parent node calls. Tickets and commands are a wire.Forwarded in JSON.
type service struct {
	flight.BaseFlightServer
	engine *lake.Engine
}

// maxSend limits the size of a Flight message, in bytes, as on a node.
const maxSend = 3 << 20

// DoGet runs a statement.
func (s *service) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	statement, err := parse(t.GetTicket())
	if err != nil {
		return err
	}

	defer guardEnd(stream.Context())()
	answer, err := s.engine.Query(delegated(stream.Context()), statement)
	if err != nil {
		return checked(err)
	}
	defer answer.Close()

	w := wire.NewBatchWriter(stream, answer.Schema(), false) // the memory is DuckDB's
	for {
		rows, err := answer.Next()
		if err == io.EOF {
			return w.Close()
		}
		if err == nil {
			err = send(w, rows)
		}
		if err != nil {
			return checked(err)
		}
	}
}

// checked converts a statement's error. If the error has left DuckDB unusable, the process exits, and the node starts a
// new one.
func checked(err error) error {
	if lake.IsFatal(err) {
		end("%v", err)
	}
	return fault.FromError(err)
}

func send(w *wire.BatchWriter, rows arrow.RecordBatch) error {
	defer rows.Release()
	for part := range wire.Slices(rows, maxSend) {
		if err := w.Write(part, nil); err != nil {
			return err
		}
	}
	return nil
}

// GetSchema returns a statement's schema without running it.
func (s *service) GetSchema(ctx context.Context, d *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	statement, err := parse(d.GetCmd())
	if err != nil {
		return nil, err
	}
	defer guardEnd(ctx)()
	found, err := s.engine.Schema(delegated(ctx), statement)
	if err != nil {
		return nil, checked(err)
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(found, memory.DefaultAllocator)}, nil
}

func parse(request []byte) (s wire.Forwarded, err error) {
	if err := json.Unmarshal(request, &s); err != nil {
		return s, fault.Errorf(fault.Internal, "cannot decode the statement from the node: %w", err)
	}
	s.SQL = strings.ToValidUTF8(s.SQL, "\uFFFD")
	return s, nil
}

// delegated copies the incoming call's headers (user, transaction, progress) to the scans that it sends back to the node, so
// that they run on that user's behalf.
func delegated(ctx context.Context) context.Context {
	for _, header := range []string{wire.DelegateHeader, wire.ProgressHeader, wire.TransactionHeader, wire.ArchivedHeader, wire.SessionHeader} {
		for _, id := range metadata.ValueFromIncomingContext(ctx, header) {
			ctx = metadata.AppendToOutgoingContext(ctx, header, id)
		}
	}
	return ctx
}
