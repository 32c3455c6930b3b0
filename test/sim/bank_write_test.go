package sim

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// transferInOneCall makes a transfer like client.Write: the node retries conflicts, and the client fences a call
// without an answer.
func (b *bankWork) transferInOneCall(ctx context.Context, rng *rand.Rand, l *process) error {
	b.c.check.note("transfers in one call")
	id := transport.NewID(l.catalog().Now())
	t := b.history.Begin(rng)
	err := l.transactions.Run(ctx, id, func(ctx context.Context) error { return writeBatches(ctx, l, t) })
	if b.record(l, t, err) == nil {
		return err
	}

	b.until(rng, func(ctx context.Context, l *process) error {
		r, err := l.catalog().Change(ctx, catalog.Command{Change: &catalog.Fence{BatchID: wire.BatchID{Producer: id}}})
		switch {
		case err != nil:
			return err
		case r.Duplicate:
			return b.record(l, t, nil)
		}
		return b.record(l, t, catalog.ErrFenced)
	})
	return nil
}

// writeBatches moves a position, upserts and appends. Only the savings need a statement, because they have no primary
// key.
func writeBatches(ctx context.Context, l *process, t *bank.Transfer) error {
	if err := countTransfer(ctx, l, t); err != nil {
		return err
	}
	e := l.eng.Load()
	checking, err := e.Catalog.ViewIn(ctx).Table(bank.Tables[bank.Checking])
	if err != nil {
		return err
	}
	payer, err := selectAmounts(
		ctx, e.Readers, checking, "id", expr.New(expr.Eq, expr.Col("id"), expr.Num(fmt.Sprint(t.Payer))),
	)
	if err != nil {
		return err
	}

	payer[0].Amount -= t.Amount
	_, err = e.Ingester().Change(
		ctx, transport.Put{Table: checking.Name, Mode: wire.ModeUpsert}, bankRecord(0, payer...), wire.Sent{},
	)
	if err != nil {
		return err
	}
	_, err = e.Ingester().Append(
		ctx, bank.Tables[bank.Journal], bankRecord(0, bank.Row{ID: t.ID, Amount: t.Amount}), wire.BatchID{},
	)
	if err != nil {
		return err
	}
	return runStatement(ctx, l, bank.Savings, func(load *ingest.Load) error {
		return addTo(ctx, l, load, t.Payee, t.Amount)
	})
}
