package admin

import (
	"cmp"
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/tiering/vault"
)

// vaultActions serves the actions on backups, vaults and archived rows.
type vaultActions struct {
	catalog  *replica.Catalog
	backups  *backup.Service
	archiver *archive.Archiver
	meters   *activity.Meters
}

func (s *vaultActions) register(h action.Handlers) {
	action.Handle(h, wire.ActionBackups, s.backups.List)
	action.Handle(h, wire.ActionCreateBackup, s.backups.Create)
	action.Handle(h, wire.ActionVerifyBackup, s.verifyVault)
	action.Handle(h, wire.ActionPruneBackups, s.backups.Prune)
	action.Handle(h, wire.ActionRestoreBackup, s.backups.Restore)
	action.Handle(h, wire.ActionRestores, s.backups.Restores)
	action.Handle(h, wire.ActionAbandonRestore, s.backups.Abandon)
	action.Handle(h, wire.ActionReviewBackup, s.backups.Review)
	action.Handle(h, wire.ActionFollow, s.backups.Follow)
	action.Handle(h, wire.ActionPromote, s.backups.Promote)
	action.Handle(h, wire.ActionResumeRestored, s.backups.Resume)
	action.Handle(h, wire.ActionSchedules, s.backups.Schedules)
	action.Handle(h, wire.ActionRemoveSchedule, s.backups.RemoveSchedule)
	action.Handle(h, wire.ActionVaults, s.archiver.List)
	action.Handle(h, wire.ActionAddVault, s.archiver.Add)
	action.Handle(h, wire.ActionRemoveVault, s.archiver.Remove)
	action.Handle(h, wire.ActionRestoreRows, s.restoreRows)
}

// verifyVault verifies the backups in a vault, and also its archived rows if no backup is named.
func (s *vaultActions) verifyVault(ctx context.Context, req wire.VerifyBackup) (wire.VaultReport, error) {
	report, err := s.backups.Verify(ctx, req)
	_, unknown := s.catalog.View().Vaults.Named(req.Vault)
	hasReport := err == nil || vault.IsUnreadable(err)
	includesArchives := req.Backup == "" && unknown == nil
	if hasReport && includesArchives {
		archived, archiveErr := s.archiver.Verify(ctx, req.Vault)
		report.Files += archived.Files
		report.Bytes += archived.Bytes
		report.Problems = append(report.Problems, archived.Problems...)
		err = cmp.Or(archiveErr, err)
	}
	if vault.IsUnreadable(err) && len(report.Problems) > 0 { // an error would hide the damage
		report.Problems = append(report.Problems, fault.FromError(err).Message)
		return report, nil
	}
	return report, err
}

// restoreRows restores archived rows.
func (s *vaultActions) restoreRows(ctx context.Context, req wire.RestoreRows) (wire.RestoredRows, error) {
	meter, end := s.meters.Begin(ctx)
	defer end()
	return s.archiver.Restore(ctx, req, meter)
}
