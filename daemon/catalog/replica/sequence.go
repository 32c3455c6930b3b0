package replica

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// ForSequence returns the context in which the counter of a sequence changes. That is outside the transaction of ctx,
// so that concurrent transactions get different values, unless the transaction has a counter of its own.
func (c *Catalog) ForSequence(ctx context.Context, id string) context.Context {
	if q := c.ViewIn(ctx).SequenceStore.ByID(id); q != nil && q.IsUncommitted {
		return ctx
	}
	return OutsideTransaction(ctx)
}

// NextValues takes values from a sequence, with one commit. The caller has authorized that. A failure may leave a gap,
// and has no other effect, so the error is never fault.OutcomeUnknown.
func (c *Catalog) NextValues(ctx context.Context, id string, count int) ([]int64, error) {
	if count == 0 {
		return nil, nil
	}
	r, err := c.Change(c.ForSequence(ctx, id), catalog.Command{Change: &catalog.AdvanceSequence{ID: id, Count: count}})
	if fault.IsCode(err, fault.OutcomeUnknown) {
		return nil, fault.Errorf(fault.Unavailable, "the catalog did not return the next values of a sequence")
	}
	if err != nil {
		return nil, err
	}
	if !r.Sequence.IsUncommitted {
		restartLogOf(ctx).Add(wire.Restarts{id: r.Sequence.Restarts})
	}
	return r.Sequence.Values(count), nil
}

// restartLogOf returns the log for the commit that makes the rows of a call visible.
func restartLogOf(ctx context.Context) *transport.RestartLog {
	if t := TransactionOf(ctx); t != nil {
		return &t.Restarts
	}
	return transport.RestartLogOf(ctx)
}

// redoCounters repeats nextval and setval on the transaction's own counters, because a rollback to a savepoint does not
// undo them. Those that followed an undone change of options are lost, as in PostgreSQL. The caller holds t.mu.
func (t *Transaction) redoCounters(undone []catalog.Command) {
	isAltered := map[string]bool{}
	for _, cmd := range undone {
		var id string
		switch c := cmd.Change.(type) {
		case *catalog.AdvanceSequence:
			id = c.ID
		case *catalog.SetSequence:
			id = c.Sequence
		case *catalog.AlterSequence:
			isAltered[c.ID] = isAltered[c.ID] || c.Options != schema.SequenceOptions{}
		}
		if q := t.state.SequenceStore.ByID(id); q == nil || !q.IsUncommitted || isAltered[id] {
			continue
		}
		if next, r := t.apply(t.state, cmd); r.Err == nil {
			t.state = next
			t.record(cmd)
		}
	}
}

// AlterSequence returns the command for a change of a sequence in the transaction of ctx, if it has one.
func (c *Catalog) AlterSequence(ctx context.Context, alter catalog.AlterSequence) (catalog.Command, error) {
	cmd := catalog.Command{Change: &alter}
	hasOwnCounter := TransactionOf(c.ForSequence(ctx, alter.ID)) != nil
	if TransactionOf(ctx) == nil || hasOwnCounter || alter.Options == (schema.SequenceOptions{}) {
		return cmd, nil
	}
	newest, err := c.Read(OutsideTransaction(ctx))
	if err != nil {
		return cmd, err
	}
	q := newest.SequenceStore.ByID(alter.ID)
	if q == nil {
		return cmd, catalog.ErrSequenceDropped
	}
	alter.Counter = &q.SequenceCounter
	return cmd, nil
}
