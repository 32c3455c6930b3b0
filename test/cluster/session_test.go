package cluster

import (
	"context"
	"errors"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// session is a connection through Flight or the PostgreSQL protocol.
type session interface {
	// run executes a statement, which may be BEGIN, COMMIT or ROLLBACK. A query must select two BIGINT columns.
	run(ctx context.Context, statement string) ([]bank.Row, error)

	// isUnknown reports whether an error leaves the outcome of a write open. Every other error promises that nothing
	// has changed.
	isUnknown(error) bool

	close()
}

// dialer opens a session.
type dialer func(context.Context) (session, error)

type flightSession struct {
	client *rpc.Client
	tx     *rpc.Transaction // nil outside a transaction
}

func dialFlight(addrs string, credentials rpc.Option) dialer {
	return func(ctx context.Context) (session, error) {
		cl, err := rpc.Dial(ctx, addrs, credentials)
		return &flightSession{client: cl}, err
	}
}

func (s *flightSession) run(ctx context.Context, statement string) (_ []bank.Row, err error) {
	tx := s.tx
	switch {
	case statement == "BEGIN":
		tx, err = s.client.Begin(ctx)
		if err == nil {
			s.tx = tx
		}
		return nil, err
	case statement == "COMMIT":
		s.tx = nil
		return nil, tx.Commit(ctx)
	case statement == "ROLLBACK" && tx == nil:
		return nil, nil
	case statement == "ROLLBACK":
		s.tx = nil
		return nil, tx.Rollback(ctx)
	case tx != nil:
		ctx = tx.In(ctx)
	}
	return s.query(ctx, statement)
}

func (s *flightSession) query(ctx context.Context, statement string) (rows []bank.Row, err error) {
	result, err := s.client.SQL(ctx, statement)
	if err != nil || result.Schema().NumFields() != 2 { // a write is committed when SQL returns
		return nil, err
	}
	for b, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for i, id := range b.Column(0).(*array.Int64).Int64Values() {
			rows = append(rows, bank.Row{ID: id, Amount: b.Column(1).(*array.Int64).Value(i)})
		}
	}
	return rows, nil
}

func (s *flightSession) isUnknown(err error) bool { return fault.IsCode(err, fault.OutcomeUnknown) }

func (s *flightSession) close() { s.client.Close() }

type postgresSession struct{ conn *pgconn.PgConn }

func dialPostgres(addr, token string) dialer {
	return func(ctx context.Context) (session, error) {
		config, err := pgconn.ParseConfig("postgres://teller@" + addr + "/lake?sslmode=require&connect_timeout=5")
		if err != nil {
			return nil, err
		}
		config.Password = token
		config.RuntimeParams["default_transaction_isolation"] = "repeatable read" // as through Flight
		conn, err := pgconn.ConnectConfig(ctx, config)
		return postgresSession{conn}, err
	}
}

func (s postgresSession) run(ctx context.Context, statement string) (rows []bank.Row, _ error) {
	result := s.conn.ExecParams(ctx, statement, nil, nil, nil, nil).Read()
	for _, values := range result.Rows {
		id, _ := strconv.ParseInt(string(values[0]), 10, 64) // the checker finds wrong values
		amount, _ := strconv.ParseInt(string(values[1]), 10, 64)
		rows = append(rows, bank.Row{ID: id, Amount: amount})
	}
	return rows, result.Err
}

// isUnknown follows PostgreSQL's drivers: only an ERROR outside class 08, connection exception, is a definite failure.
func (s postgresSession) isUnknown(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return !ok || e.Severity != "ERROR" || e.Code[:2] == "08"
}

func (s postgresSession) close() { s.conn.Conn().Close() }
