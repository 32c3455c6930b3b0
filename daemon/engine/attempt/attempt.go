// Package attempt keeps a user's job from ending one node after another. A process cannot recover from some faults,
// such as running out of memory. So the catalog records each attempt before it starts:
//
//	node a   BeginAttempt, and the process ends
//	node b   BeginAttempt, and the process ends
//	node a   BeginAttempt, and the process ends
//	node c   BeginAttempt finds three attempts without an EndAttempt, and suspends the job
//
// See docs/internals/cluster.md#containing-faults.
package attempt

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/longlock"
)

// ErrSuspended is the error of a job that gets no further attempt.
var ErrSuspended = fault.Storable(fault.Errorf(fault.LimitExceeded,
	"the job is suspended, because %d attempts in a row ended with their node and made no progress",
	attempts.MaxUnfinishedAttempts))

var errStopping = fault.Errorf(fault.Unavailable, "the node is stopping")

const (
	// busyInterval is the time after a successful step in which the next step continues the same attempt. That attempt
	// has made progress, so it needs no record, and a busy job adds nothing to the log.
	busyInterval = 10 * time.Second

	// endTimeout limits the wait for an EndAttempt. The next attempt of this process makes up for a lost one.
	endTimeout = 3 * time.Second

	// turnTime and maxTurnWait keep long jobs from blocking the jobs of other users. See awaitTurn.
	turnTime    = 10 * time.Second
	maxTurnWait = time.Minute
)

// Tracker runs the steps of users' jobs on one node. It is safe for concurrent use.
type Tracker struct {
	Catalog    *replica.Catalog
	Epoch      func() catalog.Epoch // of this process
	IsSafeMode bool                 // no user's job may run

	isClosed atomic.Bool
	busy     sync.Map // a *time.Timer for each attempts.JobID that has just succeeded

	turn longlock.Mutex // see awaitTurn
}

// MayRun reports whether a job is neither suspended nor excluded by safe mode.
func (t *Tracker) MayRun(job attempts.JobID) bool {
	return !t.IsSafeMode && !t.Catalog.View().JobAttempts.Of(job).IsSuspended
}

// Run calls step, and returns its error or its panic. If it does not call step, it returns ErrSuspended or an error of
// the catalog. For progress, see catalog.BeginAttempt. Calls for the same job must not overlap.
func (t *Tracker) Run(ctx context.Context, job attempts.JobID, progress int64, step func() error) error {
	unfinished := len(t.Catalog.View().JobAttempts.Of(job).Epochs)
	if t.takeBusy(job) && unfinished == 0 {
		return t.runStep(job, step)
	}

	if unfinished == attempts.MaxUnfinishedAttempts-1 {
		endTurn, err := t.awaitTurn(ctx)
		if err != nil {
			return err
		}
		defer endTurn()
	}
	if err := t.begin(ctx, job, progress); err != nil {
		return err
	}

	err := t.runStep(job, step)
	if !t.isClosed.Load() {
		t.end(ctx, job, err == nil && ctx.Err() == nil)
	}
	return err
}

// awaitTurn staggers the jobs that the next crash would suspend. Otherwise all jobs that start together with a fatal
// job would be suspended with it. A turn lasts until end is called, or for turnTime. After maxTurnWait, a job runs
// without a turn.
func (t *Tracker) awaitTurn(ctx context.Context) (end func(), _ error) {
	waiting, cancel := context.WithTimeout(ctx, maxTurnWait)
	defer cancel()
	if t.turn.LockContext(waiting) != nil {
		return func() {}, context.Cause(ctx)
	}

	expiry := time.AfterFunc(turnTime, t.turn.Unlock)
	return func() {
		if expiry.Stop() {
			t.turn.Unlock()
		}
	}, nil
}

func (t *Tracker) runStep(job attempts.JobID, step func() error) error {
	err := contain.Job(string(job.Kind), step)
	if err == nil && job.Kind != attempts.JobTask { // each run of a task is an attempt of its own
		t.busy.Store(job, time.AfterFunc(busyInterval, func() { t.busy.Delete(job) }))
	}
	return err
}

// takeBusy reports whether the job's last step has just succeeded, and forgets that step.
func (t *Tracker) takeBusy(job attempts.JobID) bool {
	expiry, isBusy := t.busy.LoadAndDelete(job)
	return isBusy && expiry.(*time.Timer).Stop()
}

func (t *Tracker) begin(ctx context.Context, job attempts.JobID, progress int64) error {
	if t.isClosed.Load() {
		return errStopping
	}
	begin := &catalog.BeginAttempt{Job: job, Epoch: t.Epoch(), Progress: progress}
	if _, err := t.Catalog.Change(ctx, catalog.Command{Change: begin}); err != nil {
		return err
	}
	if t.isClosed.Load() { // Close may have missed this attempt
		t.end(ctx, job, false)
		return errStopping
	}
	if !t.MayRun(job) {
		return ErrSuspended
	}
	return nil
}

func (t *Tracker) end(ctx context.Context, job attempts.JobID, hasSucceeded bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	end := &catalog.EndAttempt{Job: job, Epoch: t.Epoch(), HasSucceeded: hasSucceeded}
	_, _ = t.Catalog.Change(ctx, catalog.Command{Change: end})
}

// Close withdraws the attempts of this process, so that an orderly shutdown does not count as a crash. Call it while
// the node can still reach the leader.
func (t *Tracker) Close(ctx context.Context) {
	t.isClosed.Store(true)
	isOwn := func(a attempts.UnfinishedAttempts) bool { return slices.Contains(a.Epochs, t.Epoch()) }
	if slices.ContainsFunc(t.Catalog.View().JobAttempts, isOwn) {
		t.end(ctx, attempts.JobID{}, false)
	}
}
