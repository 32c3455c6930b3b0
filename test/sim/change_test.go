package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

const (
	sequencedTable = "stock"   // gets upserts and deletes out of order (I39)
	replacedTable  = "reports" // gets appends and replacing loads (I40)

	changedIDs  = 5 // so few that concurrent writes share keys
	changedDays = 2

	// raceWindow is the time within which the writes of a round begin, and for which a transaction stays open.
	raceWindow = 40 * time.Millisecond
)

var changeFields = []schema.Field{
	{Name: "id", Type: arrow.PrimitiveTypes.Int64},
	{Name: "seq", Type: arrow.PrimitiveTypes.Int64},
	{Name: "day", Type: arrow.PrimitiveTypes.Int64},
}

// changeWork makes the writes whose effect depends on the table's newest version. It works in rounds: a few writes to
// one table race on any nodes, each is repeated until its version is known, and then the table must equal the model.
type changeWork struct {
	*work
	model   changeModel
	choices *rand.Rand // for the writes only, so that faults do not change them
	round   int
	serial  int64 // of the last row
}

func newChangeWork(w *work) *changeWork {
	return &changeWork{
		work:    w,
		choices: rand.New(rand.NewPCG(w.c.seed, 900)),
		round:   int(w.c.seed % 10), // so that short runs also reach each kind of round
		model: changeModel{
			isPartitioned: w.c.seed%2 == 0,
			note:          w.c.check.note,
			live:          map[int64]changeRow{},
			tombstones:    map[int64]int64{},
		},
	}
}

// run makes rounds until the work ends.
func (w *changeWork) run() {
	rng := rand.New(rand.NewPCG(w.c.seed, 901))
	for ok := w.createTables(rng); ok && !w.ended(); pause(rng, 8*time.Second) {
		ok = w.runRound(rng)
	}
}

func (w *changeWork) createTables(rng *rand.Rand) bool {
	options := wire.TableOptions{RetainVersions: 1, RetainFor: w.c.cfg.retain}
	replaced := wire.CreateTable{Name: replacedTable, Fields: changeFields, Options: options, IfNotExists: true}
	sequenced := replaced
	sequenced.Name = sequencedTable
	// The model forgets no tombstone, so this table has the default retention, which outlasts a run.
	sequenced.Options = wire.TableOptions{PrimaryKey: []string{"id"}, SequenceBy: "seq"}
	if w.model.isPartitioned {
		replaced.PartitionBy = []string{"day"}
	}

	return w.until(rng, func(ctx context.Context, l *process) error {
		if err := l.must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: sequenced}}); err != nil {
			return err
		}
		return l.must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: replaced}})
	})
}

// runRound makes the next round, and reports whether the model still knows the tables. The tables take turns, and in
// every fifth round one write is overtaken.
func (w *changeWork) runRound(rng *rand.Rand) bool {
	w.round++
	table := []string{sequencedTable, replacedTable}[w.round%2]
	var writes []*changeWrite
	if w.round%5 == 0 {
		writes = w.overtake(rng, table)
	} else {
		writes = w.race(rng, table)
	}
	if slices.ContainsFunc(writes, func(write *changeWrite) bool { return write.version == 0 }) {
		return false // finish reports the waiting client
	}

	w.model.apply(writes)
	return w.until(rng, func(ctx context.Context, l *process) error { return w.audit(ctx, l, table, writes) })
}

// race commits three writes at nearly the same time.
func (w *changeWork) race(rng *rand.Rand, table string) []*changeWrite {
	var writes []*changeWrite
	var writers sync.WaitGroup
	for _, path := range []writePath{inGroup, inLoad, inTransaction} {
		if w.choices.IntN(4) == 0 { // so that transactions also meet each other
			path = inTransaction
		}
		write := w.newWrite(table, path)
		writes = append(writes, write)
		own := rand.New(rand.NewPCG(rng.Uint64(), 0))
		writers.Go(func() {
			pause(own, raceWindow)
			w.commit(own, write)
		})
	}
	writers.Wait()
	return writes
}

// newWrite chooses the steps of a write.
func (w *changeWork) newWrite(table string, path writePath) *changeWrite {
	modes := []string{wire.ModeUpsert, wire.ModeUpsert, wire.ModeDelete}
	if table == replacedTable {
		modes = []string{wire.ModeAppend, wire.ModeReplace, wire.ModeReplace}
	}
	if path == inGroup {
		modes = modes[:1]
	}
	steps := 1
	if path == inTransaction {
		steps += w.choices.IntN(2)
	}

	write := &changeWrite{id: fmt.Sprint("change-", w.serial), table: table, path: path}
	for range steps {
		step := changeStep{mode: modes[w.choices.IntN(len(modes))]}
		step.isRange = step.mode == wire.ModeReplace && w.choices.IntN(2) == 0
		day := w.choices.Int64N(changedDays)
		for range 1 + w.choices.IntN(3) {
			step.rows = append(step.rows, changeRow{id: w.choices.Int64N(changedIDs), seq: w.nextSeq(), day: day})
		}
		write.steps = append(write.steps, step)
	}
	return write
}

// nextSeq returns an unused sequence value. The values rise with the rounds, but overlap those of several rounds.
func (w *changeWork) nextSeq() int64 {
	const disorderRounds = 8
	w.serial++
	return int64(w.round+w.choices.IntN(disorderRounds))<<32 | w.serial
}

// commit repeats a write on any nodes until its version is known.
func (w *changeWork) commit(rng *rand.Rand, write *changeWrite) {
	var version catalog.Version
	isCommitted := w.until(rng, func(ctx context.Context, l *process) (err error) {
		version, err = w.try(ctx, rng, l, write)
		return err
	})
	if isCommitted {
		write.version = version
	}
}

// try commits a write on a node, unless an earlier try has done so, and returns its version.
func (w *changeWork) try(ctx context.Context, rng *rand.Rand, l *process, write *changeWrite) (catalog.Version, error) {
	switch write.path {
	case inGroup:
		put := transport.Put{Table: write.table, Mode: write.steps[0].mode}
		sent := wire.Sent{BatchID: wire.BatchID{Producer: write.id, Seq: 1}}
		r, err := l.eng.Load().Ingester().Change(ctx, put, changeRecord(write.steps[0].rows), sent)
		return catalog.Version(r.Version), err
	case inLoad:
		r, err := loadStep(ctx, l, write.table, write.id, write.steps[0])
		return catalog.Version(r.Version), err
	}

	if err := w.transact(ctx, rng, l, write); err != nil {
		return 0, err
	}
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return 0, err
	}
	t, err := view.Table(write.table)
	if err != nil {
		return 0, err
	}
	committed, ok := view.TableStore.CommittedKey(t.ID, write.id)
	if !ok {
		w.c.check.fail("I16", "transaction %s has succeeded, and its idempotency key is missing", write.id)
	}
	return committed.Version, nil
}

// transact runs the steps of a write in a transaction. The first step has the idempotency key.
func (w *changeWork) transact(ctx context.Context, rng *rand.Rand, l *process, write *changeWrite) error {
	attempts := 0
	return l.inTransaction(ctx, func(ctx context.Context) error {
		attempts++
		if attempts == 2 {
			w.c.check.note("restarted transactions on " + write.table)
		}
		first, err := loadStep(ctx, l, write.table, write.id, write.steps[0])
		if err != nil || first.Duplicate {
			return err
		}
		for _, step := range write.steps[1:] {
			if _, err := loadStep(ctx, l, write.table, "", step); err != nil {
				return err
			}
		}
		pause(rng, raceWindow)
		return nil
	})
}

// loadStep runs a step as a load with an optional idempotency key.
func loadStep(ctx context.Context, l *process, table, key string, step changeStep) (wire.Receipt, error) {
	load, before, err := l.eng.Load().Ingester().NewChange(ctx, transport.Put{Table: table, Mode: step.mode, Key: key})
	if err != nil {
		return wire.Receipt{}, err
	}
	if before != nil {
		return *before, nil
	}
	defer load.Abort()

	if step.isRange {
		if err := replaceDay(ctx, l, load, step.rows[0].day); err != nil {
			return wire.Receipt{}, err
		}
	}
	if err := load.Write(ctx, changeRecord(step.rows), 0); err != nil {
		return wire.Receipt{}, err
	}
	return load.Commit()
}

// replaceDay gives a replacing load the condition day = $day.
func replaceDay(ctx context.Context, l *process, load *ingest.Load, day int64) error {
	where := stream.Compare(expr.Col("day"), expr.Eq, day)
	return load.Replace(ctx, where, func(at catalog.Version, found func([]int64) error) error {
		q := stream.Query(load.Table(), where, expr.Col(transport.RowID))
		q.At.Version = int64(at)
		for batch, err := range l.rows(ctx, q) {
			if err != nil {
				return err
			}
			if err := found(batch.Column(0).(*array.Int64).Int64Values()); err != nil {
				return err
			}
		}
		return nil
	})
}

func changeRecord(rows []changeRow) arrow.RecordBatch {
	var fields []arrow.Field
	for _, f := range changeFields {
		fields = append(fields, arrow.Field{Name: f.Name, Type: f.Type})
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	for _, row := range rows {
		for i, value := range []int64{row.id, row.seq, row.day} {
			b.Field(i).(*array.Int64Builder).Append(value)
		}
	}
	return b.NewRecordBatch()
}

// audit compares a table's newest version on a node with the model. writes are those of the last round.
func (w *changeWork) audit(ctx context.Context, l *process, table string, writes []*changeWrite) error {
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return err
	}
	t, err := view.Table(table)
	if err != nil {
		return err
	}
	rows, err := l.lake().Numbers(ctx, stream.Query(t, nil, expr.Col("id"), expr.Col("seq"), expr.Col("day")))
	if err != nil || !l.power.on() {
		return err
	}

	var got []changeRow
	for _, row := range rows {
		got = append(got, changeRow{id: row[0], seq: row[1], day: row[2]})
	}
	slices.SortFunc(got, compareSeqs)
	if want := w.model.rows(table); !slices.Equal(got, want) {
		invariant := map[string]string{sequencedTable: "I39", replacedTable: "I40"}[table]
		w.c.check.fail(invariant, "version %d of %s on node %s has %v; want %v after %v",
			t.Version, table, l.node.id, got, want, writes)
	}
	return nil
}

// close audits both tables on all nodes, at rest.
func (w *changeWork) close() {
	for _, l := range w.c.serving() {
		w.c.check.must("reading "+sequencedTable, w.audit(w.c.ctx, l, sequencedTable, nil))
		w.c.check.must("reading "+replacedTable, w.audit(w.c.ctx, l, replacedTable, nil))
	}
}

// TestChangesReachTheirCases runs changeWork without faults, where each case that it is meant to check must occur, and
// no overtaken write may fail (I41).
func TestChangesReachTheirCases(t *testing.T) {
	seed := uint64(number("TARN_SIM_FROM", 1))
	for cfg, _ := choose(seed); cfg.nodes != 3; cfg, _ = choose(seed) {
		seed++
	}
	out := simulate(t, seed, slog.New(slog.DiscardHandler), (*cluster).runChangesAlone)
	t.Log(out.stats)
	for _, violation := range out.violations {
		t.Error(violation)
	}
}

func (c *cluster) runChangesAlone([]disturbance) {
	ctx, cancel := context.WithCancel(auth.AsNode(context.Background()))
	defer cancel()
	c.ctx = ctx
	w := newChangeWork(newWork(c))
	rng := rand.New(rand.NewPCG(c.seed, 901))
	ok := c.start() && w.createTables(rng)
	for last := w.round + 60; ok && w.round < last; time.Sleep(200 * time.Millisecond) {
		ok = w.runRound(rng)
	}

	for _, what := range []string{
		"late changes in group commits", "late changes in loads", "late changes in transactions",
		"changes older than a tombstone", "replacements in loads", "replacements in transactions",
		"restarted transactions on " + sequencedTable, "restarted transactions on " + replacedTable,
		"commits under a lease in loads", "commits under a lease in transactions",
	} {
		if c.check.count(what) == 0 {
			c.check.fail("coverage", "there were no %s", what)
		}
	}
	if n := c.check.count("overtaken writes that failed"); n > 0 {
		c.check.fail("I41", "%d overtaken writes have failed without any fault", n)
	}
}
