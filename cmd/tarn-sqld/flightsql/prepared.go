package flightsql

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
)

// handle is a prepared statement's whole state. The client holds it as the opaque Flight SQL handle, so the server
// stays stateless.
type handle struct {
	wire.Statement        // with the latest parameter values
	Transaction    []byte `json:"transaction,omitempty"` // in which it was prepared
}

func (h handle) bytes() []byte {
	b, _ := json.Marshal(h) // cannot fail for checked parameters
	return b
}

func parseHandle(b []byte) (h handle, err error) {
	if err := json.Unmarshal(b, &h); err != nil {
		return h, fault.Errorf(fault.InvalidArgument, "the handle of the prepared statement is not valid: %w", err).
			WithHint("prepare the statement again")
	}
	return h, nil
}

// CreatePreparedStatement returns a handle with the statement's text. The columns of a statement with
// parameters are unknown until it has values.
func (s *service) CreatePreparedStatement(
	ctx context.Context, req flightsql.ActionCreatePreparedStatementRequest,
) (r flightsql.ActionCreatePreparedStatementResult, err error) {
	ctx = within(ctx, req.GetTransactionId())
	r.Handle = handle{Statement: wire.Statement{SQL: req.GetQuery()}, Transaction: req.GetTransactionId()}.bytes()
	scanned, err := scanStatement(req.GetQuery())
	if err != nil || scanned.Parameters() > 0 {
		return r, err
	}
	r.DatasetSchema, err = s.schemaOf(ctx, wire.Statement{SQL: req.GetQuery()})
	return r, err
}

// ClosePreparedStatement does nothing, because the server keeps no statements.
func (s *service) ClosePreparedStatement(context.Context, flightsql.ActionClosePreparedStatementRequest) error {
	return nil
}

// GetFlightInfoPreparedStatement returns a ticket for a prepared statement.
func (s *service) GetFlightInfoPreparedStatement(
	ctx context.Context, q flightsql.PreparedStatementQuery, d *flight.FlightDescriptor,
) (*flight.FlightInfo, error) {
	h, err := parseHandle(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	return s.start(ctx, h.Statement, h.Transaction, d)
}

// GetSchemaPreparedStatement returns the columns of a prepared statement.
func (s *service) GetSchemaPreparedStatement(
	ctx context.Context, q flightsql.PreparedStatementQuery, _ *flight.FlightDescriptor,
) (*flight.SchemaResult, error) {
	found, err := s.schemaOfPrepared(ctx, q)
	if err != nil {
		return nil, err
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(found, s.Alloc)}, nil
}

func (s *service) schemaOfPrepared(ctx context.Context, q flightsql.PreparedStatementQuery) (*arrow.Schema, error) {
	h, err := parseHandle(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	return s.schemaOf(within(ctx, h.Transaction), h.Statement)
}

// DoGetPreparedStatement runs a prepared statement.
func (s *service) DoGetPreparedStatement(
	ctx context.Context, q flightsql.PreparedStatementQuery,
) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	h, err := parseHandle(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, nil, err
	}
	return s.run(within(ctx, h.Transaction), h.Statement)
}

// DoPutPreparedStatementQuery binds the client's parameter values, and returns an updated handle.
func (s *service) DoPutPreparedStatementQuery(
	ctx context.Context, q flightsql.PreparedStatementQuery, values flight.MessageReader, _ flight.MetadataWriter,
) ([]byte, error) {
	next, err := parseHandle(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	next.Parameters = nil
	err = eachRow(ctx, values, func(row wire.Parameters) error {
		if next.Parameters != nil {
			return fault.Errorf(fault.Unsupported, "a query cannot be bound to several rows of parameters").
				WithHint("run it once for each row")
		}
		next.Parameters = row
		return nil
	})
	return next.bytes(), err
}

// DoPutPreparedStatementUpdate runs a statement for each row of values, or once if there are none. It returns how many
// rows were written. Several rows run in one transaction, so that an error changes nothing.
func (s *service) DoPutPreparedStatementUpdate(
	ctx context.Context, u flightsql.PreparedStatementUpdate, values flight.MessageReader,
) (int64, error) {
	h, err := parseHandle(u.GetPreparedStatementHandle())
	if err != nil {
		return 0, err
	}
	many := &updates{service: s, transaction: h.Transaction, pending: wire.Statement{SQL: h.SQL}}
	defer many.abandon(ctx)

	if err := eachRow(ctx, values, func(row wire.Parameters) error { return many.add(ctx, row) }); err != nil {
		return 0, err
	}
	if many.pending.Repeat == 0 {
		many.pending = h.Statement
	}
	return many.finish(ctx)
}

// updates are the executions of one call.
type updates struct {
	service     *service
	transaction []byte           // id; empty: none
	own         *rpc.Transaction // if it was begun for this call
	rows        int64

	pending      wire.Statement // with the parameters of the executions that have not run
	pendingBytes int64
	isProbed     bool
	mayRepeat    bool // the node takes several executions of the statement at once
}

// Limits for the parameters of one request to the node.
const (
	maxPendingValues = 20_000
	maxPendingBytes  = 2 << 20
)

// add adds an execution. It first runs the pending ones if there is no room.
func (u *updates) add(ctx context.Context, row wire.Parameters) error {
	if u.pending.Repeat > 0 && !u.isProbed {
		if err := u.probe(ctx, row); err != nil {
			return err
		}
	}
	for _, value := range row {
		u.pendingBytes += schema.PlainBytes(value, maxPendingBytes)
	}
	hasRoom := u.mayRepeat && len(u.pending.Parameters)+len(row) <= maxPendingValues &&
		u.pendingBytes <= maxPendingBytes
	if u.pending.Repeat > 0 && !hasRoom {
		if err := u.run(ctx); err != nil {
			return err
		}
		return u.add(ctx, row)
	}
	for _, value := range row {
		value.Retain() // it may outlast its batch
	}
	u.pending.Parameters = append(u.pending.Parameters, row...)
	u.pending.Repeat++
	return nil
}

// probe prepares for a second execution: it begins a transaction if there is none, and sets mayRepeat.
func (u *updates) probe(ctx context.Context, second wire.Parameters) error {
	if len(u.transaction) == 0 {
		tx, err := nodeOf(ctx).Begin(ctx)
		if err != nil {
			return err
		}
		u.own = tx
		u.transaction = []byte(tx.ID())
	}
	twice := wire.Statement{SQL: u.pending.SQL, Parameters: slices.Concat(u.pending.Parameters, second), Repeat: 2}
	_, err := u.service.schemaOf(within(ctx, u.transaction), twice)
	u.isProbed = true
	u.mayRepeat = err == nil // otherwise a single execution reports what is wrong
	return nil
}

// run runs the pending executions.
func (u *updates) run(ctx context.Context) error {
	rows, err := u.service.update(within(ctx, u.transaction), u.pending)
	u.rows += rows
	u.pending = wire.Statement{SQL: u.pending.SQL}
	u.pendingBytes = 0
	return err
}

// finish runs the last executions, and commits the call's own transaction. It returns the rows of all executions.
func (u *updates) finish(ctx context.Context) (int64, error) {
	err := u.run(ctx)
	if err == nil && u.own != nil {
		err = u.own.Commit(ctx)
	}
	return u.rows, err
}

// abandon rolls back the call's own transaction unless it was committed, even if the client is gone.
func (u *updates) abandon(ctx context.Context) {
	if u.own != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		_ = u.own.Rollback(ctx) // otherwise the node times it out
	}
}

// eachRow calls f with each row's values.
func eachRow(ctx context.Context, rows flight.MessageReader, f func(wire.Parameters) error) error {
	for batch, err := range batchesOf(ctx, rows) {
		if err != nil {
			return err
		}
		for i := 0; i < int(batch.NumRows()) && batch.NumCols() > 0; i++ {
			row, err := wire.ParametersOf(batch.NewSlice(int64(i), int64(i)+1), wire.DecodedLimit(heldOf(ctx).largest))
			if err != nil {
				return fault.Errorf(fault.InvalidArgument, "invalid parameters: %w", err)
			}
			if err := f(row); err != nil {
				return err
			}
		}
	}
	return nil
}
