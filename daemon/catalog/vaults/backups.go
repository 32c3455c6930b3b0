package vaults

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// BackupNote describes the last backup that this cluster has written to a vault. Its JSON is part of the disk format.
type BackupNote struct {
	Vault  string `json:"vault"`           // Vault.ID
	Place  string `json:"place,omitempty"` // the location of the vault
	Digest string `json:"digest"`          // the digest of the manifest, which includes its name

	Replaces string `json:"replaces,omitempty"` // the digest before a purge has rewritten the manifest

	Backup  wire.LastBackup `json:"backup,omitzero"`
	KeyRing int64           `json:"key_ring,omitempty"` // the revision that the vault has

	DamagedIn string `json:"damaged_in,omitempty"` // NoteVerified.Vault if the backup was found damaged
}

// maxBackupNotes limits the vaults whose last backup is recorded.
const maxBackupNotes = 1000

// IsLastBackup reports whether the manifest with this digest is the last that this cluster has written to one of its
// vaults.
func (vs *Vaults) IsLastBackup(digest string) bool {
	return slices.ContainsFunc(vs.backups, func(n BackupNote) bool { return n.Digest == digest })
}

// LastBackups returns the last backup in each vault, oldest first. Do not change the slice, because it is shared.
func (vs *Vaults) LastBackups() []BackupNote { return vs.backups }

// LastBackup returns the last backup that this cluster has written to any vault, or nil.
func (vs *Vaults) LastBackup() *wire.LastBackup {
	if len(vs.backups) == 0 {
		return nil
	}
	last := vs.backups[len(vs.backups)-1].Backup
	return &last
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

// NoteBackup records the last backup in a vault. If the note Replaces a digest, only that digest changes.
func (vs Vaults) NoteBackup(note BackupNote) (Vaults, error) {
	if err := base.CheckText("vault id", note.Vault, base.MaxIDBytes); err != nil {
		return vs, err
	}
	if err := base.CheckText("manifest digest", note.Digest, base.MaxIDBytes); err != nil {
		return vs, err
	}

	vs.backups = slices.Clone(vs.backups)
	if note.Replaces != "" {
		if i := slices.IndexFunc(vs.backups, func(n BackupNote) bool { return n.Digest == note.Replaces }); i >= 0 {
			vs.backups[i].Digest = note.Digest
		}
		return vs, nil
	}
	others := slices.DeleteFunc(vs.backups, func(n BackupNote) bool { return n.Vault == note.Vault })
	vs.backups = append(base.LastN(others, maxBackupNotes-1), note)
	return vs, nil
}

// ForgetBackupsAt forgets the backups at a location, and reports whether there were any.
func (vs Vaults) ForgetBackupsAt(place string) (_ Vaults, hadBackups bool) {
	before := len(vs.backups)
	vs.backups = base.Omit(vs.backups, func(last BackupNote) bool { return last.Place == place })
	return vs, len(vs.backups) < before
}

// NoteVerified records that a backup was read back intact, or that the last backup in a vault is damaged. vault is a
// name or location, as in a schedule.
func (vs Vaults) NoteVerified(vault, vaultID string, backup wire.LastBackup, isDamaged bool, now time.Time) Vaults {
	known := vs.verified
	isOlder := known != nil && backup.Time.Before(known.Time) && !known.Time.After(now)
	damagedIn := ""
	if isDamaged {
		vs.verified = nil // it may share the damaged files
		damagedIn = vault
	} else if !isOlder {
		vs.verified = &backup
	}

	if i := slices.IndexFunc(vs.backups, func(n BackupNote) bool { return n.Vault == vaultID }); i >= 0 {
		vs.backups = slices.Clone(vs.backups)
		vs.backups[i].DamagedIn = damagedIn
	}
	if i := vs.scheduleOf(vault); i >= 0 {
		vs.schedules = slices.Clone(vs.schedules)
		vs.schedules[i].LastVerified = backup.Time
	}
	return vs
}
