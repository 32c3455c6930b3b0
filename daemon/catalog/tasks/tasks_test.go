package tasks

import (
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

var (
	now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	ada = rights.Subject{User: "ada", Owner: "ada"}
	bob = rights.Subject{User: "bob", Owner: "bob"}
)

func create(all Tasks, name string, after ...string) (Tasks, error) {
	c := objdef.CreateTask{Task: objdef.Task{Name: name, Statement: "SELECT 1", After: after}, Replace: true}
	all, _, err := all.Create(ada, c, 1, ada.Owner, now)
	return all, err
}

// chain returns the tasks load and report, which runs after load.
func chain() Tasks { return kit.Must(create(kit.Must(create(nil, "load")), "report", "load")) }

func TestDependenciesStayValid(t *testing.T) {
	if _, err := create(chain(), "load", "report"); err == nil {
		t.Error("a cycle was accepted")
	}
	if _, _, err := chain().Alter(ada, objdef.AlterTask{Name: "load", Do: objdef.DropTask}, now); err == nil {
		t.Error("a predecessor was dropped")
	}
}

func TestTaskOfAnotherOwnerIsMissing(t *testing.T) {
	_, isSkipped, err := chain().Alter(bob, objdef.AlterTask{Name: "report", Do: objdef.DropTask, IfExists: true}, now)
	if !isSkipped || err != nil {
		t.Errorf("got %v, %v; want the drop skipped", isSkipped, err)
	}
}

func TestRunStartsOnceAndReadiesItsSuccessors(t *testing.T) {
	run := TaskRun{Number: 1, Statement: "id", Started: now}
	running := kit.Must(chain().Start(ada, "load", 1, run))
	if _, err := running.Start(ada, "load", 1, run); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a second start: %v; want a conflict", err)
	}

	run.Finished = now
	finished, _ := running.Finish(ada, "load", run)
	kit.WantEqual(t, "the finished predecessors", strings.Join(finished.Named("report").Ready, " "), "load")
	if !running.Named("load").IsRunning() || running.Named("report").Ready != nil {
		t.Error("Finish has changed its receiver")
	}
}

func TestRestoredTaskWaitsForAnAdministrator(t *testing.T) {
	restored := Tasks{}.Restore(*chain().Named("load"))
	if _, _, err := restored.Alter(ada, objdef.AlterTask{Name: "load", Do: objdef.ResumeTask}, now); err == nil {
		t.Error("the owner has resumed the task")
	}
	kit.WantEqual(t, "suspended", restored.Resume("load", now).Named("load").IsSuspended, false)
}
