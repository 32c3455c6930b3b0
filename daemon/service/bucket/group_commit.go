package bucket

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering"
)

// pending is a change that waits for its commit.
type pending struct {
	pipeline.Ticket
	change
	ctx    context.Context
	result wire.ObjectResult
}

// writer turns the changes of a bucket's group commits into drafts. It applies them in order to the newest state, and
// commits the result with a compare-and-set on the bucket's sequence number. So writes and failed preconditions are
// both linearizable.
type writer struct {
	*Service
	table catalog.TableID
}

// commit is the pipeline.Committer of a bucket.
func (w *writer) commit(all []*pending) (rest []*pending) {
	var taken []*pending
	err := conflict.Statement.Retry(w.ctx, func(context.Context) (err error) {
		all = slices.DeleteFunc(all, w.finishIfAbandoned)
		taken, rest, err = w.attemptOrFail(all)
		return err
	})
	if err == context.Canceled { // between two attempts, so nothing is committed
		err = pipeline.ErrStopping
	}
	if err != nil && len(taken) > 1 && mayBeOneFault(err) {
		half := len(all) / 2
		w.commitAll(all[:half])
		return all[half:]
	}

	pipeline.FinishAll(taken, err)
	return rest
}

// finishIfAbandoned fails a change that was canceled or fenced, and reports whether it did.
func (w *writer) finishIfAbandoned(p *pending) bool {
	err := context.Cause(p.ctx)
	if p.ID.Producer != "" && w.Engine.Catalog.View().IsFenced(p.ID.Producer) {
		err = catalog.ErrFenced
	}
	if err != nil {
		p.Finish(fault.Errorf(fault.Unavailable, "the write was canceled before its commit: %v", err))
	}
	return err != nil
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
		if p.ID.Producer != "" && p.result.Refusal == "" {
			d.ids = append(d.ids, p.ID)
		}
	}
	if d.err != nil || !d.isChanged {
		return taken, rest, d.err
	}
	return taken, rest, w.propose(d, audit.Distinct(taken, func(p *pending) []audit.Caller { return p.By }))
}

func (w *writer) begin() (*draft, error) {
	if w.ctx.Err() != nil {
		return nil, pipeline.ErrStopping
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

// commitTimeout is how long a group commit tries to learn its outcome.
const commitTimeout = 30 * time.Second

// propose writes the files of a draft, and commits them with the staged content and the move of the bucket's position.
// The staged files stay with their uploads, which may run on other nodes.
func (w *writer) propose(d *draft, by []audit.Caller) (err error) {
	if len(d.hasContent) > 0 && d.purpose == tiering.ForData {
		if err := w.CheckSpace(); err != nil {
			return err
		}
	}
	committer := w.Engine.Committer()
	files := committer.Begin()
	defer files.End()
	commits, err := d.write(files)
	if err != nil {
		return err
	}

	if len(commits) > 0 { // otherwise no row changes, and the requests may be repeated
		commits[0].Producers = d.ids
	}

	all := &catalog.Transaction{Changes: []catalog.Command{{Change: new(d.move())}}}
	for _, c := range slices.Concat(commits, d.staged) {
		all.Changes = append(all.Changes, c.Command())
	}
	ctx, cancel := context.WithTimeout(audit.WithCallers(committer.Detach(w.ctx), by), commitTimeout)
	defer cancel()
	panicked := contain.Call("a commit to a bucket", func() error {
		_, err = files.Propose(ctx, catalog.Command{Change: all})
		return nil
	})
	if panicked != nil {
		return pipeline.InDoubt(panicked)
	}
	return err
}
