package wire

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on the schedules of backups and following.
var (
	ActionSchedules = declare[None, ScheduleList]("tarn.backup.schedule.list", credential.Admin, retry,
		"list the schedules of backups and following")
	ActionSetSchedule = declare[Schedule, None]("tarn.backup.schedule.set", credential.Admin, once,
		"back up or follow at an interval")
	ActionRemoveSchedule = declare[VaultName, None]("tarn.backup.schedule.remove", credential.Admin, once,
		"remove the schedule of a vault")
)

// Schedule makes the leader write a backup to a vault, or follow the vault, at an interval. A vault has at most one
// schedule. Its JSON is part of the disk format.
type Schedule struct {
	Vault string        `json:"vault"`          // name or location; every node that may lead must reach it
	Every time.Duration `json:"every"`          // between the starts of two runs
	Keep  time.Duration `json:"keep,omitempty"` // older backups are pruned after each backup; 0: none

	// VerifyBytes limits what the runs of 30 days read back, from this vault and from archive vaults; 0: no limit.
	VerifyBytes int64 `json:"verify_bytes,omitzero"`

	Follow bool `json:"follow,omitempty"` // apply the vault's newest backup, as a second site
	// with Follow: install vaults, storage policies and legal holds without confirmation
	AcceptSettings bool `json:"accept_settings,omitempty"`
}

// ScheduleState is a schedule and the outcome of its runs. The times of runs are their starts; zero: no such run.
type ScheduleState struct {
	Schedule
	Since       time.Time `json:"since"` // when the schedule was first set
	LastRun     time.Time `json:"last_run,omitzero"`
	LastSuccess time.Time `json:"last_success,omitzero"`
	Error       string    `json:"error,omitempty"` // of the last run

	IsSuspended bool `json:"is_suspended,omitempty"` // it was restored; see ActionResumeRestored

	LastVerified time.Time `json:"last_verified,omitzero"` // when the vault's newest verified backup was taken
	ScrubCursor  string    `json:"scrub_cursor,omitempty"` // where the next run continues to verify the vault

	Scrub ScheduleScrub `json:"scrub,omitzero"`
}

// ScheduleScrub is the state of a schedule's verification. A debt is what the runs have read beyond their budget.
type ScheduleScrub struct {
	DebtBytes        int64  `json:"debt_bytes,omitzero"`
	ArchiveDebtBytes int64  `json:"archive_debt_bytes,omitzero"`
	ArchiveCursor    string `json:"archive_cursor,omitzero"` // where the next run continues in the archive vaults
}

// scheduleRetry is the longest time between a failed scheduled run and the next attempt.
const scheduleRetry = time.Minute

// NextRun returns when the next run is due, or zero if the schedule is suspended.
func (s ScheduleState) NextRun() time.Time {
	if s.IsSuspended {
		return time.Time{}
	}
	if s.Error != "" {
		return s.LastRun.Add(min(s.Every, scheduleRetry))
	}
	return cmp.Or(s.LastRun, s.Since).Add(s.Every)
}

// Age returns the time since the last successful run started, or else since the schedule was set.
func (s ScheduleState) Age(now time.Time) time.Duration {
	return max(now.Sub(cmp.Or(s.LastSuccess, s.Since)), 0)
}

// ScheduleList lists the schedules of a cluster, oldest first.
type ScheduleList struct {
	Schedules []ScheduleState `json:"schedules"`
}
