package catalog

import (
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/external"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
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
		snapshot:    storeSlice(func(s *State) *[]external.CopyJob { return &s.External.Jobs }),
		isVisible:   managesTable,
		revoke:      removeCopyJobsOf,
		restore:     restoreIn(afterTables, restoreCopyJobs),
		resume:      resumeCopyJob,
	})
}

// FilesPosition is the position of a table that has a load history, its companion with naming.FilesSuffix. Each commit
// of COPY moves it, which with protocol 1 rules out a rollback past that commit.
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

// SetCopyJob adds or replaces a copy job. The proposer has validated its URL and options.
type SetCopyJob external.CopyJob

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

	job := external.CopyJob(*c)
	job.ID = s.External.NextJobID(s.index)
	job.Updated = s.time
	s.External = s.External.RemoveJobs(func(j external.CopyJob) bool {
		isReplaced := j.Table == c.Table && j.URL == c.URL
		isOrphaned := s.TableStore.tableEvenDropped(j.Table) == nil
		return isReplaced || isOrphaned
	})
	s.External, err = s.External.AddJob(job)
	if err != nil {
		return Result{}, err
	}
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
	s.External = s.External.RemoveJobs(func(j external.CopyJob) bool { return j.Table == t.id && j.URL == c.URL })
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
	s.External = s.External.NoteRun(c.ID, c.Error, c.BadObjects, s.time)
	return Result{}, nil
}

func listCopyJobs(s *State) []Object {
	return describeEach(s.External.Jobs, func(j external.CopyJob) Object {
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
			Hint:         fmt.Sprintf("DROP COPY JOB '%s' ON %s", j.URL, naming.SQLName(t.name)),
			saved:        j,
			isSuspended:  j.IsSuspended,
		}
	})
}

// removeCopyJobsOf removes the jobs that a role has left on dropped tables.
func removeCopyJobsOf(s *State, role string) {
	s.External = s.External.RemoveJobs(func(j external.CopyJob) bool { return string(j.Role) == role })
}

// restoreCopyJobs suspends the jobs. Their load histories are restored with their tables.
func restoreCopyJobs(r *restoration, all []decodedObject[external.CopyJob]) error {
	if r.isSecondSite() {
		r.External = r.External.RemoveJobs(func(external.CopyJob) bool { return true })
	}
	for _, o := range all {
		job := o.value
		if job.Every <= 0 {
			return fault.Errorf(fault.InvalidArgument, "copy job %.80q of the backup has no interval", job.URL)
		}
		t, exists := r.findTable(o.Table)
		if !exists || r.Rights.CheckRoles(string(job.Role)) != nil {
			continue
		}
		job.ID = r.External.NextJobID(r.index)
		job.Table = t.id
		job.IsSuspended = true
		r.External, _ = r.External.AddJob(job) // the report lists a job that exceeds the limit
	}
	return nil
}

func resumeCopyJob(s *State, c *ResumeRestored) error {
	table := s.Namespace.TableID(c.Table)
	s.External = s.External.ResumeJob(table, c.Name)
	return nil
}
