package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/internal/objdef"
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
		snapshot:    storeSlice(func(s *State) *tasks.Tasks { return &s.Tasks }),
		inSchema:    tasksInSchema,
		drop:        dropTasks,
		restore:     restoreIn(afterTables, restoreTasks),
		resume:      resumeTask,
	})
}

// CreateTask adds or replaces a task. The proposer has validated its statement and its schedule.
type CreateTask objdef.CreateTask

func (*CreateTask) kind() changeKind { return changeKind{"create_task", transactional} }

func (c *CreateTask) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "task create", Object: c.Name}
}

func (c *CreateTask) apply(s *State) (Result, error) {
	owner, err := c.owner(s)
	if err != nil {
		return Result{}, err
	}
	if err := tasks.CheckDefinition(c.Task); err != nil {
		return Result{}, err
	}
	if err := s.CheckCreates(s.caller(), c.Name); err != nil {
		return Result{}, err
	}

	var r Result
	s.Tasks, r.Duplicate, err = s.Tasks.Create(s.caller(), objdef.CreateTask(*c), s.index, owner, s.time)
	return r, err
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
	err := rules.Alter(who, objdef.AlterRules{Owner: c.Owner})
	return rules.Owner, err
}

// AlterTask suspends, resumes, requests or drops a task.
type AlterTask objdef.AlterTask

func (*AlterTask) kind() changeKind { return changeKind{"alter_task", transactional | onFullDisk} }

func (c *AlterTask) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "task " + c.Do, Object: c.Name}
}

func (c *AlterTask) apply(s *State) (r Result, err error) {
	s.Tasks, r.Duplicate, err = s.Tasks.Alter(s.caller(), objdef.AlterTask(*c), s.time)
	return r, err
}

// StartTask records the start of a run, unless the task has changed or another node has started the run.
type StartTask struct {
	Name string        `json:"name"`
	ID   uint64        `json:"id"`
	Run  tasks.TaskRun `json:"run"`
}

func (*StartTask) kind() changeKind { return changeKind{"start_task", routine | onFullDisk} }

func (*StartTask) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *StartTask) apply(s *State) (_ Result, err error) {
	s.Tasks, err = s.Tasks.Start(s.caller(), c.Name, c.ID, c.Run)
	return Result{}, err
}

// FinishTask records the outcome of a run. The statement must be committed or fenced.
type FinishTask struct {
	Name string        `json:"name"`
	Run  tasks.TaskRun `json:"run"`
}

func (*FinishTask) kind() changeKind { return changeKind{"finish_task", routine | onFullDisk} }

func (*FinishTask) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *FinishTask) apply(s *State) (r Result, _ error) {
	s.Tasks, r.Duplicate = s.Tasks.Finish(s.caller(), c.Name, c.Run)
	return r, nil
}

func restoreTasks(r *restoration, all []decodedObject[tasks.Task]) error {
	if r.isSecondSite() {
		r.Tasks = nil
	}
	for _, o := range all {
		t := o.value
		if err := base.CheckTableName(t.Name); err != nil {
			return err
		}
		// A later role with the name of a dropped owner must not get the task.
		lacksOwner := r.Rights.WithKnownRoles(t.Rules()).Owner != t.Owner
		if r.Tasks.Named(t.Name) == nil && !lacksOwner {
			r.Tasks = r.Tasks.Restore(t)
		}
	}
	return nil
}

func resumeTask(s *State, c *ResumeRestored) error {
	s.Tasks = s.Tasks.Resume(c.Name, s.time)
	return nil
}

func describeTask(t *tasks.Task) Object {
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
	inside := tasks.Tasks(base.Omit(s.Tasks, func(t *tasks.Task) bool { return rights.SchemaOf(t.Name) != schema }))
	return describeEach(inside.InDependencyOrder(), describeTask)
}

// dropTasks drops each task before its predecessors.
func dropTasks(s *State, tasks []Object) error {
	for _, o := range slices.Backward(tasks) {
		drop := AlterTask{Name: o.Name, Do: objdef.DropTask}
		if _, err := drop.apply(s); err != nil {
			return err
		}
	}
	return nil
}
