package attempts

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// MaxUnfinishedAttempts is the number of attempts that may end with their node before a user's job is suspended.
const MaxUnfinishedAttempts = 3

// JobKind is a kind of background work that a user defines.
type JobKind string

// The kinds of users' jobs. Their texts are part of the disk format.
const (
	JobTask     JobKind = "task"
	JobRefresh  JobKind = "view refresh"
	JobCopy     JobKind = "copy job"
	JobBackfill JobKind = "topic backfill"
	JobFeed     JobKind = "change feed"
	JobWebhook  JobKind = "webhook"
)

// JobID identifies a user's job. It does not change when a table is renamed.
type JobID struct {
	Kind   JobKind      `json:"kind"`
	Table  base.TableID `json:"table,omitempty"`  // never a companion; 0 for a task
	Number uint64       `json:"number,omitempty"` // of a copy job
	Name   string       `json:"name,omitempty"`   // of a task or webhook
}

// Label names the job among those of its table, such as "copy job 7".
func (id JobID) Label() string {
	switch {
	case id.Number != 0:
		return fmt.Sprintf("%s %d", id.Kind, id.Number)
	case id.Name != "":
		return fmt.Sprintf("%s %s", id.Kind, id.Name)
	}
	return string(id.Kind)
}

// UnfinishedAttempts are the attempts of a job that have begun since its last progress, and have not reported their
// end. Each is still running, or has ended with its node. See docs/internals/cluster.md#containing-faults.
type UnfinishedAttempts struct {
	Job         JobID        `json:"job"`
	Progress    int64        `json:"progress,omitempty"` // see BeginAttempt
	Epochs      []base.Epoch `json:"epochs"`             // of the processes that made the attempts
	IsSuspended bool         `json:"is_suspended,omitempty"`
}

// JobAttempts has the jobs with unfinished attempts. The slice is shared, so it is replaced instead of changed.
type JobAttempts []UnfinishedAttempts

// Of returns the unfinished attempts of a job, which may be none.
func (all JobAttempts) Of(job JobID) UnfinishedAttempts {
	for _, a := range all {
		if a.Job == job {
			return a
		}
	}
	return UnfinishedAttempts{Job: job}
}

// Suspended returns the suspended jobs of tables. A task has its own flag; see Task.HasCrashed.
func (all JobAttempts) Suspended() (jobs []JobID) {
	for _, a := range all {
		if a.IsSuspended && a.Job.Kind != JobTask {
			jobs = append(jobs, a.Job)
		}
	}
	return jobs
}

func (all JobAttempts) without(matches func(UnfinishedAttempts) bool) JobAttempts {
	if !slices.ContainsFunc(all, matches) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), matches)
}

// With replaces the attempts of a job.
func (all JobAttempts) With(a UnfinishedAttempts) JobAttempts {
	all = all.without(func(old UnfinishedAttempts) bool { return old.Job == a.Job })
	if len(a.Epochs) == 0 {
		return all
	}
	return append(slices.Clip(all), a)
}

// ForgetDropped ends the suspension of dropped jobs, so that a new job with the same name runs. It is called after
// each command, so it leaves the other dropped jobs to Begin.
func (all JobAttempts) ForgetDropped(exists func(JobID) bool) JobAttempts {
	return all.without(func(a UnfinishedAttempts) bool { return a.IsSuspended && !exists(a.Job) })
}

// Begin records an attempt of a process, or suspends the job if it has too many unfinished attempts. progress is any
// number that changes when the job commits some of its work. It forgets the jobs that no longer exist.
func (all JobAttempts) Begin(job JobID, process base.Epoch, progress int64, exists func(JobID) bool) JobAttempts {
	all = all.without(func(a UnfinishedAttempts) bool { return !exists(a.Job) })

	a := all.Of(job)
	switch {
	case a.IsSuspended:
	case a.Progress != progress:
		a.Progress = progress
		a.Epochs = []base.Epoch{process}
	case slices.Contains(a.Epochs, process): // the process has outlived its last attempt
	case len(a.Epochs) >= MaxUnfinishedAttempts:
		a.IsSuspended = true
	default:
		a.Epochs = append(slices.Clip(a.Epochs), process)
	}
	return all.With(a)
}

// End records that a process has outlived its attempt of a job, or of all jobs if job is zero. A success also clears
// the attempts of other processes.
func (all JobAttempts) End(job JobID, process base.Epoch, hasSucceeded bool) (left JobAttempts) {
	for _, a := range all {
		isNamed := job == a.Job || job == JobID{}
		if isNamed && hasSucceeded {
			continue
		}
		if i := slices.Index(a.Epochs, process); isNamed && i >= 0 {
			a.Epochs = slices.Concat(a.Epochs[:i], a.Epochs[i+1:])
			a.IsSuspended = false
		}
		if len(a.Epochs) > 0 {
			left = append(left, a)
		}
	}
	return left
}

// Resume gives the suspended jobs of a table new attempts, and reports whether it has any.
func (all JobAttempts) Resume(table base.TableID) (_ JobAttempts, hasAny bool) {
	left := all.without(func(a UnfinishedAttempts) bool { return a.IsSuspended && a.Job.Table == table })
	return left, len(left) < len(all)
}
