package sim

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// selectAmounts is SELECT key, amount FROM t WHERE where.
func selectAmounts(
	ctx context.Context, from *engine.Readers, t *catalog.Snapshot, key string, where *expr.Expr,
) (rows []bank.Row, err error) {
	q := &expr.Query{
		Table:  t.Name,
		Select: []expr.Item{{Expr: expr.Col(key)}, {Expr: expr.Col("amount")}},
		Where:  where,
	}
	p, err := scan.New(ctx, t, q, scan.Options{Pool: scan.NewPool(1<<40, 1)})
	if err != nil {
		return nil, err
	}
	for rec, err := range p.Run(ctx, from) {
		if err != nil {
			return nil, err
		}
		for i, id := range rec.Column(0).(*array.Int64).Int64Values() {
			rows = append(rows, bank.Row{ID: id, Amount: rec.Column(1).(*array.Int64).Value(i)})
		}
	}
	return rows, nil
}

// stateOf reads the bank's tables in a catalog state. Their names have a suffix.
func (c *cluster) stateOf(
	ctx context.Context, from *engine.Readers, view *catalog.State, suffix string,
) (state bank.State, err error) {
	for i, name := range bank.Tables {
		t, err := view.Table(name + suffix)
		if err == nil {
			state[i], err = selectAmounts(ctx, from, t, "id", nil)
		}
		if err != nil {
			return state, err
		}
		if i == bank.Journal && !failpoint.On(failpoint.CommitByTable) { // I25 would catch that fault before I16 can
			c.auditPositions(view, t)
		}
	}
	return state, nil
}

// verify checks a read against the history.
func (b *bankWork) verify(invariant string, r bank.Read) {
	b.c.check.note("audits of " + r.Source)
	err := b.history.Check(r)
	if errors.Is(err, bank.ErrFalseFailure) {
		invariant = "I19"
	}
	if err != nil {
		b.c.check.fail(invariant, "%v", err)
	}
}

// audit reads the present and the past until the work ends. Half of the past times are so recent that commits may still
// be under way.
func (b *bankWork) audit(rng *rand.Rand) {
	for ; !b.ended(); pause(rng, 6*time.Second) {
		b.until(rng, b.auditPresent)
		age := time.Duration(rng.Int64N(1 + int64(time.Since(b.opened))))
		if rng.IntN(2) == 0 {
			age %= 10 * time.Millisecond
		}
		b.auditPast(rng, time.Now().Add(-age), false)
	}
}

// auditPresent checks the newest state on a node (I16).
func (b *bankWork) auditPresent(ctx context.Context, l *process) error {
	r := bank.Read{Source: "the present", From: time.Now()}
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return err
	}
	r.To = time.Now()
	r.State, err = b.c.stateOf(ctx, l.eng.Load().Readers, view, "")
	if err == nil && l.power.on() {
		b.verify("I16", r)
	}
	return err
}

// auditPast reads each table as of a time, on any node. An answer must be exact (I20), and the accounts must answer for
// a promised time (I21).
func (b *bankWork) auditPast(rng *rand.Rand, at time.Time, promised bool) {
	r := bank.Read{Source: "the past", From: at, To: at}
	for i, name := range bank.Tables {
		var refusal error
		answered := b.until(rng, func(ctx context.Context, l *process) (err error) {
			r.State[i], err = rowsAt(ctx, l, name, at)
			refusal = nil
			if fault.IsCode(err, fault.VersionNotFound) {
				refusal = err
				return nil
			}
			return err
		})

		switch {
		case !answered:
			return
		case refusal == nil:
		case i == bank.Journal:
			r.NoJournal = true
		case promised:
			b.c.check.fail("I21", "with retain-versions=%d: %v", b.c.cfg.bank.retain, refusal)
			return
		default:
			b.c.check.note("past times refused")
			return
		}
	}
	b.verify("I20", r)
}

func rowsAt(ctx context.Context, l *process, table string, when time.Time) ([]bank.Row, error) {
	view, at, err := l.catalog().ReadAt(ctx, table, expr.At{Time: when})
	if err != nil {
		return nil, err
	}
	t, err := view.Snapshot(table, at)
	if err != nil {
		return nil, err
	}
	return selectAmounts(ctx, l.eng.Load().Readers, t, "id", nil)
}

// close checks the bank at rest: the present on each node, and past times, in some seeds after they have been thinned.
func (b *bankWork) close() {
	if b.c.cfg.bank.outage {
		b.c.outage(20 * time.Minute)
	}
	for _, l := range b.c.serving() {
		b.c.check.must("reading the bank", b.auditPresent(b.c.ctx, l))
	}

	const samples = 4
	rng := rand.New(rand.NewPCG(b.c.seed, 790))
	promised := b.history.Promised(int(cmp.Or(b.c.cfg.bank.retain, 1000)))
	for i := 0; i < len(promised); i += 1 + len(promised)/samples {
		b.auditPast(rng, promised[i], !b.c.cfg.bank.expires)
	}
	all := b.history.Promised(1000)
	for i := 0; i < len(all)-len(promised); i += 1 + len(all)/samples {
		b.auditPast(rng, all[i], false)
	}
}

// outage stops all nodes for a while, which ages all versions at no cost, and waits until the leader has expired some.
func (c *cluster) outage(lasts time.Duration) {
	for _, n := range c.nodes {
		n.stop()
	}
	time.Sleep(lasts)
	for _, n := range c.nodes {
		n.start()
	}
	c.check.must("restarting", c.awaitAll(2*time.Minute))
	time.Sleep(maintainEvery)
}
