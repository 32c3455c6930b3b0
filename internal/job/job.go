// Package job schedules the background jobs of a node:
//
//	runner := &job.Runner{Leads: catalog.Leads, Logger: logger}
//	runner.Start(ctx, job.Job{Name: "retention", Owner: job.Leader, Every: 10 * time.Minute, Run: deleteOldRows})
//	runner.Wait() // after ctx has ended
//
// Each job has its own goroutine, so its runs never overlap and a slow job delays no other job. See
// docs/internals/cluster.md#background-jobs.
package job

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
)

// Owner says which nodes run a job.
type Owner int

// The choices for which nodes run a job.
const (
	EveryNode Owner = iota
	Leader          // of the catalog. Leadership is checked before each run, and may end during the run
)

// Job declares a background job. Only Name and Run are required.
type Job struct {
	Name  string
	Owner Owner
	Run   func(context.Context) error

	Delay time.Duration        // before the first run
	Every time.Duration        // interval between the starts of two runs; 0: the job waits for Wake
	Pause func() time.Duration // replaces Every: time from the end of a run to the next start
	Retry retry.Policy         // if its Delay is set, its backoff replaces the interval after a failed run
	Wake  Signal               // starts a run early

	// IsHeavy subjects the job to Runner.Crashes.
	IsHeavy bool

	// Release is called when the node stops owning the job: it is no longer the leader, or ctx has ended.
	Release func()
}

// Signal wakes a job. Signals that arrive during a run cause one more run.
type Signal chan struct{}

// NewSignal returns a channel for waking one job early; see Job.Wake.
func NewSignal() Signal { return make(Signal, 1) }

// Send wakes the job. It never blocks.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Status is the state of a job on this node.
type Status struct {
	Name         string
	Owner        Owner
	Running      bool
	LastRun      time.Time // start of the last finished run; zero: none
	LastError    error     // of the last finished run
	Failures     int       // consecutive failed runs
	FailingSince time.Time // start of the first of these runs
	NextRun      time.Time // zero: the job waits for its signal
}

// Runner runs jobs. It is safe for concurrent use.
type Runner struct {
	Leads   func() bool // reports whether this node is the leader
	Logger  *slog.Logger
	Crashes *CrashBackoff // may be nil

	wg     sync.WaitGroup
	mu     sync.Mutex
	status []Status
}

// Start runs jobs in the background until ctx ends.
func (r *Runner) Start(ctx context.Context, jobs ...Job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, j := range jobs {
		slot := len(r.status)
		s := Status{Name: j.Name, Owner: j.Owner, NextRun: time.Now().Add(j.Delay)}
		r.status = append(r.status, s)
		r.wg.Go(func() { r.loop(ctx, j, slot, s) })
	}
}

// Wait blocks until all jobs have ended.
func (r *Runner) Wait() { r.wg.Wait() }

// Status returns the status of all jobs, in the order of their start.
func (r *Runner) Status() []Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.status)
}

func (r *Runner) loop(ctx context.Context, j Job, slot int, s Status) {
	owned := j.Owner == EveryNode
	release := func() {
		if owned && j.Release != nil {
			contain.Do("the end of job "+j.Name, j.Release)
		}
		owned = false
	}
	defer release()

	for j.wait(ctx, s.NextRun) {
		start := time.Now()
		if j.Owner == Leader && !r.Leads() {
			release()
			s.Failures = 0
			s.FailingSince = time.Time{}
		} else {
			owned = true
			r.mu.Lock()
			r.status[slot].Running = true
			r.mu.Unlock()
			if err := r.run(ctx, &j); ctx.Err() == nil { // a canceled run is no failure
				s.record(r.Logger, start, err)
			}
		}
		s.NextRun = j.next(start, s.Failures)
		hasPanicked := s.Failures > 0 && contain.IsPanic(s.LastError)
		if hasPanicked {
			s.NextRun = time.Now().Add(contain.Retries.Backoff(s.Failures))
		}

		r.mu.Lock()
		r.status[slot] = s
		r.mu.Unlock()
		if hasPanicked { // a signal must not shorten this pause
			_ = retry.Sleep(ctx, time.Until(s.NextRun))
		}
	}
}

// run runs a job once. A panic is the error of the run.
func (r *Runner) run(ctx context.Context, j *Job) error {
	contained := func() error {
		return contain.Job(j.Name, func() error { return j.Run(ctx) })
	}
	if j.IsHeavy {
		return r.Crashes.Run(ctx, j.Name, contained)
	}
	return contained()
}

// wait blocks until the job is due or woken. It returns false if ctx has ended.
func (j *Job) wait(ctx context.Context, next time.Time) bool {
	var due <-chan time.Time
	if !next.IsZero() {
		due = time.After(time.Until(next))
	}
	select {
	case <-due:
	case <-j.Wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// next returns the time of the next run, or zero if none is scheduled.
func (j *Job) next(lastStart time.Time, failures int) time.Time {
	switch {
	case failures > 0 && j.Retry.Delay > 0:
		return time.Now().Add(j.Retry.Backoff(failures))
	case j.Pause != nil:
		return time.Now().Add(j.Pause())
	case j.Every > 0:
		return lastStart.Add(j.Every)
	}
	return time.Time{}
}

// record stores the result of a run. A series of failures is logged when it begins and when it ends.
func (s *Status) record(log *slog.Logger, start time.Time, err error) {
	s.LastRun = start
	s.LastError = err
	switch {
	case err != nil && s.Failures == 0:
		log.Warn("background job failed and will be retried", "job", s.Name, "error", err)
		s.Failures = 1
		s.FailingSince = start
	case err != nil:
		log.Debug("background job failed again", "job", s.Name, "error", err)
		s.Failures++
	case s.Failures > 0:
		log.Info("background job recovered", "job", s.Name, "after", time.Since(s.FailingSince).Round(time.Second))
		s.Failures = 0
		s.FailingSince = time.Time{}
	}
}
