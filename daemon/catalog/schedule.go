package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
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
		snapshot:     storeSlice(func(s *State) *[]wire.ScheduleState { return &s.Vaults.schedules }),
		restore:      restoreIn(afterTables, restoreSchedules),
		staysDropped: true,
		advise:       adviseWith(adviseSchedule),
		resume:       resumeSchedule,
	})
}

// ScheduleObject is the ObjectKind.Name of schedules.
const ScheduleObject = "backup schedule"

// Limits of backup schedules.
const (
	maxSchedules        = 100
	minScheduleInterval = time.Second
)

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
	if c.AcceptSettings {
		detail += ", accept any settings"
	}
	return detail
}

func (c *SetSchedule) apply(s *State) (Result, error) {
	if err := base.CheckText("vault", c.Vault, base.MaxKeyBytes); err != nil {
		return Result{}, err
	}
	if err := c.check(s); err != nil {
		return Result{}, err
	}

	state := wire.ScheduleState{Since: s.time}
	if i := s.Vaults.scheduleOf(c.Vault); i >= 0 && s.Vaults.schedules[i].Follow == c.Follow {
		state = s.Vaults.schedules[i]
	}
	state.Schedule = wire.Schedule(*c)
	state.IsSuspended = false

	s.Vaults.removeSchedules(func(old wire.ScheduleState) bool {
		return old.Vault == c.Vault || (old.Follow && c.Follow)
	})
	if len(s.Vaults.schedules) >= maxSchedules {
		return Result{}, fault.Errorf(fault.Conflict, "the cluster already has %d backup schedules", maxSchedules).
			WithHint("tarn backup schedule list")
	}
	s.Vaults.schedules = append(s.Vaults.schedules, state)
	return Result{}, nil
}

func (c *SetSchedule) check(s *State) error {
	switch {
	case c.Every < minScheduleInterval:
		return fault.Errorf(fault.InvalidArgument, "the interval of a schedule must be at least %v, not %v",
			minScheduleInterval, c.Every)
	case c.Keep < 0:
		return fault.Errorf(fault.InvalidArgument, "invalid backup retention period %v", c.Keep)
	case c.Follow && c.Keep > 0:
		return fault.Errorf(fault.InvalidArgument, "a standby cannot prune the backups that it follows").
			WithHint("set --keep on the primary cluster")
	case !c.Follow && c.AcceptSettings:
		return fault.Errorf(fault.InvalidArgument, "only a schedule for following installs settings")
	case c.Follow && s.follow == nil:
		return fault.Errorf(fault.Conflict, "this cluster is not following another cluster").
			WithHint("tarn backup follow %s", c.Vault)
	}
	return nil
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

func (c *RemoveSchedule) apply(s *State) (Result, error) {
	if s.Vaults.scheduleOf(c.Vault) < 0 {
		return Result{}, fault.Errorf(fault.InvalidArgument, "vault %q has no schedule", c.Vault).
			WithHint("tarn backup schedule list")
	}
	s.Vaults.removeSchedules(func(old wire.ScheduleState) bool { return old.Vault == c.Vault })
	return Result{}, nil
}

// NoteScheduledRun records the outcome of a scheduled run, so that the next leader continues the schedule.
type NoteScheduledRun struct {
	Vault   string    `json:"vault"`
	Started time.Time `json:"started"`
	Error   string    `json:"error,omitempty"` // "": success

	ScrubCursor string `json:"scrub_cursor,omitempty"`
}

func (*NoteScheduledRun) kind() changeKind {
	return changeKind{"note_scheduled_run", onFollower | onFullDisk | routine}
}

func (*NoteScheduledRun) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteScheduledRun) apply(s *State) (Result, error) {
	i := s.Vaults.scheduleOf(c.Vault)
	if i < 0 { // removed during the run
		return Result{}, nil
	}

	s.Vaults.schedules = slices.Clone(s.Vaults.schedules)
	state := &s.Vaults.schedules[i]
	state.LastRun = c.Started
	state.Error = c.Error
	state.ScrubCursor = c.ScrubCursor
	if c.Error == "" {
		state.LastSuccess = c.Started
	}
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
	known := s.Vaults.verified
	isOlder := known != nil && c.Backup.Time.Before(known.Time) && !known.Time.After(s.time)
	damagedIn := ""
	if c.IsDamaged {
		s.Vaults.verified = nil // it may share the damaged files
		damagedIn = c.Vault
	} else if !isOlder {
		s.Vaults.verified = new(c.Backup)
	}

	if i := slices.IndexFunc(s.Vaults.backups, func(n NoteBackup) bool { return n.Vault == c.VaultID }); i >= 0 {
		s.Vaults.backups = slices.Clone(s.Vaults.backups)
		s.Vaults.backups[i].DamagedIn = damagedIn
	}
	if i := s.Vaults.scheduleOf(c.Vault); i >= 0 {
		s.Vaults.schedules = slices.Clone(s.Vaults.schedules)
		s.Vaults.schedules[i].LastVerified = c.Backup.Time
	}
	return Result{}, nil
}

// Damaged returns the names or locations of the vaults in which this cluster's last backup is known to be damaged.
func (vs *Vaults) Damaged() (names []string) {
	for _, last := range vs.backups {
		v, isNamed := vs.byName.Get(last.DamagedIn)
		isGone := isNamed && (v.Removed || v.ID != last.Vault)
		if last.DamagedIn != "" && !isGone {
			names = append(names, last.DamagedIn)
		}
	}
	return names
}

// LastVerifiedBackup returns the newest verified backup, in any vault, or nil. Do not change it.
func (vs *Vaults) LastVerifiedBackup() *wire.LastBackup { return vs.verified }

// Schedules returns the schedules for backups and following, oldest first. Do not change the slice, because it is
// shared.
func (vs *Vaults) Schedules() []wire.ScheduleState { return vs.schedules }

// scheduleOf returns the index of a vault's schedule, or -1.
func (vs *Vaults) scheduleOf(vault string) int {
	return slices.IndexFunc(vs.schedules, func(s wire.ScheduleState) bool { return s.Vault == vault })
}

func (vs *Vaults) removeSchedules(match func(wire.ScheduleState) bool) {
	vs.schedules = slices.DeleteFunc(slices.Clone(vs.schedules), match)
}

// savedSchedule is a schedule in a backup.
type savedSchedule struct {
	wire.Schedule
	VaultID string `json:"vault_id,omitempty"` // "": the vault is given by its location
}

func listSchedules(s *State) []Object {
	return describeEach(s.Vaults.schedules, func(one wire.ScheduleState) Object {
		v, _ := s.Vaults.byName.Get(one.Vault)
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
		if err := (*SetSchedule)(&schedule).check(r.State); err != nil {
			return err
		}
		if o.value.VaultID != "" {
			schedule.Vault = r.Vaults.nameOfID(o.value.VaultID)
		}

		isFree := schedule.Vault != "" && r.Vaults.scheduleOf(schedule.Vault) < 0
		if isFree && !r.isSecondSite() && len(r.Vaults.schedules) < maxSchedules {
			state := wire.ScheduleState{Schedule: schedule, Since: r.time, IsSuspended: true}
			r.Vaults.schedules = append(slices.Clip(r.Vaults.schedules), state)
		}
	}
	return nil
}

func adviseSchedule(m *missingObject, saved savedSchedule) {
	m.Next = "tarn backup schedule list"
	name := m.state.Vaults.nameOfID(saved.VaultID)
	if name != saved.Vault && m.state.Vaults.scheduleOf(name) >= 0 {
		m.Reason = "its vault has the name " + name + " here, and a schedule under that name"
	}
}

// resumeSchedule makes the first run due at once, because the cluster has no backup of its own yet.
func resumeSchedule(s *State, c *ResumeRestored) error {
	schedule := s.Vaults.schedules[s.Vaults.scheduleOf(c.Name)].Schedule
	schedule.Vault = cmp.Or(c.Vault, c.Name)
	s.Vaults.removeSchedules(func(old wire.ScheduleState) bool { return old.Vault == c.Name })
	if s.Vaults.scheduleOf(schedule.Vault) < 0 {
		state := wire.ScheduleState{Schedule: schedule, Since: s.time, LastRun: s.time.Add(-schedule.Every)}
		s.Vaults.schedules = append(s.Vaults.schedules, state)
	}
	return nil
}
