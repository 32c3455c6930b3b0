package group

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/foreignkey"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// group turns the requests of a table's group commits into changes; see pipeline.Committer.
type group struct {
	g     *Queue
	table catalog.TableID
}

// flush is the pipeline.Committer of a table. Its requests become one table version, as far as they can share one.
func (gr *group) flush(all []*Request) (rest []*Request) {
	slices.SortStableFunc(all, compareKinds)
	hasStatement := slices.ContainsFunc(all, func(r *Request) bool { return r.Statement != nil })
	unlock := gr.g.committer.LockTable(gr.g.ctx, gr.table, hasStatement)
	defer unlock()

	view, err := gr.g.catalog.Read(gr.g.ctx)
	if err != nil {
		pipeline.FinishAll(all, err)
		return nil
	}

	t, err := view.TableByID(gr.table)
	if err != nil {
		pipeline.FinishAll(all, fault.Errorf(fault.TableNotFound, "table %q was dropped", all[0].tableName))
		return nil
	}

	if err := gr.g.committer.Segments.CheckBacklog(t.ID, t.Name); err != nil && !onlyDelete(all...) {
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
func onlyDelete(all ...*Request) bool {
	return !slices.ContainsFunc(all, func(r *Request) bool {
		return r.Mode != wire.ModeDelete && r.Batch.NumRows() > 0
	})
}

// refuseNewRows fails the requests that add rows, and returns the deletes, which must work on a full lake.
func refuseNewRows(all []*Request, err error) (deletes []*Request) {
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
func (gr *group) prepare(view *catalog.State, t *catalog.Snapshot, all []*Request) (fit []fitting, rest []*Request) {
	partitions := map[string]bool{}
	for i, r := range all {
		if len(fit) > 0 && !fit[0].sharesWith(r) {
			return fit, all[i:]
		}
		if v, ok := view.TableStore.CommittedBatch(t.ID, r.ID); ok {
			r.answer(wire.Receipt{Version: int64(v), Duplicate: true}, gr.g.catalog.ConfirmDuplicate(gr.g.ctx))
			continue
		}
		if view.IsFenced(r.ID.Producer) {
			r.Finish(catalog.ErrFenced)
			continue
		}
		if r.mayBeForgotten(view, t.ID) {
			r.Finish(commit.ErrOutcomeUnknown)
			continue
		}
		if err := view.SequenceStore.CheckRestarts(r.Restarts); err != nil {
			r.Finish(err)
			continue
		}
		if err := view.CheckTableName(r.tableName, t.ID); err != nil {
			r.Finish(err)
			continue
		}
		cut, err := gr.cut(r.writesTo(t), r)
		if err != nil || (r.Batch.NumRows() == 0 && r.Statement == nil) {
			r.answer(wire.Receipt{Version: int64(t.Version)}, err)
			continue
		}
		if len(fit) > 0 && segment.MinEntryBytes(t.Schema, len(partitions)+len(cut.parts)) > maxGroupEntryBytes {
			return fit, all[i:]
		}
		fit = append(fit, cut)
		for _, p := range cut.parts {
			partitions[p.Key] = true
		}
	}
	return fit, nil
}

func requestsOf(all []fitting) []*Request {
	requests := make([]*Request, len(all))
	for i, r := range all {
		requests[i] = r.Request
	}
	return requests
}

// plannedCommit is a group commit whose segments are not written yet.
type plannedCommit struct {
	tableName string // when the commit was planned
	all       []*Request
	outcome   *outcome   // of all; build updates it
	requests  []*Request // that succeed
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
	if slices.ContainsFunc(p.requests, func(r *Request) bool {
		return r.mayBeForgotten(k.g.catalog.View(), k.table.ID)
	}) {
		return nil, commit.WriteConflict(k.table, commit.RowsChanged)
	}
	return p.draft(ctx)
}

// draft returns the commit of the present outcome without the segments, and writes its deletion file.
func (p *plannedCommit) draft(ctx context.Context) (*commit.Draft, error) {
	k := p.resolver
	d := k.g.committer.NewDraft(k.table, k.operation(p.outcome))
	d.Name = p.tableName
	d.Producers = producersOf(p.requests)
	d.Affected = affectedBy(p.requests)
	d.Restarts = restartsOf(p.requests)
	d.ReadAt = k.table.Version
	describeReads(d, p.requests)
	if k.keys != nil || k.unique != nil {
		d.KeysAt = k.table.Version
	} else if k.table.Options.HasKeys() {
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
		write:     gr.g.committer.Begin(),
	}
	for i, r := range all {
		if o.errs[i] != nil {
			continue
		}
		parts, err := k.lasting(o, i)
		if err != nil {
			return nil, err
		}
		buffer(r.writesTo(t), out.parts, parts)
		out.requests = append(out.requests, r.Request)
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

func producersOf(all []*Request) []wire.BatchID {
	ids := make([]wire.BatchID, 0, len(all))
	for _, r := range all {
		if r.ID.Producer != "" {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// cut converts the rows of a request to the schema of the table, and splits them by partition. After a
// panic only this request fails.
func (gr *group) cut(t *catalog.Snapshot, r *Request) (out fitting, err error) {
	defer contain.Recover("an append", &err)

	out.Request = r
	if r.Statement != nil {
		if err := commit.CheckSameSchema(r.Statement.SchemaID, t); err != nil {
			return out, err
		}
	}
	if _, err := conform.AppendBytes(t, r.Batch); err != nil { // the table may have new columns
		return out, err
	}
	if err := conform.CheckMode(t, r.Mode); err != nil {
		return out, err
	}
	if r.Mode == wire.ModeDelete {
		out.keys, err = conform.Only(t, t.Options.PrimaryKey, r.Batch)
		return out, err
	}

	if r.Mode == wire.ModeUpsert && conform.Kept(gr.g.catalog.View(), t, t.Options.SequenceBy, r.Batch) != nil {
		return out, commit.WriteConflict(t, "it has new columns") // the batch starts again, as a load that keeps them
	}

	cols, err := r.admit(t, gr.g.catalog.Now().UTC())
	if err == nil && r.Mode == wire.ModeUpsert && t.Options.SequenceBy != "" {
		err = conform.RequireSequence(t, t.Options.SequenceBy, cols)
	}
	if err != nil {
		return out, err
	}
	if columns := keys.Of(t); columns != nil {
		out.keys = columns.From(cols)
	}
	if t.Options.UniqueKeys() != nil {
		out.columns = cols
	}
	if name := t.Options.SequenceBy; name != "" {
		out.sequence = keys.Sequences(cols[t.Schema.Index(name)])
	}
	if r.Batch.NumRows() == 0 {
		return out, nil
	}

	out.parts, err = segment.Split(t.Schema, t.PartitionBy, cols, int(r.Batch.NumRows()))
	if err != nil {
		return out, err
	}

	if len(out.parts) > 1 && segment.MinEntryBytes(t.Schema, len(out.parts)) > maxGroupEntryBytes {
		return out, errManySegments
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

func (gr *group) writePartition(t *catalog.Snapshot, fresh []*Request, b *buffered) (*segment.Durable, error) {
	if !isWanted(fresh) {
		return nil, errGone
	}
	from := t.Origin(b.values, nil)
	if fresh[0].Statement != nil {
		from.Change = mvcc.ChangeUpdate
	}
	t = fresh[0].writesTo(t)
	return gr.g.committer.Segments.Write(gr.g.ctx, t, from, b.batches, segment.PurposeOf(onlyDelete(fresh...)))
}

// commit commits a group commit's segments and replies to its requests. It returns the requests to retry after a
// rejection.
func (gr *group) commit(next *plannedCommit) (again []*Request) {
	by := audit.Distinct(next.requests, func(r *Request) []audit.Caller { return r.By })
	if failpoint.On(failpoint.AckEarly) {
		next.answerEach(0, 0)
		next.all = nil
	}

	res, err := next.write.Commit(audit.WithCallers(gr.g.ctx, by), gr.table, next.build)
	next.write.End() // before the answers, so that a failed request leaves no file
	rejected := res.Err != nil && err == error(res.Err)
	isOfRows := rejected && slices.Contains([]fault.Code{fault.Archived, fault.Held, fault.QuotaExceeded}, res.Err.Code)

	switch {
	case err == nil:
		next.answerEach(res.Version, len(next.segments))
	case mayTryAgain(next.all, err):
		return next.all
	case len(next.all) > 1 && (isOfRows || foreignkey.IsViolation(err)):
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

// maxGroupEntryBytes limits segment.MinEntryBytes for a group commit, because it splits all its rows at once.
const maxGroupEntryBytes = 4 << 20

// errManySegments rejects a request that exceeds maxGroupEntryBytes alone. Its sender writes it as a load.
var errManySegments = fault.Errorf(fault.LimitExceeded, "the rows have too many partitions for a group commit").
	WithState("54T01").
	WithHint("write them as a load")

// NeedsLoad reports whether a request has failed because it is too large for a group commit, on this node or on its
// table's owner.
func NeedsLoad(err error) bool {
	return fault.IsCode(err, fault.LimitExceeded) && fault.FromError(err).State == errManySegments.State
}

// restartsOf combines the restarts of the requests of a group commit. They agree, because one state has accepted them.
func restartsOf(all []*Request) wire.Restarts {
	var log transport.RestartLog
	for _, r := range all {
		log.Add(r.Restarts)
	}
	return log.Restarts()
}
