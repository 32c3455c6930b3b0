// Package task runs scheduled statements on the leader.
//
//	StartTask    the catalog records the run, with a new statement id
//	Execute      any number of attempts under that id, also by later leaders; at most one commits
//	Fence        only after an error: decides whether an attempt has committed, and rejects all later attempts
//	FinishTask   the catalog records the outcome, and allows the next run
//
// See docs/internals/streams.md#tasks.
package task

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/engine/attempt"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/transport"
)

// Scheduler starts and finishes the runs of all tasks. All exported fields are required.
type Scheduler struct {
	Catalog  *replica.Catalog
	Attempts *attempt.Tracker

	// Now returns the time, or an error while the clock is wrong.
	Now func() (time.Time, error)

	// Execute runs a task's statement as its owner, and returns the number of affected rows. Fence reports whether such
	// a statement has committed; see catalog.Fence.
	Execute func(context.Context, *tasks.Task, wire.Sent) (rows int64, _ error)
	Fence   func(context.Context, *tasks.Task, wire.Sent) (wire.Outcome, error)

	// Wake makes the job look for due tasks at once.
	Wake job.Signal

	running sync.Map // context.CancelFunc by task name
	wg      sync.WaitGroup
}

// Job returns the job that runs the scheduler. Call it once.
func (s *Scheduler) Job() job.Job {
	return job.Job{Name: "tasks", Owner: job.Leader, Every: time.Second, Wake: s.Wake, Run: s.startDue, Release: s.stop}
}

func (s *Scheduler) stop() {
	for _, cancel := range s.running.Range {
		cancel.(context.CancelFunc)()
	}
	s.wg.Wait()
}

// NextRun returns the next scheduled time of a task, which may have passed, or zero.
func NextRun(t *tasks.Task) time.Time {
	if t.Schedule == "" || t.IsSuspended {
		return time.Time{}
	}
	s, err := parseSchedule(t.Task)
	if err != nil { // its time zone is unknown to this version
		return time.Time{}
	}
	return s.next(t.Since)
}

func (s *Scheduler) startDue(ctx context.Context) error {
	state := s.Catalog.View()
	if state.Following() != nil || len(state.Tasks) == 0 {
		return nil
	}
	now, err := s.Now()
	if err != nil {
		return fmt.Errorf("no task starts on this node, because %w", err)
	}

	for _, t := range state.Tasks {
		isAbandoned := t.IsRunning() && t.IsSuspended
		if s.Attempts.IsSafeMode && !isAbandoned {
			continue
		}
		run := tasks.TaskRun{Number: t.LastRun().Number + 1, Started: now}
		if next := NextRun(t); !next.IsZero() && !next.After(now) {
			run.Scheduled = next
		}
		isReady := t.After != nil && len(t.Ready) == len(t.After) && !t.IsSuspended
		if t.IsRunning() || t.IsRequested || isReady || !run.Scheduled.IsZero() {
			s.start(ctx, t, run)
		}
	}
	return nil
}

// start runs a task in the background, unless this node runs it already.
func (s *Scheduler) start(ctx context.Context, t *tasks.Task, next tasks.TaskRun) {
	ctx, cancel := context.WithCancel(ctx)
	if _, isRunning := s.running.LoadOrStore(t.Name, cancel); isRunning {
		cancel()
		return
	}
	s.wg.Go(func() {
		defer cancel()
		err := contain.Job("tasks", func() error { return s.run(ctx, t, next) })
		s.running.Delete(t.Name)
		if err == nil { // otherwise the next round tries again
			s.Wake.Send()
		}
	})
}

// run completes a task's unfinished run, or else the run next.
func (s *Scheduler) run(ctx context.Context, t *tasks.Task, next tasks.TaskRun) error {
	r := t.LastRun()
	isResumed := t.IsRunning()
	if !isResumed {
		r = next
		r.Statement = transport.NewID(s.Catalog.Now())
		_, err := s.Catalog.Change(ctx, catalog.Command{Change: &catalog.StartTask{Name: t.Name, ID: t.ID, Run: r}})
		if err != nil {
			return err
		}
	}

	failure, err := s.attemptRun(ctx, t, &r, isResumed)
	if err != nil {
		return err
	}
	if failure != nil {
		r.Error, err = s.outcomeOf(ctx, t, r, failure)
		if err != nil {
			return err
		}
	}
	r.HasCrashed = r.Error != "" && failure == attempt.ErrSuspended
	r.Finished = s.Catalog.Now()
	_, err = s.Catalog.Change(ctx, catalog.Command{Change: &catalog.FinishTask{Name: t.Name, Run: r}})
	return err
}

// errAbandoned ends the run of a suspended task in safe mode, so that the task can be dropped.
var errAbandoned = fault.Errorf(fault.Canceled, "the run was abandoned, because the task was suspended in safe mode")

// attemptRun executes a run, and sets its rows. failure ends the run, whereas after err it needs another attempt.
func (s *Scheduler) attemptRun(
	ctx context.Context, t *tasks.Task, r *tasks.TaskRun, isResumed bool,
) (failure, err error) {
	if s.Attempts.IsSafeMode {
		return errAbandoned, nil
	}

	id := attempts.JobID{Kind: attempts.JobTask, Name: t.Name}
	err = s.Attempts.Run(ctx, id, r.Started.UnixNano(), func() error {
		r.Rows, failure = s.execute(ctx, t, *r, isResumed)
		return failure
	})
	if failure != nil || err == attempt.ErrSuspended || contain.IsPanic(err) {
		return err, nil
	}
	return nil, err
}

// retryPolicy outlasts the election of a leader and the detection of a failed node.
var retryPolicy = retry.Policy{Attempts: 10, Delay: 100 * time.Millisecond, MaxDelay: 30 * time.Second, Jitter: true}

func (s *Scheduler) execute(
	ctx context.Context, t *tasks.Task, r tasks.TaskRun, isRetry bool,
) (rows int64, _ error) {
	err := retryPolicy.Do(ctx, func() (again bool, err error) {
		rows, err = s.Execute(ctx, t, s.sent(r, isRetry))
		isRetry = true
		return fault.IsCode(err, fault.Unavailable) || fault.IsCode(err, fault.OutcomeUnknown) ||
			fault.IsCode(err, fault.Conflict), err
	})
	return rows, err
}

func (s *Scheduler) sent(r tasks.TaskRun, isRetry bool) wire.Sent {
	sent := wire.Sent{BatchID: wire.BatchID{Producer: r.Statement, Seq: 1}}
	if began, _ := transport.TimeOfID(r.Statement); isRetry {
		sent.Waited = max(s.Catalog.Now().Sub(began), time.Millisecond)
	}
	return sent
}

// outcomeOf returns the error to record for a run whose attempts have failed, or "" if an attempt has committed after
// all.
func (s *Scheduler) outcomeOf(ctx context.Context, t *tasks.Task, r tasks.TaskRun, failure error) (string, error) {
	outcome, err := s.Fence(ctx, t, s.sent(r, true))
	switch {
	case ctx.Err() != nil || (err != nil && !s.Catalog.Leads()):
		return "", failure
	case err != nil:
		return "the outcome is unknown: " + fault.Redact(failure), nil
	case outcome.Committed:
		return "", nil
	}
	return fault.Redact(failure), nil
}
