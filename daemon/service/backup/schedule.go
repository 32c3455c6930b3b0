package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/tiering/vault"
)

const (
	scheduleInterval = time.Second // between two checks for due runs
	maxErrorBytes    = 1000        // of a run's error in the catalog
)

// Schedules lists the schedules of backups and following.
func (s *Service) Schedules(ctx context.Context, _ wire.None) (wire.ScheduleList, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return wire.ScheduleList{}, err
	}
	return wire.ScheduleList{Schedules: view.Vaults.Schedules()}, nil
}

// SetSchedule stores a schedule, in place of any schedule that names the same vault differently.
// It rejects a vault that this node cannot open, and backups to a vault of another cluster.
func (s *Service) SetSchedule(ctx context.Context, req wire.Schedule) (wire.None, error) {
	if err := checkNoTransaction(ctx); err != nil {
		return wire.None{}, err
	}
	v, err := s.Places.Read(ctx, s.Engine.Catalog.View(), req.Vault)
	if err == nil && !req.Follow {
		err = vaultcopy.CheckOwner(v, s.Cluster)
	}
	if err != nil {
		return wire.None{}, err
	}

	req.Vault = s.scheduledName(ctx, v, req.Vault) // the old retention would prune the new backups
	return wire.None{}, s.Engine.Must(ctx, catalog.Command{Change: (*catalog.SetSchedule)(&req)})
}

// scheduledName returns the name or location under which a vault has a schedule, or else name.
func (s *Service) scheduledName(ctx context.Context, v *vault.Vault, name string) string {
	all := s.Engine.Catalog.View().Vaults.Schedules()
	if slices.ContainsFunc(all, func(one wire.ScheduleState) bool { return one.Vault == name }) {
		return name // without opening the other vaults, which may hang
	}
	id := idOf(v)
	for _, other := range all {
		if id != "" && s.VaultID(ctx, other.Vault) == id {
			return other.Vault
		}
	}
	return name
}

// idOf returns the id of a vault, or "" before its first backup.
func idOf(v *vault.Vault) string {
	_, id, _ := vaultcopy.IDs(v) // "" after an error
	return id
}

// VaultID returns the id of the vault that this node finds under a name or location, or "" if it finds none.
func (s *Service) VaultID(ctx context.Context, name string) string {
	v, err := s.Places.Read(ctx, s.Engine.Catalog.View(), name)
	if err != nil {
		return ""
	}
	return idOf(v)
}

// RemoveSchedule removes the schedule of a vault. A run that has started continues.
func (s *Service) RemoveSchedule(ctx context.Context, req wire.VaultName) (wire.None, error) {
	return wire.None{}, s.Engine.Must(ctx, catalog.Command{Change: &catalog.RemoveSchedule{Vault: req.Vault}})
}

// ScheduleJob returns the leader's job that runs the due schedules. Its only state is in the catalog.
func (s *Service) ScheduleJob() job.Job {
	return job.Job{
		Name:    "backup-schedules",
		Owner:   job.Leader,
		Delay:   scheduleInterval,
		Every:   scheduleInterval,
		Run:     s.runDue,
		IsHeavy: true,
	}
}

// runDue returns when no schedule is running. Schedules run concurrently, so that a vault that hangs delays no other
// vault.
func (s *Service) runDue(ctx context.Context) (failed error) {
	type outcome struct {
		vault string
		err   error
	}
	running := map[string]bool{}
	ended := make(chan outcome)
	for {
		for _, one := range s.Engine.Catalog.View().Vaults.Schedules() {
			if !running[one.Vault] && s.isDue(one) && failed == nil && ctx.Err() == nil && s.Engine.Catalog.Leads() {
				running[one.Vault] = true
				go func() { ended <- outcome{one.Vault, s.runIfDue(ctx, one.Vault)} }()
			}
		}
		if len(running) == 0 {
			return failed
		}

		select {
		case o := <-ended:
			delete(running, o.vault)
			failed = cmp.Or(failed, o.err)
		case <-time.After(scheduleInterval):
			failed = nil
		}
	}
}

// runIfDue runs the schedule of a vault, and commits the outcome.
func (s *Service) runIfDue(ctx context.Context, vault string) (err error) {
	defer contain.Recover("job backup", &err)
	view, err := s.Engine.Catalog.Read(ctx) // a new leader may not have applied the last run yet
	if err != nil {
		return err
	}
	all := view.Vaults.Schedules()
	i := slices.IndexFunc(all, func(one wire.ScheduleState) bool { return one.Vault == vault && s.isDue(one) })
	if i < 0 {
		return nil
	}

	due := all[i]
	note := &catalog.NoteScheduledRun{Vault: due.Vault, Started: s.Now()}
	err = contain.Job("backup", func() error {
		if due.Follow {
			return s.runFollow(ctx, due.Schedule)
		}
		return s.runBackup(ctx, &due)
	})
	note.ScrubCursor = due.ScrubCursor
	note.Scrub = due.Scrub
	if ctx.Err() != nil { // the run stays due for the next leader
		return ctx.Err()
	}
	if err != nil {
		note.Error = shortMessage(err)
		if node, ok := view.Topology.Node(s.Engine.Ingester().Node); ok && len(view.Topology.Nodes()) > 1 {
			note.Error = "on node " + node.Name + ": " + note.Error
		}
	}
	if err != nil && note.Error != due.Error {
		s.Logger.Warn("a scheduled run has failed and will be retried", "vault", due.Vault, "follow", due.Follow,
			"error", err)
	}
	return s.Engine.Must(ctx, catalog.Command{Change: note})
}

// isDue reports whether a schedule should run now. A last run in the future was timed by a wrong clock, so its schedule
// is due too.
func (s *Service) isDue(schedule wire.ScheduleState) bool {
	wait := schedule.NextRun().Sub(s.Now())
	return !schedule.IsSuspended && (wait <= 0 || wait > schedule.Every+time.Minute)
}

func (s *Service) runFollow(ctx context.Context, schedule wire.Schedule) error {
	_, err := s.Follow(ctx, wire.FollowBackups{Vault: schedule.Vault, Continue: true})
	unconfirmed, is := errors.AsType[*unconfirmedError](err)
	switch {
	case !is:
		return err
	case !schedule.AcceptSettings:
		return fault.Errorf(fault.InvalidArgument,
			"the newest backup has settings that need a confirmation: tarn backup follow %s", schedule.Vault)
	}
	_, err = s.Follow(ctx, wire.FollowBackups{Vault: schedule.Vault, Continue: true, Confirm: unconfirmed.digest})
	return err
}

func shortMessage(err error) string {
	e := fault.FromError(err)
	text := e.Message
	if e.Hint != "" {
		text += "; try: " + e.Hint
	}
	return strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "")
}
