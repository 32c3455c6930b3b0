package ingest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// group turns the requests of a table's group commits into changes; see pipeline.Committer.
type group struct {
	g     *Ingester
	table catalog.TableID
}

// Append adds the rows of batch to a table and returns when they are durable and visible.
// The batch must not change before that. If id has a producer, a batch that is already
// committed is not added again.
func (g *Ingester) Append(
	ctx context.Context, table string, batch arrow.RecordBatch, id wire.BatchID,
) (wire.Receipt, error) {
	return g.AppendRetry(ctx, table, batch, id, 0)
}

// AppendRetry is Append for a retried batch. waited is the time since the first attempt, or 0. The error is
// fault.OutcomeUnknown if the catalog may have forgotten the producer since then, because a duplicate cannot be
// detected.
func (g *Ingester) AppendRetry(
	ctx context.Context, table string, batch arrow.RecordBatch, id wire.BatchID, waited time.Duration,
) (wire.Receipt, error) {
	r, _, err := g.change(ctx, wire.Put{Table: table}, batch, wire.Sent{BatchID: id, Waited: waited})
	return r, err
}

// Change is AppendRetry with a mode: wire.ModeUpsert replaces the rows with the same primary keys, and wire.ModeDelete
// deletes them. Even if ctx ends, it returns only after the batch is no longer in use, so that the caller's memory
// accounting stays correct.
func (g *Ingester) Change(
	ctx context.Context, put wire.Put, batch arrow.RecordBatch, sent wire.Sent,
) (wire.Receipt, error) {
	r, inUse, err := g.change(ctx, put, batch, sent)
	if inUse != nil {
		<-inUse
	}
	return r, err
}

// change applies a batch like Change, but may return after a cancellation while the group commit still reads the batch.
// inUse, if not nil, is closed when that use ends.
func (g *Ingester) change(
	ctx context.Context, put wire.Put, batch arrow.RecordBatch, sent wire.Sent,
) (_ wire.Receipt, inUse <-chan struct{}, err error) {
	if replica.TransactionOf(ctx) != nil {
		r, err := g.changeAlone(ctx, put, batch, sent)
		return r, nil, err
	}

	t, err := g.find(ctx, put.Table)
	if err != nil {
		return wire.Receipt{}, nil, err
	}
	r, inUse, err := g.changeTable(ctx, t, put, batch, sent)
	mayBeReplaced := fault.IsCode(err, fault.TableNotFound) || fault.IsCode(err, fault.Conflict)
	if mayBeReplaced && g.missedReplacement(ctx, t, sent.BatchID) {
		return g.change(ctx, put, batch, sent)
	}
	return r, inUse, err
}

// missedReplacement reports whether another table has taken the name of t, or t has got other columns, before a batch
// was committed. The batch then belongs to the new table or columns, as if it had been sent a moment later.
func (g *Ingester) missedReplacement(ctx context.Context, t *catalog.Snapshot, batch wire.BatchID) bool {
	view, err := g.Catalog.Read(ctx)
	if err != nil || ctx.Err() != nil {
		return false
	}
	successor, err := view.Table(t.Name)
	if err != nil || (successor.ID == t.ID && successor.Schema.ID == t.Schema.ID) {
		return false
	}
	_, _, isCommitted := view.TableStore.FindBatch(batch) // by an owner whose answer was lost
	return !isCommitted
}

// changeTable is change for a table that was found, outside a transaction.
func (g *Ingester) changeTable(
	ctx context.Context, t *catalog.Snapshot, put wire.Put, batch arrow.RecordBatch, sent wire.Sent,
) (_ wire.Receipt, inUse <-chan struct{}, _ error) {
	before, err := g.retried(ctx, t, sent)
	if err != nil {
		return wire.Receipt{}, nil, err
	}
	if before != nil {
		return *before, nil, nil
	}

	serials := omittedSerials(t, put.Mode, batch)
	hasManySerials := int64(len(serials))*batch.NumRows() > maxAppendedSerials
	if needsLoad(t, put) || hasManySerials || !g.isUnchecked(ctx, t, put) {
		r, err := g.changeAlone(ctx, put, batch, sent)
		return r, nil, err
	}

	log := wire.RestartLogOf(ctx)
	batch, err = g.Sequences(log.In(ctx)).Fill(memAllocator, batch, serials)
	if err != nil {
		return wire.Receipt{}, nil, err
	}
	return g.route(ctx, t, &request{
		mode:     modeOf(put),
		batch:    batch,
		id:       sent.BatchID,
		by:       audit.CallersOf(ctx),
		restarts: log.Restarts(),
	})
}

// find returns a table from the local catalog state. If it is missing, find reads the newest state, because another
// node may just have created it.
func (g *Ingester) find(ctx context.Context, table string) (*catalog.Snapshot, error) {
	need := access.Changing(0).WithPolicies() // see isUnchecked
	if t, err := access.Resolve(ctx, g.Catalog.View(), table, expr.At{}, need); err == nil {
		return t, nil
	}
	view, err := g.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return access.Resolve(ctx, view, table, expr.At{}, need)
}

// flush is the pipeline.Committer of a table. Its requests become one table version, as far as they can share one.
func (gr *group) flush(all []*request) (rest []*request) {
	slices.SortStableFunc(all, compareKinds)
	hasStatement := slices.ContainsFunc(all, func(r *request) bool { return r.statement != nil })
	unlock := gr.g.Commits.LockTable(gr.g.ctx, gr.table, hasStatement)
	defer unlock()

	view, err := gr.g.Catalog.Read(gr.g.ctx)
	if err != nil {
		pipeline.FinishAll(all, err)
		return nil
	}

	t, err := view.TableByID(gr.table)
	if err != nil {
		pipeline.FinishAll(all, fault.Errorf(fault.TableNotFound, "table %q was dropped", all[0].tableName))
		return nil
	}

	if err := gr.g.Segments.CheckBacklog(t.ID, t.Name); err != nil && !onlyDelete(all...) {
		return refuseNewRows(all, err)
	}

	fit, rest := gr.prepare(view, t, all)
	if len(fit) == 0 {
		return rest
	}
	next, err := gr.plan(t, fit)
	if err != nil {
		pipeline.FinishAll(requestsOf(fit), err)
		return rest
	}
	if len(next.requests) == 0 {
		next.answerEach(0, 0)
		return rest
	}

	err = gr.writeFiles(t, next)
	if errors.Is(err, errGone) { // a request that has lost a write conflict to an abandoned request may succeed now
		return append(gr.g.dropAbandoned(next.all), rest...)
	}
	if fault.IsCode(err, fault.DiskFull) && !onlyDelete(next.all...) {
		return append(refuseNewRows(next.all, err), rest...)
	}
	if err != nil {
		pipeline.FinishAll(next.all, err)
		return rest
	}

	return append(gr.commit(next), rest...)
}

// onlyDelete reports whether none of the requests adds a row.
func onlyDelete(all ...*request) bool {
	return !slices.ContainsFunc(all, func(r *request) bool {
		return r.mode != wire.ModeDelete && r.batch.NumRows() > 0
	})
}

// refuseNewRows fails the requests that add rows, and returns the deletes, which must work on a full lake.
func refuseNewRows(all []*request, err error) (deletes []*request) {
	for _, r := range all {
		if onlyDelete(r) {
			deletes = append(deletes, r)
		} else {
			r.Finish(err)
		}
	}
	return deletes
}

// buffered holds one partition's rows for a group commit.
type buffered struct {
	values  []schema.PartitionValue
	batches []arrow.RecordBatch
}

// prepare converts a group commit's appends to the table's schema, and replies at once to duplicate, empty and invalid
// appends. rest is deferred to a later commit, because it cannot share this one, or this one has too many partitions.
func (gr *group) prepare(view *catalog.State, t *catalog.Snapshot, all []*request) (fit []fitting, rest []*request) {
	partitions := map[string]bool{}
	for i, r := range all {
		if len(fit) > 0 && !fit[0].sharesWith(r) {
			return fit, all[i:]
		}
		if v, ok := view.TableStore.CommittedBatch(t.ID, r.id); ok {
			r.answer(wire.Receipt{Version: int64(v), Duplicate: true}, nil)
			continue
		}
		if view.IsFenced(r.id.Producer) {
			r.Finish(catalog.ErrFenced)
			continue
		}
		if r.mayBeForgotten(view, t.ID) {
			r.Finish(commit.ErrOutcomeUnknown)
			continue
		}
		if err := view.CheckRestarts(r.restarts); err != nil {
			r.Finish(err)
			continue
		}
		if err := view.CheckTableName(r.tableName, t.ID); err != nil {
			r.Finish(err)
			continue
		}
		cut, err := gr.cut(t, r)
		if err != nil || (r.batch.NumRows() == 0 && r.statement == nil) {
			r.answer(wire.Receipt{Version: int64(t.Version)}, err)
			continue
		}
		if len(fit) > 0 && segment.MinCommandBytes(t.Schema, len(partitions)+len(cut.parts)) > maxGroupCommand {
			return fit, all[i:]
		}
		fit = append(fit, cut)
		for _, p := range cut.parts {
			partitions[p.Key] = true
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
	tableName string // when the commit was planned
	all       []*request
	outcome   *outcome   // of all; build updates it
	requests  []*request // that succeed
	parts     map[string]*buffered

	resolver *resolver
	write    *commit.Write
	segments []segment.Durable
	first    *commit.Draft // of the first attempt, without the segments; nil after that attempt
}

// build returns the draft of an attempt. After a write conflict, it repeats the primary key lookup.
func (p *plannedCommit) build(ctx context.Context) (d *commit.Draft, err error) {
	d = p.first
	p.first = nil
	if d == nil {
		d, err = p.draftAgain(ctx)
	}
	if err != nil {
		return nil, err
	}
	d.Add(p.segments...)
	return d, nil
}

func (p *plannedCommit) draftAgain(ctx context.Context) (*commit.Draft, error) {
	k := p.resolver
	if err := k.resolveAgain(ctx, p.outcome); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(p.requests, func(r *request) bool {
		return r.mayBeForgotten(k.g.Catalog.View(), k.table.ID)
	}) {
		return nil, commit.WriteConflict(k.table, commit.RowsChanged)
	}
	return p.draft(ctx)
}

// draft returns the commit of the present outcome without the segments, and writes its deletion file.
func (p *plannedCommit) draft(ctx context.Context) (*commit.Draft, error) {
	k := p.resolver
	d := k.g.Commits.NewDraft(k.table, k.operation(p.outcome))
	d.Name = p.tableName
	d.Producers = producersOf(p.requests)
	d.Affected = affectedBy(p.requests)
	d.Restarts = restartsOf(p.requests)
	d.ReadAt = k.table.Version
	if k.keys != nil {
		d.KeysAt = k.table.Version
	} else if len(k.table.Options.PrimaryKey) > 0 {
		d.KeysAt = catalog.KeysKept
	}
	return d, p.write.DeleteRows(ctx, d, k.table, p.outcome.deleted, nil)
}

// plan returns the group commit of the requests that have neither duplicate primary keys nor write conflicts.
func (gr *group) plan(t *catalog.Snapshot, all []fitting) (_ *plannedCommit, err error) {
	defer contain.Recover("an append", &err)
	contain.Point("an append")
	k := newResolver(gr.g, t, all)
	o, err := k.resolve(gr.g.ctx, t)
	if err != nil {
		return nil, err
	}

	out := &plannedCommit{
		tableName: t.Name,
		all:       requestsOf(all),
		outcome:   o,
		parts:     map[string]*buffered{},
		resolver:  k,
		write:     gr.g.Commits.Begin(),
	}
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
	}
	return out, nil
}

// buffer appends rows to the buffers of their partitions.
func buffer(t *catalog.Snapshot, to map[string]*buffered, parts []segment.Part) {
	as := t.Schema.Arrow()
	for _, p := range parts {
		b := to[p.Key]
		if b == nil {
			b = &buffered{values: p.Values}
			to[p.Key] = b
		}
		b.batches = append(b.batches, array.NewRecordBatch(as, p.Cols, int64(p.Rows)))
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
	defer contain.Recover("an append", &err)

	out.request = r
	if r.statement != nil {
		if err := commit.CheckSameSchema(r.statement.SchemaID, t); err != nil {
			return out, err
		}
	}
	if _, err := conform.AppendBytes(t, r.batch); err != nil { // the table may have new columns
		return out, err
	}
	if err := conform.CheckMode(t, r.mode); err != nil {
		return out, err
	}
	if r.mode == wire.ModeDelete {
		out.keys, err = conform.Only(t, t.Options.PrimaryKey, r.batch)
		return out, err
	}

	cols, err := r.admit(t, gr.g.Catalog.Now().UTC())
	if err == nil && r.mode == wire.ModeUpsert && t.Options.SequenceBy != "" {
		err = conform.RequireSequence(t, t.Options.SequenceBy, cols)
	}
	if err != nil {
		return out, err
	}
	if columns := keys.Of(t); columns != nil {
		out.keys = columns.From(cols)
	}
	if name := t.Options.SequenceBy; name != "" {
		out.sequence = keys.Sequences(cols[t.Schema.Index(name)])
	}
	if r.batch.NumRows() == 0 {
		return out, nil
	}

	out.parts, err = segment.Split(t.Schema, t.PartitionBy, cols, int(r.batch.NumRows()))
	if err != nil {
		return out, err
	}

	if segment.MinCommandBytes(t.Schema, len(out.parts)) > catalog.MaxCommandBytes {
		return out, segment.ErrManyPartitions
	}

	for i := range out.parts {
		if err := out.parts[i].Take(); err != nil {
			return out, err
		}
	}
	return out, nil
}

// writeFiles writes a group commit's segments and its deletion file concurrently, so that their disk flushes overlap.
func (gr *group) writeFiles(t *catalog.Snapshot, next *plannedCommit) (err error) {
	var writing contain.WaitGroup
	write := func() { err = gr.writeSegments(t, next) }
	if len(next.outcome.deleted) > 0 {
		writing.Go(write)
	} else {
		write()
	}
	first, failed := next.draft(gr.g.ctx)
	writing.Wait()
	if err := cmp.Or(err, failed); err != nil {
		next.write.End()
		return err
	}
	next.first = first
	return nil
}

// writeSegments writes a segment for each partition, unless all clients have disconnected.
func (gr *group) writeSegments(t *catalog.Snapshot, next *plannedCommit) error {
	var mu sync.Mutex
	write := func(b *buffered) error {
		s, err := gr.writePartition(t, next.requests, b)
		if err != nil {
			return err
		}
		next.write.Adopt(s.Stripe)
		mu.Lock()
		defer mu.Unlock()
		next.segments = append(next.segments, *s)
		return nil
	}

	writers := contain.NewGroup()
	writers.SetLimit(8)
	for _, b := range next.parts {
		if len(next.parts) == 1 { // a new goroutine would have to grow its stack
			return write(b)
		}
		writers.Go(func() error { return write(b) })
	}
	return writers.Wait()
}

func (gr *group) writePartition(t *catalog.Snapshot, fresh []*request, b *buffered) (*segment.Durable, error) {
	if !isWanted(fresh) {
		return nil, errGone
	}
	from := t.Origin(b.values, nil)
	if fresh[0].statement != nil {
		from.Change = catalog.ChangeUpdate
	}
	return gr.g.Segments.Write(gr.g.ctx, t, from, b.batches, segment.PurposeOf(onlyDelete(fresh...)))
}

// commit commits a group commit's segments and replies to its requests. It returns the requests to retry after a
// rejection.
func (gr *group) commit(next *plannedCommit) (again []*request) {
	by := audit.Distinct(next.requests, func(r *request) []audit.Caller { return r.by })
	if failpoint.On(failpoint.AckEarly) {
		next.answerEach(0, 0)
		next.all = nil
	}

	res, err := next.write.Commit(audit.WithCallers(gr.g.ctx, by), gr.table, next.build)
	next.write.End() // before the answers, so that a failed request leaves no file
	rejected := res.Err != nil && err == error(res.Err)

	switch {
	case err == nil:
		next.answerEach(res.Version, len(next.segments))
	case mayTryAgain(next.all, err):
		return next.all
	case rejected && len(next.all) > 1 && (res.Err.Code == fault.Archived || res.Err.Code == fault.Held):
		// only some may be at fault
		for _, r := range next.all {
			r.alone = true
		}
		return next.all
	case errors.Is(err, context.Canceled):
		pipeline.FinishAll(next.all, pipeline.ErrStopping)
	default:
		pipeline.FinishAll(next.all, err)
	}
	return nil
}

// answerEach replies to the requests of a finished group commit. The failed ones have waited for it, because it may be
// their cause.
func (p *plannedCommit) answerEach(version catalog.Version, segments int) {
	for i, r := range p.all {
		if err := p.outcome.errs[i]; err != nil {
			r.Finish(err)
			continue
		}
		receipt := p.outcome.receipts[i]
		receipt.Version = int64(version)
		receipt.Segments = segments
		r.answer(receipt, nil)
	}
}

// maxGroupCommand limits segment.MinCommandBytes for a commit that several appends share. A larger append is
// committed alone, so that no other append fails with it.
const maxGroupCommand = catalog.MaxCommandBytes / 8
