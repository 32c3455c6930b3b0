package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Backups describes the backups in a vault, the newest first.
func (v Vault) Backups(ctx context.Context) (list []wire.Backup, err error) {
	names, err := Names(v.Vault)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		b, err := v.read(ctx, name)
		if errors.Is(err, fs.ErrNotExist) { // it was pruned just now
			continue
		}
		if err != nil {
			list = append(list, wire.Backup{Name: name, Problem: err.Error()})
			continue
		}
		list = append(list, b.summary())
	}
	return list, nil
}

func (b *Backup) summary() wire.Backup {
	s := wire.Backup{Name: b.Name, Cluster: b.Cluster, Time: b.Time, Archived: archivedIn(b.Tables)}
	for _, t := range b.Tables {
		s.Tables = append(s.Tables, t.Name)
		s.Rows += t.Rows
		for _, seg := range t.Segments {
			s.Bytes += seg.Bytes
		}
	}
	return s
}

// archivedIn summarizes the archived rows of tables, which exist only in their archive vaults.
func archivedIn(tables []Table) (a wire.ArchivedElsewhere) {
	for _, t := range tables {
		for _, seg := range t.Segments {
			if !seg.IsArchived() {
				continue
			}
			a.Rows += seg.LiveRows()
			for _, name := range seg.Archived.Vaults {
				if !slices.Contains(a.Vaults, name) {
					a.Vaults = append(a.Vaults, name)
				}
			}
		}
	}
	return a
}

// VerifyBackups reads back the files of one backup, or of all backups if name is "", and reports missing and damaged
// files.
func (v Vault) VerifyBackups(
	ctx context.Context, name string, meter *progress.Meter,
) (report wire.VaultReport, err error) {
	names, err := Names(v.Vault)
	if err != nil {
		return report, err
	}
	needed := map[vault.Ref][]string{} // the backups, by file
	rows := map[vault.Ref]int64{}
	for _, n := range names {
		if name != "" && n != name {
			continue
		}
		b, err := v.read(ctx, n)
		if err == nil && b.key != 0 { // another lake needs the vault's key ring to restore it
			err = keystore.CheckVault(v.Vault, b.key)
		}
		if errors.Is(err, keystore.ErrLocked) {
			return report, err
		}
		if err != nil {
			report.Problems = append(report.Problems, err.Error())
			continue
		}
		for file, need := range b.needs() {
			if need.elsewhere && !v.Has(file) {
				continue
			}
			needed[file] = append(needed[file], n)
			rows[file] = need.rows
		}
	}

	listed := map[vault.Ref]bool{} // includes the files that are marked as damaged, which Verify reads again
	for _, file := range v.Files() {
		listed[file] = true
	}
	for file := range needed {
		report.Files++
		meter.Expect(rows[file])
		if !listed[file] {
			report.Problems = append(
				report.Problems, fmt.Sprintf("%s is missing; %s", file.Base, needers(needed[file])),
			)
		}
	}

	damaged, err := v.Verify(func(f vault.Ref) bool { return needed[f] != nil }, func(f vault.File) error {
		meter.Done(rows[f.Ref()])
		report.Bytes += f.Size
		return ctx.Err()
	})
	for _, d := range damaged {
		if d.Name == "" {
			report.Problems = append(report.Problems, fmt.Sprintf("volume %s cannot be read: %v", d.Volume, d.Err))
			continue
		}
		report.Problems = append(
			report.Problems,
			fmt.Sprintf("%s in volume %s is damaged: %v; %s", d.Name, d.Volume, d.Err, needers(needed[d.Ref()])),
		)
	}
	slices.Sort(report.Problems)
	if vault.IsReadOnly(err) {
		report.Problems = append(report.Problems, "the vault is write-protected, "+
			"so the next backup will not copy these files again: repeat this command when it can be written")
		err = nil
	}
	return report, err
}

// needers names the backups that depend on a missing or damaged file, for the verification report. backups is sorted
// newest first.
func needers(backups []string) string {
	if len(backups) == 1 {
		return "backup " + backups[0] + " needs it"
	}
	return fmt.Sprintf("%d backups need it, the newest is %s", len(backups), backups[0])
}

// need describes a vault file that a backup refers to.
type need struct {
	rows      int64 // 0 for a file with deleted rows
	elsewhere bool  // it was archived, perhaps in other vaults
}

// Files yields the vault files that the backup refers to, which may be in its archive vaults.
func (b *Backup) Files() iter.Seq[vault.Ref] { return maps.Keys(b.needs()) }

func (b *Backup) needs() map[vault.Ref]need {
	all := map[vault.Ref]need{}
	for _, t := range b.allTables() {
		_ = t.files(func(file catalog.FileHash, of *catalog.Segment, rows int64) error {
			all[vaultcopy.RefOf(file.File, file.Hash)] = need{rows, of.IsArchived()}
			return nil
		})
	}
	return all
}

// PruneBackups removes backups older than before, except the last backup that this cluster has written, and any newer.
// It then removes the volumes that no backup and no archived segment needs. Volumes with archived rows are removed only
// if archives is set, because backups in other vaults may refer to them. It removes nothing if a manifest is invalid,
// because its files are not known.
func (v Vault) PruneBackups(
	ctx context.Context, view *catalog.State, before time.Time, archives bool,
) (pruned wire.PrunedBackups, err error) {
	backups, err := v.All(ctx)
	if err != nil {
		return pruned, err
	}
	needed := map[vault.Ref]bool{}
	view.EachInVaults(func(f catalog.FileHash) { needed[vaultcopy.RefOf(f.File, f.Hash)] = true })

	var old []*Backup
	superseded := false // a newer backup is known to be genuine
	for _, b := range backups {
		if superseded && b.Time.Before(before) {
			old = append(old, b)
			continue
		}
		superseded = superseded || view.Vaults.IsLastBackup(b.digest)
		for file := range b.needs() {
			needed[file] = true
		}
	}
	if !superseded && len(backups) > 0 {
		return pruned, fault.Errorf(fault.Conflict,
			"nothing was removed, because this cluster's last backup in the vault is missing, changed or not recorded").
			WithHint("tarn backup create VAULT; then repeat this command")
	}

	for _, b := range old {
		if err := cmp.Or(v.RemoveSuperseded(b), v.Remove(b.file)); err != nil {
			return pruned, err
		}
		pruned.Backups = append(pruned.Backups, b.Name)
	}
	pruned.Volumes, err = v.Prune(func(f vault.Ref) bool { return needed[f] }, archives)
	return pruned, err
}
