package catalog

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
)

func init() { register(&BeginRestore{}, &AbandonRestore{}) }

// A restore, and each step of a second site, is a sequence of commands of bounded size:
//
//	BeginRestore     fences the earlier attempts
//	StageTables      creates or redefines staged tables, which no client sees
//	StageSegments    adds files to them; all nodes send these
//	ApplyBackup      publishes all of them
//
// The staged entries are the only record of the progress. See docs/internals/backup.md#restoring.

// Restore is an unfinished restore. Its Table identifies it. Its JSON is part of the disk format.
type Restore struct {
	wire.RestoreProgress
	Digest  string `json:"digest"`            // of the backup
	Confirm string `json:"confirm,omitempty"` // the confirmed wire.BackupReview.Digest

	Run   string `json:"run"`   // a random id of the call that continues the restore
	Round int    `json:"round"` // counts the attempts of that call

	// Revision changes whenever a table is staged or unstaged, or its entries change.
	Revision int64 `json:"revision,omitempty"`
}

// RestoreAttempt is the fencing token in the commands of a restore; see Restore.
type RestoreAttempt struct {
	Table string `json:"table,omitempty"`
	Run   string `json:"run"`
	Round int    `json:"round"`
}

// Attempt returns the token of the only attempt that may change the restore.
func (r Restore) Attempt() RestoreAttempt { return RestoreAttempt{r.Table, r.Run, r.Round} }

// ErrRestoreChanged rejects a command of a restore that was planned for an earlier state.
var ErrRestoreChanged = fault.Errorf(fault.Conflict, "the restore was changed concurrently")

// Restores describes the unfinished restores, oldest first.
func (ts *TableStore) Restores() []wire.RestoreProgress {
	all := make([]wire.RestoreProgress, len(ts.restores))
	for i, r := range ts.restores {
		all[i] = r.RestoreProgress
	}
	return all
}

// RestoreOf returns the unfinished restore of a table, or of all tables for "". It returns nil if there is none. Do not
// change the result, because it is shared.
func (ts *TableStore) RestoreOf(table string) *Restore {
	for i := range ts.restores {
		if ts.restores[i].Table == table {
			return &ts.restores[i]
		}
	}
	return nil
}

// editRestore is like RestoreOf, but the result may be changed until the next call.
func (ts *TableStore) editRestore(table string) *Restore {
	ts.restores = slices.Clone(ts.restores)
	return ts.RestoreOf(table)
}

// checkAttempt rejects an attempt that was fenced, or whose restore has ended.
func (ts *TableStore) checkAttempt(a RestoreAttempt) error {
	if r := ts.RestoreOf(a.Table); r == nil || r.Attempt() != a {
		return ErrRestoreChanged
	}
	return nil
}

// BeginRestore begins an attempt of a restore. If the unfinished restore of the same table has the same backup, the
// attempt continues it. Otherwise it replaces it.
type BeginRestore struct {
	Restore Restore   `json:"restore"`          // its Bytes are those that remain to be copied
	Tables  []TableID `json:"tables,omitempty"` // their ids in the backup, sorted; other staged tables are dropped
	After   string    `json:"after,omitempty"`  // see ApplyBackup.After

	// IsRetry is set if the same call has begun the restore. The command then fails if the restore has ended, or if
	// another call has taken it over.
	IsRetry bool `json:"is_retry,omitempty"`
}

func (*BeginRestore) kind() changeKind { return changeKind{"begin_restore", routine | onFollower} }

func (*BeginRestore) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *BeginRestore) apply(s *State) (Result, error) {
	next := c.Restore
	next.Updated = s.time
	if err := checkMayRestore(s, next.IsStep, c.After); err != nil {
		return Result{}, err
	}
	old := s.TableStore.RestoreOf(next.Table)
	isSameRun := old != nil && old.Run == next.Run
	isTakenOver := c.IsRetry && !isSameRun
	isEarlierRound := isSameRun && next.Round < old.Round
	if isTakenOver || isEarlierRound {
		return Result{}, ErrRestoreChanged
	}

	if !next.Continues(old) {
		s.endRestore(next.Table)
		s.TableStore.restores = append(slices.Clip(s.TableStore.restores), next)
		return Result{}, nil
	}

	next.Revision = old.Revision
	next.CopiedBytes = old.CopiedBytes
	next.Bytes += old.CopiedBytes
	*s.TableStore.editRestore(next.Table) = next
	damaged := s.damagedStagedTables()
	for _, t := range s.TableStore.stagedBy(next.Table) {
		if _, isWanted := slices.BinarySearch(c.Tables, t.Source); !isWanted || damaged[t.id] {
			s.unstage(t.id, s)
		}
	}
	return Result{}, nil
}

// Continues reports whether r can use the staged tables of an earlier restore, which may be nil.
func (r Restore) Continues(earlier *Restore) bool {
	return earlier != nil && earlier.Digest == r.Digest && earlier.IsStep == r.IsStep
}

// checkMayRestore rejects a restore on a second site, and a step that was planned before a concurrent step or
// promotion.
func checkMayRestore(s *State, isStep bool, after string) error {
	switch {
	case !isStep && s.follow != nil:
		return s.follow.readOnly()
	case !isStep:
		return nil
	case after == "":
		return CheckMayFollow(s)
	}
	return CheckFollows(s, after)
}

// AbandonRestore ends an unfinished restore. Its files become garbage.
type AbandonRestore struct {
	Table string `json:"table,omitempty"`
	Run   string `json:"run,omitempty"` // the expected Restore.Run, if a call cleans up after its own failure
}

func (*AbandonRestore) kind() changeKind {
	return changeKind{"abandon_restore", routine | onFollower | onFullDisk}
}

func (c *AbandonRestore) audit(before *State, _ Result) audit.Entry {
	if c.Run != "" {
		return audit.Entry{}
	}
	return audit.Entry{Change: "backup abandon", Object: before.TableStore.RestoreOf(c.Table).Backup, Detail: c.Table}
}

func (c *AbandonRestore) apply(s *State) (Result, error) {
	r := s.TableStore.RestoreOf(c.Table)
	if r == nil || (c.Run != "" && c.Run != r.Run) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "there is no unfinished restore of %s",
			cmp.Or(c.Table, "all tables")).
			WithHint("tarn backup progress")
	}
	s.endRestore(c.Table)
	return Result{}, nil
}

// endRestore removes the restore of a table, if there is one, and drops the tables that it has not published.
func (s *State) endRestore(table string) {
	for _, t := range s.TableStore.stagedBy(table) {
		s.unstage(t.id, s)
	}
	s.TableStore.restores = base.Omit(s.TableStore.restores, func(r Restore) bool { return r.Table == table })
}

// abandonRestoresOf ends the restores whose staged tables may have the rows of a new purge, and makes these tables its
// targets, so that it also finds their uncommitted files. The restores could not be continued anyway, because the purge
// rewrites their backups.
func abandonRestoresOf(s *State, p *purges.Purge) {
	if p.Repeats != "" || s.TableStore.staged.Len() == 0 {
		return
	}
	staged := s.TableStore.staged
	tables := Relatives(s)
	for _, t := range staged.Scan {
		tables = append(tables, purges.Relative{TableDefinition: t.definition(), Provenance: t.provenance(), ID: t.id})
	}
	for _, target := range p.TargetsIn(tables) {
		if t, isStaged := staged.Get(target.Table); isStaged {
			p.Targets = append(slices.Clip(p.Targets), purges.Target{Table: t.id})
			s.endRestore(t.Restore)
		}
	}
}
