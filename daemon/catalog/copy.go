package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/span"
)

func init() {
	register(&NoteFiles{}, &SetCopyJob{}, &DropCopyJob{}, &NoteCopyJob{})
	declare(ObjectKind{
		Name:        "copy job",
		Backup:      BackupValue,
		NotRestored: "its table was restored under another name, or its user does not exist",
		Purge:       PurgeSearch,
		Dump:        DumpWarns,
		fields:      []string{"External.Jobs"},
		list:        listCopyJobs,
		snapshot:    storeSlice(func(s *State) *[]CopyJob { return &s.External.Jobs }),
		isVisible:   managesTable,
		revoke:      removeCopyJobsOf,
		restore:     restoreIn(afterTables, restoreCopyJobs),
		resume:      resumeCopyJob,
	})
}

// FilesPosition is the position of a table that has a load history, its companion with wire.FilesSuffix. Each commit of
// COPY moves it, which rules out a rollback past that commit. See docs/internals/gateway.md.
const FilesPosition = "$files"

// NoteFiles creates or moves a table's FilesPosition. It is no compare-and-set, so that concurrent loads of different
// objects do not conflict.
type NoteFiles struct {
	Table TableID `json:"table"`
	Job   uint64  `json:"job,omitempty"` // the CopyJob that loads the files, which must still exist; 0: none

	// The primary key of the load history cannot reject an object that two statements load under different keys. So
	// once a table has loaded a renamed object, a load conflicts with any load after the Raft index CheckedAt, up to
	// which it has searched the history for its objects. CheckedAt is 0 for objects that cannot be renamed.
	CheckedAt  uint64 `json:"checked_at,omitempty"`
	HasRenamed bool   `json:"has_renamed,omitempty"`
}

// The values of FilesPosition.
const (
	filesLoaded  = "loaded"
	filesRenamed = "renamed"
)

// HasLoadedRenamed reports whether COPY has loaded a renamed object into a table.
func (ts *TableStore) HasLoadedRenamed(table TableID) bool {
	return ts.Position(table, FilesPosition).Value == filesRenamed
}

func (*NoteFiles) kind() changeKind { return changeKind{"note_files", transactional} }

func (*NoteFiles) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteFiles) apply(s *State) (Result, error) {
	if c.Job != 0 && !s.External.HasJob(c.Job) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "the copy job was dropped or replaced")
	}
	move := MovePosition{
		Table: c.Table,
		Name:  FilesPosition,
		From:  s.TableStore.Position(c.Table, FilesPosition).Value,
		To:    filesLoaded,
	}
	if c.HasRenamed || move.From == filesRenamed {
		if c.isOvertaken(s) {
			return Result{}, fault.Errorf(fault.Conflict,
				"another COPY has loaded objects into the table concurrently").
				WithHint("run the statement again")
		}
		move.To = filesRenamed
	}
	return move.apply(s)
}

// isOvertaken reports whether another load has committed after c.CheckedAt.
func (c *NoteFiles) isOvertaken(s *State) bool {
	t, exists := s.TableStore.tables.Get(c.Table)
	if !exists || c.CheckedAt == 0 {
		return false
	}
	position, _ := t.positions.Get(FilesPosition)
	return position.Index > c.CheckedAt
}

// CopyJob repeats a COPY … FROM. A table has at most one for each URL. The job of a dropped table is idle.
type CopyJob struct {
	ID      uint64            `json:"id,omitempty"` // see nextCopyJobID
	Table   TableID           `json:"table"`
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

// SetCopyJob adds or replaces a copy job. The proposer has validated its URL and options.
type SetCopyJob CopyJob

func (*SetCopyJob) kind() changeKind { return changeKind{"set_copy_job", routine} }

func (c *SetCopyJob) audit(_ *State, r Result) audit.Entry {
	return audit.Entry{Change: "copy job create", Object: r.Table.Name, Detail: c.URL + " every " + span.Text(c.Every)}
}

func (c *SetCopyJob) apply(s *State) (Result, error) {
	t, err := s.TableByID(c.Table)
	if err != nil {
		return Result{}, err
	}
	if err := s.checkManages(t.Name); err != nil {
		return Result{}, err
	}
	if err := t.Check(tablekind.Copy); err != nil {
		return Result{}, err
	}

	id := nextCopyJobID(s)
	s.External.removeJobs(func(j CopyJob) bool {
		isReplaced := j.Table == c.Table && j.URL == c.URL
		isOrphaned := s.TableStore.tableEvenDropped(j.Table) == nil
		return isReplaced || isOrphaned
	})
	if len(s.External.Jobs) >= maxCopyJobs {
		return Result{}, fault.Errorf(fault.LimitExceeded, "the cluster has reached the limit of %d copy jobs",
			maxCopyJobs).
			WithHint("SELECT * FROM system.copy_jobs")
	}
	job := CopyJob(*c)
	job.ID = id
	job.Updated = s.time
	s.External.Jobs = append(s.External.Jobs, job)
	return Result{Table: t}, nil
}

// DropCopyJob removes a copy job. The load history stays.
type DropCopyJob struct {
	Table    string `json:"table"`
	URL      string `json:"url"`
	IfExists bool   `json:"if_exists,omitempty"`
}

func (*DropCopyJob) kind() changeKind { return changeKind{"drop_copy_job", routine | onFullDisk} }

func (c *DropCopyJob) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "copy job drop", Object: c.Table, Detail: c.URL}
}

func (c *DropCopyJob) apply(s *State) (Result, error) {
	if err := s.checkManages(c.Table); err != nil {
		return Result{}, err
	}
	t, err := s.tableNamed(c.Table)
	if err != nil {
		return Result{}, err
	}

	before := len(s.External.Jobs)
	s.External.removeJobs(func(j CopyJob) bool { return j.Table == t.id && j.URL == c.URL })
	if len(s.External.Jobs) == before && !c.IfExists {
		return Result{}, fault.Errorf(fault.InvalidArgument, "table %q has no copy job for this URL", c.Table).
			WithState(fault.UndefinedObject).
			WithHint("SELECT * FROM system.copy_jobs")
	}
	return Result{}, nil
}

// NoteCopyJob records the outcome of a job's run, so that all nodes show it, and the next owner continues the backoff.
type NoteCopyJob struct {
	ID    uint64 `json:"id"`
	Error string `json:"error,omitempty"` // "": success

	BadObjects string `json:"bad_objects,omitempty"` // see CopyJob
}

func (*NoteCopyJob) kind() changeKind { return changeKind{"note_copy_job", routine | onFullDisk} }

func (*NoteCopyJob) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteCopyJob) apply(s *State) (Result, error) {
	i := s.External.jobIndex(c.ID)
	if i < 0 { // dropped during the run
		return Result{}, nil
	}

	s.External.Jobs = slices.Clone(s.External.Jobs)
	job := &s.External.Jobs[i]
	job.Failures++
	if c.Error == "" || c.BadObjects != "" {
		job.Failures = 0
	}
	job.Error = c.Error
	job.BadObjects = c.BadObjects
	job.Updated = s.time
	return Result{}, nil
}

// HasJob reports whether a copy job exists.
func (e External) HasJob(id uint64) bool { return e.jobIndex(id) >= 0 }

// jobIndex returns the index of a copy job, or -1.
func (e External) jobIndex(id uint64) int {
	return slices.IndexFunc(e.Jobs, func(j CopyJob) bool { return j.ID == id })
}

func (e *External) removeJobs(match func(CopyJob) bool) {
	e.Jobs = base.Omit(e.Jobs, match)
}

func listCopyJobs(s *State) []Object {
	return describeEach(s.External.Jobs, func(j CopyJob) Object {
		t, isLive := s.TableStore.tables.Get(j.Table)
		if !isLive {
			return Object{Name: j.URL, Value: j, IsInternal: true}
		}
		return Object{
			Name:         j.URL,
			Table:        t.newest,
			Detail:       "every " + span.Text(j.Every),
			Value:        j,
			Dependencies: dependenciesOn(roleObject, string(j.Role)),
			Hint:         fmt.Sprintf("DROP COPY JOB '%s' ON %s", j.URL, wire.SQLName(t.name)),
			saved:        j,
			isSuspended:  j.IsSuspended,
		}
	})
}

// removeCopyJobsOf removes the jobs that a role has left on dropped tables.
func removeCopyJobsOf(s *State, role string) {
	s.External.removeJobs(func(j CopyJob) bool { return string(j.Role) == role })
}

// nextCopyJobID returns the Raft index, or a higher number, because a restore adds many jobs in one command.
func nextCopyJobID(s *State) uint64 {
	id := s.index
	for _, j := range s.External.Jobs {
		id = max(id, j.ID+1)
	}
	return id
}

// restoreCopyJobs suspends the jobs. Their load histories are restored with their tables.
func restoreCopyJobs(r *restoration, all []decodedObject[CopyJob]) error {
	if r.isSecondSite() {
		r.External.Jobs = nil
	}
	for _, o := range all {
		job := o.value
		if job.Every <= 0 {
			return fault.Errorf(fault.InvalidArgument, "copy job %.80q of the backup has no interval", job.URL)
		}
		t, exists := r.findTable(o.Table)
		if !exists || r.Rights.CheckRoles(string(job.Role)) != nil || len(r.External.Jobs) >= maxCopyJobs {
			continue
		}
		job.ID = nextCopyJobID(r.State)
		job.Table = t.id
		job.IsSuspended = true
		r.External.Jobs = append(slices.Clip(r.External.Jobs), job)
	}
	return nil
}

func resumeCopyJob(s *State, c *ResumeRestored) error {
	table, _ := s.Namespace.tables.Get(c.Table)
	s.External.Jobs = slices.Clone(s.External.Jobs)
	for i, j := range s.External.Jobs {
		if j.Table == table && j.URL == c.Name {
			s.External.Jobs[i].IsSuspended = false
		}
	}
	return nil
}
