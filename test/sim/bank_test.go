package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/bank"
)

// bankConfig is a seed's choice for the bank. Every seed checks outcomes, the present and the past, and draws the
// expensive checks.
type bankConfig struct {
	retain   int64 // the tables' RetainVersions; 0: the default
	expires  bool  // versions expire within seconds, so files are collected all the time, and no past time is promised
	outage   bool  // at the end the cluster is off until old versions are thinned
	sites    bool  // backups are restored, and a second site follows them
	recovery bool  // the catalog is rebuilt from crash images of the disks
}

func newBankConfig(rng *rand.Rand) bankConfig {
	c := bankConfig{outage: rng.IntN(3) == 0, sites: rng.IntN(3) == 0, recovery: rng.IntN(2) == 0}
	if rng.IntN(3) > 0 {
		c.retain = 1 + rng.Int64N(8)
		c.expires = !c.outage && rng.IntN(2) == 0
	}
	return c
}

const (
	tellers     = 2
	accounts    = 40
	segmentRows = 8 // of the opening rows

	// maxStriped is the largest merge target for which the opening rows are padded, so that they form stripes with
	// parity.
	maxStriped = 16 << 10
)

var bankFields = []schema.Field{
	{Name: "id", Type: arrow.PrimitiveTypes.Int64},
	{Name: "amount", Type: arrow.PrimitiveTypes.Int64},
	{Name: "memo", Type: arrow.BinaryTypes.Binary},
}

// bankWork is the clients of a bank: tellers that make transfers in transactions, and auditors; see
// docs/internals/testing.md#the-bank.
type bankWork struct {
	*work
	history *bank.History
	opened  time.Time // when all tables had their opening rows
}

// openBank creates and fills the tables, before the faults begin.
func (w *work) openBank() (*bankWork, error) {
	l := w.c.leader()
	if l == nil {
		return nil, errors.New("nobody leads")
	}
	for i := range bank.Tables {
		if err := w.c.openBankTable(l, i); err != nil {
			return nil, err
		}
	}
	if err := w.c.lockJournal(l); err != nil {
		return nil, err
	}
	return &bankWork{work: w, history: bank.NewHistory(accounts), opened: time.Now()}, w.c.checkpoint()
}

func (c *cluster) openBankTable(l *process, table int) error {
	create := wire.CreateTable{Name: bank.Tables[table], Fields: bankFields}
	create.Options = wire.TableOptions{RetainVersions: c.cfg.bank.retain, Scheme: c.cfg.scheme}
	if c.cfg.bank.expires {
		create.Options.RetainFor = time.Second
	}
	switch table {
	case bank.Checking:
		create.Options.PrimaryKey = []string{"id"}
	case bank.Savings:
		create.PartitionBy = []string{"bucket(2, id)"}
		if c.cfg.tiers {
			create.Options.Tier = "cold"
		}
	}
	err := l.must(c.ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: create}})

	memoBytes := 0
	if c.cfg.target <= maxStriped {
		memoBytes = int(c.cfg.target) / segmentRows * (1 + len(create.PartitionBy))
	}
	for first := int64(0); first < accounts && err == nil; first += segmentRows {
		var rows []bank.Row
		for i := range int64(segmentRows) {
			rows = append(rows, bank.Row{ID: first + i, Amount: bank.Opening})
		}
		_, err = l.eng.Load().Ingester().Append(c.ctx, create.Name, bankRecord(memoBytes, rows...), wire.BatchID{})
	}
	return err
}

// bankRecord returns rows with incompressible memos.
func bankRecord(memoBytes int, rows ...bank.Row) arrow.RecordBatch {
	var fields []arrow.Field
	for _, f := range bankFields {
		fields = append(fields, arrow.Field{Name: f.Name, Type: f.Type})
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	memo := make([]byte, memoBytes)
	for _, row := range rows {
		_, _ = rand.NewChaCha8([32]byte{byte(row.ID)}).Read(memo) // never fails
		b.Field(0).(*array.Int64Builder).Append(row.ID)
		b.Field(1).(*array.Int64Builder).Append(row.Amount)
		b.Field(2).(*array.BinaryBuilder).Append(memo)
	}
	return b.NewRecordBatch()
}

// begin starts the bank's clients.
func (b *bankWork) begin() {
	stream := uint64(700)
	start := func(client func(*rand.Rand)) {
		stream++
		rng := rand.New(rand.NewPCG(b.c.seed, stream))
		b.wg.Go(func() { client(rng) })
	}
	for range tellers {
		start(b.tell)
	}
	start(b.audit)
	if b.c.cfg.bank.sites {
		start(b.replicate)
	}
	if b.c.cfg.bank.recovery {
		start(b.recoverImages)
	}
	start(b.intrude)
}

// tell makes transfers until the work ends.
func (b *bankWork) tell(rng *rand.Rand) {
	for ended := false; !ended; pause(rng, 3*time.Second) {
		ended = b.ended()
		b.until(rng, func(ctx context.Context, l *process) error { return b.transfer(ctx, rng, l) })
	}
}

func pause(rng *rand.Rand, most time.Duration) { time.Sleep(time.Duration(rng.Int64N(int64(most)))) }

// transfer runs one transaction on a node, and records its outcome.
func (b *bankWork) transfer(ctx context.Context, rng *rand.Rand, l *process) error {
	if rng.IntN(4) == 0 {
		return b.transferInOneCall(ctx, rng, l)
	}
	id, err := l.transactions.Begin(ctx, "", false)
	if err != nil {
		return err
	}
	t := b.history.Begin(rng)
	err = b.write(ctx, rng, l, id, t)
	if err != nil || rng.IntN(8) == 0 {
		_ = l.transactions.RollBack(ctx, "", id)
		b.end(t, bank.Failed)
		return err
	}

	if rng.IntN(2) == 0 {
		return b.commitAfterCut(ctx, rng, l, id, t)
	}
	if err := b.commit(ctx, l, id, t); err != nil {
		b.resolve(rng, id, t)
	}
	return nil
}

// commitAfterCut loses the connection during a commit. The client asks any node for the outcome, while its first call
// is running, or has yet to arrive.
func (b *bankWork) commitAfterCut(ctx context.Context, rng *rand.Rand, l *process, id string, t *bank.Transfer) error {
	const window = 20 * time.Millisecond // a commit takes about half of it
	arrival := time.Duration(rng.Int64N(int64(window)))
	var first sync.WaitGroup
	defer first.Wait()
	first.Go(func() {
		time.Sleep(arrival)
		_ = b.commit(ctx, l, id, t) // a second call follows in any case
	})

	b.c.check.note("commits cut")
	pause(rng, 2*window)
	b.resolve(rng, id, t)
	return nil
}

// resolve repeats a commit until a node knows its outcome.
func (b *bankWork) resolve(rng *rand.Rand, id string, t *bank.Transfer) {
	b.until(rng, func(ctx context.Context, l *process) error { return b.commit(ctx, l, id, t) })
}

// commit records the answer to one commit call. Each answer must be true (I19). It returns an error if the outcome is
// unknown.
func (b *bankWork) commit(ctx context.Context, l *process, id string, t *bank.Transfer) error {
	return b.record(l, t, l.transactions.Commit(ctx, "", id))
}

// record is commit for a call that has returned err.
func (b *bankWork) record(l *process, t *bank.Transfer, err error) error {
	switch {
	case !l.power.on() || b.c.net.forgets():
		return errCut
	case fault.IsCode(err, fault.OutcomeUnknown):
		return err
	case err != nil:
		b.history.Note("transfer %d on node %s: %v", t.ID, l.node.id, err)
		b.end(t, bank.Failed)
	default:
		b.end(t, bank.Committed)
	}
	return nil
}

func (b *bankWork) end(t *bank.Transfer, outcome bank.Outcome) {
	b.c.check.note("transfers " + string(outcome))
	if err := b.history.End(t, outcome); err != nil {
		b.c.check.fail("I19", "%v", err)
	}
}

// write makes the changes of a transfer in an open transaction.
func (b *bankWork) write(ctx context.Context, rng *rand.Rand, l *process, id string, t *bank.Transfer) error {
	ctx, leave, err := l.transactions.Enter(ctx, "", id)
	if err != nil {
		return err
	}
	defer leave()

	for table, change := range []func(*ingest.Load) error{
		bank.Checking: func(load *ingest.Load) error { return addTo(ctx, l, load, t.Payer, -t.Amount) },
		bank.Savings:  func(load *ingest.Load) error { return addTo(ctx, l, load, t.Payee, t.Amount) },
		bank.Journal: func(load *ingest.Load) error {
			return load.Write(ctx, bankRecord(0, bank.Row{ID: t.ID, Amount: t.Amount}), 0)
		},
	} {
		pause(rng, 700*time.Millisecond)
		if err := runStatement(ctx, l, table, change); err != nil {
			return err
		}
	}
	return countTransfer(ctx, l, t)
}

func runStatement(ctx context.Context, l *process, table int, change func(*ingest.Load) error) error {
	load, _, err := l.eng.Load().Ingester().NewStatement(ctx, bank.Tables[table], wire.Sent{}, access.Write)
	if err != nil {
		return err
	}
	if err := change(load); err != nil {
		load.Abort()
		return err
	}
	_, err = load.Commit()
	return err
}

// addTo is UPDATE … SET amount = amount + $amount WHERE id = $account.
func addTo(ctx context.Context, l *process, load *ingest.Load, account, amount int64) error {
	where := expr.New(expr.Eq, expr.Col("id"), expr.Num(fmt.Sprint(account)))
	rows, err := selectAmounts(ctx, l.eng.Load().Readers, load.Table(), transport.RowID, where)
	load.KeepsKeys = true
	for _, row := range rows {
		err = cmp.Or(
			err,
			load.Delete([]int64{row.ID}),
			load.Write(ctx, bankRecord(0, bank.Row{ID: account, Amount: row.Amount + amount}), 0),
		)
	}
	return err
}
