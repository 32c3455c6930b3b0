package backup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/tiering/vault"
	"golang.org/x/sys/unix"
)

// runBackup writes a backup, verifies a part of the vault, and prunes it. Then it verifies a part of the archive
// vaults. It advances the schedule's ScrubCursor and Scrub.
func (s *Service) runBackup(ctx context.Context, schedule *wire.ScheduleState) error {
	created, err := s.createWithRoom(ctx, schedule.Schedule)
	if err != nil {
		return err
	}
	budget, archiveBudget := grantBudgets(schedule, created, s.archivedBytes())
	defer forfeitBudgets(schedule)
	if budget > 0 {
		if err := s.scrubAndRepair(ctx, schedule, budget); err != nil {
			return err
		}
	}
	err = s.pruneExpired(ctx, schedule.Schedule)
	if archiveBudget > 0 {
		next, readBytes := s.ScrubArchives(ctx, schedule.Scrub.ArchiveCursor, archiveBudget)
		schedule.Scrub.ArchiveCursor = next
		schedule.Scrub.ArchiveDebtBytes += readBytes
	}
	return err
}

// archivedBytes estimates the size of the archived rows that schedules verify. It reads no manifest.
func (s *Service) archivedBytes() (bytes int64) {
	view := s.Engine.Catalog.View()
	if s.ScrubArchives == nil || view.Protocol() < protocols.ScrubBudgetProtocol {
		return 0
	}
	for _, t := range view.Tables() {
		if sum := t.Totals(); sum.Archived > 0 {
			bytes += max(sum.Bytes/int64(t.SegmentCount()), 1) * int64(sum.Archived)
		}
	}
	return bytes
}

// createWithRoom prunes a full vault and tries again. After other errors it does not prune, because the next attempt
// reuses the volumes that no backup refers to yet.
func (s *Service) createWithRoom(ctx context.Context, schedule wire.Schedule) (wire.CreatedBackup, error) {
	req := wire.CreateBackup{Vault: schedule.Vault}
	created, err := s.Create(ctx, req)
	if isVaultFull(err) && schedule.Keep > 0 {
		if err := s.makeRoom(ctx, schedule); err != nil { // it may have made room nevertheless
			s.Logger.Warn("a full vault cannot be pruned", "vault", schedule.Vault, "error", err)
		}
		created, err = s.Create(ctx, req)
	}
	if isVaultFull(err) {
		return created, fault.Errorf(fault.DiskFull, "the vault is full; enlarge it, or shorten --keep: %w", err)
	}
	return created, err
}

func isVaultFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) || fault.IsCode(err, fault.DiskFull)
}

// makeRoom prunes a vault, and then frees the unused files that a prune leaves in its volumes.
func (s *Service) makeRoom(ctx context.Context, schedule wire.Schedule) error {
	if err := s.pruneExpired(ctx, schedule); err != nil {
		return err
	}
	v, leave, err := s.open(ctx, schedule.Vault, false)
	if err != nil {
		return err
	}
	defer leave()
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	needs, err := s.withKeys(v).Needs(ctx, view)
	if err != nil {
		return err
	}
	return v.Repack(needs.Files.Has)
}

func (s *Service) pruneExpired(ctx context.Context, schedule wire.Schedule) error {
	if schedule.Keep == 0 || s.Engine.CheckNoLeap() != nil {
		return nil
	}
	_, err := s.Prune(ctx, wire.PruneBackups{Vault: schedule.Vault, Keep: schedule.Keep})
	return err
}

// scrubAndRepair verifies the next volumes. Another backup replaces damaged files, also for the older backups that
// share them.
func (s *Service) scrubAndRepair(ctx context.Context, schedule *wire.ScheduleState, budgetBytes int64) error {
	problems, err := s.scrub(ctx, schedule, budgetBytes)
	if err != nil || len(problems) == 0 {
		return err
	}
	s.Logger.Warn("a vault is damaged, and is repaired from the lake", "vault", schedule.Vault,
		"problems", len(problems), "first", problems[0])
	time.Sleep(time.Millisecond) // a backup is named by its time
	repair, err := s.createWithRoom(ctx, schedule.Schedule)
	if err != nil {
		return err
	}

	problems, err = s.scrub(ctx, schedule, budgetBytes+repair.CopiedBytes)
	if err != nil || len(problems) == 0 {
		return err
	}
	return fault.Errorf(fault.Corrupt, "the vault is still damaged after a repair: %s", problems[0])
}

// scrub advances the schedule's cursor, unless the newest backup has problems.
func (s *Service) scrub(
	ctx context.Context, schedule *wire.ScheduleState, budgetBytes int64,
) (problems []string, _ error) {
	v, leave, err := s.open(ctx, schedule.Vault, false)
	if err != nil {
		return nil, err
	}
	defer leave()
	r, err := s.withKeys(v).Scrub(ctx, schedule.ScrubCursor, budgetBytes)
	schedule.Scrub.DebtBytes += r.ReadBytes
	if err != nil {
		return nil, err
	}
	if len(r.Problems) > 0 {
		return r.Problems, s.noteDamaged(ctx, v, schedule.Vault)
	}
	if len(r.OlderProblems) > 0 {
		s.Logger.Warn("older backups are damaged", "vault", schedule.Vault,
			"problems", len(r.OlderProblems), "first", r.OlderProblems[0])
	}
	if r.Next == "" {
		if err := s.noteVerified(ctx, v, schedule.Vault, ""); err != nil {
			return nil, err
		}
	}
	schedule.ScrubCursor = r.Next
	return nil, nil
}

// noteVerified records that a backup of a locked vault is intact, if it is this cluster's last backup there. The backup
// "" is the newest.
func (s *Service) noteVerified(ctx context.Context, v *vault.Vault, name, backup string) error {
	names, err := Names(v)
	if err != nil || len(names) == 0 {
		return err
	}
	b, err := s.withKeys(v).readManifest(ctx, cmp.Or(backup, names[0]))
	if err != nil || !s.Engine.Catalog.View().Vaults.IsLastBackup(b.digest) {
		return err
	}
	note := &catalog.NoteVerified{Vault: s.scheduledName(ctx, v, name), VaultID: b.Vault, Backup: b.Note().Backup}
	return s.Engine.Must(ctx, catalog.Command{Change: note})
}

// noteDamaged records the damage that a verification has found in a locked vault, if it affects this cluster's last
// backup there.
func (s *Service) noteDamaged(ctx context.Context, v *vault.Vault, name string) error {
	id := idOf(v)
	for _, last := range s.Engine.Catalog.View().Vaults.LastBackups() {
		if last.Vault != id {
			continue
		}
		c := s.withKeys(v).newVerification()
		if err := c.findKnownDamage(ctx, last.Backup.Name); err != nil || len(c.report.Problems) == 0 {
			return err
		}
		note := &catalog.NoteVerified{Vault: s.scheduledName(ctx, v, name), VaultID: id, IsDamaged: true}
		return s.Engine.Must(ctx, catalog.Command{Change: note})
	}
	return nil
}
