package transaction

import (
	"context"

	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/contain"
)

// Run makes the changes of run atomic: under a savepoint of the transaction in ctx, or else in an implicit transaction.
// That is retried after write conflicts, unless they are marked with conflict.Final, and skipped if its id was
// committed before.
func (o *Open) Run(ctx context.Context, id string, run func(context.Context) error) error {
	return o.RunWith(ctx, id, conflict.NewContender(conflict.Transaction, nil), run)
}

// RunWith is Run with a contender for the implicit transaction, so that other writers of its tables cannot starve it.
func (o *Open) RunWith(ctx context.Context, id string, c *conflict.Contender, run func(context.Context) error) error {
	if t := replica.TransactionOf(ctx); t != nil {
		return o.underSavepoint(ctx, t, run)
	}
	return c.Retry(ctx, func(ctx context.Context) error { return o.runOnce(ctx, id, run) })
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
	t.IsOneStatement = true
	if o.Keep != nil {
		defer o.Keep(t.Base())()
	}

	if err := o.underSavepoint(ctx, t, run); err != nil {
		return err
	}
	return o.commit(ctx, t, id)
}
