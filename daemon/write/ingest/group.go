package ingest

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/schema"
	"golang.org/x/sync/errgroup"
)

// groupBytes is the size at which a group commit starts before the flush interval ends.
const groupBytes = 8 << 20

// group is the group commit of one table. One goroutine collects, writes and commits; requests that arrive meanwhile form the
// next group.
type group struct {
	g     *Ingester
	table catalog.TableID
	name  string
	in    chan *request
	began time.Time // start of the last write; used by run only

	joining int // appends that are about to enter the queue; guarded by Ingester.mu

	mu      sync.Mutex
	waiting map[wire.BatchID]*request // by batch, so that a retry joins the first request
}

// Append adds the rows of batch to a table and returns when they are durable and visible.
// The batch must not change before that. If id has a producer, a batch that is already
// committed is not added again.
func (g *Ingester) Append(ctx context.Context, table string, batch arrow.RecordBatch, id wire.BatchID) (wire.Receipt, error) {
	return g.AppendRetry(ctx, table, batch, id, 0)
}

// AppendRetry is Append for a retried batch. waited is the time since the first attempt, or 0. The error is fault.OutcomeUnknown
// if the catalog may have forgotten the producer since then, because a duplicate cannot be detected.
func (g *Ingester) AppendRetry(ctx context.Context, table string, batch arrow.RecordBatch, id wire.BatchID, waited time.Duration) (wire.Receipt, error) {
	r, _, err := g.change(ctx, wire.Put{Table: table}, batch, wire.Sent{BatchID: id, Waited: waited})
	return r, err
}

// Change is AppendRetry with a mode: wire.ModeUpsert replaces the rows with the same primary keys, and wire.ModeDelete deletes
// them. Even if ctx ends, it returns only after the batch is no longer in use, so that the caller's memory accounting stays
// correct.
func (g *Ingester) Change(ctx context.Context, put wire.Put, batch arrow.RecordBatch, sent wire.Sent) (wire.Receipt, error) {
	r, inUse, err := g.change(ctx, put, batch, sent)
	if inUse != nil {
		<-inUse
	}
	return r, err
}

// change applies a batch like Change, but may return after a cancellation while the group commit still reads the batch. inUse,
// if not nil, is closed when that use ends.
func (g *Ingester) change(ctx context.Context, put wire.Put, batch arrow.RecordBatch, sent wire.Sent) (_ wire.Receipt, inUse <-chan struct{}, err error) {
	if replica.TransactionOf(ctx) != nil {
		r, err := g.changeAlone(ctx, put, batch, sent)
		return r, nil, err
	}

	table := put.Table
	mode := modeOf(put)
	id := sent.BatchID
	t, err := g.find(ctx, table)
	if err != nil {
		return wire.Receipt{}, nil, err
	}

	before, err := g.retried(ctx, t, sent)
	if err != nil {
		return wire.Receipt{}, nil, err
	}
	if before != nil {
		return *before, nil, nil
	}

	if mode != "" && cmp.Or(put.SequenceBy, t.Options.SequenceBy) != "" {
		r, err := g.changeAlone(ctx, put, batch, sent)
		return r, nil, err
	}

	bytes, release, err := g.reserveAppend(ctx, t, batch)
	if err != nil {
		return wire.Receipt{}, nil, err
	}

	gr, err := g.group(t)
	if err != nil {
		release()
		return wire.Receipt{}, nil, err
	}

	r, err := gr.join(ctx, &request{mode: mode, batch: batch, id: id, bytes: bytes, release: release, by: audit.CallersOf(ctx), done: make(chan struct{})})
	gr.joined()
	if err != nil {
		return wire.Receipt{}, nil, err
	}

	select {
	case <-r.done:
		return r.receipt, nil, r.err
	case <-ctx.Done():
		if r.callers.Add(-1) == 0 {
			gr.refuse(r, errGone)
		}
		return wire.Receipt{}, r.done, fault.Errorf(fault.OutcomeUnknown, "the append was canceled before its outcome was known: %w", ctx.Err())
	}
}

// find returns a table from the local catalog state. If it is missing, find reads the newest state, because another node may
// just have created it.
func (g *Ingester) find(ctx context.Context, table string) (*catalog.Snapshot, error) {
	if t, err := access.Resolve(ctx, g.Catalog.View(), table, expr.At{}, access.Write); err == nil {
		return t, nil
	}
	view, err := g.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return access.Resolve(ctx, view, table, expr.At{}, access.Write)
}

// group returns a table's group committer, starting it if necessary. It cannot stop for idleness until the caller calls joined.
func (g *Ingester) group(t *catalog.Snapshot) (*group, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		return nil, errStopping
	}
	gr := g.groups[t.ID]
	if gr == nil {
		gr = &group{g: g, table: t.ID, name: t.Name, in: make(chan *request, 256), waiting: map[wire.BatchID]*request{}}
		g.groups[t.ID] = gr
		g.wg.Go(gr.run)
	}
	gr.joining++
	return gr, nil
}

func (gr *group) joined() {
	gr.g.mu.Lock()
	defer gr.g.mu.Unlock()
	gr.joining--
}

// endIfIdle removes an idle group committer, and reports whether it did.
func (gr *group) endIfIdle() bool {
	gr.g.mu.Lock()
	defer gr.g.mu.Unlock()
	if gr.joining > 0 || len(gr.in) > 0 {
		return false
	}
	delete(gr.g.groups, gr.table)
	return true
}

// groupIdleTimeout is the idle time after which a table's group committer stops.
const groupIdleTimeout = 10 * time.Minute

// join queues an append for the next group commit. For a retry of a batch that is still pending, it returns the first attempt's
// request.
func (gr *group) join(ctx context.Context, r *request) (*request, error) {
	r.callers.Store(1)
	if r.id.Producer != "" {
		gr.mu.Lock()
		first := gr.waiting[r.id]
		if first == nil {
			gr.waiting[r.id] = r
		}
		gr.mu.Unlock()
		if first != nil {
			first.callers.Add(1)
			r.release()
			return first, nil
		}
	}

	select {
	case gr.in <- r:
		return r, nil
	case <-gr.g.ctx.Done():
		gr.refuse(r, errStopping)
		return r, nil
	case <-ctx.Done():
		gr.refuse(r, errGone)
		return nil, errGone
	}
}

// refuse fails a queued append with err, unless its rows are already being written.
func (gr *group) refuse(r *request, err error) {
	if r.begin() {
		r.batch = nil // the request may still be in the queue
		gr.answer(r, wire.Receipt{}, err)
	}
}

func (gr *group) answer(r *request, receipt wire.Receipt, err error) {
	gr.mu.Lock()
	delete(gr.waiting, r.id)
	gr.mu.Unlock()
	r.finish(receipt, err)
}

func (gr *group) run() {
	idle := time.NewTimer(groupIdleTimeout)
	defer idle.Stop()
	for {
		select {
		case first := <-gr.in:
			all := gr.collect(first)
			gr.began = time.Now()
			gr.flush(all)
			idle.Reset(groupIdleTimeout)
		case <-idle.C:
			if gr.endIfIdle() {
				return
			}
			idle.Reset(groupIdleTimeout)
		case <-gr.g.ctx.Done():
			gr.drain()
			return
		}
	}
}

// drain fails the waiting requests when the node stops.
func (gr *group) drain() {
	for {
		select {
		case r := <-gr.in:
			gr.refuse(r, errStopping)
		default:
			return
		}
	}
}

// collect gathers queued appends for one group commit, until the flush interval ends or they have groupBytes.
func (gr *group) collect(first *request) []*request {
	all := []*request{first}
	bytes := first.bytes
	timer := time.NewTimer(groupDelay(gr.interval(), time.Since(gr.began)))
	defer timer.Stop()
	for bytes < groupBytes {
		select {
		case r := <-gr.in:
			all = append(all, r)
			bytes += r.bytes
		case <-timer.C:
			return all
		case <-gr.g.ctx.Done():
			return all
		}
	}

	return all
}

// groupDelay returns how long a group commit waits for more appends: until one flush interval after the last write began, which
// limits the number of versions, but at least minGroupDelay, so that clients that got their receipts together share the next
// commit, too.
func groupDelay(interval, sinceLast time.Duration) time.Duration {
	return max(min(minGroupDelay, interval), interval-sinceLast)
}

const minGroupDelay = 2 * time.Millisecond

// DefaultFlushInterval is the default time for which an append waits to share a commit with other appends.
const DefaultFlushInterval = 20 * time.Millisecond

func (gr *group) interval() time.Duration {
	asked := DefaultFlushInterval
	if t, err := gr.g.Catalog.View().TableByID(gr.table); err == nil && t.Options.FlushInterval > 0 {
		asked = t.Options.FlushInterval
	}
	return backlogInterval(asked, gr.g.backlog(gr.table))
}

// flush commits the collected appends and replies to each. They become one table version, unless they have too many partitions
// for that.
func (gr *group) flush(all []*request) {
	all = slices.DeleteFunc(all, func(r *request) bool { return !r.begin() })
	for len(all) > 0 {
		all = gr.flushFirst(all)
	}
}

// flushFirst writes and commits as many appends as fit into one group commit, and returns the remaining appends.
func (gr *group) flushFirst(all []*request) (rest []*request) {
	defer gr.g.lockKeys(gr.table)()
	view, err := gr.g.Catalog.Read(gr.g.ctx)
	if err != nil {
		gr.answerAll(all, wire.Receipt{}, err)
		return nil
	}

	t, err := view.TableByID(gr.table)
	if err != nil {
		gr.answerAll(all, wire.Receipt{}, fault.Errorf(fault.TableNotFound, "table %q was dropped", gr.name))
		return nil
	}

	if err := gr.g.checkBacklog(t.ID, t.Name); err != nil {
		gr.answerAll(all, wire.Receipt{}, err)
		return nil
	}

	fit, rest := gr.prepare(view, t, all)
	if len(fit) == 0 {
		return rest
	}
	next, err := gr.plan(t, fit)
	if err != nil {
		gr.answerAll(requestsOf(fit), wire.Receipt{}, err)
		return rest
	}
	if len(next.requests) == 0 {
		return rest
	}

	segments, err := gr.write(t, next.requests, next.parts)
	if err != nil {
		gr.answerAll(next.requests, wire.Receipt{}, err)
		return rest
	}

	return append(gr.commit(t, next, segments), rest...)
}

func (gr *group) answerAll(all []*request, receipt wire.Receipt, err error) {
	for _, r := range all {
		gr.answer(r, receipt, err)
	}
}

// buffered holds one partition's rows for a group commit.
type buffered struct {
	values  []schema.PartitionValue
	batches []arrow.RecordBatch
}

// prepare converts a group commit's appends to the table's schema, and replies at once to duplicate, empty and invalid appends.
// rest is deferred to a later commit, because this commit has too many partitions.
func (gr *group) prepare(view *catalog.State, t *catalog.Snapshot, all []*request) (fit []fitting, rest []*request) {
	partitions := map[string]bool{}
	for i, r := range all {
		if v, ok := view.TableStore.CommittedBatch(t.ID, r.id); ok {
			gr.answer(r, wire.Receipt{Version: int64(v), Duplicate: true}, nil)
			continue
		}
		if view.IsFenced(r.id.Producer) {
			gr.answer(r, wire.Receipt{}, catalog.ErrFenced)
			continue
		}
		cut, err := gr.cut(t, r)
		if err != nil || r.batch.NumRows() == 0 {
			gr.answer(r, wire.Receipt{Version: int64(t.Version)}, err)
			continue
		}
		if len(fit) > 0 && minCommandBytes(t.Schema, len(partitions)+len(cut.parts)) > maxGroupCommand {
			return fit, all[i:]
		}
		fit = append(fit, cut)
		for _, p := range cut.parts {
			partitions[p.key] = true
		}
	}
	return fit, nil
}

func requestsOf(all []fitting) []*request {
	requests := make([]*request, len(all))
	for i, r := range all {
		requests[i] = r.request
	}
	return requests
}

// plannedCommit is a group commit whose segments are not written yet.
type plannedCommit struct {
	requests []*request
	parts    map[string]*buffered
	prepare  prepareCommit
	receipts func(i int) wire.Receipt // by request, after the commit
	isKeyed  bool
}

// plan rejects the appends with duplicate primary keys, and returns the group commit for the remaining appends.
func (gr *group) plan(t *catalog.Snapshot, all []fitting) (*plannedCommit, error) {
	cmd := catalog.CommitSegments{Table: t.ID, SchemaID: t.Schema.ID, Operation: "append"}
	columns := keys.Of(t)
	if columns == nil {
		parts := map[string]*buffered{}
		for _, r := range all {
			buffer(t, parts, r.parts)
		}
		requests := requestsOf(all)
		cmd.Producers = producersOf(requests)
		prepare := func(context.Context) (catalog.CommitSegments, catalog.Version, error) { return cmd, 0, nil }
		return &plannedCommit{requests, parts, prepare, func(i int) wire.Receipt { return wire.Receipt{Rows: requests[i].batch.NumRows()} }, false}, nil
	}

	k := newGroupKeys(gr.g, t, columns, all)
	o, err := k.resolve(gr.g.ctx, t)
	if err != nil {
		return nil, err
	}

	out := &plannedCommit{parts: map[string]*buffered{}, isKeyed: true}
	var at []int
	for i, r := range all {
		if o.errs[i] != nil {
			continue
		}
		parts, err := k.lasting(o, i)
		if err != nil {
			return nil, err
		}
		buffer(t, out.parts, parts)
		out.requests = append(out.requests, r.request)
		at = append(at, i)
	}
	for i, r := range all {
		if o.errs[i] != nil {
			gr.answer(r.request, wire.Receipt{}, o.errs[i])
		}
	}
	cmd.Producers = producersOf(out.requests)
	cmd.Operation = k.operation(o)
	out.prepare = k.prepare(o, cmd)
	out.receipts = func(i int) wire.Receipt { return o.receipts[at[i]] }
	return out, nil
}

// buffer appends rows to the buffers of their partitions.
func buffer(t *catalog.Snapshot, to map[string]*buffered, parts []part) {
	as := t.Schema.Arrow()
	for _, p := range parts {
		b := to[p.key]
		if b == nil {
			b = &buffered{values: p.values}
			to[p.key] = b
		}
		b.batches = append(b.batches, array.NewRecordBatch(as, p.cols, int64(p.rows)))
	}
}

func producersOf(all []*request) []wire.BatchID {
	ids := make([]wire.BatchID, 0, len(all))
	for _, r := range all {
		if r.id.Producer != "" {
			ids = append(ids, r.id)
		}
	}
	return ids
}

// cut converts the rows of a request to the schema of the table, and splits them by partition. After a
// panic only this request fails.
func (gr *group) cut(t *catalog.Snapshot, r *request) (out fitting, err error) {
	defer func() {
		if p := recover(); p != nil {
			gr.g.Logger.Error("panic while processing a batch", "table", t.Name, "panic", p, "stack", string(debug.Stack()))
			err = fault.Errorf(fault.Internal, "internal error while reading this batch: %v", p)
		}
	}()

	out.request = r
	if _, err := appendBytes(t, r.batch); err != nil { // the table may have new columns
		return out, err
	}
	if err := checkMode(t, r.mode); err != nil {
		return out, err
	}
	if r.mode == wire.ModeDelete {
		out.keys, err = conformOnly(t, t.Options.PrimaryKey, r.batch)
		return out, err
	}

	cols, err := admit(t, r.batch, gr.g.Catalog.Now().UTC())
	if err != nil {
		return out, err
	}
	if columns := keys.Of(t); columns != nil {
		out.keys = columns.From(cols)
	}

	out.parts, err = split(t.Schema, t.PartitionBy, cols, int(r.batch.NumRows()))
	if err != nil {
		return out, err
	}

	if minCommandBytes(t.Schema, len(out.parts)) > catalog.MaxCommandBytes {
		return out, errManyPartitions
	}

	for i := range out.parts {
		if err := out.parts[i].take(); err != nil {
			return out, err
		}
	}
	return out, nil
}

// write writes a segment for each partition, unless all clients have disconnected.
func (gr *group) write(t *catalog.Snapshot, fresh []*request, parts map[string]*buffered) ([]newSegment, error) {
	var writers errgroup.Group
	writers.SetLimit(8)
	var mu sync.Mutex
	var segments []newSegment
	for _, b := range parts {
		writers.Go(func() error {
			if !isWanted(fresh) {
				return errGone
			}
			s, err := gr.g.writeSegmentWithRetry(gr.g.ctx, t, b.values, b.batches)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			segments = append(segments, *s)
			return nil
		})
	}

	if err := writers.Wait(); err != nil {
		gr.g.discard(segments, gr.g.Catalog.View().Index())
		return nil, err
	}

	return segments, nil
}

// callersOf returns the distinct clients behind a group commit's appends, for the audit log.
func callersOf(all []*request) (by []audit.Caller) {
	for _, r := range all {
		for _, c := range r.by {
			if !slices.Contains(by, c) {
				by = append(by, c)
			}
		}
	}
	return by
}

// commit commits a group commit's segments and replies to its appends. It returns the appends to retry after a write conflict
// with another node, or with a new constraint.
func (gr *group) commit(t *catalog.Snapshot, next *plannedCommit, segments []newSegment) (again []*request) {
	fresh := next.requests
	by := callersOf(fresh)
	if failpoint.On(failpoint.AckEarly) {
		gr.answerAll(fresh, wire.Receipt{}, nil)
		fresh = nil
	}

	res, err := gr.g.commit(gr.g.ctx, next.prepare, segments, by)
	if err == nil && res.Err != nil {
		err = res.Err
	}
	byOne := res.Err == catalog.ErrFenced || len(res.Duplicates) > 0 // the next attempt leaves that append out
	if fault.IsCode(err, fault.Conflict) && (byOne || next.isKeyed || gr.g.wasAltered(t)) && mayTryAgain(fresh, err) {
		return fresh
	}

	if err != nil && errors.Is(err, context.Canceled) {
		err = errStopping
	}

	for i, r := range fresh {
		if err != nil {
			gr.answer(r, wire.Receipt{}, err)
			continue
		}
		receipt := next.receipts(i)
		receipt.Version = int64(res.Version)
		receipt.Segments = len(segments)
		gr.answer(r, receipt, nil)
	}
	return nil
}
