package backup

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

// storedManifest is the root of a backup. Its JSON is part of the vault format. Any change of it or of its pages needs
// a new version, because a reader refuses unknown fields: one of them could be a row policy.
type storedManifest struct {
	compat.Mark
	Header
	Summary wire.Backup  `json:"summary"`
	Records []recordPage `json:"records"`
}

// sealed is the stored form of a manifest. The manifest contains its name, cluster and vault, so the MAC covers them.
type sealed struct {
	Hash   string          `json:"hash"`          // xxh3-128 of Backup, hexadecimal
	MAC    []byte          `json:"mac,omitempty"` // of Backup, if the vault has a key
	Backup json.RawMessage `json:"backup"`
}

func fileOf(name string) string { return path.Join(folder, name+suffix) }

func digestOf(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

// writeManifest stores the manifest, and sets its digest. b.key must be in the vault's key ring, which a key from a
// concurrent rotation is not.
func (v Vault) writeManifest(b *Backup) error {
	text, err := json.Marshal(storedManifest{compat.Backup.Mark(), b.Header, b.summary, b.recordPages})
	if err != nil {
		return err
	}
	b.digest = digestOf(text)
	return writeSealed(v.Vault, b.file, text, v.Keys.Keys, b.key)
}

func writeSealed(v *vault.Vault, file string, text []byte, keys *crypt.Keyring, key crypt.KeyID) error {
	keys, err := keys.WithActive(key)
	if err == nil {
		text, err = json.Marshal(sealed{tiering.HashText(xxh3.Hash128(text)), v.MAC(text), text})
	}
	if err != nil {
		return err
	}
	return v.Write(file, keys.Encrypt(text, 0))
}

// read returns a backup with its tables and objects.
func (v Vault) read(ctx context.Context, name string) (*Backup, error) {
	return v.readExcept(ctx, name, nil)
}

// readExcept is read without the records in some pages.
func (v Vault) readExcept(ctx context.Context, name string, pages vault.Set) (*Backup, error) {
	b, err := v.readManifest(ctx, name)
	if err != nil {
		return nil, err
	}
	b.recordPages = slices.DeleteFunc(b.recordPages, func(p recordPage) bool { return pages.Has(p.Ref()) })
	err = v.readRecords(ctx, b)
	if fault.IsCode(err, fault.Corrupt) {
		return nil, damagedManifest(name, b.file, err)
	}
	return b, err
}

// readManifest returns a backup without its tables and objects. The error is fault.Corrupt if the manifest is damaged,
// forged, renamed or from another vault, and fault.Unsupported for another format version.
func (v Vault) readManifest(ctx context.Context, name string) (*Backup, error) {
	file := fileOf(name)
	stored, err := v.Read(file)
	if errors.Is(err, fs.ErrNotExist) {
		file = fileOf(name + rewritten)
		stored, err = v.Read(file)
	}
	if err != nil {
		return nil, err
	}
	keys, err := v.Keys.KeysFor(ctx, v.Vault, bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	cluster, id, err := vaultcopy.IDs(v.Vault)
	if err != nil {
		return nil, err
	}

	text, err := unseal(v.Vault, keys, stored)
	if errors.Is(err, compat.ErrNewer) {
		return nil, compat.In("backup "+name, err)
	}
	if err != nil {
		return nil, damagedManifest(name, file, err)
	}
	m, err := decodeManifest(name, file, text)
	if err != nil {
		return nil, err
	}
	if err := m.check(name); err != nil {
		return nil, damagedManifest(name, file, err)
	}
	if err := m.checkVault(file, cluster, id); err != nil {
		return nil, err
	}
	if keys == nil && v.Keys.Keys != nil && m.Cluster == v.Keys.Ring().Cluster {
		return nil, damagedManifest(
			name, file, errors.New("it claims to be from this encrypted lake, but is not encrypted"),
		)
	}

	b := &Backup{Header: m.Header, summary: m.Summary, recordPages: m.Records, file: file, digest: digestOf(text)}
	b.key, _ = crypt.KeyOf(bytes.NewReader(stored))
	return b, nil
}

func decodeManifest(name, file string, text []byte) (m storedManifest, _ error) {
	var version struct {
		compat.Mark
		Protocol protocols.Protocol `json:"protocol"`
	}
	if err := json.Unmarshal(text, &version); err != nil {
		return m, damagedManifest(name, file, err)
	}
	if version.FormatVersion == 0 { // and not damaged, because its checksum matches
		return m, compat.In("backup "+name, compat.Backup.Unreleased(0))
	}
	if err := compat.Backup.Check(version.FormatVersion); err != nil {
		return m, compat.In("backup "+name, err)
	}
	if err := protocols.BuildProtocols().Understands("backup "+name, version.Protocol); err != nil {
		return m, err
	}
	if err := manifest.StrictJSON(text, &m); err != nil {
		return m, damagedManifest(name, file, err)
	}
	return m, nil
}

func damagedManifest(name, file string, cause error) error {
	return fault.Errorf(fault.Corrupt, "the manifest of backup %s is damaged or forged: %w", name, cause).
		WithHint("restore another backup by name: tarn backup list VAULT; "+
			"to discard this backup, remove %s from the vault", file)
}

func unseal(v *vault.Vault, keys *crypt.Keyring, stored []byte) ([]byte, error) {
	text, err := keys.Decrypt(stored, 0)
	if err != nil {
		return nil, err
	}
	var s sealed
	if err := manifest.StrictJSON(text, &s); err != nil {
		return nil, err
	}
	if tiering.HashText(xxh3.Hash128(s.Backup)) != s.Hash {
		return nil, errors.New("checksum mismatch")
	}
	if want := v.MAC(s.Backup); want != nil && !hmac.Equal(s.MAC, want) {
		return nil, errors.New("it was not written with the vault's key")
	}
	return s.Backup, nil
}

// checkVault compares a manifest with the ids of its vault, which are "" if the vault has lost them. These have no
// checksum, so they may be what is damaged.
func (m storedManifest) checkVault(file, cluster, id string) error {
	mismatch := func(idFile, found, wanted string) error {
		return fault.Errorf(fault.Corrupt, "backup %s does not match its vault: %s has the id %q instead of %q",
			m.Name, idFile, found, wanted).
			WithHint("if all backups have this error, %s is damaged: write %q to it, without a newline; "+
				"otherwise the backup is from another vault: remove %s", idFile, wanted, file)
	}
	switch {
	case cluster != "" && m.Cluster != cluster:
		return mismatch(vaultcopy.OwnerFile, cluster, m.Cluster)
	case id != "" && m.Vault != "" && m.Vault != id:
		return mismatch(vaultcopy.IDFile, id, m.Vault)
	}
	return nil
}

// check compares a manifest with the name under which it was found.
func (m storedManifest) check(name string) error {
	switch {
	case m.Name != name || m.Time.UTC().Format(nameLayout) != name:
		return fmt.Errorf("it describes backup %q, taken at %s", m.Name, m.Time.UTC().Format(nameLayout))
	case m.Summary.Name != name:
		return fmt.Errorf("it has the summary of backup %q", m.Summary.Name)
	}
	return nil
}
