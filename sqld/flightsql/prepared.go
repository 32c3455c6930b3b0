package flightsql

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// handle is a prepared statement's whole state. The client holds it as the opaque Flight SQL handle, so the server stays
// stateless.
type handle struct {
	Text        string `json:"text"`
	Bound       string `json:"bound,omitempty"`       // Text with the latest parameter values substituted
	Transaction []byte `json:"transaction,omitempty"` // in which it was prepared
}

func (h handle) bytes() []byte {
	b, _ := json.Marshal(h) // strings always marshal
	return b
}

func parseHandle(b []byte) (h handle, err error) {
	if err := json.Unmarshal(b, &h); err != nil {
		return h, fault.Errorf(fault.InvalidArgument, "the handle of the prepared statement is not valid: %w", err).WithHint("prepare the statement again")
	}
	return h, nil
}

// statement returns the SQL text, with the bound parameter values substituted.
func (h handle) statement() string { return cmp.Or(h.Bound, h.Text) }

// CreatePreparedStatement returns a handle with the statement's text. The columns of a statement with
// parameters are unknown until it has values.
func (s *service) CreatePreparedStatement(ctx context.Context, req flightsql.ActionCreatePreparedStatementRequest) (r flightsql.ActionCreatePreparedStatementResult, err error) {
	ctx = within(ctx, req.GetTransactionId())
	r.Handle = handle{Text: req.GetQuery(), Transaction: req.GetTransactionId()}.bytes()
	if _, err := wire.Bind(req.GetQuery()); err != nil { // it has parameters
		return r, nil
	}
	r.DatasetSchema, err = s.schemaOf(ctx, req.GetQuery())
	return r, err
}

// ClosePreparedStatement does nothing, because the server keeps no statements.
func (s *service) ClosePreparedStatement(context.Context, flightsql.ActionClosePreparedStatementRequest) error {
	return nil
}

// GetFlightInfoPreparedStatement returns a ticket for a prepared statement.
func (s *service) GetFlightInfoPreparedStatement(ctx context.Context, q flightsql.PreparedStatementQuery, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	h, err := parseHandle(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	return s.start(ctx, h.statement(), h.Transaction, d)
}

// GetSchemaPreparedStatement returns the columns of a prepared statement.
func (s *service) GetSchemaPreparedStatement(ctx context.Context, q flightsql.PreparedStatementQuery, _ *flight.FlightDescriptor) (*flight.SchemaResult, error) {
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
	return s.schemaOf(within(ctx, h.Transaction), h.statement())
}

// DoGetPreparedStatement runs a prepared statement.
func (s *service) DoGetPreparedStatement(ctx context.Context, q flightsql.PreparedStatementQuery) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	h, err := parseHandle(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, nil, err
	}
	return s.run(within(ctx, h.Transaction), h.statement())
}

// DoPutPreparedStatementQuery binds the client's parameter values, and returns an updated handle.
func (s *service) DoPutPreparedStatementQuery(_ context.Context, q flightsql.PreparedStatementQuery, values flight.MessageReader, _ flight.MetadataWriter) ([]byte, error) {
	next, err := parseHandle(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	next.Bound = ""
	err = eachRow(values, func(row []any) (err error) {
		if next.Bound != "" {
			return fault.Errorf(fault.Unsupported, "a query cannot be bound to several rows of parameters").WithHint("run it once for each row")
		}
		next.Bound, err = wire.Bind(next.Text, row...)
		return err
	})
	return next.bytes(), err
}

// DoPutPreparedStatementUpdate runs a statement for each row of values, or once if there are none. It returns
// how many rows were written.
func (s *service) DoPutPreparedStatementUpdate(ctx context.Context, u flightsql.PreparedStatementUpdate, values flight.MessageReader) (int64, error) {
	h, err := parseHandle(u.GetPreparedStatementHandle())
	if err != nil {
		return 0, err
	}
	ctx = within(ctx, h.Transaction)
	total := int64(0)
	bound := false
	err = eachRow(values, func(row []any) error {
		bound = true
		text, err := wire.Bind(h.Text, row...)
		if err != nil {
			return err
		}
		n, err := s.update(ctx, text)
		total += n
		return err
	})
	if !bound && err == nil {
		return s.update(ctx, h.Text)
	}
	return total, err
}

// eachRow calls f with each row's values.
func eachRow(rows flight.MessageReader, f func([]any) error) error {
	for rows.Next() {
		batch := rows.RecordBatch()
		for i := range int(batch.NumRows()) {
			row := make([]any, batch.NumCols())
			for c, col := range batch.Columns() {
				var err error
				row[c], err = valueOf(col, i)
				if err != nil {
					return fault.Errorf(fault.InvalidArgument, "value %d: %w", c+1, err)
				}
			}
			if len(row) == 0 {
				continue
			}
			if err := f(row); err != nil {
				return err
			}
		}
	}
	return rows.Err()
}

// valueOf returns an array element in the form that wire.Bind accepts.
func valueOf(a arrow.Array, row int) (any, error) {
	if a.IsNull(row) {
		return nil, nil
	}
	switch a := a.(type) {
	case *array.Null:
		return nil, nil
	case *array.Dictionary:
		return valueOf(a.Dictionary(), a.GetValueIndex(row))
	case array.ExtensionArray:
		return a.ValueStr(row), nil
	case *array.Boolean:
		return a.Value(row), nil
	case *array.Int8:
		return int64(a.Value(row)), nil
	case *array.Int16:
		return int64(a.Value(row)), nil
	case *array.Int32:
		return int64(a.Value(row)), nil
	case *array.Int64:
		return a.Value(row), nil
	case *array.Uint8:
		return uint64(a.Value(row)), nil
	case *array.Uint16:
		return uint64(a.Value(row)), nil
	case *array.Uint32:
		return uint64(a.Value(row)), nil
	case *array.Uint64:
		return a.Value(row), nil
	case *array.Float32:
		return float64(a.Value(row)), nil
	case *array.Float64:
		return a.Value(row), nil
	case *array.Binary:
		return a.Value(row), nil
	case *array.LargeBinary:
		return a.Value(row), nil
	case *array.Timestamp:
		return a.Value(row).ToTime(a.DataType().(*arrow.TimestampType).Unit), nil
	case *array.String, *array.LargeString, *array.StringView, *array.Date32, *array.Date64, *array.Decimal128, *array.Time32, *array.Time64:
		return a.ValueStr(row), nil
	case *array.MonthDayNanoInterval:
		return string(schema.TextOf(a)(nil, row)), nil
	}
	return nil, fault.Errorf(fault.Unsupported, "parameters of type %s are not supported", a.DataType()).WithHint("send text, and cast it: CAST(? AS …)")
}
