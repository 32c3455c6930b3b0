package backup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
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
	Logger  *slog.Logger

	StoreAudit func(context.Context) error // moves all audit entries to system.audit; may be nil

	// ScrubArchives verifies the next part of the archive vaults; may be nil.
	ScrubArchives func(ctx context.Context, cursor string, budgetBytes int64) (next string, readBytes int64)
}

func (s *Service) open(ctx context.Context, name string, shared bool) (v *vault.Vault, leave func(), err error) {
	if err := checkNoTransaction(ctx); err != nil {
		return nil, nil, err
	}
	return s.Places.Open(ctx, s.Engine.Catalog.View(), name, shared)
}

func (s *Service) withKeys(v *vault.Vault) Vault { return Vault{v, s.Engine.Keys} }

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
	s.storeAudit(ctx)
	done, err := Create(ctx, s.Engine, v, Options{
		Cluster: s.Cluster,
		Place:   vaultcopy.PlaceOf(s.Engine.Catalog.View(), req.Vault),
		Now:     s.Now(),
		Meter:   meter,
	})
	if err != nil {
		return created, err
	}
	s.Logger.Info("a backup was written", "backup", done.Backup.Name, "vault", req.Vault, "tables",
		len(done.Backup.Tables), "copied_bytes", done.Bytes)
	return wire.CreatedBackup{Backup: done.Backup.summary, CopiedFiles: done.Files, CopiedBytes: done.Bytes}, nil
}

// storeAudit completes the audit log for a backup. A failure, as on full disks, must not prevent the backup.
func (s *Service) storeAudit(ctx context.Context) {
	if s.StoreAudit == nil {
		return
	}
	if err := s.StoreAudit(ctx); err != nil {
		s.Logger.Warn("the backup omits the newest audit entries, because they cannot be stored", "error", err)
	}
}

// List returns the backups in a vault. It takes no lock, so that it neither waits for a backup nor makes a backup fail.
func (s *Service) List(ctx context.Context, req wire.VaultName) (list wire.BackupList, err error) {
	if err := checkNoTransaction(ctx); err != nil {
		return list, err
	}
	v, err := s.Places.Read(ctx, s.Engine.Catalog.View(), req.Vault)
	if err != nil {
		return list, err
	}
	list.Backups, err = s.withKeys(v).Backups(ctx)
	if err != nil || len(list.Backups) == 0 {
		return list, err
	}
	newest := &list.Backups[0]
	if err := s.checkNoSuccessor(v, req.Vault, *newest, ""); err != nil {
		newest.Problem = cmp.Or(newest.Problem, fault.FromError(err).Message)
	}
	return list, nil
}

// Verify checks the files of backups. The report is also valid with an error that satisfies vault.IsUnreadable.
func (s *Service) Verify(ctx context.Context, req wire.VerifyBackup) (report wire.VaultReport, err error) {
	v, leave, err := s.Places.OpenToVerify(ctx, s.Engine.Catalog.View(), req.Vault)
	if err != nil {
		return report, err
	}
	defer leave()
	name := ""
	if req.Backup != "" {
		b, err := s.withKeys(v).Find(ctx, req.Backup)
		if err != nil {
			return report, err
		}
		name = b.Name
	}
	meter, end := s.Meter(ctx)
	defer end()
	report, unread := s.withKeys(v).VerifyBackups(ctx, name, meter)
	if unread != nil && (!vault.IsUnreadable(unread) || len(report.Problems) == 0) {
		return report, unread
	}
	if name == "" {
		missing, err := s.missingLastBackup(v, req.Vault)
		if err != nil {
			return report, err
		}
		if missing != "" {
			report.Problems = append(report.Problems, "the manifest of the last backup "+missing+" is missing")
		}
	}
	_, err = s.Engine.Catalog.View().Vaults.Named(req.Vault)
	isNamed := err == nil
	hasFoundNothing := report.Files == 0 && len(report.Problems) == 0
	if hasFoundNothing && !isNamed { // probably a wrong path, whereas a named vault may await its first files
		if _, err := s.withKeys(v).Find(ctx, ""); err != nil {
			return report, err
		}
	}
	if len(report.Problems) > 0 {
		err = s.noteDamaged(ctx, v, req.Vault)
	} else {
		err = s.noteVerified(ctx, v, req.Vault, name)
	}
	if err != nil { // the report is needed most while writes fail
		s.Logger.Warn("the verification of a backup cannot be recorded", "vault", req.Vault, "error", err)
	}
	return report, unread
}

// missingLastBackup returns the name of this cluster's last backup in a locked vault, if all backups there are older.
// Only the catalog knows of a deleted manifest. A copy of the vault in another place may be behind, and is not checked.
func (s *Service) missingLastBackup(v *vault.Vault, name string) (string, error) {
	view := s.Engine.Catalog.View()
	names, err := Names(v)
	if err != nil {
		return "", err
	}
	id := idOf(v)
	for _, last := range view.Vaults.LastBackups() {
		isHere := last.Vault == id && last.Place == vaultcopy.PlaceOf(view, name)
		isBehind := len(names) == 0 || names[0] < last.Backup.Name
		if isHere && isBehind {
			return last.Backup.Name, nil
		}
	}
	return "", nil
}

// Prune removes old backups and their unused volumes.
func (s *Service) Prune(ctx context.Context, req wire.PruneBackups) (pruned wire.PrunedBackups, err error) {
	if req.Keep <= 0 {
		return pruned, fault.Errorf(fault.InvalidArgument, "invalid backup retention period %v", req.Keep).
			WithHint("tarn backup prune VAULT --keep 30d")
	}
	if err := s.Engine.CheckNoLeap(); err != nil {
		return pruned, err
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
	if req.Archives { // an older checkpoint may need archived rows that view has dropped
		if err := s.Engine.Checkpoints.Save(); err != nil {
			return pruned, err
		}
	}
	pruned, err = s.withKeys(v).PruneBackups(ctx, view, s.Now().Add(-req.Keep), req.Archives)
	if n := len(pruned.Backups); n > 0 {
		s.Logger.Info("old backups were pruned", "vault", req.Vault, "backups", n, "oldest", pruned.Backups[n-1],
			"newest", pruned.Backups[0])
		err = cmp.Or(err, s.recordPruned(ctx, req.Vault, pruned.Backups))
	}
	return pruned, err
}

// recordPruned adds the removal of backups, newest first, to the audit log.
func (s *Service) recordPruned(ctx context.Context, vault string, names []string) error {
	e := audit.Entry{
		Change: "backup prune",
		Object: vault,
		Detail: fault.Count(len(names), "backup") + " from " + names[len(names)-1] + " to " + names[0],
	}
	if by := audit.CallersOf(ctx); len(by) > 0 {
		e = by[0].Attribute(e)
	}
	return s.Engine.Must(ctx, catalog.Command{Change: &catalog.RecordAudit{Entries: []audit.Entry{e}}})
}

// Restore restores tables from a backup.
func (s *Service) Restore(ctx context.Context, req wire.RestoreBackup) (wire.RestoredBackup, error) {
	done, err := s.restore(ctx, req)
	if fault.IsCode(err, fault.Corrupt) {
		if err := s.recordDamage(ctx, req.Vault); err != nil {
			s.Logger.Warn("the damage of a vault cannot be recorded yet", "vault", req.Vault, "error", err)
		}
	}
	return done, err
}

// recordDamage marks the files that readers have found damaged, so that the status shows them before the next backup.
func (s *Service) recordDamage(ctx context.Context, name string) error {
	v, leave, err := s.open(ctx, name, false)
	if err != nil {
		return err
	}
	defer leave()
	if err := v.VerifySuspects(ctx); err != nil {
		return err
	}
	return s.noteDamaged(ctx, v, name)
}

func (s *Service) restore(ctx context.Context, req wire.RestoreBackup) (done wire.RestoredBackup, err error) {
	v, leave, err := s.open(ctx, req.Vault, true)
	if err != nil {
		return done, err
	}
	defer leave()
	b, err := s.withKeys(v).Find(ctx, req.Backup)
	if err != nil {
		return done, err
	}
	if err := s.checkNoSuccessor(v, req.Vault, b.summary, req.Backup); err != nil {
		return done, err
	}
	if err := checkContains(ctx, s.withKeys(v), b, req); err != nil {
		return done, err
	}
	b.erasures, err = s.knownErasures(ctx, s.withKeys(v), b.Cluster)
	if err != nil {
		return done, err
	}
	if err := s.addPurgesOfSuccessors(ctx, v, req.Vault, b); err != nil {
		return done, err
	}
	meter, end := s.Meter(ctx)
	defer end()
	done, err = Restore(ctx, s.Engine, v, b, req, meter)
	if len(done.Tables) > 0 {
		s.Logger.Info("a backup was restored", "backup", b.Name, "vault", req.Vault, "tables", len(done.Tables))
	}
	if err != nil {
		return done, err
	}
	err = s.awaitPurges(ctx, b.Name)
	for i, restored := range done.Tables {
		if history := b.historyAfterRestore(s.Engine.Catalog.View(), restored.Name); len(history) > 0 {
			// a purge may have erased rows
			done.Tables[i].Rows = history[0].TotalRows
		}
	}
	return done, err
}

// Restores lists the unfinished restores.
func (s *Service) Restores(ctx context.Context, _ wire.None) (wire.RestoreList, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return wire.RestoreList{}, err
	}
	return wire.RestoreList{Restores: view.TableStore.Restores()}, nil
}

// Abandon ends an unfinished restore. If it is running, its call fails.
func (s *Service) Abandon(ctx context.Context, req wire.AbandonRestore) (wire.None, error) {
	return wire.None{}, s.Engine.Must(ctx, catalog.Command{Change: &catalog.AbandonRestore{Table: req.Table}})
}

// Follow advances a standby cluster to the newest backup in a vault. It does not lock the vault, so that the primary
// cluster can write its next backup concurrently.
func (s *Service) Follow(ctx context.Context, req wire.FollowBackups) (done wire.Followed, err error) {
	v, b, err := s.find(ctx, req.Vault, "")
	if err != nil {
		return done, err
	}
	view := s.Engine.Catalog.View()
	hasPrimaryAdvanced := view.Following() != nil && !b.isFollowed(view)
	if !hasPrimaryAdvanced {
		if err := s.checkNoSuccessor(v, req.Vault, b.summary, ""); err != nil {
			return done, err
		}
	}
	req.Confirm, err = s.finishStep(ctx, req, b)
	if err != nil {
		return done, err
	}
	done, err = s.followTo(ctx, v, b, req)
	if err != nil || req.Continue { // a purge must not delay a schedule or a promotion
		return done, err
	}
	return done, s.awaitPurges(ctx, b.Name)
}

// finishStep finishes an interrupted step to an older backup, because a step that takes longer than the interval of the
// backups would otherwise lose its files at each interruption. The next step replaces one that cannot be finished.
//
// It returns the confirmation for the newest backup. The older step installs some of the settings that were reviewed,
// so those that remain have another digest.
func (s *Service) finishStep(ctx context.Context, req wire.FollowBackups, newest *Backup) (confirm string, err error) {
	r := s.Engine.Catalog.View().TableStore.RestoreOf("")
	if r == nil || !r.IsStep || r.CopiedBytes == 0 || r.Backup >= newest.Name {
		return req.Confirm, nil
	}
	before, err := s.reviewStep(req.Vault, newest)
	isConfirmed := err == nil && before.Digest == req.Confirm

	if err := s.resumeStep(ctx, req, r); err != nil && !isHopeless(err) {
		return "", err
	}
	if !isConfirmed {
		return req.Confirm, nil
	}
	after, err := s.reviewStep(req.Vault, newest)
	return after.Digest, err
}

func (s *Service) reviewStep(vault string, b *Backup) (wire.BackupReview, error) {
	p, err := planStep(s.Engine.Catalog.View(), b, vault, s.Engine.Catalog.Now())
	if err != nil {
		return wire.BackupReview{}, err
	}
	return p.review(), nil
}

// resumeStep continues an interrupted step with its own confirmation, unless its backup was replaced.
func (s *Service) resumeStep(ctx context.Context, req wire.FollowBackups, step *catalog.Restore) error {
	v, b, err := s.find(ctx, req.Vault, step.Backup)
	if err != nil || b.Digest() != step.Digest {
		return err
	}
	req.Confirm = step.Confirm
	_, err = s.followTo(ctx, v, b, req)
	return err
}

// isHopeless reports whether a step would fail in the same way again.
func isHopeless(err error) bool {
	return fault.IsCode(err, fault.Corrupt) || fault.IsCode(err, fault.InvalidArgument) ||
		fault.IsCode(err, fault.DiskFull)
}

func (s *Service) followTo(
	ctx context.Context, v *vault.Vault, b *Backup, req wire.FollowBackups,
) (done wire.Followed, err error) {
	isNew := !b.isFollowed(s.Engine.Catalog.View())
	if isNew { // the backup's volumes may be newer than v
		v, err = s.Places.Read(ctx, s.Engine.Catalog.View(), req.Vault)
	}
	if err == nil && isNew && len(b.Purged) > 0 {
		b.erasures, err = s.knownErasures(ctx, s.withKeys(v), b.Cluster)
		// the live segments still have their rows
		maps.DeleteFunc(b.erasures, func(uid string, _ purges.Erasure) bool { return !b.Purged[uid] })
	}
	if err != nil {
		return done, err
	}
	meter, end := s.Meter(ctx)
	defer end()
	done, err = Follow(ctx, s.Engine, v, b, req, meter)
	if err == nil && isNew {
		s.Logger.Info("a backup of the primary cluster was applied", "backup", b.Name, "vault", req.Vault, "tables",
			done.Tables, "copied_bytes", done.Bytes)
	}
	return done, err
}

// find reads a backup without locking its vault.
func (s *Service) find(ctx context.Context, name, prefix string) (*vault.Vault, *Backup, error) {
	if err := checkNoTransaction(ctx); err != nil {
		return nil, nil, err
	}
	v, err := s.Places.Read(ctx, s.Engine.Catalog.View(), name)
	if err != nil {
		return nil, nil, err
	}
	b, err := s.withKeys(v).Find(ctx, prefix)
	return v, b, err
}

// Promote turns a standby cluster into a primary cluster, after it has tried to apply the newest backup.
func (s *Service) Promote(ctx context.Context, req wire.Promote) (done wire.Promoted, err error) {
	at, err := following(ctx, s.Engine)
	if err := cmp.Or(checkNoTransaction(ctx), err); err != nil {
		return done, err
	}

	var problem error
	if !req.AsIs {
		_, problem = s.Follow(ctx, wire.FollowBackups{Vault: at.Vault, Continue: true, Confirm: req.Confirm})
	}
	if _, is := errors.AsType[*unconfirmedError](problem); is || errors.Is(problem, keystore.ErrLocked) {
		// going on would lose the backup's commits for good
		return done, problem
	}

	v, b, err := s.find(ctx, at.Vault, "")
	if err == nil {
		b.erasures, err = s.knownErasures(ctx, s.withKeys(v), b.Cluster)
	}
	if err != nil { // a lost vault must not prevent a failover
		b = &Backup{}
		s.Logger.Warn("the promotion cannot check for purges after the last backup", "error", err)
	}
	done, err = Promote(ctx, s.Engine, b, s.Now())
	if done.Backup != "" {
		s.Logger.Warn("this cluster was promoted and accepts writes", "backup", done.Backup, "missing",
			done.Missing.Round(time.Second))
	}
	if problem != nil {
		done.Problem = fault.FromError(problem).Message
	}
	return done, err
}

// Review lists the settings that a restore, a step of a standby cluster or a promotion would install.
func (s *Service) Review(ctx context.Context, req wire.ReviewBackup) (r wire.BackupReview, err error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return r, err
	}
	if at := view.Following(); at != nil {
		req.Vault = cmp.Or(req.Vault, at.Vault)
	}
	v, b, err := s.find(ctx, req.Vault, req.Backup)
	if err == nil {
		err = checkContains(ctx, s.withKeys(v), b, req.RestoreBackup)
	}
	if err != nil {
		return r, err
	}

	var p *plan
	if req.Follow {
		p, err = planStep(view, b, req.Vault, s.Engine.Catalog.Now())
	} else {
		p, err = planRestore(view, b, req.RestoreBackup, s.Cluster, s.Engine.Catalog.Now())
	}
	if err != nil {
		return r, err
	}
	return p.review(), nil
}

// checkNoTransaction rejects a call in a transaction, whose catalog state includes uncommitted rows.
func checkNoTransaction(ctx context.Context) error {
	if replica.TransactionOf(ctx) != nil {
		return fault.Errorf(fault.Unsupported, "backups cannot be used in a transaction").
			WithHint("COMMIT or ROLLBACK first")
	}
	return nil
}
