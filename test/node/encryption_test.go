package node_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// writeKeys replaces a key file atomically, because nodes may read it at any time.
func writeKeys(t testing.TB, file crypt.KeyFile, keys ...crypt.MasterKey) {
	t.Helper()
	var text string
	for _, k := range keys {
		text += k.Line()
	}
	if err := nodedir.ReplaceFile(string(file), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func newKeyFile(t testing.TB, keys ...crypt.MasterKey) crypt.KeyFile {
	file := crypt.KeyFile(filepath.Join(t.TempDir(), "master.key"))
	writeKeys(t, file, keys...)
	return file
}

func newNodeWithKeys(t *testing.T, disks int, keys keystore.Config) *testnode.Node {
	r := testnode.NewManual(t, daemon.Config{Keys: keys})
	r.AddDisks(disks)
	r.Start()
	return r
}

func confirmKey(t *testing.T, c *rpc.Client, key crypt.MasterKey) {
	t.Helper()
	testnode.Call(t, c, wire.ActionKeyConfirm, wire.ConfirmKey{Proof: key.Proof()})
}

// filesBelow returns the content of all regular files, by path.
func filesBelow(dirs ...string) map[string][]byte {
	files := map[string][]byte{}
	for _, dir := range dirs {
		_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() && e.Name() != "ballast" {
				files[path], _ = os.ReadFile(path) // a running node may remove files
			}
			return nil
		})
	}
	return files
}

func dirsOf(r *testnode.Node) []string {
	dirs := []string{r.Config.Dir}
	for _, d := range r.Config.Disks {
		dirs = append(dirs, d.Path)
	}
	return dirs
}

// filesWith returns the files that have a secret in their name or content: plain, in hexadecimal, or in base64 at any
// alignment.
func filesWith(files map[string][]byte, secrets ...[]byte) (found []string) {
	var forms [][]byte
	for _, s := range secrets {
		forms = append(forms, s, []byte(hex.EncodeToString(s)))
		for skip := range 3 {
			forms = append(forms, base64.StdEncoding.AppendEncode(nil, s[skip:][:(len(s)-skip)/3*3]))
		}
	}
	for path, content := range files {
		if slices.ContainsFunc(forms, func(f []byte) bool {
			return bytes.Contains(content, f) || strings.Contains(path, string(f))
		}) {
			found = append(found, path)
		}
	}
	return found
}

const marker = "q7Zk3marker9XwPv"

// writeMarkers puts the marker into rows, zone maps, partition names, deletions, definitions and checkpoints. The
// simulation covers manifests.
func writeMarkers(r *testnode.Node) {
	r.T.Helper()
	r.Query("CREATE TABLE secret (id VARCHAR PRIMARY KEY, note VARCHAR DEFAULT '" + marker + "')")
	r.Query("CREATE TABLE parts (p VARCHAR, n BIGINT) WITH (partition_by = 'p')")
	for i := range 4 {
		r.Query(fmt.Sprintf("INSERT INTO secret (id) VALUES ('%s%d'), ('x%[2]d')", marker, i))
		r.Query(fmt.Sprintf("INSERT INTO parts VALUES ('%s', %d)", marker, i))
	}
	r.Query("DELETE FROM secret WHERE id = '" + marker + "0'")
	r.Checkpoint()
}

func checkMarkers(r *testnode.Node) {
	r.T.Helper()
	r.Want("SELECT count(*), min(id), max(note) FROM secret", fmt.Sprintf("7|%s1|%[1]s", marker))
	r.Want("SELECT sum(n) FROM parts WHERE p = '"+marker+"'", "6")
}

// notEncrypted matches the files of an encrypted lake that have no encryption header. The log, parity and packs
// consist of encrypted parts, and the index of a pack has only their names and checksums.
var notEncrypted = regexp.MustCompile(
	`/(node\.json|LOCK|admin\.pem|keys/ring\.json|scrub/[^/]+|log\.db|meta\.json|disk\.json|speed\.json|[^/]+\.p\d+|` +
		`protocol-\d+|packs/\w+\.(pack|index))$`,
)

// TestEncryptedFilesHaveNoSecrets also searches a lake without encryption, to show that the search finds secrets.
func TestEncryptedFilesHaveNoSecrets(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		key := crypt.NewMasterKey()
		for _, master := range []crypt.Master{nil, key} {
			c := &testnode.Cluster{T: t, Config: daemon.Config{Keys: keystore.Config{Master: master}}}
			c.Form(2)
			r := c.Nodes[1]
			writeMarkers(r)
			checkMarkers(r)
			trust := r.Engine.Catalog.View().Trust()
			secrets := [][]byte{[]byte(marker), trust.GossipKeys[0], []byte("PRIVATE KEY-----")}
			c.Stop(1)
			c.Stop(0)
			if err := os.Remove(filepath.Join(c.Dirs[0], "admin.pem")); err != nil {
				t.Fatal(err)
			}

			files := filesBelow(c.Dirs...)
			if master == nil {
				if slices.ContainsFunc(secrets, func(s []byte) bool { return filesWith(files, s) == nil }) {
					t.Error("the search misses a secret in a lake without encryption")
				}
				continue
			}
			secrets = slices.AppendSeq(append(secrets, key[:]), maps.Values(r.KeyStore().Keys.Secrets()))
			if found := filesWith(files, secrets...); found != nil {
				t.Errorf("secrets are in %v", found)
			}
			for path, content := range testshard.WithRecords(files) { // compression would hide a marker
				// The files of job.CrashBackoff have only a size.
				isCounter := strings.Contains(path, "/attempts/") && len(bytes.Trim(content, "\x00")) == 0
				isExempt := isCounter || notEncrypted.MatchString(path)
				if !isExempt && !crypt.IsEncrypted(bytes.NewReader(content)) {
					t.Errorf("%s is not encrypted", path)
				}
			}
		}
	})
}

func TestWrongMasterKeyChangesNothing(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	encrypted := newNodeWithKeys(t, 1, keystore.Config{Master: key})
	plain := testnode.StartWithDisks(t, 1)
	inside := crypt.KeyFile(filepath.Join(encrypted.Config.Disks[0].Path, "master.key"))
	writeKeys(t, inside, key)
	encrypted.Stop()
	plain.Stop()

	for _, c := range []struct {
		node   *testnode.Node
		master crypt.Master
		want   string
	}{
		{encrypted, nil, "no master key was specified"},
		{encrypted, newKeyFile(t, crypt.NewMasterKey()), crypt.Fingerprint(key.Proof())},
		{encrypted, crypt.KeyFile("/nonexistent"), "no such file"},
		{encrypted, inside, "beside the data"},
		{plain, key, "created without encryption"},
	} {
		before := filesBelow(dirsOf(c.node)...)
		err := testnode.New(t, daemon.Config{
			Dir:    c.node.Config.Dir,
			Disks:  c.node.Config.Disks,
			Listen: "127.0.0.1:0",
			Keys:   keystore.Config{Master: c.master},
		}).TryStart()
		errs := []error{err}
		if c.master != inside {
			_, checked := offline.Fsck(t.Context(), c.master, c.node.Config.Dir, nil)
			_, recovered := offline.RecoverFromDisks(t.Context(), c.master, c.node.Config.Dir, nil, yes)
			_, initialized := offline.InitCluster(
				t.Context(), c.master, c.node.Config.Dir, slog.New(slog.DiscardHandler),
			)
			errs = append(errs, checked, recovered, initialized)
		}
		for _, err := range errs {
			if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v; want %q", err, c.want)
			}
		}
		if !maps.EqualFunc(before, filesBelow(dirsOf(c.node)...), bytes.Equal) {
			t.Errorf("%s: files were changed", c.want)
		}
	}
}

func TestTamperedSegmentIsRepaired(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		const header, frame = 64, 16400
		r := newNodeWithKeys(t, 3, keystore.Config{Master: crypt.NewMasterKey()})
		makeTable(t, r.Client)
		appendRows(r, 0, 10)
		small := r.Table().Segments()[0]
		r.Query("CREATE TABLE big (s VARCHAR)")
		var values []string
		for range 2000 {
			values = append(values, "('"+crypt.NewMasterKey().Line()[16:68]+"')")
		}
		r.Query("INSERT INTO big VALUES " + strings.Join(values, ", "))
		const query = "SELECT count(DISTINCT s), min(s), max(s) FROM big"
		want := r.Query(query)[0]

		view := r.Engine.Catalog.View()
		id := kit.Must(view.Table("big")).Segments()[0].ID
		path := r.Engine.Shards.Path(view, id)
		intact := kit.Must(os.ReadFile(path))
		other := testshard.Read(r.Engine.Shards.LocalDisks()[0], topology.SegmentFile(small.ID).String())
		for name, tamper := range map[string]func(b []byte){
			"a changed frame":  func(b []byte) { b[header+frame] ^= 1 },
			"a changed key id": func(b []byte) { b[10] ^= 1 },
			"swapped frames": func(b []byte) {
				copy(b[header:], slices.Concat(b[header+frame:][:frame], b[header:][:frame]))
			},
			"another segment": func(b []byte) { copy(b, other) },
		} {
			tampered := bytes.Clone(intact)
			tamper(tampered)
			kit.NoError(t, os.Chmod(path, 0o600)) // shards are read-only
			if err := os.WriteFile(path, tampered, 0o600); err != nil {
				t.Fatal(err)
			}
			r.Engine.Readers.Forget(id)
			r.Want(query, want)
			r.Until("the repair of "+name, func(s *catalog.State) bool {
				content, _ := os.ReadFile(path)
				at, _ := s.Topology.Locate(id)
				return bytes.Equal(content, intact) && at.Missing == 0
			})
		}
	})
}

// underLoad runs work while each node appends and scans, and fails the test if a statement fails.
func underLoad(c *testnode.Cluster, nodes []int, work func()) {
	ctx, stop := context.WithCancel(c.T.Context())
	var load sync.WaitGroup
	for _, i := range nodes {
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(kit.Size(250*time.Millisecond, 20*time.Millisecond)) {
				err := c.AppendNumbers(i, 0, 10)
				if err == nil {
					_, _, err = trySums(c, i)
				}
				if err != nil {
					c.T.Errorf("node %d: %v", i, err)
					return
				}
			}
		})
	}
	defer load.Wait()
	defer stop()
	work()
}

func TestKeyRotation(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		old := crypt.NewMasterKey()
		next := crypt.NewMasterKey()
		file := newKeyFile(t, old)
		own := newKeyFile(t, old) // of node2
		c := &testnode.Cluster{T: t, Config: daemon.Config{Keys: keystore.Config{Master: file}}}
		c.Form(2)
		cfg := c.ConfigOf(2)
		cfg.Join = daemon.Join{Address: c.Running().Addr(), Token: c.JoinToken()}
		for _, wrong := range []crypt.Master{nil, next} {
			cfg.Keys.Master = wrong
			err := testnode.New(t, cfg).TryStart()
			if !fault.IsCode(err, fault.InvalidArgument) ||
				len(c.Running().Engine.Catalog.View().Topology.Nodes()) != 2 {
				t.Fatalf("joining with the master key %v: %v", wrong, err)
			}
		}
		saved := kit.Must(os.ReadFile(filepath.Join(cfg.Dir, "node.key")))
		if bytes.Contains(saved, []byte("plain")) {
			t.Errorf("the key of the join request is not encrypted: %s", saved)
		}
		cfg.Keys.Master = own
		c.StartWith(2, cfg)
		c.Until("votes", func() bool { return c.Voters() == 3 && c.IsSpread(3) })
		r := c.Nodes[0]
		writeMarkers(r)
		c.CreateNumbers(0)

		confirmKey(t, r.Client, old)
		var first wire.KeyStatus
		underLoad(c, []int{0, 1, 2}, func() {
			first = testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{})
			writeKeys(t, file, next, old)
			_, err := rpc.Call(t.Context(), r.Client, wire.ActionKeyRotate, wire.None{})
			r.WantCode(err, fault.Conflict) // the new master key is not saved
			r.WantCode(
				rpc.Do(t.Context(), r.Client, wire.ActionKeyConfirm, wire.ConfirmKey{
					Proof: crypt.NewMasterKey().Proof(),
				}),
				fault.InvalidArgument,
			)
			confirmKey(t, r.Client, next)

			_, err = rpc.Call(t.Context(), r.Client, wire.ActionKeyRotate, wire.None{})
			pending := testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{})
			if err == nil || !strings.Contains(err.Error(), "node2") || pending.ActiveKey != first.ActiveKey ||
				pending.NextKey == "" {
				t.Errorf("while node2 lacks the master key: %v, %+v", err, pending)
			}
			writeKeys(t, own, next, old)
			c.Until("the rotation", func() bool {
				return testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{}).NextKey == ""
			})
		})

		status := testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{})
		if status.LakeKeys != 3 || status.ActiveKey == first.ActiveKey || !status.Saved || status.Outdated != nil {
			t.Errorf("after two rotations: %+v", status)
		}
		c.Until("a segment with the new key", func() bool {
			r.Query("DROP TABLE IF EXISTS fresh")
			r.Query("CREATE TABLE fresh (x BIGINT)")
			r.Query("INSERT INTO fresh VALUES (1)")
			view := r.Engine.Catalog.View()
			id, _ := crypt.KeyOf(kit.Must(r.Engine.Shards.Open(
				view, kit.Must(view.Table("fresh")).Segments()[0].ID, nil,
			)))
			return id.String() == status.ActiveKey
		})
		writeKeys(t, file, old, next)
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionKeyRotate, wire.None{})
		r.WantCode(err, fault.Conflict) // the retired master key is first
		writeKeys(t, file, next)
		c.RestartAll(func(int) {})
		checkMarkers(c.Nodes[2])
	})
}

func TestEncryptedRecovery(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	r := newNodeWithKeys(t, 2, keystore.Config{Master: key})
	writeMarkers(r)
	exported := filepath.Join(t.TempDir(), "lake.checkpoint")
	kit.Must(offline.ExportCheckpoint(t.Context(), key, r.Config.Dir, exported))
	if !crypt.IsEncrypted(bytes.NewReader(kit.Must(os.ReadFile(exported)))) {
		t.Error("the exported checkpoint is not encrypted")
	}
	testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{})
	r.Query("CREATE TABLE later (x BIGINT)")
	r.Query("INSERT INTO later VALUES (5)")
	r.Stop()
	report := kit.Must(offline.Fsck(t.Context(), key, r.Config.Dir, nil))
	if len(report.Problems) > 0 || report.Disks[0].Shards == 0 {
		t.Errorf("fsck: %+v", report)
	}

	r.Config.Dir = t.TempDir() // only the disks are left
	kit.Must(offline.RecoverFromDisks(t.Context(), key, r.Config.Dir, r.Config.Disks, yes))
	r.Start()
	checkMarkers(r)
	r.Want("SELECT x FROM later", "5")
	r.Stop()

	kit.Must(offline.RecoverFromCheckpoint(t.Context(), key, r.Config.Dir, exported, yes))
	if err := os.RemoveAll(filepath.Join(r.Config.Dir, crypt.RingFolder)); err != nil { // the disks have copies
		t.Fatal(err)
	}
	r.Start()
	checkMarkers(r)
	if status := testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{}); status.LakeKeys != 2 {
		t.Errorf("%+v; want the key of the later rows too", status)
	}
}

// TestBackupsConvertLakes restores a lake without encryption in an encrypted lake, and back.
func TestBackupsConvertLakes(t *testing.T) {
	t.Parallel()
	plain := testnode.StartWithDisks(t, 1)
	writeMarkers(plain)
	first := t.TempDir()
	second := t.TempDir()
	plain.BackUpTo(first)

	old := crypt.NewMasterKey()
	next := crypt.NewMasterKey()
	file := newKeyFile(t, old)
	r := newNodeWithKeys(t, 1, keystore.Config{Master: file})
	kit.Must(r.Restore(wire.RestoreBackup{Vault: first}))
	checkMarkers(r)
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: second, New: true})
	r.WantCode(err, fault.Conflict)
	problems := kit.Must(r.Client.Status(t.Context())).Health.Problems
	if !slices.ContainsFunc(problems, func(p wire.Problem) bool { return p.Code == "key_not_saved" }) {
		t.Errorf("problems before the key is confirmed: %v", problems)
	}
	confirmKey(t, r.Client, old)
	before := r.BackUpTo(second)
	if found := filesWith(filesBelow(append(dirsOf(r), second)...), []byte(marker)); found != nil {
		t.Errorf("the marker is in %v", found)
	}

	writeKeys(t, file, next, old)
	confirmKey(t, r.Client, next)
	if status := testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{}); len(status.Outdated) != 1 {
		t.Errorf("%+v; want the vault as outdated", status)
	}
	r.BackUpTo(second)
	if status := testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{}); status.Outdated != nil {
		t.Errorf("after a backup: %+v", status)
	}

	restore := wire.RestoreBackup{Vault: second, Backup: before.Name}
	for _, keys := range []keystore.Config{{}, {Master: old}} {
		_, err := newNodeWithKeys(t, 1, keys).Restore(restore)
		r.WantCode(err, fault.InvalidArgument)
	}
	for _, keys := range []keystore.Config{{Master: next}, {Backup: next}} {
		restored := newNodeWithKeys(t, 1, keys)
		kit.Must(restored.Restore(restore))
		checkMarkers(restored)
	}

	if err := os.RemoveAll(filepath.Join(second, crypt.RingFolder)); err != nil {
		t.Fatal(err)
	}
	report := testnode.Call(t, r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: second})
	if len(report.Problems) != 2 {
		t.Errorf("without a key ring in the vault: %v", report.Problems)
	}
}

// TestArchivedRowsKeepTheirKeys reads archived rows of another lake after its master key is gone.
func TestArchivedRowsKeepTheirKeys(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		key := crypt.NewMasterKey()
		r := testnode.NewManual(t, daemon.Config{Clock: f.Config(), Keys: keystore.Config{Master: key}})
		r.AddDisks(1)
		r.Start()
		confirmKey(t, r.Client, key)
		archiveRows(r, f, "hot for 1 year, then vault tape")
		backups := t.TempDir()
		testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{})
		r.BackUpTo(backups)
		outdated := testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{}).Outdated
		if len(outdated) != 1 || outdated[0].Place != "vault tape" {
			t.Errorf("outdated after a rotation: %v; want the archive", outdated)
		}
		kit.Must(r.Archiver.Verify(t.Context(), "tape"))
		if outdated := testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{}).Outdated; outdated != nil {
			t.Errorf("outdated after the archive was verified: %v", outdated)
		}

		_, err := newNodeWithKeys(t, 1, keystore.Config{Backup: key}).Restore(wire.RestoreBackup{Vault: backups})
		r.WantCode(err, fault.Unsupported)
		other := testnode.NewManual(t, daemon.Config{
			Clock: f.Config(),
			Keys:  keystore.Config{Master: crypt.NewMasterKey(), Backup: key},
		})
		other.AddDisks(1)
		other.Start()
		kit.Must(other.Restore(wire.RestoreBackup{Vault: backups}))
		other.Stop()
		other.Config.Keys.Backup = nil
		other.Start()
		if got := answerWith(other, wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
			t.Errorf("the archived rows give %s; want [6]", got)
		}
	})
}

// TestKeysSurviveARollback returns a node to a copy from before a rotation, so that only a disk or a vault has the
// newer lake key.
func TestKeysSurviveARollback(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	for _, place := range []string{"disk", "vault"} {
		r := newNodeWithKeys(t, 0, keystore.Config{Master: key})
		confirmKey(t, r.Client, key)
		r.Stop()
		before := filepath.Join(t.TempDir(), "lake")
		kit.Must(exec.Command("cp", "-a", r.Config.Dir, before).Output())
		r.Start()
		testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{})
		backups := t.TempDir()
		r.BackUpTo(backups)
		newer := r.KeyStore().Ring()
		r.Stop()

		r.Config.Dir = before
		disk := keystore.In(filepath.Join(before, "disks", "0"))
		if place == "disk" {
			kit.Must(0, disk.Write(newer))
		}
		r.Start()
		if place == "vault" {
			r.BackUpTo(backups)
		}
		r.Until("the key from the "+place, func(s *catalog.State) bool {
			return s.Keys.Ring.Covers(newer) && kit.Must(disk.Read()).Covers(newer)
		})
	}
}

func TestRecoveryWithoutKeyRing(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	r := newNodeWithKeys(t, 1, keystore.Config{Master: key})
	r.Stop()
	ring := keystore.In(r.Config.Disks[0].Path).File()
	kit.Must(0, os.WriteFile(ring, []byte("damaged"), 0o600))
	if report := kit.Must(offline.Fsck(t.Context(), key, r.Config.Dir, nil)); len(report.Problems) != 1 {
		t.Errorf("fsck finds %v; want the key ring", report.Problems)
	}
	for range 2 { // damaged, then missing
		for _, master := range []crypt.Master{nil, key} {
			_, err := offline.RecoverFromDisks(t.Context(), master, t.TempDir(), r.Config.Disks, yes)
			r.WantCode(err, fault.Corrupt)
		}
		kit.Must(0, os.RemoveAll(ring))
	}
	r.Start()
	if kit.Must(keystore.In(r.Config.Disks[0].Path).Read()).IsZero() {
		t.Error("the start has not replaced the disk's key ring")
	}
}

// TestStandbyOfEncryptedLake expects that neither a forged backup nor a missing master key changes the standby.
func TestStandbyOfEncryptedLake(t *testing.T) {
	t.Parallel()
	old := crypt.NewMasterKey()
	next := crypt.NewMasterKey()
	file := newKeyFile(t, old)
	r := newNodeWithKeys(t, 1, keystore.Config{Master: file})
	standby := newNodeWithKeys(t, 1, keystore.Config{Backup: old})
	confirmKey(t, r.Client, old)
	backups := t.TempDir()
	r.BackUpTo(backups)
	kit.Must(standby.Follow(backups))

	writeKeys(t, file, next, old)
	confirmKey(t, r.Client, next)
	testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{})
	r.BackUpTo(backups)
	_, err := rpc.Call(t.Context(), standby.Client, wire.ActionPromote, wire.Promote{})
	r.WantCode(err, fault.InvalidArgument)

	forger := testnode.NewManual(t, daemon.Config{})
	kit.Must(
		0,
		nodedir.Identity{
			FormatVersion: compat.NodeDirectory.Version,
			Node:          uuid.NewString(),
			Cluster:       r.ID.Cluster,
		}.Write(forger.Config.Dir),
	)
	forger.Start()
	makeTable(t, forger.Client)
	forger.BackUpTo(backups)
	_, err = r.Restore(wire.RestoreBackup{Vault: backups})
	r.WantCode(err, fault.Corrupt)
	_, err = standby.Follow(backups)
	r.WantCode(err, fault.Corrupt)
}
