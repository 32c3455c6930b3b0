package vaults

import (
	"fmt"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/filemap"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// The methods named Load decode a Raft snapshot. They change a result of New in place, before readers see it.

// LoadVault adds a result of WithRemoved.
func (vs *Vaults) LoadVault(v Vault) error {
	if _, twice := vs.byName.Set(v.Name, v); twice || v.Name == "" {
		return fmt.Errorf("vault %q is invalid or a duplicate", v.Name)
	}
	return nil
}

// LoadBackups sets the results of LastBackups and LastVerifiedBackup.
func (vs *Vaults) LoadBackups(last []BackupNote, verified *wire.LastBackup) {
	vs.backups = last
	vs.verified = verified
}

// LoadSchedule adds the next result of Schedules.
func (vs *Vaults) LoadSchedule(s wire.ScheduleState) { vs.schedules = append(vs.schedules, s) }

// FileMap returns the tree with an entry for each file, to encode or decode it.
func (vs *Vaults) FileMap() filemap.Tree { return vs.copies }

// Spill returns an equal value whose file map is in manifests.
func (vs Vaults) Spill(w *manifest.Writer) Vaults {
	collections.Edit(&vs.copies).Spill(w)
	return vs
}
