package rpc

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// Transaction groups calls so that they commit atomically:
//
//	tx, err := c.Begin(ctx)
//	defer tx.Rollback(ctx)                                       // has no effect after Commit
//	result, err := c.SQL(tx.In(ctx), "DELETE FROM orders WHERE …")
//	receipt, err := c.Append(tx.In(ctx), "orders", batch)
//	err = tx.Commit(ctx)
//
// Its calls see the tables as they were at Begin, and the changes of the transaction. Nobody else sees these before
// Commit. A transaction belongs to the node that has begun it, and ends with that node, or after 15 minutes without a
// call. Use it from one goroutine at a time.
type Transaction struct {
	c        *Client
	id       string
	isJoined bool // the handle is from Client.Transaction
	ended    bool
	attempts write // to commit

	isolation Isolation
	statement atomic.Int64 // see transport.RefreshHeader
}

// Isolation is an isolation level, as SQL spells it in lower case. All others, and "", mean REPEATABLE READ.
type Isolation string

// The isolation levels that differ from REPEATABLE READ.
const (
	ReadUncommitted Isolation = "read uncommitted" // as in PostgreSQL, the same as ReadCommitted
	ReadCommitted   Isolation = "read committed"
	Serializable    Isolation = "serializable"
)

// ReadsNewest reports whether each statement sees all earlier commits.
func (level Isolation) ReadsNewest() bool { return level == ReadCommitted || level == ReadUncommitted }

// BeginAt begins a transaction at an isolation level. One that only reads is serializable at its snapshot.
func (c *Client) BeginAt(ctx context.Context, level Isolation, isReadOnly bool) (*Transaction, error) {
	t, err := Call(ctx, c, wire.ActionBegin, wire.Begin{Serializable: level == Serializable && !isReadOnly})
	return &Transaction{c: c, id: t.ID, isolation: level}, err
}

// Begin begins a transaction at REPEATABLE READ.
func (c *Client) Begin(ctx context.Context) (*Transaction, error) { return c.BeginAs(ctx, "") }

// BeginAs begins a transaction that replaces the previous transaction of a named writer; see wire.Begin.
func (c *Client) BeginAs(ctx context.Context, writer string) (*Transaction, error) {
	t, err := Call(ctx, c, wire.ActionBegin, wire.Begin{Writer: writer})
	return &Transaction{c: c, id: t.ID}, err
}

// ID returns the transaction's id, with which another Client can join it; see Client.Transaction.
func (t *Transaction) ID() string { return t.id }

// Transaction returns a handle for a transaction that another Client of the same user has begun on the same node.
func (c *Client) Transaction(id string) *Transaction {
	return &Transaction{c: c, id: id, isJoined: true}
}

// In returns a context for the calls of the transaction's next statement.
func (t *Transaction) In(ctx context.Context) context.Context {
	if t.isolation.ReadsNewest() {
		number := strconv.FormatInt(t.statement.Add(1), 10)
		ctx = metadata.AppendToOutgoingContext(ctx, transport.RefreshHeader, number)
	}
	return t.InSameSnapshot(ctx)
}

// InSameSnapshot is like In, but at READ COMMITTED the calls see no further commits.
func (t *Transaction) InSameSnapshot(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, transport.TransactionHeader, t.id)
}

// transactionIn returns the id of the transaction of a context, or "".
func transactionIn(ctx context.Context) string {
	md, _ := metadata.FromOutgoingContext(ctx)
	if ids := md.Get(transport.TransactionHeader); len(ids) > 0 {
		return ids[len(ids)-1]
	}
	return ""
}

// outside returns a context for calls that belong to no transaction.
func outside(ctx context.Context) context.Context {
	md, _ := metadata.FromOutgoingContext(ctx) // a copy
	if len(md.Get(transport.TransactionHeader)) == 0 {
		return ctx
	}
	md.Delete(transport.TransactionHeader)
	return metadata.NewOutgoingContext(ctx, md)
}

// Commit makes all changes visible atomically, and ends the transaction. fault.Conflict means that another writer has
// changed its rows or its read set, or that the transaction was lost with its node; it can be retried. After
// fault.OutcomeUnknown it may have been committed, and a second Commit tries again to find out.
func (t *Transaction) Commit(ctx context.Context) error {
	if failure, ok := t.c.aborted.Load(t.id); ok {
		return t.refuse(ctx, fault.FromError(failure.(error)))
	}

	ctx = outside(ctx)
	err := t.commit(ctx)
	if t.attempts.inDoubt && !isDecided(err) {
		again, cancel := context.WithTimeout(context.WithoutCancel(ctx), resolveTimeout)
		defer cancel()
		if second := t.commit(again); isDecided(second) {
			err = second
		} else {
			err = unknownOutcome(ctx, err,
				"check whether the transaction's changes are visible before you run it again")
		}
	}
	t.ended = t.ended || t.attempts.inDoubt || isDecided(err) // otherwise the node may not have seen the call
	return err
}

func (t *Transaction) commit(ctx context.Context) error {
	commit := wire.ActionInfo(wire.ActionTransaction)
	commit.Retry = true // unlike the other steps, a commit is idempotent
	return t.c.send(ctx, &t.attempts, commit, wire.TransactionStep{ID: t.id, Do: wire.StepCommit}, new(wire.None))
}

// isDecided reports whether the answer to a commit call also holds for all earlier calls.
func isDecided(err error) bool { return err == nil || fault.IsCode(err, fault.Conflict) }

// refuse rolls back a transaction in which a write has failed.
func (t *Transaction) refuse(ctx context.Context, failure *fault.Error) error {
	_ = t.Rollback(ctx) // otherwise it times out
	code := fault.InvalidArgument
	if failure.Retryable() {
		code = fault.Conflict
	}
	return fault.Errorf(code, "the transaction was rolled back, because a statement had failed: %s", failure.Message).
		WithHint("run the transaction again")
}

// HasEnded reports whether Commit or Rollback has ended the transaction, or may have.
func (t *Transaction) HasEnded() bool { return t.ended }

// Rollback ends the transaction without any change. After Commit it does nothing. Whatever it returns, a caller that
// has begun the transaction must not commit it afterwards.
func (t *Transaction) Rollback(ctx context.Context) error {
	if t.ended {
		return nil
	}
	t.ended = true
	err := t.step(ctx, wire.StepRollBack, "")
	mayStillBeCommitted := t.isJoined && !isDecided(err) // through another handle
	if !mayStillBeCommitted {
		t.c.aborted.Delete(t.id)
	}
	return err
}

// Save creates a savepoint, for RollbackTo.
func (t *Transaction) Save(ctx context.Context, name string) error {
	if failure, ok := t.c.aborted.Load(t.id); ok { // the savepoint could include the failed write
		return fault.Errorf(fault.InvalidArgument, "the transaction is aborted by an earlier error: %s",
			fault.FromError(failure.(error)).Message).
			WithHint("ROLLBACK, or ROLLBACK TO a savepoint")
	}
	return t.step(ctx, wire.StepSave, name)
}

// RollbackTo undoes all changes since a savepoint.
func (t *Transaction) RollbackTo(ctx context.Context, name string) error {
	err := t.step(ctx, wire.StepRollBack, name)
	if err == nil {
		t.c.aborted.Delete(t.id)
	}
	return err
}

// Release removes a savepoint and all later savepoints.
func (t *Transaction) Release(ctx context.Context, name string) error {
	return t.step(ctx, wire.StepRelease, name)
}

func (t *Transaction) step(ctx context.Context, do, savepoint string) error {
	return Do(outside(ctx), t.c, wire.ActionTransaction, wire.TransactionStep{ID: t.id, Do: do, Savepoint: savepoint})
}
