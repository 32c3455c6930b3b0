package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

func init() {
	register(&CreateTask{}, &AlterTask{}, &StartTask{}, &FinishTask{})
	declare(ObjectKind{
		Name:        taskObject,
		Backup:      BackupValue,
		NotRestored: "another task has its name, or its owner was dropped",
		Purge:       PurgeSearch,
		Dump:        DumpWarns,
		fields:      []string{"State.Tasks"},
		list:        func(s *State) []Object { return describeEach(s.Tasks, describeTask) },
		snapshot:    storeSlice(func(s *State) *Tasks { return &s.Tasks }),
		inSchema:    tasksInSchema,
		drop:        dropTasks,
		restore:     restoreIn(afterTables, restoreTasks),
		resume:      resumeTask,
	})
}

// Task is a scheduled statement with its newest runs. It is immutable, and its JSON is part of the disk and vault
// formats.
type Task struct {
	wire.Task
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

// Tasks are the tasks of a cluster, sorted by name. The slice is shared, so it is replaced instead of changed.
type Tasks []*Task

func (all Tasks) find(name string) (int, bool) {
	return slices.BinarySearchFunc(all, name, func(t *Task, name string) int { return strings.Compare(t.Name, name) })
}

func (all *Tasks) set(t Task) {
	i, exists := all.find(t.Name)
	*all = slices.Clone(*all)
	if exists {
		(*all)[i] = &t
	} else {
		*all = slices.Insert(*all, i, &t)
	}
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

// CreateTask adds or replaces a task. The proposer has validated its statement and its schedule.
type CreateTask wire.CreateTask

func (*CreateTask) kind() changeKind { return changeKind{"create_task", transactional} }

func (c *CreateTask) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "task create", Object: c.Name}
}

func (c *CreateTask) apply(s *State) (Result, error) {
	owner, err := c.owner(s)
	if err != nil {
		return Result{}, err
	}
	if err := base.CheckTableName(c.Name); err != nil {
		return Result{}, err
	}
	if err := base.CheckText("task statement", c.Statement, maxTaskBytes); err != nil {
		return Result{}, err
	}
	if err := s.CheckCreates(s.caller(), c.Name); err != nil {
		return Result{}, err
	}
	if err := c.checkAfter(s); err != nil {
		return Result{}, err
	}

	_, exists := s.Tasks.find(c.Name)
	t, foreign := s.Tasks.ownedBy(s.caller(), c.Name)
	switch {
	case exists && c.IfNotExists:
		return Result{Duplicate: true}, nil
	case exists && (!c.Replace || foreign != nil):
		return Result{}, fault.Errorf(fault.TableExists, "task %q already exists", c.Name).
			WithHint("CREATE OR REPLACE TASK")
	case t.IsRunning():
		return Result{}, errRunning(t.Name)
	case !exists && len(s.Tasks) >= maxTasks:
		return Result{}, fault.Errorf(fault.LimitExceeded, "the cluster has reached the limit of %d tasks", maxTasks).
			WithHint("SELECT name FROM system.tasks")
	}
	s.Tasks.set(Task{Task: c.Task, ID: s.index, Owner: owner, Since: s.time, Runs: t.Runs})
	return Result{}, nil
}

// owner returns Task.Owner. Only administrators may name another role, because the task would outlast the caller's
// membership in that role.
func (c *CreateTask) owner(s *State) (string, error) {
	who := s.caller()
	switch {
	case c.Owner == "" || c.Owner == who.Owner:
		return who.Owner, nil
	case !who.IsAdmin():
		return "", rights.Denied("permission denied: %s needs the role admin to create a task for another owner",
			who.User).
			WithHint("remove the OWNER clause")
	}
	rules := s.Rights.Edit(c.Name, nil, nil)
	err := rules.Alter(who, wire.AlterRules{Owner: c.Owner})
	return rules.Owner, err
}

func errRunning(task string) error {
	return fault.Errorf(fault.Conflict, "task %q is running", task).
		WithHint("ALTER TASK %s SUSPEND, and wait for the run or end it with KILL QUERY", task)
}

// checkAfter rejects predecessors that the caller does not own, or that would form a cycle.
func (c *CreateTask) checkAfter(s *State) error {
	names := slices.Clone(c.After)
	for i := 0; i < len(names); i++ {
		if names[i] == c.Name {
			return fault.Errorf(fault.InvalidArgument, "task %q would create a dependency cycle", c.Name)
		}
		t, err := s.Tasks.ownedBy(s.caller(), names[i])
		if err != nil && i < len(c.After) {
			return err
		}
		if at, exists := s.Tasks.find(names[i]); exists {
			t = *s.Tasks[at]
		}
		for _, name := range t.After {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return nil
}

// AlterTask suspends, resumes, requests or drops a task.
type AlterTask wire.AlterTask

func (*AlterTask) kind() changeKind { return changeKind{"alter_task", transactional | onFullDisk} }

func (c *AlterTask) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "task " + c.Do, Object: c.Name}
}

func (c *AlterTask) apply(s *State) (Result, error) {
	t, err := s.Tasks.ownedBy(s.caller(), c.Name)
	switch {
	case err != nil && c.IfExists:
		return Result{Duplicate: true}, nil
	case err != nil:
		return Result{}, err
	case c.Do == wire.DropTask:
		return Result{}, s.Tasks.remove(s.caller(), &t)
	case t.IsRestored && !s.caller().IsAdmin():
		return Result{}, rights.Denied("permission denied: task %q was restored, and waits for an administrator",
			t.Name).
			WithHint("an administrator can run: tarn backup resume task %s", t.Name)
	case c.Do == wire.ExecuteTask:
		t.IsRequested = true
	case c.Do == wire.ResumeTask && t.IsSuspended:
		t = t.resumedAt(s.time)
	case c.Do == wire.SuspendTask:
		t.IsRestored = false
		t.IsSuspended = true
	}
	s.Tasks.set(t)
	return Result{}, nil
}

// remove drops a task that is not running, and that no other task runs after.
func (all *Tasks) remove(who rights.Subject, t *Task) error {
	if t.IsRunning() {
		return errRunning(t.Name)
	}
	for _, other := range *all {
		if !slices.Contains(other.After, t.Name) {
			continue
		}
		dependent := "a task of another user"
		hint := "ask an administrator"
		if who.Owns(other.Rules()) {
			dependent = fmt.Sprintf("task %q", other.Name)
			hint = "DROP TASK " + other.Name
		}
		return fault.Errorf(fault.InvalidArgument, "task %q cannot be dropped, because %s depends on it",
			t.Name, dependent).
			WithState(fault.DependentObjects).WithHint("%s", hint)
	}
	*all = base.Omit(*all, func(other *Task) bool { return other.Name == t.Name })
	return nil
}

// StartTask records the start of a run, unless the task has changed or another node has started the run.
type StartTask struct {
	Name string  `json:"name"`
	ID   uint64  `json:"id"`
	Run  TaskRun `json:"run"`
}

func (*StartTask) kind() changeKind { return changeKind{"start_task", routine | onFullDisk} }

func (*StartTask) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *StartTask) apply(s *State) (Result, error) {
	t, err := s.Tasks.ownedBy(s.caller(), c.Name)
	isSameTask := err == nil && t.ID == c.ID
	isNextRun := !t.IsRunning() && t.LastRun().Number+1 == c.Run.Number
	mayRun := !t.IsSuspended || t.IsRequested
	if !isSameTask || !isNextRun || !mayRun {
		return Result{}, fault.Errorf(fault.Conflict, "task %q was changed or started concurrently", c.Name)
	}
	t.Runs = slices.Concat(base.LastN(t.Runs, maxTaskRuns-1), []TaskRun{c.Run})
	t.Since = c.Run.Started
	t.Ready = nil
	t.IsRequested = false
	s.Tasks.set(t)
	return Result{}, nil
}

// FinishTask records the outcome of a run. The statement must be committed or fenced.
type FinishTask struct {
	Name string  `json:"name"`
	Run  TaskRun `json:"run"`
}

func (*FinishTask) kind() changeKind { return changeKind{"finish_task", routine | onFullDisk} }

func (*FinishTask) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *FinishTask) apply(s *State) (Result, error) {
	t, err := s.Tasks.ownedBy(s.caller(), c.Name)
	if err != nil || !t.IsRunning() || t.LastRun().Statement != c.Run.Statement {
		return Result{Duplicate: true}, nil
	}
	if c.Run.HasCrashed {
		t.IsSuspended = true
		t.IsRequested = false
	}
	s.Tasks.set(t.withFinishedRun(c.Run))
	for _, next := range s.Tasks {
		if c.Run.Error == "" && slices.Contains(next.After, t.Name) && !slices.Contains(next.Ready, t.Name) {
			ready := *next
			ready.Ready = append(slices.Clip(next.Ready), t.Name)
			s.Tasks.set(ready)
		}
	}
	return Result{}, nil
}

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

// restoreTasks suspends the tasks. An unfinished run is marked as failed, because its commit status is unknown.
func restoreTasks(r *restoration, all []decodedObject[Task]) error {
	if r.isSecondSite() {
		r.Tasks = nil
	}
	for _, o := range all {
		t := o.value
		if err := base.CheckTableName(t.Name); err != nil {
			return err
		}
		_, exists := r.Tasks.find(t.Name)
		// A later role with the name of a dropped owner must not get the task.
		lacksOwner := r.Rights.WithKnownRoles(t.Rules()).Owner != t.Owner
		if exists || lacksOwner {
			continue
		}
		if run := t.LastRun(); t.IsRunning() {
			run.Finished = run.Started
			run.Error = "the outcome is unknown, because the backup was made during the run"
			t = t.withFinishedRun(run)
		}
		// A task that its owner has suspended is not resumed with the others.
		t.IsRestored = t.IsRestored || !t.IsSuspended
		t.IsSuspended = true
		t.IsRequested = false
		r.Tasks.set(t)
	}
	return nil
}

func resumeTask(s *State, c *ResumeRestored) error {
	i, _ := s.Tasks.find(c.Name)
	s.Tasks.set(s.Tasks[i].resumedAt(s.time))
	return nil
}

func describeTask(t *Task) Object {
	return Object{
		Name:         t.Name,
		Owner:        t.Owner,
		Detail:       cmp.Or(t.Schedule, "after "+strings.Join(t.After, ", ")) + ": " + t.Statement,
		Value:        t,
		Dependencies: dependenciesOn(taskObject, t.After...),
		Hint:         "DROP TASK " + t.Name,
		saved:        t,
		isSuspended:  t.IsRestored,
	}
}

func tasksInSchema(s *State, schema string) []Object {
	inside := Tasks(base.Omit(s.Tasks, func(t *Task) bool { return rights.SchemaOf(t.Name) != schema }))
	return describeEach(inside.InDependencyOrder(), describeTask)
}

// dropTasks drops each task before its predecessors.
func dropTasks(s *State, tasks []Object) error {
	for _, o := range slices.Backward(tasks) {
		drop := AlterTask{Name: o.Name, Do: wire.DropTask}
		if _, err := drop.apply(s); err != nil {
			return err
		}
	}
	return nil
}
