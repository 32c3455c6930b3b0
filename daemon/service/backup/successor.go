package backup

import (
	"context"
	"path"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/encrypted"
)

// checkNoSuccessor rejects b, the newest backup of a vault that begins with prefix, if a restored cluster has written a
// newer such backup to a successor of the vault. Only the operator knows whether that cluster was a trial.
func (s *Service) checkNoSuccessor(v *vault.Vault, name string, b wire.Backup, prefix string) error {
	if b.Cluster == s.Cluster || b.Name == prefix {
		return nil
	}
	successor, newest, err := newestOfSuccessors(v, prefix)
	if err != nil || newest <= b.Name {
		return err
	}

	view := s.Engine.Catalog.View()
	place := successor.Place(view, name)
	use := "use the vault " + fault.ShellWord(place)
	marker := successor.Marker
	if s.withKeys(v).keepsSecrets() {
		use = fault.Command("tarn vault create", "NAME", place, "--key-file", "FILE") + ", and use that vault"
		marker += encrypted.Suffix
	}
	for _, known := range view.Vaults.All() {
		if known.Place == place {
			use = "use the vault " + known.Name
		}
	}
	return fault.Errorf(fault.Conflict,
		"backup %s is outdated: a restored cluster has continued vault %s at %s, which has backup %s",
		b.Name, name, place, newest).
		WithHint(
			"%s; or restore the older backup with --backup %s; if that cluster was a trial, remove %s from vault %s",
			use, b.Name, marker, name)
}

// newestOfSuccessors returns the newest backup in the successors of a vault whose name begins with prefix, or "".
func newestOfSuccessors(v *vault.Vault, prefix string) (in vaultcopy.Successor, newest string, _ error) {
	successors, err := vaultcopy.Successors(v)
	if err != nil {
		return in, "", err
	}
	for _, successor := range successors {
		names, err := namesIn(v, path.Join(successor.Folder, folder))
		if err != nil {
			return in, "", err
		}
		for _, name := range names {
			if name > newest && strings.HasPrefix(name, prefix) {
				in = successor
				newest = name
			}
		}
	}
	return in, newest, nil
}

// addPurgesOfSuccessors adds the purges that restored clusters have recorded in the successors of a backup's vault. As
// with other vaults, a successor that cannot be read does not prevent the restore.
func (s *Service) addPurgesOfSuccessors(ctx context.Context, v *vault.Vault, name string, b *Backup) error {
	if b.Cluster == s.Cluster { // the successors were trials
		return nil
	}
	successors, err := vaultcopy.Successors(v)
	if err != nil {
		return err
	}
	for _, successor := range successors {
		inner, err := s.Places.ReadSuccessor(ctx, s.Engine.Catalog.View(), name, successor)
		if err != nil { // its folder may have been deleted
			continue
		}
		all, _ := s.withKeys(inner).erasures(ctx) // it may need the keys of another lake
		for _, e := range all {
			if e, applies := e.Of(b.Cluster); applies {
				b.erasures[e.UID] = e
			}
		}
	}
	return nil
}
