package client

import (
	"context"
	"errors"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Tx is a transaction. Its calls see the tables as they were at Begin, and its own changes. Nobody else sees these
// before Commit. As in PostgreSQL, a statement that fails on the node aborts it. It also ends with its node, or after
// 15 minutes without a call. It is not safe for concurrent use.
type Tx struct{ session }

// transaction is the state of a Tx.
type transaction struct {
	*rpc.Transaction

	flushes   []func() error // of its appenders
	isInDoubt bool           // the outcome of Commit is unknown
}

// errEnded is not the node's error for an unknown transaction, which would invite a retry of all its writes.
var errEnded = fault.Errorf(fault.InvalidArgument, "the transaction has already been committed or rolled back")

// Begin begins a transaction with snapshot isolation. Its commit checks what its writes have read from the tables that
// it changes.
func (c *Client) Begin(ctx context.Context) (*Tx, error) { return c.begin(ctx, "") }

// BeginSerializable begins a transaction whose commit checks all its reads, also those of its queries. So it has the
// effect of running alone, or fails with ErrConflict.
func (c *Client) BeginSerializable(ctx context.Context) (*Tx, error) {
	return c.begin(ctx, rpc.Serializable)
}

func (c *Client) begin(ctx context.Context, level rpc.Isolation) (*Tx, error) {
	begun, err := c.rpc.BeginAt(ctx, level, false /* isReadOnly */)
	if err != nil {
		return nil, public(err)
	}
	tx := &Tx{c.session}
	tx.tx = &transaction{Transaction: begun}
	return tx, nil
}

// Commit flushes the transaction's appenders, and makes all changes durable and visible at once. After ErrConflict, run
// the transaction again. After ErrOutcomeUnknown, another Commit tries to find out.
func (t *Tx) Commit(ctx context.Context) error {
	if t.tx.HasEnded() && !t.tx.isInDoubt {
		return errEnded
	}
	for _, flush := range t.tx.flushes {
		if err := flush(); err != nil {
			_ = t.Rollback(ctx) // otherwise it times out
			return err
		}
	}
	t.tx.flushes = nil

	err := public(t.tx.Commit(ctx))
	t.tx.isInDoubt = errors.Is(err, ErrOutcomeUnknown)
	return err
}

const rollbackTimeout = 5 * time.Second

// Rollback discards all changes, even if ctx has ended. It has no effect after Commit, so it can be deferred.
func (t *Tx) Rollback(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	return public(t.tx.Rollback(ctx))
}

// MovePosition moves a position with the transaction's commit. It or the commit fails with ErrConflict if the position
// is not at From.
func (t *Tx) MovePosition(ctx context.Context, move MovePosition) error {
	ctx, err := t.enter(ctx)
	if err != nil {
		return err
	}
	return public(t.rpc.MovePosition(ctx, wire.MovePosition(move)))
}
