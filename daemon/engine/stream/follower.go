package stream

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Task is a step of background work for a table. Two tasks with the same name never overlap on a node.
type Task struct {
	Name string // names the task in errors, such as "table orders"
	Run  func(context.Context) error

	// Job is the user's job to which the step belongs, or zero for the node's own work. For Progress, see
	// catalog.BeginAttempt.
	Job      attempts.JobID
	Progress int64
}

// Recorded marks the error of a task that stores its failures and delays its own retries. The step has then not
// succeeded, but the Follower does not report it. Recorded(nil) is nil.
func Recorded(err error) error {
	if err == nil {
		return nil
	}
	return recordedError{err}
}

type recordedError struct{ error }

func (e recordedError) Unwrap() error { return e.error }

// Follower runs tasks when tables have changed. Each task has its own goroutine, so that a slow task delays no other
// table.
type Follower struct {
	Lake *Lake

	// Follows reports whether a table can have tasks at all.
	Follows func(*catalog.Snapshot) bool

	// Due returns the tasks of a followed table that this node must run now. It is called after each commit to the
	// table, after each of its tasks, and once a second.
	Due func(*catalog.State, *catalog.Snapshot) []Task

	// These fields need no lock: tasks only send to finished, and the job's goroutine does the rest.
	name     string // of the job
	seen     *catalog.State
	followed map[catalog.TableID]bool
	running  map[string]bool
	failures map[string]taskFailure
	finished chan taskOutcome
	wg       sync.WaitGroup
}

type taskFailure struct {
	err   error
	count int       // successive failures
	next  time.Time // earliest time of the next attempt
}

type taskOutcome struct {
	table catalog.TableID
	task  string
	err   error
}

var taskRetries = retry.Policy{Delay: 100 * time.Millisecond, MaxDelay: 10 * time.Second, Jitter: true}

var (
	recheckInterval = time.Second           // the polling period for retries, and for tables whose owner has failed
	reportInterval  = 10 * time.Second      // the time between two reports of errors to the job runner
	commitInterval  = 10 * time.Millisecond // between two looks at the catalog
)

func init() { tuning.InTests(&recheckInterval, 250*time.Millisecond) }

// Job returns the job that runs the follower. It fails while a task fails repeatedly. Call it once.
func (f *Follower) Job(name string) job.Job {
	f.name = name
	f.followed = map[catalog.TableID]bool{}
	f.running = map[string]bool{}
	f.failures = map[string]taskFailure{}
	f.finished = make(chan taskOutcome)
	return job.Job{
		Name:    name,
		Pause:   func() time.Duration { return time.Millisecond },
		Run:     f.run,
		Release: f.wg.Wait,
	}
}

func (f *Follower) run(ctx context.Context) error {
	report := time.After(reportInterval)
	recheck := time.NewTicker(recheckInterval)
	defer recheck.Stop()

	// Changes are handled at most once in each commitInterval. changed is nil while a change waits for the end of the
	// pause, and paused is nil between pauses.
	changed := f.startChanged(ctx)
	var paused <-chan time.Time
	for {
		select {
		case <-changed:
			changed = nil
			if paused == nil {
				changed = f.startChanged(ctx)
				paused = time.After(commitInterval)
			}
		case <-paused:
			paused = nil
			if changed == nil {
				changed = f.startChanged(ctx)
				paused = time.After(commitInterval)
			}
		case o := <-f.finished:
			f.finish(o)
			f.start(ctx, o.table)
		case <-recheck.C:
			f.start(ctx, slices.Collect(maps.Keys(f.followed))...)
		case <-report:
			return f.persistentErrors()
		case <-ctx.Done():
			return nil
		}
	}
}

// startChanged starts the tasks of the tables that have changed since its last call. It returns the signal of the next
// change.
func (f *Follower) startChanged(ctx context.Context) <-chan struct{} {
	next := f.Lake.Engine.Catalog.Changed()
	view := f.Lake.Engine.Catalog.View()
	var tables []*catalog.Snapshot
	if f.seen == nil {
		tables = view.Tables()
	} else {
		tables = view.TablesChangedSince(f.seen)
	}
	f.seen = view

	for _, t := range tables {
		f.start(ctx, t.ID)
	}
	return next
}

func (f *Follower) start(ctx context.Context, tables ...catalog.TableID) {
	view := f.Lake.Engine.Catalog.View()
	for _, id := range tables {
		t, err := view.TableByID(id)
		if err != nil {
			delete(f.followed, id)
			continue
		}
		for _, task := range f.dueTasks(view, t) {
			if f.running[task.Name] || time.Now().Before(f.failures[task.Name].next) {
				continue
			}
			if task.Job.Kind != "" && !f.Lake.Engine.Attempts.MayRun(task.Job) {
				continue
			}
			f.running[task.Name] = true
			f.wg.Go(func() {
				err := f.runTask(ctx, task)
				select {
				case f.finished <- taskOutcome{table: id, task: task.Name, err: err}:
				case <-ctx.Done():
				}
			})
		}
	}
}

// dueTasks returns the tasks of a table, and notes whether it is followed. A panic fails only this table.
func (f *Follower) dueTasks(view *catalog.State, t *catalog.Snapshot) (tasks []Task) {
	err := contain.Job(f.name, func() error {
		if !f.Follows(t) {
			delete(f.followed, t.ID)
			return nil
		}
		f.followed[t.ID] = true
		tasks = f.Due(view, t)
		return nil
	})
	if err != nil {
		f.noteFailure(fmt.Sprintf("the schedule of table %q", t.Name), err)
	}
	return tasks
}

func (f *Follower) runTask(ctx context.Context, task Task) error {
	step := func() error { return task.Run(ctx) }
	if task.Job.Kind == "" {
		return contain.Job(f.name, step)
	}

	err := f.Lake.Engine.Attempts.Run(ctx, task.Job, task.Progress, step)
	if _, isRecorded := errors.AsType[recordedError](err); isRecorded {
		return nil
	}
	return err
}

func (f *Follower) finish(o taskOutcome) {
	delete(f.running, o.task)
	if o.err == nil {
		delete(f.failures, o.task)
		return
	}
	f.noteFailure(o.task, o.err)
}

func (f *Follower) noteFailure(task string, err error) {
	count := f.failures[task].count + 1
	f.failures[task] = taskFailure{err, count, time.Now().Add(taskRetries.Backoff(count))}
}

// persistentErrors returns the errors of the tasks that have failed repeatedly. It forgets the failures of tasks that
// are no longer due.
func (f *Follower) persistentErrors() (all error) {
	for _, name := range slices.Sorted(maps.Keys(f.failures)) {
		switch last := f.failures[name]; {
		case !f.running[name] && time.Since(last.next) > 2*recheckInterval:
			delete(f.failures, name)
		case last.count > 2 || contain.IsPanic(last.err):
			all = errors.Join(all, fmt.Errorf("%s: %w", name, last.err))
		}
	}
	return all
}
