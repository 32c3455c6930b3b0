package backup

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/jobs/vaultcopy"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Service implements the backup actions. It is safe for concurrent use.
type Service struct {
	Engine  *engine.Engine
	Cluster string
	Now     func() time.Time
	Meter   func(context.Context) (m *progress.Meter, end func()) // of a call
	Places  vaultcopy.Places
}

func (s *Service) open(ctx context.Context, name string, shared bool) (v *vault.Vault, leave func(), err error) {
	return s.Places.Open(ctx, s.Engine.Catalog.View(), name, shared)
}

// Create writes a backup to a vault.
func (s *Service) Create(ctx context.Context, req wire.CreateBackup) (created wire.CreatedBackup, err error) {
	if req.New {
		if err := s.Places.ClaimNamed(ctx, s.Engine.Catalog.View(), req.Vault, s.Cluster); err != nil {
			return created, err
		}
	}
	v, leave, err := s.open(ctx, req.Vault, false)
	if err != nil {
		return created, err
	}
	defer leave()
	meter, end := s.Meter(ctx)
	defer end()
	done, err := Create(ctx, s.Engine, v, Options{Cluster: s.Cluster, Now: s.Now(), Meter: meter})
	if err != nil {
		return created, err
	}
	return wire.CreatedBackup{Backup: done.Backup.summary(), CopiedFiles: done.Files, CopiedBytes: done.Bytes}, nil
}

// List returns the backups in a vault.
func (s *Service) List(ctx context.Context, req wire.VaultName) (list wire.BackupList, err error) {
	v, leave, err := s.open(ctx, req.Vault, true)
	if err != nil {
		return list, err
	}
	defer leave()
	list.Backups, err = List(v)
	return list, err
}

// Verify checks the files of backups.
func (s *Service) Verify(ctx context.Context, req wire.VerifyBackup) (report wire.VaultReport, err error) {
	v, leave, err := s.Places.OpenToVerify(ctx, s.Engine.Catalog.View(), req.Vault)
	if err != nil {
		return report, err
	}
	defer leave()
	name := ""
	if req.Backup != "" {
		b, err := Find(v, req.Backup)
		if err != nil {
			return report, err
		}
		name = b.Name
	}
	meter, end := s.Meter(ctx)
	defer end()
	return Verify(ctx, v, name, meter)
}

// Prune removes old backups and their unused volumes.
func (s *Service) Prune(ctx context.Context, req wire.PruneBackups) (pruned wire.PrunedBackups, err error) {
	if req.Keep <= 0 {
		return pruned, fault.Errorf(fault.InvalidArgument, "invalid backup retention period %v", req.Keep).WithHint("tarn backup prune VAULT --keep 30d")
	}
	v, leave, err := s.open(ctx, req.Vault, false)
	if err != nil {
		return pruned, err
	}
	defer leave()
	if err := vaultcopy.CheckOwner(v, s.Cluster); err != nil {
		return pruned, err
	}
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return pruned, err
	}
	if err := s.Engine.Checkpoints.Save(); err != nil { // an older checkpoint may need archived rows that view has dropped
		return pruned, err
	}
	return Prune(v, view, s.Now().Add(-req.Keep), req.Archives)
}

// Restore restores tables from a backup.
func (s *Service) Restore(ctx context.Context, req wire.RestoreBackup) (done wire.RestoredBackup, err error) {
	if req.As != "" && req.Table == "" {
		return done, fault.Errorf(fault.InvalidArgument, "--as requires exactly one table").WithHint("--table orders --as %s", req.As)
	}
	v, leave, err := s.open(ctx, req.Vault, true)
	if err != nil {
		return done, err
	}
	defer leave()
	if s.Engine.Catalog.View().Following() != nil {
		return done, fault.Errorf(fault.Conflict, "cannot restore while this cluster is following another cluster").WithHint("tarn backup promote")
	}
	b, err := Find(v, req.Backup)
	if err != nil {
		return done, err
	}
	var choices []Choice
	if req.Table != "" {
		choices = []Choice{{req.Table, req.As}}
	}
	meter, end := s.Meter(ctx)
	defer end()
	done.Backup = b.Name
	done.Tables, err = Restore(ctx, s.Engine, v, b, choices, meter)
	done.Archived = archivedIn(slices.DeleteFunc(slices.Clone(b.Tables), func(t Table) bool { return req.Table != "" && t.Name != req.Table }))
	return done, err
}

// Follow updates a standby cluster to the newest backup in a vault. It does not lock the vault, so that the primary cluster can
// write its next backup concurrently.
func (s *Service) Follow(ctx context.Context, req wire.VaultName) (done wire.Followed, err error) {
	v, err := s.Places.Read(ctx, s.Engine.Catalog.View(), req.Vault)
	if err != nil {
		return done, err
	}
	meter, end := s.Meter(ctx)
	defer end()
	return Follow(ctx, s.Engine, v, req.Vault, meter)
}

// Promote turns a standby cluster, which replicates another cluster's backups, into a primary cluster.
func (s *Service) Promote(ctx context.Context, _ struct{}) (wire.Promoted, error) {
	return Promote(ctx, s.Engine, s.Now(), func() error {
		_, err := s.Follow(ctx, wire.VaultName{Vault: s.Engine.Catalog.View().Following().Vault})
		return err
	})
}
