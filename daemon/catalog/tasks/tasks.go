package tasks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/objdef"
)

// Task is a scheduled statement with its newest runs. It is immutable, and its JSON is part of the disk and vault
// formats.
type Task struct {
	objdef.Task
	ID          uint64    `json:"id"`              // the Raft index of its definition
	Owner       string    `json:"owner,omitempty"` // a name as in wire.Rules.Owner
	IsSuspended bool      `json:"is_suspended,omitempty"`
	IsRequested bool      `json:"is_requested,omitempty"` // EXECUTE TASK waits for the next run
	Since       time.Time `json:"since"`                  // scheduled times up to here need no run

	// IsRestored means that a restore has suspended the task, so that only an administrator may start it.
	IsRestored bool `json:"is_restored,omitempty"`

	// Ready has the tasks in After that have succeeded since the last run began.
	Ready []string  `json:"ready,omitempty"`
	Runs  []TaskRun `json:"runs,omitempty"` // oldest first
}

// TaskRun is one run of a task. Only the newest run can be unfinished.
type TaskRun struct {
	Number    int64     `json:"number"`
	Statement string    `json:"statement"`          // id under which each attempt runs, so that at most one commits
	Scheduled time.Time `json:"scheduled,omitzero"` // the earliest time that it serves; zero for AFTER and EXECUTE TASK
	Started   time.Time `json:"started"`
	Finished  time.Time `json:"finished,omitzero"`
	Rows      int64     `json:"rows,omitempty"`
	Error     string    `json:"error,omitempty"`

	// HasCrashed means that the attempts of the run ended with their nodes. It suspends the task.
	HasCrashed bool `json:"has_crashed,omitempty"`
}

// Limits for tasks.
const (
	maxTasks     = 1000
	maxTaskRuns  = 100
	maxTaskBytes = 64 << 10 // per statement
)

// LastRun returns the newest run, or the zero value.
func (t *Task) LastRun() (r TaskRun) {
	if len(t.Runs) > 0 {
		r = t.Runs[len(t.Runs)-1]
	}
	return r
}

// FinishedRuns returns the runs that have ended, oldest first. Do not change them.
func (t *Task) FinishedRuns() []TaskRun {
	if t.IsRunning() {
		return t.Runs[:len(t.Runs)-1]
	}
	return t.Runs
}

// Failures counts the failed runs since the last success.
func (t *Task) Failures() (n int) {
	for _, r := range slices.Backward(t.FinishedRuns()) {
		if r.Error == "" {
			break
		}
		n++
	}
	return n
}

// IsRunning reports whether the newest run is unfinished.
func (t *Task) IsRunning() bool { return len(t.Runs) > 0 && t.LastRun().Finished.IsZero() }

// HasCrashed reports whether the task is suspended because its last run kept ending nodes.
func (t *Task) HasCrashed() bool { return t.IsSuspended && t.LastRun().HasCrashed }

// Rules returns rules with the task's owner.
func (t *Task) Rules() *wire.Rules { return &wire.Rules{Owner: t.Owner} }

func (t Task) withFinishedRun(r TaskRun) Task {
	t.Runs = slices.Concat(t.Runs[:len(t.Runs)-1], []TaskRun{r})
	return t
}

func (t Task) resumedAt(now time.Time) Task {
	t.IsSuspended = false
	t.IsRestored = false
	t.Since = now
	t.Ready = nil
	return t
}

// Tasks are the tasks of a cluster, sorted by name. The slice is shared, so it is replaced instead of changed.
type Tasks []*Task

func (all Tasks) find(name string) (int, bool) {
	return slices.BinarySearchFunc(all, name, func(t *Task, name string) int { return strings.Compare(t.Name, name) })
}

// InDependencyOrder returns the tasks in an order in which each task follows its predecessors.
func (all Tasks) InDependencyOrder() (ordered []*Task) {
	var add func(name string)
	add = func(name string) {
		if i, exists := all.find(name); exists && !slices.Contains(ordered, all[i]) {
			for _, predecessor := range all[i].After {
				add(predecessor)
			}
			ordered = append(ordered, all[i])
		}
	}
	for _, t := range all {
		add(t.Name)
	}
	return ordered
}

// ownedBy returns a task that a subject owns. Other tasks count as missing.
func (all Tasks) ownedBy(who rights.Subject, name string) (Task, error) {
	if i, exists := all.find(name); exists && who.Owns(all[i].Rules()) {
		return *all[i], nil
	}
	return Task{}, NoTaskError(name)
}

// NoTaskError returns the error for a task that the caller does not see.
func NoTaskError(name string) error {
	return fault.Errorf(fault.InvalidArgument, "task %q does not exist, or belongs to another user", name).
		WithState(fault.UndefinedObject).WithHint("SELECT name FROM system.tasks")
}

// with adds or replaces a task.
func (all Tasks) with(t Task) Tasks {
	i, exists := all.find(t.Name)
	all = slices.Clone(all)
	if !exists {
		return slices.Insert(all, i, &t)
	}
	all[i] = &t
	return all
}

// Named returns a task, or nil.
func (all Tasks) Named(name string) *Task {
	if i, exists := all.find(name); exists {
		return all[i]
	}
	return nil
}

// CheckDefinition rejects an invalid name, and a statement that is empty or too long.
func CheckDefinition(t objdef.Task) error {
	if err := base.CheckTableName(t.Name); err != nil {
		return err
	}
	return base.CheckText("task statement", t.Statement, maxTaskBytes)
}

// Create adds or replaces a task that has passed CheckDefinition. It gets the given id and owner. isSkipped means that
// the task exists, and that c allows that.
func (all Tasks) Create(
	who rights.Subject, c objdef.CreateTask, id uint64, owner string, now time.Time,
) (_ Tasks, isSkipped bool, _ error) {
	if err := all.checkAfter(who, c.Task); err != nil {
		return all, false, err
	}

	_, exists := all.find(c.Name)
	t, foreign := all.ownedBy(who, c.Name)
	switch {
	case exists && c.IfNotExists:
		return all, true, nil
	case exists && (!c.Replace || foreign != nil):
		return all, false, fault.Errorf(fault.TableExists, "task %q already exists", c.Name).
			WithHint("CREATE OR REPLACE TASK")
	case t.IsRunning():
		return all, false, errRunning(t.Name)
	case !exists && len(all) >= maxTasks:
		return all, false, fault.Errorf(fault.LimitExceeded, "the cluster has reached the limit of %d tasks", maxTasks).
			WithHint("SELECT name FROM system.tasks")
	}
	return all.with(Task{Task: c.Task, ID: id, Owner: owner, Since: now, Runs: t.Runs}), false, nil
}

func errRunning(task string) error {
	return fault.Errorf(fault.Conflict, "task %q is running", task).
		WithHint("ALTER TASK %s SUSPEND, and wait for the run or end it with KILL QUERY", task)
}

// checkAfter rejects predecessors that the caller does not own, or that would form a cycle.
func (all Tasks) checkAfter(who rights.Subject, c objdef.Task) error {
	names := slices.Clone(c.After)
	for i := 0; i < len(names); i++ {
		if names[i] == c.Name {
			return fault.Errorf(fault.InvalidArgument, "task %q would create a dependency cycle", c.Name)
		}
		t, err := all.ownedBy(who, names[i])
		if err != nil && i < len(c.After) {
			return err
		}
		if at, exists := all.find(names[i]); exists {
			t = *all[at]
		}
		for _, name := range t.After {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return nil
}

// Alter suspends, resumes, requests or drops a task. isSkipped means that the task is missing, and that c allows that.
func (all Tasks) Alter(who rights.Subject, c objdef.AlterTask, now time.Time) (_ Tasks, isSkipped bool, _ error) {
	t, err := all.ownedBy(who, c.Name)
	switch {
	case err != nil && c.IfExists:
		return all, true, nil
	case err != nil:
		return all, false, err
	case c.Do == objdef.DropTask:
		all, err = all.remove(who, &t)
		return all, false, err
	case t.IsRestored && !who.IsAdmin():
		return all, false, rights.Denied("permission denied: task %q was restored, and waits for an administrator",
			t.Name).
			WithHint("an administrator can run: tarn backup resume task %s", t.Name)
	case c.Do == objdef.ExecuteTask:
		t.IsRequested = true
	case c.Do == objdef.ResumeTask && t.IsSuspended:
		t = t.resumedAt(now)
	case c.Do == objdef.SuspendTask:
		t.IsRestored = false
		t.IsSuspended = true
	}
	return all.with(t), false, nil
}

// remove drops a task that is not running, and that no other task runs after.
func (all Tasks) remove(who rights.Subject, t *Task) (Tasks, error) {
	if t.IsRunning() {
		return all, errRunning(t.Name)
	}
	for _, other := range all {
		if !slices.Contains(other.After, t.Name) {
			continue
		}
		dependent := "a task of another user"
		hint := "ask an administrator"
		if who.Owns(other.Rules()) {
			dependent = fmt.Sprintf("task %q", other.Name)
			hint = "DROP TASK " + other.Name
		}
		return all, fault.Errorf(fault.InvalidArgument, "task %q cannot be dropped, because %s depends on it",
			t.Name, dependent).
			WithState(fault.DependentObjects).WithHint("%s", hint)
	}
	return base.Omit(all, func(other *Task) bool { return other.Name == t.Name }), nil
}

// Start records the start of a run, unless the task no longer has the id, or another node has started the run.
func (all Tasks) Start(who rights.Subject, name string, id uint64, run TaskRun) (Tasks, error) {
	t, err := all.ownedBy(who, name)
	isSameTask := err == nil && t.ID == id
	isNextRun := !t.IsRunning() && t.LastRun().Number+1 == run.Number
	mayRun := !t.IsSuspended || t.IsRequested
	if !isSameTask || !isNextRun || !mayRun {
		return all, fault.Errorf(fault.Conflict, "task %q was changed or started concurrently", name)
	}

	t.Runs = slices.Concat(base.LastN(t.Runs, maxTaskRuns-1), []TaskRun{run})
	t.Since = run.Started
	t.Ready = nil
	t.IsRequested = false
	return all.with(t), nil
}

// Finish records the outcome of a run. A success is noted in the tasks that run after it. isSkipped means that the run
// is not the unfinished one.
func (all Tasks) Finish(who rights.Subject, name string, run TaskRun) (_ Tasks, isSkipped bool) {
	t, err := all.ownedBy(who, name)
	if err != nil || !t.IsRunning() || t.LastRun().Statement != run.Statement {
		return all, true
	}
	if run.HasCrashed {
		t.IsSuspended = true
		t.IsRequested = false
	}
	all = all.with(t.withFinishedRun(run))

	for _, next := range all {
		if run.Error == "" && slices.Contains(next.After, t.Name) && !slices.Contains(next.Ready, t.Name) {
			ready := *next
			ready.Ready = append(slices.Clip(next.Ready), t.Name)
			all = all.with(ready)
		}
	}
	return all, false
}

// Restore adds a task of a backup, and suspends it. An unfinished run is marked as failed, because its commit status is
// unknown.
func (all Tasks) Restore(t Task) Tasks {
	if run := t.LastRun(); t.IsRunning() {
		run.Finished = run.Started
		run.Error = "the outcome is unknown, because the backup was made during the run"
		t = t.withFinishedRun(run)
	}

	// A task that its owner has suspended is not resumed with the others.
	t.IsRestored = t.IsRestored || !t.IsSuspended
	t.IsSuspended = true
	t.IsRequested = false
	return all.with(t)
}

// Resume ends the suspension of a restored task, which must exist.
func (all Tasks) Resume(name string, now time.Time) Tasks {
	return all.with(all.Named(name).resumedAt(now))
}
