package transaction

import (
	"context"
	"errors"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
)

// conflictRetries applies to write conflicts of an implicit transaction. The backoff lets the other transaction end.
var conflictRetries = retry.Policy{Attempts: 10, Delay: 10 * time.Millisecond, MaxDelay: time.Second, Jitter: true}

// Final marks an error that Run must not retry, even if it is a conflict.
func Final(err error) error { return finalError{err} }

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// Run makes the changes of run atomic: under a savepoint of the transaction in ctx, or else in an implicit transaction.
// That is retried after write conflicts, and skipped if its id was committed before.
func (o *Open) Run(ctx context.Context, id string, run func(context.Context) error) error {
	if t := replica.TransactionOf(ctx); t != nil {
		return o.underSavepoint(ctx, t, run)
	}
	return conflictRetries.Do(ctx, func() (bool, error) {
		err := o.runOnce(ctx, id, run)
		if final, is := errors.AsType[finalError](err); is {
			return false, final.error
		}
		return fault.IsCode(err, fault.Conflict), err
	})
}

func (o *Open) underSavepoint(ctx context.Context, t *replica.Transaction, run func(context.Context) error) error {
	start := t.Save()
	err := contain.Call("a transaction", func() error { return run(t.In(ctx)) })
	if err != nil {
		o.Discard(t.RollBack(start))
	}
	return err
}

func (o *Open) runOnce(ctx context.Context, id string, run func(context.Context) error) error {
	t, err := o.Catalog.Begin(ctx)
	if err != nil || t.Base().HasCommitted(id) {
		return err
	}
	defer t.End()
	if o.Keep != nil {
		defer o.Keep(t.Base())()
	}

	if err := o.underSavepoint(ctx, t, run); err != nil {
		return err
	}
	return o.commit(ctx, t, id)
}
