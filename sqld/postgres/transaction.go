package postgres

import (
	"context"

	"github.com/tarnlake/tarn/client"
)

// States of a transaction, as clients see them.
const (
	idle   = 'I' // not in a transaction
	active = 'T'
	failed = 'E' // aborted by an error; the client must send ROLLBACK
)

// transaction is the session's transaction. It starts on the node only with its first statement, because many clients begin
// transactions that they never use.
type transaction struct {
	status   byte
	readOnly bool
	node     *client.Transaction // nil: not begun
}

func (t *transaction) begin() {
	if t.status == idle {
		*t = transaction{status: active}
	}
}

func (t *transaction) fail() {
	if t.status == active {
		t.status = failed
	}
}

// within returns a context that runs calls to the node in the session's transaction, if any. It begins that transaction on the
// node at first use.
func (t *transaction) within(ctx context.Context, node *client.Client) (context.Context, error) {
	if t.status != active {
		return ctx, nil
	}
	if t.node == nil {
		var err error
		t.node, err = node.Begin(ctx)
		if err != nil {
			t.node = nil
			return nil, err
		}
	}
	return t.node.In(ctx), nil
}

// end commits or rolls back the transaction.
func (t *transaction) end(ctx context.Context, undo bool) error {
	node := t.node
	*t = transaction{status: idle}
	switch {
	case node == nil:
		return nil
	case undo:
		return node.Rollback(ctx)
	}
	return node.Commit(ctx)
}

// check rejects statements in an aborted transaction.
func (t *transaction) check() error {
	if t.status == failed {
		return errorf(failedTransaction, "current transaction is aborted, commands ignored until end of transaction block").WithHint("ROLLBACK")
	}
	return nil
}

// checkInside rejects savepoints without a transaction.
func (t *transaction) checkInside() error {
	if t.status == idle {
		return errorf(noActiveTransaction, "savepoints can only be used in transaction blocks").WithHint("BEGIN")
	}
	return nil
}

// save makes a savepoint.
func (t *transaction) save(ctx context.Context, node *client.Client, name string) error {
	if err := t.checkInside(); err != nil {
		return err
	}
	if _, err := t.within(ctx, node); err != nil {
		return err
	}
	return t.node.Save(ctx, name)
}

// release forgets a savepoint.
func (t *transaction) release(ctx context.Context, name string) error {
	if err := t.checkInside(); err != nil || t.node == nil {
		return err
	}
	return t.node.Release(ctx, name)
}

// resume rolls back to a savepoint, which also recovers an aborted transaction.
func (t *transaction) resume(ctx context.Context, name string) error {
	if err := t.checkInside(); err != nil {
		return err
	}
	if t.node == nil {
		return errorf("3B001", "savepoint %q does not exist", name)
	}
	err := t.node.RollbackTo(ctx, name)
	if err == nil {
		t.status = active
	}
	return err
}
