package vaults

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Limits of backup schedules.
const (
	maxSchedules        = 100
	minScheduleInterval = time.Second
)

// Schedules returns the schedules for backups and following, oldest first. Do not change the slice, because it is
// shared.
func (vs *Vaults) Schedules() []wire.ScheduleState { return vs.schedules }

// scheduleOf returns the index of a vault's schedule, or -1.
func (vs *Vaults) scheduleOf(vault string) int {
	return slices.IndexFunc(vs.schedules, func(s wire.ScheduleState) bool { return s.Vault == vault })
}

// HasSchedule reports whether a vault, given by its name or location, has a schedule.
func (vs *Vaults) HasSchedule(vault string) bool { return vs.scheduleOf(vault) >= 0 }

// CheckSchedule rejects invalid periods, and settings that contradict each other.
func CheckSchedule(c wire.Schedule) error {
	switch {
	case c.Every < minScheduleInterval:
		return fault.Errorf(fault.InvalidArgument, "the interval of a schedule must be at least %v, not %v",
			minScheduleInterval, c.Every)
	case c.Keep < 0:
		return fault.Errorf(fault.InvalidArgument, "invalid backup retention period %v", c.Keep)
	case c.VerifyBytes < 0 || (c.Follow && c.VerifyBytes > 0):
		return fault.Errorf(fault.InvalidArgument, "a budget for verification must be positive, and needs backups")
	case c.Follow && c.Keep > 0:
		return fault.Errorf(fault.InvalidArgument, "a standby cannot prune the backups that it follows").
			WithHint("set --keep on the primary cluster")
	case !c.Follow && c.AcceptSettings:
		return fault.Errorf(fault.InvalidArgument, "only a schedule for following installs settings")
	}
	return nil
}

// SetSchedule adds or replaces a schedule that has passed CheckSchedule. A changed schedule keeps the outcome of its
// runs. At most one schedule is for following.
func (vs Vaults) SetSchedule(c wire.Schedule, now time.Time) (Vaults, error) {
	state := wire.ScheduleState{Since: now}
	if i := vs.scheduleOf(c.Vault); i >= 0 && vs.schedules[i].Follow == c.Follow {
		state = vs.schedules[i]
	}
	state.Schedule = c
	state.IsSuspended = false

	next := vs.withoutSchedules(func(old wire.ScheduleState) bool {
		return old.Vault == c.Vault || (old.Follow && c.Follow)
	})
	if len(next.schedules) >= maxSchedules {
		return vs, fault.Errorf(fault.Conflict, "the cluster already has %d backup schedules", maxSchedules).
			WithHint("tarn backup schedule list")
	}
	next.schedules = append(next.schedules, state)
	return next, nil
}

// RemoveSchedule removes the schedule of a vault.
func (vs Vaults) RemoveSchedule(vault string) (Vaults, error) {
	if !vs.HasSchedule(vault) {
		return vs, fault.Errorf(fault.InvalidArgument, "vault %q has no schedule", vault).
			WithHint("tarn backup schedule list")
	}
	return vs.withoutSchedules(func(old wire.ScheduleState) bool { return old.Vault == vault }), nil
}

// StopFollowing removes the schedule for following, at the promotion of a second site.
func (vs Vaults) StopFollowing() Vaults {
	return vs.withoutSchedules(func(old wire.ScheduleState) bool { return old.Follow })
}

func (vs Vaults) withoutSchedules(match func(wire.ScheduleState) bool) Vaults {
	vs.schedules = slices.DeleteFunc(slices.Clone(vs.schedules), match)
	return vs
}

// NoteRun records the outcome of a scheduled run; problem is "" for a success. It ignores a schedule that was removed
// during the run.
func (vs Vaults) NoteRun(
	vault string, started time.Time, problem, scrubCursor string, scrub wire.ScheduleScrub,
) Vaults {
	i := vs.scheduleOf(vault)
	if i < 0 {
		return vs
	}

	vs.schedules = slices.Clone(vs.schedules)
	state := &vs.schedules[i]
	state.LastRun = started
	state.Error = problem
	state.ScrubCursor = scrubCursor
	state.Scrub = scrub
	if problem == "" {
		state.LastSuccess = started
	}
	return vs
}

// RestoreSchedule adds a schedule of a backup, and suspends it. It skips the schedule if its vault is unknown or has a
// schedule, or if there are too many.
func (vs Vaults) RestoreSchedule(c wire.Schedule, now time.Time) Vaults {
	if c.Vault != "" && !vs.HasSchedule(c.Vault) && len(vs.schedules) < maxSchedules {
		state := wire.ScheduleState{Schedule: c, Since: now, IsSuspended: true}
		vs.schedules = append(slices.Clip(vs.schedules), state)
	}
	return vs
}

// ResumeSchedule moves a restored schedule, which must exist, to a vault, unless that has another schedule. The first
// run is due at once, because the cluster has no backup of its own yet.
func (vs Vaults) ResumeSchedule(from, to string, now time.Time) Vaults {
	schedule := vs.schedules[vs.scheduleOf(from)].Schedule
	schedule.Vault = to
	vs = vs.withoutSchedules(func(old wire.ScheduleState) bool { return old.Vault == from })
	if !vs.HasSchedule(to) {
		state := wire.ScheduleState{Schedule: schedule, Since: now, LastRun: now.Add(-schedule.Every)}
		vs.schedules = append(vs.schedules, state)
	}
	return vs
}
