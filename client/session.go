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
	tx       *transaction // nil: each write commits by itself
	zone     *time.Location
	zoneName string // "": UTC
}

func (s *session) base() *session { return s }

// withZone returns the context for a call outside transactions.
func (s *session) withZone(ctx context.Context) context.Context {
	if s.zoneName == "" {
		return ctx
	}
	return rpc.WithTimeZone(ctx, s.zoneName)
}

// enter returns the context for a call of the session.
func (s *session) enter(ctx context.Context) (context.Context, error) {
	switch {
	case s.tx == nil:
		return s.withZone(ctx), nil
	case s.tx.HasEnded():
		return nil, errEnded
	}
	return s.tx.In(s.withZone(ctx)), nil
}

// Query runs a statement, and returns when its first rows have arrived. args are the values of $1, $2 and so on, or of
// each ?. They never become SQL text. ctx also applies to reading the rows.
func (s *session) Query(ctx context.Context, sql string, args ...any) (*Rows, error) {
	ctx, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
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
	ctx, err := s.enter(ctx)
	if err != nil {
		return 0, err
	}
	result, err := s.rpc.SQL(ctx, sql, args...)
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
