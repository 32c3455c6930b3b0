package external

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// CopyJob repeats a COPY … FROM. A table has at most one for each URL. The job of a dropped table is idle.
type CopyJob struct {
	ID      uint64            `json:"id,omitempty"` // see External.NextJobID
	Table   base.TableID      `json:"table"`
	URL     string            `json:"url"`
	Options map[string]string `json:"options,omitempty"`
	Every   time.Duration     `json:"every"`

	// Name and Role identify the creator's credential, whose privileges the job has.
	Name string          `json:"name"`
	Role credential.Role `json:"role"`

	Failures int       `json:"failures,omitempty"` // the number of consecutive failed runs
	Error    string    `json:"error,omitempty"`
	Updated  time.Time `json:"updated,omitzero"` // when the definition or the state last changed

	// BadObjects names the objects that the last run has left out, in a sentence. Error then has the reasons. Such a
	// run has not failed, so that new objects wait for no backoff.
	BadObjects string `json:"bad_objects,omitempty"`

	IsSuspended bool `json:"is_suspended,omitempty"` // it was restored; see ResumeRestored
}

const maxCopyJobs = 1000

// HasJob reports whether a copy job exists.
func (e External) HasJob(id uint64) bool { return e.jobIndex(id) >= 0 }

// jobIndex returns the index of a copy job, or -1.
func (e External) jobIndex(id uint64) int {
	return slices.IndexFunc(e.Jobs, func(j CopyJob) bool { return j.ID == id })
}

// NextJobID returns the Raft index of a command, or a higher number, because a restore adds many jobs in one command.
func (e External) NextJobID(index uint64) uint64 {
	id := index
	for _, j := range e.Jobs {
		id = max(id, j.ID+1)
	}
	return id
}

// AddJob adds a copy job, whose ID is a result of NextJobID. It fails only if there are too many.
func (e External) AddJob(job CopyJob) (External, error) {
	if len(e.Jobs) >= maxCopyJobs {
		return e, fault.Errorf(fault.LimitExceeded, "the cluster has reached the limit of %d copy jobs", maxCopyJobs).
			WithHint("SELECT * FROM system.copy_jobs")
	}
	e.Jobs = append(slices.Clip(e.Jobs), job)
	return e, nil
}

// RemoveJobs removes the matching copy jobs.
func (e External) RemoveJobs(match func(CopyJob) bool) External {
	e.Jobs = base.Omit(e.Jobs, match)
	return e
}

// NoteRun records the outcome of a job's run; see CopyJob.Error and CopyJob.BadObjects. It ignores a job that was
// dropped during the run.
func (e External) NoteRun(id uint64, problem, badObjects string, now time.Time) External {
	i := e.jobIndex(id)
	if i < 0 {
		return e
	}

	e.Jobs = slices.Clone(e.Jobs)
	job := &e.Jobs[i]
	job.Failures++
	if problem == "" || badObjects != "" {
		job.Failures = 0
	}
	job.Error = problem
	job.BadObjects = badObjects
	job.Updated = now
	return e
}

// ResumeJob ends the suspension of a restored copy job.
func (e External) ResumeJob(table base.TableID, url string) External {
	e.Jobs = slices.Clone(e.Jobs)
	for i, j := range e.Jobs {
		if j.Table == table && j.URL == url {
			e.Jobs[i].IsSuspended = false
		}
	}
	return e
}
