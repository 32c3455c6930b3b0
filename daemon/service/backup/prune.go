package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Needs has the pages and files that some backups refer to. The files may be in their archive vaults.
type Needs struct {
	Pages vault.Set
	Files vault.Set

	complete vault.Set // the pages of records whose tables were added without an error
}

func newNeeds() Needs { return Needs{vault.Set{}, vault.Set{}, vault.Set{}} }

// add adds the needs of a backup, and reads only the pages that are new to it. visit may be nil; it gets each file in
// these pages before the file is added. After an error, the other tables are still added.
func (n Needs) add(ctx context.Context, b *Backup, visit func(vault.Ref, *catalog.Segment)) (firstErr error) {
	for _, page := range b.recordPages {
		n.Pages.Add(page.Ref())
	}
	for _, t := range b.allTables() {
		for e, err := range t.UnseenEntries(ctx, n.Pages) {
			if err != nil {
				firstErr = cmp.Or(firstErr, b.unreadableTable(t, err))
				break
			}
			for _, file := range filesOf(e) {
				ref := vaultcopy.RefOf(file.File, file.Hash)
				if visit != nil {
					visit(ref, e.Segment)
				}
				n.Files.Add(ref)
			}
		}
	}
	if firstErr != nil {
		return firstErr
	}
	for _, page := range b.recordPages {
		n.complete.Add(page.Ref())
	}
	return nil
}

func (b *Backup) unreadableTable(t Table, cause error) error {
	if !fault.IsCode(cause, fault.Corrupt) {
		return cause
	}
	return fault.Errorf(fault.Corrupt, "table %q of backup %s cannot be read: %w", t.Name, b.Name, cause).
		WithHint("to discard this backup, remove %s from the vault", b.file)
}

// Needs returns the needs of all backups, together with the archived files of a catalog state.
func (v Vault) Needs(ctx context.Context, view *catalog.State) (Needs, error) {
	names, err := Names(v.Vault)
	if err != nil {
		return Needs{}, err
	}
	return v.needsOf(ctx, view, names)
}

func (v Vault) needsOf(ctx context.Context, view *catalog.State, names []string) (Needs, error) {
	needs := newNeeds()
	view.EachInVaults(func(f mvcc.FileHash) { needs.Files.Add(vaultcopy.RefOf(f.File, f.Hash)) })
	for _, name := range names {
		b, err := v.readExcept(ctx, name, needs.complete)
		if err != nil {
			return needs, err
		}
		if err := needs.add(ctx, b, nil); err != nil {
			return needs, err
		}
	}
	return needs, nil
}

// PruneBackups removes backups older than before, except the last backup that this cluster has written, and any newer.
// It then removes the volumes that no backup and no archived segment needs. Volumes with archived rows are removed only
// if archives is set, because backups in other vaults may refer to them. It removes nothing if a remaining backup is
// invalid, because its files are not known. It needs no free space.
func (v Vault) PruneBackups(
	ctx context.Context, view *catalog.State, before time.Time, archives bool,
) (pruned wire.PrunedBackups, _ error) {
	names, err := Names(v.Vault)
	if err != nil {
		return pruned, err
	}
	kept, err := v.countKept(ctx, view, names, before)
	if err != nil {
		return pruned, err
	}
	baseline, err := v.ReadBaseline()
	if err != nil {
		return pruned, err
	}
	if kept == len(names) && !archives && baseline.Pruned == digestOfNames(names) {
		return pruned, nil
	}

	needs, err := v.needsOf(ctx, view, names[:kept])
	if err != nil {
		return pruned, err
	}
	pruned.Backups, err = v.removeManifests(ctx, names[kept:])
	if err != nil {
		return pruned, err
	}
	pruned.Volumes, err = v.Prune(needs.Files.Has, archives)
	if err := errors.Join(err, v.PrunePages(needs.Pages)); err != nil {
		return pruned, err
	}
	if !view.Vaults.IsLastBackup(baseline.Backup) { // its files may be gone now
		baseline.Backup = ""
	}
	_ = v.WriteBaseline(baseline.Backup, digestOfNames(names[:kept])) // a failure only makes the next call slower
	return pruned, nil
}

// countKept returns how many backups a prune keeps. names is sorted newest first.
func (v Vault) countKept(ctx context.Context, view *catalog.State, names []string, before time.Time) (int, error) {
	expired := slices.IndexFunc(names, func(name string) bool { return name <= before.UTC().Format(nameLayout) })
	if expired < 0 {
		expired = len(names)
	}
	for i, name := range names {
		b, err := v.readManifest(ctx, name)
		if err != nil {
			return 0, err
		}
		if view.Vaults.IsLastBackup(b.digest) {
			return max(i+1, expired), nil
		}
	}
	if len(names) == 0 {
		return 0, nil
	}
	return 0, fault.Errorf(fault.Conflict,
		"nothing was removed, because this cluster's last backup in the vault is missing, changed or not recorded").
		WithHint("tarn backup create VAULT; then repeat this command")
}

// removeManifests first validates all manifests, because one of them may be a newer backup under an old name.
func (v Vault) removeManifests(ctx context.Context, names []string) (removed []string, _ error) {
	var old []*Backup
	for _, name := range names {
		b, err := v.readManifest(ctx, name)
		if err != nil {
			return nil, err
		}
		old = append(old, &Backup{Header: b.Header, file: b.file})
	}
	for _, b := range old {
		if err := v.RemoveSuperseded(b); err != nil {
			return removed, err
		}
		if err := v.Remove(b.file); err != nil {
			return removed, err
		}
		removed = append(removed, b.Name)
	}
	return removed, nil
}
