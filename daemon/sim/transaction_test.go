package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/transaction"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// Both tables have one batch of the producer "mover", with the same number. A transaction deletes it from both and adds
// the next one. Several clients do so at the same time, and only one of them may take each step.
const (
	mover  = "mover"
	movers = 2
)

// steps counts what the movers know of their transactions.
type steps struct {
	mu        sync.Mutex
	newest    int64 // batch that was committed with an answer
	committed int64
	unknown   int64 // transactions without an answer
}

// move begins the clients that run transactions.
func (w *work) move() {
	s := &steps{newest: 1}
	var ready sync.WaitGroup
	ready.Add(1)
	w.wg.Go(func() {
		defer ready.Done()
		w.firstBatches(rand.New(rand.NewPCG(w.c.seed, 280)))
	})
	var moving sync.WaitGroup
	for i := range movers {
		moving.Add(1)
		w.wg.Go(func() {
			defer moving.Done()
			ready.Wait()
			w.moveOn(rand.New(rand.NewPCG(w.c.seed, uint64(281+i))), s)
		})
	}
	w.wg.Go(func() {
		moving.Wait()
		w.moved(rand.New(rand.NewPCG(w.c.seed, 290)), s)
	})
}

func (w *work) firstBatches(rng *rand.Rand) {
	for _, table := range tables {
		b := batchID{table, mover, 1}
		w.c.check.sent(b)
		w.until(rng, func(ctx context.Context, l *process) error {
			_, err := l.eng.Load().Ingester().Append(ctx, table, b.record(), wire.BatchID{Producer: mover, Seq: 1})
			return err
		})
	}
}

// moveOn runs transactions until the work ends.
func (w *work) moveOn(rng *rand.Rand, s *steps) {
	for ended := false; !ended; time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond) {
		ended = w.ended()
		w.until(rng, func(ctx context.Context, l *process) error { return w.step(ctx, rng, l, s) })
	}
}

// step runs one transaction on a node.
func (w *work) step(ctx context.Context, rng *rand.Rand, l *process, s *steps) error {
	s.mu.Lock()
	newest := s.newest
	s.mu.Unlock()

	open := l.transactions()
	id, err := open.Begin(ctx, "")
	if err != nil {
		return err
	}
	to, err := w.stepIn(ctx, rng, l, open, id, newest)
	if err != nil {
		_ = open.RollBack(ctx, "", id)
		return err
	}
	if rng.IntN(8) == 0 {
		w.c.check.note("transactions rolled back")
		return open.RollBack(ctx, "", id)
	}

	err = open.Commit(ctx, "", id)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && l.power.on():
		s.committed++
		s.newest = max(s.newest, to)
		w.c.check.note("transactions committed")
	case fault.IsCode(err, fault.Conflict):
		w.c.check.note("transactions with a conflict")
	default:
		s.unknown++
	}
	return err
}

// stepIn changes both tables in a transaction, and returns the number of the new batch. newest is a batch that was
// committed before the transaction began.
func (w *work) stepIn(ctx context.Context, rng *rand.Rand, l *process, open *transaction.Open, id string, newest int64) (to int64, err error) {
	ctx, leave, err := open.Enter(ctx, "", id)
	if err != nil {
		return 0, err
	}
	defer leave()
	at, err := w.batchInBoth(ctx, l)
	if err != nil {
		return 0, err
	}
	if at < newest && l.power.on() {
		w.c.check.fail("I16", "a transaction on node %s begins with batch %d, but %d was committed before", l.node.id, at, newest)
	}

	for _, table := range tables {
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
		if err := w.replaceBatch(ctx, l, table, at); err != nil {
			return 0, err
		}
	}
	now, err := w.batchInBoth(ctx, l)
	if err == nil && now != at+1 {
		w.c.check.fail("I16", "a transaction has replaced batch %d by the next one, and sees batch %d", at, now)
	}
	return at + 1, err
}

// replaceBatch replaces a batch by the next one.
func (w *work) replaceBatch(ctx context.Context, l *process, table string, seq int64) error {
	before := batchID{table, mover, seq}
	after := batchID{table, mover, seq + 1}
	w.c.check.sent(after)
	w.c.check.erasing(before)
	load, _, err := l.eng.Load().Ingester().NewStatement(ctx, table, wire.Sent{})
	if err != nil {
		return err
	}
	err = deleteBatch(ctx, l, load, before)
	if err == nil {
		err = load.Write(ctx, after.record(), 0)
	}
	if err != nil {
		load.Abort()
		return err
	}
	_, err = load.Commit()
	return err
}

// batchInBoth returns the number of the batch that both tables have, in the transaction of ctx or in the newest state.
func (w *work) batchInBoth(ctx context.Context, l *process) (int64, error) {
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return 0, err
	}
	var found []int64
	for _, table := range tables {
		got, _, err := rowsOf(ctx, l, view, table, expr.At{})
		if err != nil {
			return 0, err
		}
		for b := range got {
			if b.producer == mover {
				found = append(found, b.seq)
			}
		}
	}
	if len(found) != len(tables) || found[0] != found[1] {
		if l.power.on() {
			w.c.check.fail("I16", "on node %s, state %d, both tables must have the same batch, but have %v; in a transaction: %v", l.node.id, view.Index(), found, replica.TransactionOf(ctx) != nil)
		}
		return 0, errWrong
	}
	return found[0], nil
}

// moved checks that each transaction with an answer has taken one step, and those without an answer at most one.
func (w *work) moved(rng *rand.Rand, s *steps) {
	w.until(rng, func(ctx context.Context, l *process) error {
		last, err := w.batchInBoth(ctx, l)
		if err == nil && (last < 1+s.committed || last > 1+s.committed+s.unknown) {
			w.c.check.fail("I16", "the last batch is %d after %d transactions, and %d without an answer", last, s.committed, s.unknown)
		}
		return err
	})
}

// transactions returns the open transactions of a process.
func (l *process) transactions() *transaction.Open {
	e := l.eng.Load()
	in := e.Ingester()
	return &transaction.Open{
		Catalog: e.Catalog, Idle: transaction.DefaultIdle, CommitChanges: in.CommitTransaction, Discard: in.DiscardChanges, Keep: e.InUse.Keep,
	}
}
