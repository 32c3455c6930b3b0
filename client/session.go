package client

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Querier is a *Client or a *Tx.
type Querier interface {
	Query(ctx context.Context, sql string, args ...any) (*Rows, error)
	Exec(ctx context.Context, sql string, args ...any) (int64, error)

	base() *session
}

// session has the methods that a Client and a Tx share.
type session struct {
	rpc      *rpc.Client
	tx       *rpc.Transaction // nil: each write commits by itself
	zone     *time.Location
	zoneName string // "": UTC
}

func (s *session) base() *session { return s }

// within returns the context for a call of the session.
func (s *session) within(ctx context.Context) context.Context {
	if s.zoneName != "" {
		ctx = rpc.WithTimeZone(ctx, s.zoneName)
	}
	if s.tx != nil {
		ctx = s.tx.In(ctx)
	}
	return ctx
}

// Query runs a statement, and returns when its first rows have arrived. args are the values of $1, $2 and so on, or of
// each ?. They never become SQL text. ctx also applies to reading the rows.
func (s *session) Query(ctx context.Context, sql string, args ...any) (*Rows, error) {
	ctx, cancel := context.WithCancel(s.within(ctx))
	result, err := s.rpc.SQL(ctx, sql, args...)
	if err != nil {
		cancel()
		return nil, public(err)
	}
	verb, _ := result.Command()
	return &Rows{source: result, cancel: cancel, isCommitted: verb != "" && s.tx == nil}, nil
}

// Exec is like Query, but returns only the number of rows that the statement has written or returned.
func (s *session) Exec(ctx context.Context, sql string, args ...any) (rows int64, _ error) {
	result, err := s.rpc.SQL(s.within(ctx), sql, args...)
	if err != nil {
		return 0, public(err)
	}
	_, isCount := result.Command()
	for batch, err := range result.Batches() {
		if err != nil {
			return 0, public(err)
		}
		if !isCount || batch.NumRows() == 0 {
			rows += batch.NumRows()
			continue
		}
		count, ok := batch.Column(0).(*array.Int64)
		if !ok {
			return 0, fault.ResultLost(fault.Errorf(fault.Internal, "the node sent an invalid row count"))
		}
		rows += count.Value(0)
	}
	return rows, nil
}

// Tx is a transaction. Its calls see the tables as they were at Begin, and its own changes. Nobody else sees these
// before Commit. It ends with its node, or after 15 minutes without a call. It is not safe for concurrent use.
type Tx struct{ session }

// Begin begins a transaction.
func (c *Client) Begin(ctx context.Context) (*Tx, error) {
	begun, err := c.rpc.Begin(ctx)
	if err != nil {
		return nil, public(err)
	}
	tx := &Tx{c.session}
	tx.tx = begun
	return tx, nil
}

// Commit makes all changes durable and visible at once. After ErrConflict, run the transaction again. After
// ErrOutcomeUnknown, another Commit tries to find out.
func (t *Tx) Commit(ctx context.Context) error { return public(t.tx.Commit(ctx)) }

// Rollback discards all changes. It has no effect after Commit, so it can be deferred.
func (t *Tx) Rollback(ctx context.Context) error { return public(t.tx.Rollback(ctx)) }
