package flight

import (
	"context"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/exec"
	"google.golang.org/grpc"
)

// service implements Arrow Flight. Generic clients need no Tarn code: they read with a table as path or SQL as command,
// and write with a table as path.
type service struct {
	flight.BaseFlightServer
	engine   *engine.Engine
	executor *exec.Executor
	handlers action.Handlers
	writes   *writes
	objects  *objects
	sending  sendLimits
	work     *Work
	running  running

	recordRefusal func(context.Context, error)
}

// GetFlightInfo plans a query and returns the ticket for its rows. There is always one
// endpoint without a location, because many clients read only one.
func (s *service) GetFlightInfo(ctx context.Context, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	request, err := requestOf(d)
	if err != nil {
		return nil, err
	}
	found, ticket, err := s.executor.Ticket(ctx, sessionOf(ctx), request)
	if err != nil {
		return nil, err
	}

	return &flight.FlightInfo{
		Schema:           found,
		FlightDescriptor: d,
		Endpoint:         []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: ticket}}},
		TotalRecords:     -1,
		TotalBytes:       -1,
		Ordered:          true,
	}, nil
}

// GetSchema returns the result schema of a query or statement.
func (s *service) GetSchema(ctx context.Context, d *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	request, err := requestOf(d)
	if err != nil {
		return nil, err
	}
	found, err := s.executor.Describe(ctx, sessionOf(ctx), request)
	if err != nil {
		return nil, err
	}
	return &flight.SchemaResult{Schema: found}, nil
}

// requestOf returns the query or statement in a descriptor.
func requestOf(d *flight.FlightDescriptor) ([]byte, error) {
	switch {
	case d == nil:
		return nil, fault.Errorf(fault.InvalidArgument, "the call has no flight descriptor").
			WithHint("give a table as path, or SQL as command")
	case d.Type != flight.DescriptorPATH:
		return d.Cmd, nil
	case len(d.Path) != 1:
		return nil, fault.Errorf(fault.InvalidArgument,
			"the descriptor path has %d elements; want only the table name", len(d.Path))
	}
	return exec.TableRequest(d.Path[0])
}

// DoGet runs the query or SQL statement in a ticket.
func (s *service) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	return s.serveTicket(t.GetTicket(), stream)
}

func (s *service) serveTicket(ticket []byte, stream grpc.ServerStream) error {
	sess := sessionOf(stream.Context())
	ctx, leave := s.running.enter(stream.Context(), sess.StatementID)
	defer leave()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	return s.executor.Run(ctx, sess, ticket, &resultStream{stream: stream, sess: sess, limits: s.sending, end: end})
}

// DoPut receives rows; see transport.Put and transport.Write.
func (s *service) DoPut(stream flight.FlightService_DoPutServer) error { return s.writes.put(stream) }

// ListFlights lists the tables.
func (s *service) ListFlights(_ *flight.Criteria, stream flight.FlightService_ListFlightsServer) error {
	return s.executor.Planner.EachTable(stream.Context(), func(visible wire.TableInfo, columns *arrow.Schema) error {
		if visible.Restricted {
			visible.Rows = -1 // unknown
			visible.Bytes = -1
		}
		return stream.Send(&flight.FlightInfo{
			Schema:           flight.SerializeSchema(columns, memory.DefaultAllocator),
			FlightDescriptor: &flight.FlightDescriptor{Type: flight.DescriptorPATH, Path: []string{visible.Name}},
			TotalRecords:     visible.Rows,
			TotalBytes:       visible.Bytes,
		})
	})
}

// Handshake supports clients that require a handshake. It checks nothing, because each call is authenticated by
// certificate or token, and a node without TLS listens only on loopback.
func (s *service) Handshake(stream flight.FlightService_HandshakeServer) error {
	req, err := stream.Recv()
	if err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	return stream.Send(&flight.HandshakeResponse{ProtocolVersion: req.GetProtocolVersion()})
}
