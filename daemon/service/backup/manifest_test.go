package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/encrypted"
	"github.com/zeebo/xxh3"
)

func backupOf(year int) *Backup {
	at := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
	return emptyBackup(at.Format(nameLayout), at)
}

func emptyBackup(name string, at time.Time) *Backup {
	return &Backup{
		Header:  Header{Name: name, Time: at, Cluster: "ours", Vault: "this"},
		summary: wire.Backup{Name: name, Tables: []string{"genuine"}},
		file:    fileOf(name),
	}
}

func manifestOf(b *Backup) []byte {
	return kit.Must(json.Marshal(storedManifest{compat.Backup.Mark(), b.Header, b.summary, b.recordPages}))
}

// TestUnknownFormat: a backup of a later release is refused, instead of being restored without its new parts.
func TestUnknownFormat(t *testing.T) {
	const version = `"format_version":1`
	for _, c := range []struct {
		header, record, message string
	}{
		{`"format_version":99,"more":1`, `{}`, "format version 99"},
		{version + `,"more":1`, `{}`, `unknown field "more"`},
		{version, `{"table":{"rules":{"row_policies":[]}}}`, `unknown field "row_policies"`},
		{version, `{"table":{"options":{"more":1}}}`, `unknown field "more"`},
		{version, `{"table":{"schemas":[{"fields":[{"type":"int64","mask":"x"}]}]}}`, `unknown field "mask"`},
		{version, `{"sequence":{}}`, `unknown field "sequence"`},
		{version, `{"object":{"kind":"sequence"}}`, "sequence"},
		{version, `{}`, "either a table or an object"},
	} {
		v := newFakeLake(t).open()
		w := kit.Must(v.newPageWriter(0))
		b := backupOf(2020)
		b.recordPages = []recordPage{kit.Must(w.writeRecordPage(recordTexts{[]byte(c.record)}, nil))}
		kit.NoError(t, w.Flush())
		text := bytes.Replace(manifestOf(b), []byte(version), []byte(c.header), 1)
		kit.NoError(t, writeSealed(v.Vault, b.file, text, nil, 0))
		if _, err := v.Find(t.Context(), ""); err == nil || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestDamagedVaultIDIsNamed(t *testing.T) {
	v := backedUpLake(t, 10).open()
	id := kit.Must(v.Read("id.txt"))
	kit.NoError(t, v.Remove("id.txt"))
	kit.NoError(t, v.Write("id.txt", []byte("XX")))
	_, err := v.Find(t.Context(), "")
	if err == nil || !strings.Contains(err.Error(), `id.txt is damaged: write "`+string(id)) {
		t.Errorf("got %v; want the file and its content", err)
	}
}

func TestUnrestorableBackupIsNotPublished(t *testing.T) {
	l := backedUpLake(t, 10)
	v := l.open()
	b := backupOf(2030)
	b.Tables = kit.Must(v.Find(t.Context(), "")).Tables
	b.Tables[0].Schemas = nil
	_, err := v.publish(t.Context(), b, kit.Must(v.newPageWriter(0)), nil)
	if names := kit.Must(Names(v.Vault)); err == nil || len(names) != 1 {
		t.Errorf("the vault has %v after %v; want an error and one backup", names, err)
	}
}

// TestAuthenticatedManifest: someone who can encrypt to a vault's public key, or copy manifests between vaults with the
// same key, cannot make a valid manifest.
func TestAuthenticatedManifest(t *testing.T) {
	v := kit.Must(vault.Open(kit.Must(encrypted.New(vault.Dir(t.TempDir()), encrypted.NewKey()))))
	genuine := backupOf(2020)
	otherCluster := backupOf(2021)
	otherCluster.Cluster = "theirs"
	otherVault := backupOf(2022)
	otherVault.Vault = "that"
	err := errors.Join(
		v.Write("cluster.txt", []byte("ours")),
		v.Write("id.txt", []byte("this")),
		plain(v).writeManifest(genuine),
		plain(v).writeManifest(otherCluster),
		plain(v).writeManifest(otherVault),
	)
	if err != nil {
		t.Fatal(err)
	}
	kit.Must(plain(v).read(t.Context(), genuine.Name))

	edited := backupOf(2023)
	unsigned := backupOf(2024)
	for b, mac := range map[*Backup][]byte{edited: v.MAC(manifestOf(edited)), unsigned: nil} {
		text := bytes.Replace(manifestOf(b), []byte("genuine"), []byte("forged"), 1)
		err := v.Write(fileOf(b.Name), kit.Must(json.Marshal(sealed{tiering.HashText(xxh3.Hash128(text)), mac, text})))
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, b := range []*Backup{otherCluster, otherVault, edited, unsigned} {
		if _, err := plain(v).read(t.Context(), b.Name); !fault.IsCode(err, fault.Corrupt) {
			t.Errorf("%s: %v; want CORRUPT", b.Name, err)
		}
	}
}

// TestPruneIgnoresForgedBackups: without a key anyone can write a valid manifest, so only a backup that the catalog has
// recorded makes older backups dispensable.
func TestPruneIgnoresForgedBackups(t *testing.T) {
	v := kit.Must(vault.Open(vault.Dir(t.TempDir())))
	old := backupOf(2020)
	last := backupOf(2021)
	forged := backupOf(2022)
	if err := errors.Join(
		plain(v).writeManifest(old), plain(v).writeManifest(last), plain(v).writeManifest(forged),
	); err != nil {
		t.Fatal(err)
	}
	noted := func(digest string) *catalog.State {
		view, _ := catalog.NewState().Apply(
			catalog.Command{Change: &catalog.NoteBackup{Vault: "this", Digest: digest}}, 1,
		)
		return view
	}

	pruned, err := plain(v).PruneBackups(t.Context(), noted("of a manifest that was edited"), time.Now(), false)
	if !fault.IsCode(err, fault.Conflict) || len(kit.Must(Names(v))) != 3 {
		t.Errorf("without the last backup: %+v, %v; want CONFLICT", pruned, err)
	}
	if pruned := kit.Must(plain(v).PruneBackups(
		t.Context(), noted(last.digest), time.Now(), false,
	)); !slices.Equal(pruned.Backups, []string{old.Name}) {
		t.Errorf("removed %v; want only %s", pruned.Backups, old.Name)
	}
}
