package sim

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Tables of the simulation.
var tables = []string{"plain", "parts"}

var fields = []schema.Field{
	{Name: "producer", Type: arrow.BinaryTypes.String, Default: textDefault("load")},
	{Name: "seq", Type: arrow.PrimitiveTypes.Int64},
	{Name: "n", Type: arrow.PrimitiveTypes.Int64},
	{Name: "sum", Type: arrow.PrimitiveTypes.Int64},
	{Name: "day", Type: arrow.FixedWidthTypes.Date32},
}

func textDefault(text string) schema.Default {
	value := array.NewStringBuilder(memory.DefaultAllocator)
	value.Append(text)
	d, err := schema.ConstantDefault(expr.Str(text).String(), value.NewArray())
	if err != nil {
		panic(err)
	}
	return d
}

func (c *cluster) createTables() error {
	for i, name := range tables {
		cmd := &wire.CreateTable{Name: name, Fields: fields, IfNotExists: true}
		cmd.Options.RetainVersions = 1 << 30 // also if they need much space
		cmd.Options.Checks = []wire.Check{{Condition: expr.New(expr.Ne, expr.Col("producer"), expr.Str("violator"))}}
		if i == 1 {
			cmd.PartitionBy = []string{"bucket(3, n)"}
			cmd.SortBy = []string{"sum"}
			cmd.Options.Scheme = c.cfg.scheme
			cmd.Options.RetainVersions = 1
			cmd.Options.RetainFor = c.cfg.retain // 0: the default
		}
		l := c.leader()
		if l == nil {
			return errors.New("nobody leads")
		}
		if _, err := l.propose(c.ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: *cmd}}); err != nil {
			return err
		}
	}
	if c.cfg.vaults {
		return c.addVaults()
	}
	return nil
}

// batchID names a batch of a table: of a producer, or of a load.
type batchID struct {
	table    string
	producer string
	seq      int64
}

// rows says how many rows a batch has, which follows from its name, as all
// that is in it does.
func (b batchID) rows() int64 { return 1 + int64(uint64(b.sum(-1))%12) }

func (b batchID) sum(n int64) int64 {
	h := fnv.New64a()
	fmt.Fprint(h, b.table, "/", b.producer, "/", b.seq, "/", n)
	return int64(h.Sum64())
}

var rowSchema = arrow.NewSchema([]arrow.Field{
	{Name: "producer", Type: arrow.BinaryTypes.String}, {Name: "seq", Type: arrow.PrimitiveTypes.Int64},
	{Name: "n", Type: arrow.PrimitiveTypes.Int64}, {Name: "sum", Type: arrow.PrimitiveTypes.Int64},
	{Name: "day", Type: arrow.FixedWidthTypes.Date32},
}, nil)

// day returns the date of all rows of the batch: today, or up to three days before. The time of a simulation begins
// with the year 2000.
func (b batchID) day() arrow.Date32 {
	return arrow.Date32FromTime(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)) - arrow.Date32(uint64(b.sum(-2))%4)
}

// record returns the rows of the batch.
func (b batchID) record() arrow.RecordBatch {
	rb := array.NewRecordBuilder(memory.DefaultAllocator, rowSchema)
	for n := range b.rows() {
		rb.Field(0).(*array.StringBuilder).Append(b.producer)
		rb.Field(1).(*array.Int64Builder).Append(b.seq)
		rb.Field(2).(*array.Int64Builder).Append(n)
		rb.Field(3).(*array.Int64Builder).Append(b.sum(n))
		rb.Field(4).(*array.Date32Builder).Append(b.day())
	}
	return rb.NewRecordBatch()
}

// work is the load from clients.
type work struct {
	c    *cluster
	wg   sync.WaitGroup
	last chan struct{} // closed: each client does one thing more and ends

	lastErr atomic.Pointer[error] // of any client's try
}

func newWork(c *cluster) *work {
	w := &work{c: c, last: make(chan struct{})}
	w.lastErr.Store(new(error))
	return w
}

func (w *work) begin() {
	for i := range w.c.cfg.producers {
		w.wg.Go(func() { w.produce(fmt.Sprint("p", i+1), rand.New(rand.NewPCG(w.c.seed, uint64(100+i)))) })
	}
	w.wg.Go(func() { w.load(rand.New(rand.NewPCG(w.c.seed, 200))) })
	w.wg.Go(func() { w.erase(rand.New(rand.NewPCG(w.c.seed, 250))) })
	w.wg.Go(func() { w.violate(rand.New(rand.NewPCG(w.c.seed, 260))) })
	w.wg.Go(func() { w.runEngine(rand.New(rand.NewPCG(w.c.seed, 265))) })
	w.wg.Go(func() { w.viewWork(rand.New(rand.NewPCG(w.c.seed, 266))) })
	w.wg.Go(func() { w.taskWork(rand.New(rand.NewPCG(w.c.seed, 267))) })
	w.wg.Go(func() { w.branch(rand.New(rand.NewPCG(w.c.seed, 270))) })
	if w.c.cfg.vaults {
		w.wg.Go(func() { w.backUp(rand.New(rand.NewPCG(w.c.seed, 280))) })
	}
	w.wg.Go(func() { w.administer(rand.New(rand.NewPCG(w.c.seed, 300))) })
}

// finish waits until writes succeed again and each client was served once more.
func (w *work) finish() {
	w.probe()
	close(w.last)
	done := make(chan struct{})
	go func() {
		w.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(servedWithin):
		w.c.check.fail("I12", "clients wait for more than %v after all faults ended: %s last error: %v",
			servedWithin, w.c.state(), *w.lastErr.Load())
		<-done
	}
}

// How long after the end of all faults and the last start of a node a write must
// go through, and each client be served, some of which are patient with nodes
// that do not answer. Raft waits for up to 10 s before it tries a follower again that
// did not answer for long, and of two nodes both are needed.
const (
	resumeWithin = 15 * time.Second
	servedWithin = 3 * time.Minute
)

// probe appends a batch as soon as possible.
func (w *work) probe() {
	b := batchID{tables[0], "probe", 1}
	healed := time.Now()
	w.c.check.sent(b)
	version := int64(0)
	for rng := rand.New(rand.NewPCG(w.c.seed, 400)); version == 0; time.Sleep(100 * time.Millisecond) {
		since := healed
		if last := w.c.started.Load(); last != nil && last.After(since) {
			since = *last
		}
		if time.Since(since) > resumeWithin {
			w.c.check.fail("I12", "writes have not resumed %v after all faults ended: %s", resumeWithin, w.c.state())
			return
		}
		if all := w.c.serving(); len(all) > 0 {
			l := all[rng.IntN(len(all))]
			ctx, cancel := context.WithTimeout(w.c.ctx, time.Second)
			r, err := l.eng.Load().Ingester().Append(ctx, b.table, b.record(), wire.BatchID{
				Producer: b.producer,
				Seq:      b.seq,
			})
			cancel()
			if err == nil && l.power.on() {
				version = r.Version
			}
		}
	}
	w.c.check.acked(b, version)
}

// give is when a client gives up what it has not been able to do.
const clientTimeout = 20 * time.Minute

// produce appends batches, each to any node, until it is acknowledged.
func (w *work) produce(name string, rng *rand.Rand) {
	for seq := int64(1); ; seq++ {
		ended := w.ended()
		b := batchID{tables[rng.IntN(len(tables))], name, seq}
		version := int64(0)
		w.c.check.sent(b)
		if !w.until(rng, func(ctx context.Context, l *process) error {
			r, err := l.eng.Load().Ingester().Append(ctx, b.table, b.record(), wire.BatchID{
				Producer: b.producer,
				Seq:      b.seq,
			})
			version = r.Version
			return err
		}) {
			return
		}
		w.c.check.acked(b, version)
		if ended {
			return
		}
		time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
	}
}

// load makes loads with idempotency keys.
func (w *work) load(rng *rand.Rand) {
	for seq := int64(1); ; seq++ {
		ended := w.ended()
		b := batchID{tables[rng.IntN(len(tables))], "load", seq}
		w.c.check.sent(b)
		if !w.until(rng, func(ctx context.Context, l *process) error { return loadOnce(ctx, l, b) }) {
			return
		}
		w.c.check.acked(b, 0)
		if ended {
			return
		}
		time.Sleep(time.Duration(rng.IntN(6000)) * time.Millisecond)
	}
}

func loadOnce(ctx context.Context, l *process, b batchID) error {
	to, done, err := l.eng.Load().Ingester().NewLoad(ctx, b.table, fmt.Sprint("key-", b.seq))
	if err != nil || done != nil {
		return err
	}
	rec := b.record()
	if b.producer == "load" { // the column's default
		rec = array.NewRecordBatch(arrow.NewSchema(rowSchema.Fields()[1:], nil), rec.Columns()[1:], rec.NumRows())
	}
	half := rec.NumRows() / 2
	for _, part := range []arrow.RecordBatch{rec.NewSlice(0, half), rec.NewSlice(half, rec.NumRows())} {
		if err := to.Write(ctx, part, 0); err != nil {
			to.Abort()
			return err
		}
	}
	_, err = to.Commit()
	return err
}

// violate appends batches that violate the tables' check constraint. The model does not know them, so a read that finds
// them violates I2.
func (w *work) violate(rng *rand.Rand) {
	for seq := int64(1); !w.ended(); seq++ {
		b := batchID{tables[rng.IntN(len(tables))], "violator", seq}
		if !w.until(rng, func(ctx context.Context, l *process) error {
			_, err := l.eng.Load().Ingester().Append(ctx, b.table, b.record(), wire.BatchID{})
			if fault.IsCode(err, fault.CheckViolation) {
				return nil
			}
			return err
		}) {
			return
		}
		time.Sleep(time.Duration(rng.IntN(6000)) * time.Millisecond)
	}
}

// erase appends batches and deletes them again, each with one commit.
func (w *work) erase(rng *rand.Rand) {
	for seq := int64(1); ; seq++ {
		ended := w.ended()
		b := batchID{tables[rng.IntN(len(tables))], "eraser", seq}
		w.c.check.sent(b)
		if !w.until(rng, func(ctx context.Context, l *process) error {
			_, err := l.eng.Load().Ingester().Append(ctx, b.table, b.record(), wire.BatchID{
				Producer: b.producer,
				Seq:      b.seq,
			})
			return err
		}) {
			return
		}
		w.c.check.acked(b, 0)
		time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)

		w.c.check.erasing(b)
		if !w.until(rng, func(ctx context.Context, l *process) error { return eraseOnce(ctx, l, b.table, b) }) {
			return
		}
		w.c.check.erased(b)
		if ended {
			return
		}
		time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
	}
}

// eraseOnce deletes the rows of a batch from its table or a clone, unless an earlier try has done so.
func eraseOnce(ctx context.Context, l *process, table string, b batchID) error {
	id := wire.Sent{BatchID: wire.BatchID{Producer: fmt.Sprint("erase-", b.seq), Seq: 1}}
	load, done, err := l.eng.Load().Ingester().NewStatement(ctx, table, id, access.Write)
	if err != nil || done != nil {
		return err
	}

	if err := deleteBatch(ctx, l, load, b); err != nil {
		load.Abort()
		return err
	}
	_, err = load.Commit()
	return err
}

// rowIDs returns the query for the row ids of the batch in a table version.
func (b batchID) rowIDs(t *catalog.Snapshot) *expr.Query {
	return &expr.Query{
		Table: t.Name, At: expr.At{Version: int64(t.Version)}, Select: []expr.Item{{Expr: expr.Col(transport.RowID)}},
		Where: expr.New(
			expr.And,
			expr.New(expr.Eq, expr.Col("producer"), expr.Str(b.producer)),
			expr.New(expr.Eq, expr.Col("seq"), expr.Num(fmt.Sprint(b.seq))),
		),
	}
}

// deleteBatch deletes the rows of a batch with a load.
func deleteBatch(ctx context.Context, l *process, load *ingest.Load, b batchID) error {
	p, err := scan.New(ctx, load.Table(), b.rowIDs(load.Table()), scan.Options{Pool: scan.NewPool(1<<40, 1)})
	if err != nil {
		return l.restore(ctx, err)
	}
	for rec, err := range p.Run(ctx, l.eng.Load().Readers) {
		if err != nil {
			return err
		}
		load.Affected += rec.NumRows() // as DELETE does; otherwise a retry has no result once the version has expired
		if err := load.Delete(rec.Column(0).(*array.Int64).Int64Values()); err != nil {
			return err
		}
	}
	return nil
}

// administer creates, fills and drops tables, which makes garbage. It also changes the
// scheme of a table, whose stripes are then written again.
func (w *work) administer(rng *rand.Rand) {
	for i := 1; !w.ended(); i++ {
		if w.c.cfg.scheme != "" {
			options := &wire.TableOptions{Scheme: []string{w.c.cfg.scheme, wire.Auto}[rng.IntN(2)]}
			w.until(rng, func(ctx context.Context, l *process) error {
				return l.must(ctx, catalog.Command{Change: &catalog.AlterTable{Name: tables[1], Options: options}})
			})
		}
		if w.c.cfg.tiers {
			options := &wire.TableOptions{
				StoragePolicy: []string{"hot for 24 hours, then cold", "cold", wire.Auto}[rng.IntN(3)],
			}
			table := tables[rng.IntN(len(tables))]
			w.until(rng, func(ctx context.Context, l *process) error {
				return l.must(ctx, catalog.Command{Change: &catalog.AlterTable{Name: table, Options: options}})
			})
		}
		if w.c.cfg.vaults {
			options := &wire.TableOptions{StoragePolicy: archivePolicies[rng.IntN(len(archivePolicies))]}
			table := tables[rng.IntN(len(tables))]
			w.until(rng, func(ctx context.Context, l *process) error {
				return l.must(ctx, catalog.Command{Change: &catalog.AlterTable{Name: table, Options: options}})
			})
		}
		name := fmt.Sprint("scratch-", i)
		w.until(rng, func(ctx context.Context, l *process) error {
			return l.must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: wire.CreateTable{
				Name:        name,
				Fields:      fields,
				IfNotExists: true,
			}}})
		})
		for seq := range int64(1 + rng.IntN(3)) {
			b := batchID{name, "scratch", seq}
			w.until(rng, func(ctx context.Context, l *process) error {
				_, err := l.eng.Load().Ingester().Append(ctx, name, b.record(), wire.BatchID{
					Producer: b.producer,
					Seq:      b.seq,
				})
				return err
			})
		}
		w.drop(rng, name)
		time.Sleep(time.Duration(2000+rng.IntN(8000)) * time.Millisecond)
	}
}

func (w *work) drop(rng *rand.Rand, table string) {
	w.until(rng, func(ctx context.Context, l *process) error {
		err := l.must(ctx, catalog.Command{Change: &catalog.DropTable{Name: table}})
		if err != nil && fault.FromError(err).State == fault.DependentObjects {
			unname := &catalog.NameVersion{NameVersion: wire.NameVersion{Table: table, Name: "first", Drop: true}}
			return errors.Join(err, l.must(ctx, catalog.Command{Change: unname}))
		}
		if fault.IsCode(err, fault.TableNotFound) {
			return nil // an earlier try
		}
		return err
	})
}

func (w *work) ended() bool {
	select {
	case <-w.last:
		return true
	default:
		return false
	}
}

// until calls nodes until one succeeds. Answers of nodes without power are ignored.
func (w *work) until(rng *rand.Rand, do func(context.Context, *process) error) bool {
	for end := time.Now().Add(clientTimeout); time.Now().Before(end) && w.c.ctx.Err() == nil && !w.c.check.failed(); {
		if all := w.c.serving(); len(all) > 0 {
			l := all[rng.IntN(len(all))]
			ctx, cancel := context.WithTimeout(w.c.ctx, time.Duration(500+rng.IntN(20000))*time.Millisecond)
			err := do(ctx, l)
			cancel()
			if err == nil && l.power.on() && !w.c.net.forgets() {
				return true
			}
			w.lastErr.Store(&err)
			w.c.check.note("tries that failed")
		}
		time.Sleep(time.Duration(50+rng.IntN(500)) * time.Millisecond)
	}
	return false
}

// state returns the state of the nodes, for people.
func (c *cluster) state() string {
	text := ""
	for _, n := range c.nodes {
		l := n.running()
		switch {
		case l == nil:
			text += n.id + " is off; "
		case l.catalog() == nil:
			text += n.id + " mounts; "
		default:
			text += fmt.Sprintf("%s serves %v (%v), leads %v, leader %q, index %d, epoch %d over %v; ",
				n.id, l.serves(), l.step.Load(), l.catalog().Leads(),
				l.catalog().Leader(), l.catalog().View().Index(), l.ownEpoch(),
				isClosed(l.catalog().View(), l.ownEpoch()))
		}
	}
	if l := c.leader(); l != nil {
		for _, n := range l.catalog().View().Topology.Nodes() {
			text += fmt.Sprintf("%s is %v; ", n.ID, n.State)
		}
	}
	return text
}
