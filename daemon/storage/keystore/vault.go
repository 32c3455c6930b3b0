package keystore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Segments reach a vault as they are stored, so they stay encrypted. The vault also gets the key ring, and the master key alone unlocks it.

// SaveToVault writes the key ring of an encrypted lake to a locked vault, and removes the revisions that it replaces. It fails unless
// the operator has saved the master key.
func SaveToVault(v *vault.Vault, keys catalog.Keys) error {
	if err := keys.CheckSaved(keys.Ring); err != nil || !keys.IsEncrypted() {
		return err
	}
	rings, err := ringsIn(v)
	if err != nil {
		return err
	}

	name := fmt.Sprintf("%s/ring-%06d-%s.json", Folder, keys.Ring.Revision, keys.Ring.Newest)
	if !rings[name].Equal(keys.Ring) {
		if err := v.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // a damaged copy
			return err
		}
		if err := v.Write(name, keys.Ring.Encode()); err != nil {
			return err
		}
	}

	for old, ring := range rings {
		if ring.Revision >= keys.Ring.Revision || !keys.Ring.Covers(ring) {
			continue
		}
		if err := v.Remove(old); err != nil && !vault.IsReadOnly(err) { // write-once media keep it
			return err
		}
	}
	return nil
}

// ringsIn returns the intact key rings of a vault, by name.
func ringsIn(v *vault.Vault) (map[string]crypt.Ring, error) {
	names, err := v.List(Folder)
	if err != nil {
		return nil, err
	}
	rings := map[string]crypt.Ring{}
	for _, name := range names {
		text, err := v.Read(path.Join(Folder, name))
		if errors.Is(err, fs.ErrNotExist) || fault.IsCode(err, fault.Corrupt) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if ring, err := crypt.DecodeRing(text); err == nil {
			rings[path.Join(Folder, name)] = ring
		}
	}
	return rings, nil
}

// RingsWith returns the intact key rings of a vault that have a lake key, oldest first, or fault.Corrupt if there are none.
func RingsWith(v *vault.Vault, id crypt.KeyID) (found []crypt.Ring, _ error) {
	rings, err := ringsIn(v)
	if err != nil {
		return nil, err
	}
	for _, ring := range rings {
		if ring.Has(id) {
			found = append(found, ring)
		}
	}
	if found == nil {
		return nil, fault.Errorf(fault.Corrupt, "the vault has no intact key ring with lake key %s", id).
			WithHint("take a new backup, or copy %s/ring.json from any node or disk of the lake to the vault's folder %[1]s", Folder)
	}
	slices.SortFunc(found, func(a, b crypt.Ring) int { return int(a.Revision - b.Revision) })
	return found, nil
}

// KeysFor returns the keyring that decrypts a file in a vault, or nil if the file is not encrypted. For a file of another lake, it decrypts
// the vault's key ring with the node's master key or backup key.
func (s *Store) KeysFor(ctx context.Context, v *vault.Vault, file io.ReaderAt) (*crypt.Keyring, error) {
	switch id, isEncrypted := crypt.KeyOf(file); {
	case !isEncrypted:
		return nil, nil
	case s.Keys.Has(id):
		return s.Keys, nil
	case s.foreign.Has(id):
		return s.foreign, nil
	default:
		secrets, err := s.unwrapFrom(ctx, v, id)
		s.foreign.Add(secrets)
		return s.foreign, err
	}
}

// unwrapFrom decrypts the newest key ring with a lake key in a vault for which this node has the master key.
func (s *Store) unwrapFrom(ctx context.Context, v *vault.Vault, id crypt.KeyID) (crypt.Secrets, error) {
	rings, err := RingsWith(v, id)
	for _, ring := range slices.Backward(rings) {
		secrets, refused := ring.Unwrap(ctx, crypt.Masters{s.cfg.Master, s.cfg.Backup})
		if refused == nil {
			return secrets, nil
		}
		if err == nil {
			err = fault.Errorf(fault.FromError(refused).Code, "the vault has files of an encrypted lake: %s", fault.FromError(refused).Message).
				WithHint("start this node with --backup-key and the master key of that lake")
		}
	}
	return nil, err
}

// Import adds the vault's key ring with a lake key to this lake's ring. A restore calls it if archived rows stay in the vaults of another lake,
// so that they do not depend on that lake's master key.
func (s *Store) Import(ctx context.Context, v *vault.Vault, id crypt.KeyID) error {
	if s.Keys == nil {
		return fault.Errorf(fault.Unsupported, "the backup refers to encrypted archived rows, whose keys a lake without encryption cannot keep").
			WithHint("restore it in a lake that was created with --master-key, or omit the tables with archived rows: --exclude TABLE")
	}
	rings, err := RingsWith(v, id)
	if err != nil || s.Ring().Covers(rings[len(rings)-1]) {
		return err
	}
	secrets, err := s.unwrapFrom(ctx, v, id)
	if err != nil {
		return err
	}
	return s.publish(ctx, secrets)
}
