package api

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/expr"
	"google.golang.org/grpc"
)

// service implements Arrow Flight by routing each call to a part of the API. Generic clients need no Tarn code: they read
// with a table as path or SQL as command, and write with a table as path.
type service struct {
	flight.BaseFlightServer
	catalog    *replica.Catalog
	queries    *queries
	statements *statements
	writes     *writes
	handlers   handlers
}

// GetFlightInfo plans a query and returns the ticket for its rows. There is always one
// endpoint without a location, because many clients read only one.
func (s *service) GetFlightInfo(ctx context.Context, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	p, q, err := s.queries.planRequest(ctx, len(d.GetCmd()), func() (*expr.Query, error) { return queryOf(d) }, nil)
	if err != nil {
		return s.relayInfo(ctx, d, err)
	}

	s.queries.engine.InUse.Begin(p.Version())(true)
	ticket, err := json.Marshal(wire.Ticket{Query: *q})
	if err != nil {
		return nil, err
	}

	return &flight.FlightInfo{
		Schema:           flight.SerializeSchema(p.Schema(), memory.DefaultAllocator),
		FlightDescriptor: d,
		Endpoint:         []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: ticket}}},
		TotalRecords:     -1,
		TotalBytes:       -1,
		Ordered:          true,
	}, nil
}

// GetSchema returns the schema of the rows of a query.
func (s *service) GetSchema(ctx context.Context, d *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	p, _, err := s.queries.planRequest(ctx, len(d.GetCmd()), func() (*expr.Query, error) { return queryOf(d) }, nil)
	if err != nil {
		info, err := s.relayInfo(ctx, d, err)
		return &flight.SchemaResult{Schema: info.GetSchema()}, err
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(p.Schema(), memory.DefaultAllocator)}, nil
}

// relayInfo answers GetFlightInfo for a statement that the built-in engine has rejected: a write, or a query for tarn-sqld. The
// ticket is the SQL text.
func (s *service) relayInfo(ctx context.Context, d *flight.FlightDescriptor, refusal error) (*flight.FlightInfo, error) {
	text := statementIn(d.GetCmd())
	if wire.IsChange(text) {
		return s.statements.changeInfo(ctx, d, text)
	}

	statement, node, err := s.queries.fallback.beyondEngine(ctx, text, refusal)
	if err != nil {
		return nil, err
	}

	found, err := s.queries.fallback.relay.Schema(ctx, node, statement)
	if err != nil {
		return nil, err
	}

	return &flight.FlightInfo{
		Schema:           found,
		FlightDescriptor: d,
		Endpoint:         []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: []byte(statement.SQL)}}},
		TotalRecords:     -1,
		TotalBytes:       -1,
		Ordered:          true,
	}, nil
}

// DoGet runs the query or SQL statement in a ticket.
func (s *service) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	_, end := s.queries.meters.Begin(stream.Context())
	defer end()
	ctx, leave := s.queries.running.enter(stream.Context())
	defer leave()
	stream = &grpc.GenericServerStream[flight.Ticket, flight.FlightData]{ServerStream: &contextStream{stream, ctx}}
	if text := string(t.GetTicket()); wire.IsChange(text) {
		return s.statements.change(text, stream)
	}
	return s.queries.read(t, stream)
}

// DoPut receives rows, as appends or as a load; see wire.Put.
func (s *service) DoPut(stream flight.FlightService_DoPutServer) error { return s.writes.put(stream) }

// ListFlights lists the tables.
func (s *service) ListFlights(_ *flight.Criteria, stream flight.FlightService_ListFlightsServer) error {
	view, err := s.catalog.Read(stream.Context())
	if err != nil {
		return err
	}

	for _, t := range access.Tables(stream.Context(), view) {
		info := &flight.FlightInfo{
			Schema:           flight.SerializeSchema(t.Schema.Arrow(), memory.DefaultAllocator),
			FlightDescriptor: &flight.FlightDescriptor{Type: flight.DescriptorPATH, Path: []string{t.Name}},
			TotalRecords:     t.Commit.TotalRows,
			TotalBytes:       bytesOf(t),
		}
		if err := stream.Send(info); err != nil {
			return err
		}
	}

	return nil
}

// Handshake supports clients that require a handshake. It checks nothing, because each call is authenticated by certificate or
// token, and a node without TLS listens only on loopback.
func (s *service) Handshake(stream flight.FlightService_HandshakeServer) error {
	req, err := stream.Recv()
	if err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	return stream.Send(&flight.HandshakeResponse{ProtocolVersion: req.GetProtocolVersion()})
}
