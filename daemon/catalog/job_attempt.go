package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&BeginAttempt{}, &EndAttempt{}, &ResumeJobs{}) }

// hasJob reports whether a job can still have attempts. For a task, that ends with its run.
func (s *State) hasJob(id attempts.JobID) bool {
	switch id.Kind {
	case attempts.JobTask:
		t := s.Tasks.Named(id.Name)
		return t != nil && t.IsRunning()
	case attempts.JobCopy:
		return s.External.HasJob(id.Number)
	}

	if !s.TableStore.tables.Contains(id.Table) {
		return false
	}
	feed := s.TableStore.Companion(id.Table, wire.KindFeed)
	switch id.Kind {
	case attempts.JobFeed:
		return feed != nil
	case attempts.JobWebhook:
		return feed != nil && s.TableStore.Position(feed.ID, WebhookPrefix+id.Name).Value != ""
	case attempts.JobBackfill:
		return s.TableStore.Companion(id.Table, wire.KindTopicLog) != nil
	}
	return id.Kind == attempts.JobRefresh
}

// BeginAttempt records an attempt before it starts, or suspends the job if it has too many unfinished attempts.
type BeginAttempt struct {
	Job   attempts.JobID `json:"job"`
	Epoch Epoch          `json:"epoch"`

	// Progress is any number that changes when the job commits some of its work.
	Progress int64 `json:"progress,omitempty"`
}

func (*BeginAttempt) kind() changeKind { return changeKind{"begin_attempt", routine | onFullDisk} }

func (*BeginAttempt) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *BeginAttempt) apply(s *State) (Result, error) {
	if !s.hasJob(c.Job) {
		return Result{}, fault.Errorf(fault.Conflict, "the job was dropped or has finished concurrently")
	}
	s.JobAttempts = s.JobAttempts.Begin(c.Job, c.Epoch, c.Progress, s.hasJob)
	return Result{}, nil
}

// EndAttempt records that a process has outlived its attempt. Only a success also clears the attempts of other
// processes, because a job may fail for a passing reason between any two crashes.
type EndAttempt struct {
	Job          attempts.JobID `json:"job,omitzero"` // zero: all jobs, because the process is shutting down
	Epoch        Epoch          `json:"epoch"`
	HasSucceeded bool           `json:"has_succeeded,omitempty"`
}

func (*EndAttempt) kind() changeKind { return changeKind{"end_attempt", routine | onFullDisk} }

func (*EndAttempt) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *EndAttempt) apply(s *State) (Result, error) {
	s.JobAttempts = s.JobAttempts.End(c.Job, c.Epoch, c.HasSucceeded)
	return Result{}, nil
}

// ResumeJobs gives the suspended jobs of a table new attempts. The proposer has checked the caller's privileges.
type ResumeJobs struct {
	Table TableID `json:"table"`
}

func (*ResumeJobs) kind() changeKind { return changeKind{"resume_jobs", routine} }

func (*ResumeJobs) audit(_ *State, r Result) audit.Entry {
	return audit.Entry{Change: "table resume", Object: r.Table.Name}
}

func (c *ResumeJobs) apply(s *State) (Result, error) {
	t, err := s.TableByID(c.Table)
	if err != nil {
		return Result{}, err
	}
	left, hasAny := s.JobAttempts.Resume(c.Table)
	if !hasAny {
		return Result{}, fault.Errorf(fault.InvalidArgument, "table %q has no suspended job", t.Name).
			WithHint("SELECT name, error FROM system.jobs")
	}
	s.JobAttempts = left
	return Result{Table: t}, nil
}
