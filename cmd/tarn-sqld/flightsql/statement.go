package flightsql

import (
	"context"
	"encoding/json"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// GetFlightInfoStatement returns a ticket for a statement's result.
func (s *service) GetFlightInfoStatement(
	ctx context.Context, q flightsql.StatementQuery, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	return s.start(ctx, wire.Statement{SQL: q.GetQuery()}, q.GetTransactionId(), d)
}

// ticket holds either a query that runs when the ticket is redeemed, or the row count of a write that has already run.
type ticket struct {
	Query       wire.Statement `json:"query,omitzero"`
	Transaction []byte         `json:"transaction,omitempty"` // of the query
	Count       *int64         `json:"count,omitempty"`
}

var countSchema = arrow.NewSchema([]arrow.Field{{Name: "count", Type: arrow.PrimitiveTypes.Int64}}, nil)

// start returns a ticket for a statement's result. A write or SET runs immediately, because clients that ignore its
// result may never redeem the ticket, or may cancel it. A write with RETURNING is deferred like a query.
func (s *service) start(
	ctx context.Context, statement wire.Statement, transaction []byte, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	ctx = within(ctx, transaction)
	t := ticket{Query: statement, Transaction: transaction}
	found := countSchema
	scanned, err := scanStatement(statement.SQL)
	if err != nil {
		return nil, err
	}
	if scanned.ReturnsRows() && scanned.Verb() != "SET" && scanned.Verb() != "RESET" {
		found, err = s.schemaOf(ctx, statement)
		t.Query.ID = transport.NewID(time.Now()) // makes a second use of a write's ticket a no-op
	} else {
		var rows int64
		rows, err = s.update(ctx, statement)
		t = ticket{Count: &rows}
	}
	if err != nil {
		return nil, err
	}

	content, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	bytes, err := flightsql.CreateStatementQueryTicket(content)
	if err != nil {
		return nil, err
	}
	return s.info(found, d, bytes), nil
}

// scanStatement scans a statement that is not too long for a node.
func scanStatement(text string) (syntax.Statement, error) {
	if err := sql.CheckSize(text); err != nil {
		return syntax.Statement{}, err
	}
	return syntax.First(text), nil
}

// GetSchemaStatement returns a statement's columns without running it.
func (s *service) GetSchemaStatement(
	ctx context.Context, q flightsql.StatementQuery, _ *flight.FlightDescriptor,
) (*flight.SchemaResult, error) {
	found, err := s.schemaOf(within(ctx, q.GetTransactionId()), wire.Statement{SQL: q.GetQuery()})
	if err != nil {
		return nil, err
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(found, s.Alloc)}, nil
}

// DoGetStatement returns the result that a ticket is for.
func (s *service) DoGetStatement(
	ctx context.Context, q flightsql.StatementQueryTicket,
) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	var t ticket
	if err := json.Unmarshal(q.GetStatementHandle(), &t); err != nil {
		return nil, nil, fault.Errorf(fault.InvalidArgument, "the ticket is not valid: %w", err).
			WithHint("get one with GetFlightInfo")
	}
	if t.Count != nil {
		return s.list(countSchema, [][]any{{*t.Count}})
	}
	return s.run(within(ctx, t.Transaction), t.Query)
}

// DoPutCommandStatementUpdate runs a statement, and returns how many rows it has written.
func (s *service) DoPutCommandStatementUpdate(ctx context.Context, u flightsql.StatementUpdate) (int64, error) {
	return s.update(within(ctx, u.GetTransactionId()), wire.Statement{SQL: u.GetQuery()})
}

func (s *service) schemaOf(ctx context.Context, statement wire.Statement) (*arrow.Schema, error) {
	return nodeOf(ctx).Schema(ctx, inSession(ctx, statement))
}

// info returns the FlightInfo for a result with a single endpoint.
func (s *service) info(found *arrow.Schema, d *flight.FlightDescriptor, ticket []byte) *flight.FlightInfo {
	return &flight.FlightInfo{
		Schema: flight.SerializeSchema(found, s.Alloc), FlightDescriptor: d,
		Endpoint:     []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: ticket}}},
		TotalRecords: -1, TotalBytes: -1, // unknown
	}
}

// run streams a statement's rows to a channel, which is closed at the end or after an error.
func (s *service) run(ctx context.Context, statement wire.Statement) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	result, err := execute(ctx, statement)
	if err != nil {
		return nil, nil, err
	}

	chunks := make(chan flight.StreamChunk)
	go func() {
		defer close(chunks)
		if err := survive(func() error { return sendBatches(ctx, result, chunks) }); err != nil {
			chunks <- flight.StreamChunk{Err: err} // Arrow's server reads until the channel is closed
		}
	}()
	return result.Schema(), chunks, nil
}

// execute runs a statement in the call's session.
func execute(ctx context.Context, statement wire.Statement) (*rpc.Result, error) {
	if err := sql.CheckSize(statement.SQL); err != nil {
		return nil, err
	}
	result, err := nodeOf(ctx).Execute(rpc.Revocable(ctx), inSession(ctx, statement))
	if err != nil {
		return nil, err
	}
	return result, adoptSetting(ctx, result)
}

// sendBatches streams a result to a channel, until it ends or the call is canceled.
func sendBatches(ctx context.Context, result *rpc.Result, to chan<- flight.StreamChunk) (err error) {
	memory := heldOf(ctx)
	idle := memory.Busy()
	defer func() { idle() }()
	for batch, err := range result.Batches() {
		if err == nil {
			err = memory.grow(schema.BatchBytes(batch), resultCopies)
		}
		if err != nil {
			return err
		}

		batch.Retain() // the receiver releases it
		idle()
		to <- flight.StreamChunk{Data: batch}
		idle = memory.Busy()
	}
	return nil
}

// unknownCount is the affected row count reported for a statement that does not write.
const unknownCount = -1

// update runs a statement, and returns the number of rows that it has written.
func (s *service) update(ctx context.Context, statement wire.Statement) (int64, error) {
	result, err := execute(ctx, statement)
	if err != nil {
		return 0, err
	}

	verb, isCount := result.Command()
	rows := int64(0)
	if verb == "" || isCount {
		rows = unknownCount
	}
	for batch, err := range result.Batches() {
		switch {
		case err != nil:
			return 0, err
		case isCount && batch.NumRows() == 1:
			rows = batch.Column(0).(*array.Int64).Value(0)
		case verb != "":
			rows += batch.NumRows()
		}
	}
	return rows, nil
}
