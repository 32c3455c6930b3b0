package catalog

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/span"
)

func init() {
	register(&SetSchedule{}, &RemoveSchedule{}, &NoteScheduledRun{}, &NoteVerified{})
	declare(ObjectKind{
		Name:         ScheduleObject,
		Backup:       BackupValue,
		NotRestored:  "it was removed, or its vault has another name or schedule here",
		Purge:        PurgeSearch,
		Dump:         DumpIgnores,
		fields:       []string{"Vaults.schedules"},
		list:         listSchedules,
		snapshot:     storeEach(func(s *State) []wire.ScheduleState { return s.Vaults.Schedules() }, takeSchedule),
		restore:      restoreIn(afterTables, restoreSchedules),
		staysDropped: true,
		advise:       adviseWith(adviseSchedule),
		resume:       resumeSchedule,
	})
}

// ScheduleObject is the ObjectKind.Name of schedules.
const ScheduleObject = "backup schedule"

// SetSchedule adds or replaces the schedule of a vault. The first run is due after one interval. A changed schedule
// keeps the outcome of its runs. A second site follows one vault, so a schedule for following also replaces an earlier
// schedule for following.
type SetSchedule wire.Schedule

func (*SetSchedule) kind() changeKind { return changeKind{"set_schedule", onFollower} }

func (c *SetSchedule) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "backup schedule", Object: c.Vault, Detail: scheduleDetail(wire.Schedule(*c))}
}

func scheduleDetail(c wire.Schedule) string {
	detail := "back up every " + span.Text(c.Every)
	if c.Follow {
		detail = "follow every " + span.Text(c.Every)
	}
	if c.Keep > 0 {
		detail += ", keep " + span.Text(c.Keep)
	}
	if c.VerifyBytes > 0 {
		detail += ", verify " + bytesize.Format(c.VerifyBytes) + " a month"
	}
	if c.AcceptSettings {
		detail += ", accept any settings"
	}
	return detail
}

func (c *SetSchedule) apply(s *State) (_ Result, err error) {
	if err := base.CheckText("vault", c.Vault, base.MaxKeyBytes); err != nil {
		return Result{}, err
	}
	if err := vaults.CheckSchedule(wire.Schedule(*c)); err != nil {
		return Result{}, err
	}
	if c.Follow && s.follow == nil {
		return Result{}, fault.Errorf(fault.Conflict, "this cluster is not following another cluster").
			WithHint("tarn backup follow %s", c.Vault)
	}
	s.Vaults, err = s.Vaults.SetSchedule(wire.Schedule(*c), s.time)
	return Result{}, err
}

// RemoveSchedule removes the schedule of a vault. The backups stay.
type RemoveSchedule struct {
	Vault string `json:"vault"`
}

func (*RemoveSchedule) kind() changeKind {
	return changeKind{"remove_schedule", onFollower | onFullDisk}
}

func (c *RemoveSchedule) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "backup schedule drop", Object: c.Vault}
}

func (c *RemoveSchedule) apply(s *State) (_ Result, err error) {
	s.Vaults, err = s.Vaults.RemoveSchedule(c.Vault)
	return Result{}, err
}

// NoteScheduledRun records the outcome of a scheduled run, so that the next leader continues the schedule.
type NoteScheduledRun struct {
	Vault   string    `json:"vault"`
	Started time.Time `json:"started"`
	Error   string    `json:"error,omitempty"` // "": success

	ScrubCursor string             `json:"scrub_cursor,omitempty"`
	Scrub       wire.ScheduleScrub `json:"scrub,omitzero"`
}

func (*NoteScheduledRun) kind() changeKind {
	return changeKind{"note_scheduled_run", onFollower | onFullDisk | routine}
}

func (*NoteScheduledRun) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteScheduledRun) apply(s *State) (Result, error) {
	s.Vaults = s.Vaults.NoteRun(c.Vault, c.Started, c.Error, c.ScrubCursor, c.Scrub)
	return Result{}, nil
}

// NoteVerified records that all files of a backup of this cluster were read back, and were intact; or that its last
// backup in a vault is damaged.
type NoteVerified struct {
	Vault  string          `json:"vault"`           // a name or location, as in a schedule
	Backup wire.LastBackup `json:"backup,omitzero"` // zero if IsDamaged is set

	VaultID   string `json:"vault_id,omitempty"`
	IsDamaged bool   `json:"is_damaged,omitempty"`
}

func (*NoteVerified) kind() changeKind {
	return changeKind{"note_verified", onFollower | onFullDisk | routine}
}

func (*NoteVerified) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteVerified) apply(s *State) (Result, error) {
	s.Vaults = s.Vaults.NoteVerified(c.Vault, c.VaultID, c.Backup, c.IsDamaged, s.time)
	return Result{}, nil
}

// savedSchedule is a schedule in a backup.
type savedSchedule struct {
	wire.Schedule
	VaultID string `json:"vault_id,omitempty"` // "": the vault is given by its location
}

func takeSchedule(s *State, schedule wire.ScheduleState) error {
	s.Vaults.LoadSchedule(schedule)
	return nil
}

func listSchedules(s *State) []Object {
	return describeEach(s.Vaults.Schedules(), func(one wire.ScheduleState) Object {
		v := s.Vaults.EvenRemoved(one.Vault)
		return Object{
			Name:         one.Vault,
			Detail:       scheduleDetail(one.Schedule),
			Value:        one,
			Dependencies: dependenciesOn(vaultObject, one.Vault),
			saved:        savedSchedule{one.Schedule, v.ID},
			isSuspended:  one.IsSuspended,
		}
	})
}

// restoreSchedules suspends the schedules. A second site gets them from Follow.Missing at its promotion, because it has
// its own schedule for the same vault until then.
func restoreSchedules(r *restoration, all []decodedObject[savedSchedule]) error {
	for _, o := range all {
		schedule := o.value.Schedule
		if schedule.Follow {
			continue
		}
		if err := vaults.CheckSchedule(schedule); err != nil {
			return err
		}
		if o.value.VaultID != "" {
			schedule.Vault = r.Vaults.NameOfID(o.value.VaultID)
		}

		if !r.isSecondSite() {
			r.Vaults = r.Vaults.RestoreSchedule(schedule, r.time)
		}
	}
	return nil
}

func adviseSchedule(m *missingObject, saved savedSchedule) {
	m.Next = "tarn backup schedule list"
	name := m.state.Vaults.NameOfID(saved.VaultID)
	if name != saved.Vault && m.state.Vaults.HasSchedule(name) {
		m.Reason = "its vault has the name " + name + " here, and a schedule under that name"
	}
}

func resumeSchedule(s *State, c *ResumeRestored) error {
	s.Vaults = s.Vaults.ResumeSchedule(c.Name, cmp.Or(c.Vault, c.Name), s.time)
	return nil
}
