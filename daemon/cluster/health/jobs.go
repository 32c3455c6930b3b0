package health

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ListFailedJobs is the command that shows the errors of tasks, materialized views and background jobs.
const ListFailedJobs = `tarn query "SELECT name, node, error FROM system.jobs WHERE failures > 0"`

// askAdmin replaces advice that would name an object that the caller may not see.
const askAdmin = "run as an administrator: tarn status"

// StoppedJob is a user's job that does not do its work, although nobody has suspended it on purpose.
type StoppedJob struct {
	Code   string // JobSuspended or JobFailing
	Kind   string // such as task
	Name   string // only for administrators, like Next
	Reason string // completes a sentence; it must not quote an error
	Next   string
	Detail string // follows Reason, only for administrators; it may be empty
}

// FailingJob returns a job whose last run has failed. next lists its error.
func FailingJob(kind attempts.JobKind, name, next string) StoppedJob {
	return StoppedJob{Code: JobFailing, Kind: string(kind), Name: name, Reason: "is failing", Next: next}
}

func suspendedJob(kind, name, reason, next string) StoppedJob {
	return StoppedJob{Code: JobSuspended, Kind: kind, Name: name, Reason: reason, Next: next}
}

// StoppedJobs returns the jobs that are suspended, and the tasks and copy jobs that fail. The state of materialized
// views and webhooks is known only to their services.
func StoppedJobs(s *catalog.State) (all []StoppedJob) {
	const crashed = "is suspended, because its attempts ended with their nodes"
	for _, job := range s.JobAttempts.Suspended() {
		if t, err := s.TableByID(job.Table); err == nil {
			resume := "tarn table resume " + fault.ShellWord(t.Name)
			all = append(all, suspendedJob(string(job.Kind), t.Name, crashed, resume))
		}
	}
	for _, o := range catalog.SuspendedByRestore(s) {
		next := "when the original cluster has stopped: " + o.Next
		all = append(all, suspendedJob(o.Kind, o.Name, "was suspended by a restore", next))
	}

	for _, t := range s.Tasks {
		if t.HasCrashed() {
			qualified := strings.ReplaceAll(syntax.QuoteName(t.Name), ".", `"."`)
			resume := "tarn query " + fault.ShellWord("ALTER TASK "+qualified+" RESUME")
			all = append(all, suspendedJob(string(attempts.JobTask), t.Name, crashed, resume))
		} else if !t.IsSuspended && t.Failures() > 0 {
			all = append(all, FailingJob(attempts.JobTask, t.Name, ListFailedJobs))
		}
	}
	for _, job := range s.External.Jobs {
		t, err := s.TableByID(job.Table)
		if err != nil || job.Error == "" {
			continue
		}
		stopped := FailingJob(attempts.JobCopy, t.Name, `tarn query "SELECT * FROM system.copy_jobs"`)
		if job.BadObjects != "" {
			stopped.Reason = "has not loaded all objects"
			stopped.Detail = job.BadObjects
		}
		all = append(all, stopped)
	}
	return all
}

// maintenance returns a problem for each node whose own background jobs keep failing.
func (f Facts) maintenance() (all []wire.Problem) {
	for _, n := range f.Nodes {
		if names := f.Reports[n.ID].FailingJobs; len(names) > 0 {
			all = append(all, wire.Problem{
				Code:  MaintenanceFailing,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text:  fmt.Sprintf("background jobs of node %s keep failing: %s", n.Name, strings.Join(names, ", ")),
				Next:  ListFailedJobs,
			})
		}
	}
	return all
}

// jobs returns the problems for stopped jobs, panics and safe mode.
func (f Facts) jobs() (all []wire.Problem) {
	for _, job := range f.StoppedJobs {
		p := wire.Problem{
			Code:  job.Code,
			Level: wire.LevelWarning,
			Text:  fmt.Sprintf("a %s %s", job.Kind, job.Reason),
			Next:  askAdmin,
		}
		if f.IsForAdmin {
			p.Text = fmt.Sprintf("a %s (%s) %s", job.Kind, job.Name, job.Reason)
			p.Next = job.Next
			if job.Detail != "" {
				p.Text += ": " + job.Detail
			}
		}
		all = append(all, p)
	}

	for _, n := range f.Nodes {
		report := f.Reports[n.ID]
		if len(report.Panics) > 0 {
			all = append(all, wire.Problem{
				Code:  NodePanicked,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text: fmt.Sprintf("work on node %s has failed with a panic in the last hour: %s",
					n.Name, strings.Join(report.Panics, ", ")),
				Next: ListFailedJobs,
			})
		}
		if report.IsSafeMode {
			all = append(all, wire.Problem{
				Code:  SafeMode,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text:  fmt.Sprintf("node %s is in safe mode, so its share of the users' jobs does not run", n.Name),
				Next:  "restart the node without --safe-mode",
			})
		}
	}
	return all
}
