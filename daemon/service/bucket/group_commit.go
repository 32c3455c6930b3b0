package bucket

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
)

// Limits of a group commit.
const (
	groupBytes   = 8 << 20
	groupChanges = 2 * wire.MaxObjectChanges
	maxConflicts = 30 // with merges and other nodes
	idleTimeout  = time.Second
)

// pending is a change that waits for its commit.
type pending struct {
	change
	ctx    context.Context
	result wire.ObjectResult
	err    error
	done   *sync.WaitGroup
}

func (p *pending) finish(err error) {
	p.err = err
	p.done.Done()
}

// writer is the group commit of one bucket on this node. It applies the waiting changes in order to the newest state,
// and commits the result with a compare-and-set on the bucket's sequence number. So writes and failed preconditions are
// both linearizable.
type writer struct {
	*Service
	table   catalog.TableID
	queue   []*pending // guarded by Service.mu
	arrived chan struct{}
	regroup ingest.Regrouping
	due     time.Time // of the next commit
}

var errStopping = fault.Errorf(fault.Unavailable, "the node is stopping")

// commitHere queues a request, and waits for all its changes, even after ctx has ended, because they still use its
// memory.
func (s *Service) commitHere(ctx context.Context, r *request) ([]wire.ObjectResult, error) {
	var done sync.WaitGroup
	all := make([]*pending, len(r.Changes))
	for i := range all {
		all[i] = &pending{change: change{&r.Changes[i], r}, ctx: ctx, done: &done}
	}
	done.Add(len(all))
	if !s.enqueue(r.Table, all) {
		return nil, errStopping
	}
	done.Wait()

	results := make([]wire.ObjectResult, len(all))
	for i, p := range all {
		if p.err != nil && len(all) > 1 && fault.IsCode(p.err, fault.Unavailable) {
			// a client must not repeat the other changes
			return nil, fault.Errorf(fault.OutcomeUnknown, "some of the changes may be committed: %v", p.err)
		}
		if p.err != nil {
			return nil, p.err
		}
		results[i] = p.result
	}
	return results, nil
}

func (s *Service) enqueue(table catalog.TableID, changes []*pending) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	w := s.writers[table]
	if w == nil {
		w = &writer{Service: s, table: table, arrived: make(chan struct{}, 1)}
		s.writers[table] = w
		s.wg.Go(w.run)
	}
	w.queue = append(w.queue, changes...)
	select {
	case w.arrived <- struct{}{}:
	default:
	}
	return true
}

func (w *writer) queued() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queue)
}

func (w *writer) run() {
	for w.await() {
		all := w.take()
		began := time.Now()
		w.regroup.Expected = 0
		for rest := all; len(rest) > 0; {
			rest = w.commit(rest)
		}
		if w.regroup.Expected > 1 {
			w.regroup.Begin(began, time.Now())
		}
	}
}

// await waits until a group commit is due. It returns false, and ends the writer, if no change arrives.
func (w *writer) await() bool {
	for {
		n := w.queued()
		delay := idleTimeout
		if n > 0 {
			delay = max(time.Until(w.due), w.regroup.Delay(time.Now(), n))
		}
		if delay <= 0 {
			return true
		}
		select {
		case <-w.arrived:
			continue
		case <-time.After(delay):
		case <-w.ctx.Done():
		}
		return !w.endIfIdle()
	}
}

func (w *writer) endIfIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		delete(w.writers, w.table)
	}
	return len(w.queue) == 0
}

// take removes the changes for the next group commit from the queue.
func (w *writer) take() []*pending {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for bytes := 0; n < min(len(w.queue), groupChanges) && bytes < groupBytes; n++ {
		bytes += len(w.queue[n].content)
	}
	all := slices.Clone(w.queue[:n])
	w.queue = slices.Delete(w.queue, 0, n)
	return all
}

// commit commits and answers changes. It returns the changes that need a later commit.
func (w *writer) commit(all []*pending) (rest []*pending) {
	all = slices.DeleteFunc(all, func(p *pending) bool {
		err := context.Cause(p.ctx)
		if err != nil {
			p.finish(fault.Errorf(fault.Unavailable, "the write was canceled before its commit: %v", err))
		}
		return err != nil
	})

	taken, rest, err := w.attemptOrFail(all)
	for conflicts := 1; fault.IsCode(err, fault.Conflict) && conflicts < maxConflicts; conflicts++ {
		// after Close, the attempt fails
		_ = retry.Sleep(w.ctx, rand.N(time.Duration(conflicts*conflicts)*time.Millisecond))
		taken, rest, err = w.attemptOrFail(all)
	}
	if err != nil && len(taken) > 1 && mayBeOneFault(err) {
		half := len(all) / 2
		w.commitAll(all[:half])
		return all[half:]
	}

	w.regroup.Expected = max(w.regroup.Expected, len(taken)+w.queued())
	for _, p := range taken {
		p.finish(err)
	}
	return rest
}

func (w *writer) commitAll(all []*pending) {
	for len(all) > 0 {
		all = w.commit(slices.Clone(all))
	}
}

// mayBeOneFault reports whether a group commit was definitely rejected, possibly because of a single change: for
// example a PUT on a full disk, or a DELETE under a legal hold.
func mayBeOneFault(err error) bool {
	return !slices.Contains(
		[]fault.Code{fault.OutcomeUnknown, fault.Unavailable, fault.TableNotFound, fault.Canceled},
		fault.FromError(err).Code,
	)
}

// attemptOrFail calls attempt. A panic fails all changes, so that commit searches for the change that causes it.
func (w *writer) attemptOrFail(all []*pending) (taken, rest []*pending, err error) {
	taken = all
	err = contain.Call("a write to a bucket", func() (err error) {
		taken, rest, err = w.attempt(all)
		return err
	})
	return taken, rest, err
}

// attempt plans one commit, and proposes it. It sets the results of the changes that it has taken.
func (w *writer) attempt(all []*pending) (taken, rest []*pending, _ error) {
	d, err := w.begin()
	if err != nil {
		return all, nil, err
	}
	d.purpose = tiering.ForCleanup
	isDeferred := map[string]bool{} // the changes of a key keep their order
	mustWait := func(key string) bool { return d.hasContent[key] || isDeferred[key] }
	for _, p := range all {
		if keys := p.keys(); slices.ContainsFunc(keys, mustWait) {
			for _, key := range keys {
				isDeferred[key] = true
			}
			rest = append(rest, p)
			continue
		}
		d.request = p.ctx
		d.purpose = min(d.purpose, d.purposeOf(p.ObjectChange))
		p.result = d.result(d.apply(p.change))
		taken = append(taken, p)
	}
	if d.err != nil || !d.isChanged {
		return taken, rest, d.err
	}
	return taken, rest, w.propose(d, audit.Distinct(taken, func(p *pending) []audit.Caller { return p.By }))
}

func (w *writer) begin() (*draft, error) {
	if w.ctx.Err() != nil {
		return nil, errStopping
	}
	view, err := w.Engine.Catalog.Read(w.ctx)
	if err != nil {
		return nil, err
	}
	t, err := view.TableByID(w.table)
	if err != nil {
		return nil, fault.Errorf(fault.TableNotFound, "the bucket was dropped")
	}
	b, err := bucketOf(view, t)
	if err != nil {
		return nil, err
	}
	return w.newDraft(w.ctx, b), nil
}

func (w *writer) propose(d *draft, by []audit.Caller) (err error) {
	if len(d.hasContent) > 0 && d.purpose == tiering.ForData {
		if err := w.CheckSpace(); err != nil {
			return err
		}
	}
	g := w.Engine.Ingester()
	commits, err := d.write()
	if err == nil {
		err = w.commitDrafts(slices.Concat(commits, d.staged), d, by)
	}
	if err != nil && !fault.IsCode(err, fault.OutcomeUnknown) {
		for _, c := range commits {
			g.Discard(c.Stripes)
		}
	}
	return err
}

func (w *writer) commitDrafts(commits []*catalog.CommitSegments, d *draft, by []audit.Caller) (err error) {
	panicked := contain.Call("a commit to a bucket", func() error {
		w.due, err = w.Engine.Ingester().CommitDrafts(commits, d.move(), by)
		return nil
	})
	if panicked != nil {
		return ingest.InDoubt(panicked)
	}
	return err
}
