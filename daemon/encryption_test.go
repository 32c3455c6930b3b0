package daemon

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
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/crypt"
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

func newNodeWithKeys(t *testing.T, disks int, keys keystore.Config) *testNode {
	r := &testNode{t: t, dir: t.TempDir(), keys: keys}
	r.addDisks(disks)
	r.start()
	return r
}

func confirmKey(t *testing.T, c *client.Client, key crypt.MasterKey) {
	t.Helper()
	mustCall(t, c, wire.ActionKeyConfirm, wire.ConfirmKey{Proof: key.Proof()})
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

func (r *testNode) dirs() []string {
	dirs := []string{r.dir}
	for _, d := range r.disks {
		dirs = append(dirs, d.Path)
	}
	return dirs
}

// filesWith returns the files that have a secret in their name or content: plain, in hexadecimal, or in base64 at any alignment.
func filesWith(files map[string][]byte, secrets ...[]byte) (found []string) {
	var forms [][]byte
	for _, s := range secrets {
		forms = append(forms, s, []byte(hex.EncodeToString(s)))
		for skip := range 3 {
			forms = append(forms, base64.StdEncoding.AppendEncode(nil, s[skip:][:(len(s)-skip)/3*3]))
		}
	}
	for path, content := range files {
		if slices.ContainsFunc(forms, func(f []byte) bool { return bytes.Contains(content, f) || strings.Contains(path, string(f)) }) {
			found = append(found, path)
		}
	}
	return found
}

const marker = "q7Zk3marker9XwPv"

// writeMarkers puts the marker into rows, zone maps, partition names, deletions, definitions and checkpoints. The simulation covers manifests.
func (r *testNode) writeMarkers() {
	r.t.Helper()
	r.query("CREATE TABLE secret (id VARCHAR PRIMARY KEY, note VARCHAR DEFAULT '" + marker + "')")
	r.query("CREATE TABLE parts (p VARCHAR, n BIGINT) WITH (partition_by = 'p')")
	for i := range 4 {
		r.query(fmt.Sprintf("INSERT INTO secret (id) VALUES ('%s%d'), ('x%[2]d')", marker, i))
		r.query(fmt.Sprintf("INSERT INTO parts VALUES ('%s', %d)", marker, i))
	}
	r.query("DELETE FROM secret WHERE id = '" + marker + "0'")
	r.checkpoint()
}

func (r *testNode) checkMarkers() {
	r.t.Helper()
	r.want("SELECT count(*), min(id), max(note) FROM secret", fmt.Sprintf("7|%s1|%[1]s", marker))
	r.want("SELECT sum(n) FROM parts WHERE p = '"+marker+"'", "6")
}

// notEncrypted matches the files of an encrypted lake that have no encryption header. The log and parity consist of encrypted parts.
var notEncrypted = regexp.MustCompile(`/(node\.json|LOCK|admin\.pem|keys/ring\.json|scrub/[^/]+|log\.db|meta\.json|disk\.json|speed\.json|[^/]+\.p\d+)$`)

// TestEncryptedFilesHaveNoSecrets also searches a lake without encryption, to show that the search finds secrets.
func TestEncryptedFilesHaveNoSecrets(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	for _, master := range []crypt.Master{nil, key} {
		c := &testCluster{t: t, master: master}
		c.form(2)
		r := c.testNode(1)
		r.writeMarkers()
		r.checkMarkers()
		trust := r.node.engine.Catalog.View().Trust()
		secrets := [][]byte{[]byte(marker), trust.GossipKeys[0], []byte("PRIVATE KEY-----")}
		c.stop(1)
		c.stop(0)
		if err := os.Remove(filepath.Join(c.dirs[0], "admin.pem")); err != nil {
			t.Fatal(err)
		}

		files := filesBelow(c.dirs...)
		if master == nil {
			if slices.ContainsFunc(secrets, func(s []byte) bool { return filesWith(files, s) == nil }) {
				t.Error("the search misses a secret in a lake without encryption")
			}
			continue
		}
		secrets = slices.AppendSeq(append(secrets, key[:]), maps.Values(r.node.keys.Keys.Secrets()))
		if found := filesWith(files, secrets...); found != nil {
			t.Errorf("secrets are in %v", found)
		}
		for path, content := range files { // compression would hide a marker
			if !crypt.IsEncrypted(bytes.NewReader(content)) && !notEncrypted.MatchString(path) {
				t.Errorf("%s is not encrypted", path)
			}
		}
	}
}

func TestWrongMasterKeyChangesNothing(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	encrypted := newNodeWithKeys(t, 1, keystore.Config{Master: key})
	plain := newTestNode(t, 1)
	inside := crypt.KeyFile(filepath.Join(encrypted.disks[0].Path, "master.key"))
	writeKeys(t, inside, key)
	encrypted.stop()
	plain.stop()

	for _, c := range []struct {
		node   *testNode
		master crypt.Master
		want   string
	}{
		{encrypted, nil, "no master key was specified"},
		{encrypted, newKeyFile(t, crypt.NewMasterKey()), crypt.Fingerprint(key.Proof())},
		{encrypted, crypt.KeyFile("/nonexistent"), "no such file"},
		{encrypted, inside, "beside the data"},
		{plain, key, "created without encryption"},
	} {
		before := filesBelow(c.node.dirs()...)
		_, err := Start(t.Context(), Config{Dir: c.node.dir, Disks: c.node.disks, Listen: "127.0.0.1:0", Keys: keystore.Config{Master: c.master}})
		errs := []error{err}
		if c.master != inside {
			_, checked := offline.Fsck(t.Context(), c.master, c.node.dir, nil)
			_, recovered := offline.RecoverFromDisks(t.Context(), c.master, c.node.dir, nil, yes)
			_, initialized := offline.InitCluster(t.Context(), c.master, c.node.dir, slog.New(slog.DiscardHandler))
			errs = append(errs, checked, recovered, initialized)
		}
		for _, err := range errs {
			if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v; want %q", err, c.want)
			}
		}
		if !maps.EqualFunc(before, filesBelow(c.node.dirs()...), bytes.Equal) {
			t.Errorf("%s: files were changed", c.want)
		}
	}
}

func TestTamperedSegmentIsRepaired(t *testing.T) {
	t.Parallel()
	const header, frame = 64, 16400
	r := newNodeWithKeys(t, 3, keystore.Config{Master: crypt.NewMasterKey()})
	makeTable(t, r.c)
	r.append(0, 10)
	small := r.table().Segments()[0]
	r.query("CREATE TABLE big (s VARCHAR)")
	var values []string
	for range 2000 {
		values = append(values, "('"+crypt.NewMasterKey().Line()[16:68]+"')")
	}
	r.query("INSERT INTO big VALUES " + strings.Join(values, ", "))
	const query = "SELECT count(DISTINCT s), min(s), max(s) FROM big"
	want := r.query(query)[0]

	view := r.node.engine.Catalog.View()
	id := orPanic(view.Table("big")).Segments()[0].ID
	path := r.node.engine.Shards.Path(view, id)
	intact := orPanic(os.ReadFile(path))
	for name, tamper := range map[string]func(b []byte){
		"a changed frame":  func(b []byte) { b[header+frame] ^= 1 },
		"a changed key id": func(b []byte) { b[10] ^= 1 },
		"swapped frames":   func(b []byte) { copy(b[header:], slices.Concat(b[header+frame:][:frame], b[header:][:frame])) },
		"another segment":  func(b []byte) { copy(b, orPanic(os.ReadFile(r.node.engine.Shards.Path(view, small.ID)))) },
	} {
		tampered := bytes.Clone(intact)
		tamper(tampered)
		if err := os.WriteFile(path, tampered, 0o600); err != nil {
			t.Fatal(err)
		}
		r.node.engine.Readers.Forget(id)
		r.want(query, want)
		r.until("the repair of "+name, func(s *catalog.State) bool {
			content, _ := os.ReadFile(path)
			at, _ := s.Topology.Locate(id)
			return bytes.Equal(content, intact) && at.Missing == 0
		})
	}
}

// underLoad runs work while each node appends and scans, and fails the test if a statement fails.
func (c *testCluster) underLoad(nodes []int, work func()) {
	ctx, stop := context.WithCancel(c.t.Context())
	var load sync.WaitGroup
	for _, i := range nodes {
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				err := c.append(i, 0, 10)
				if err == nil {
					_, _, err = c.trySums(i)
				}
				if err != nil {
					c.t.Errorf("node %d: %v", i, err)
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
	t.Parallel()
	old := crypt.NewMasterKey()
	next := crypt.NewMasterKey()
	file := newKeyFile(t, old)
	own := newKeyFile(t, old) // of node2
	c := &testCluster{t: t, master: file}
	c.form(2)
	cfg := c.config(2)
	cfg.Join = Join{Address: c.running().Addr(), Token: c.token()}
	for _, wrong := range []crypt.Master{nil, next} {
		cfg.Keys.Master = wrong
		if _, err := Start(t.Context(), cfg); !fault.IsCode(err, fault.InvalidArgument) || len(c.running().engine.Catalog.View().Topology.Nodes()) != 2 {
			t.Fatalf("joining with the master key %v: %v", wrong, err)
		}
	}
	if saved := orPanic(os.ReadFile(filepath.Join(cfg.Dir, keyName))); bytes.Contains(saved, []byte("plain")) {
		t.Errorf("the key of the join request is not encrypted: %s", saved)
	}
	cfg.Keys.Master = own
	c.startWith(2, cfg)
	c.until("votes", func() bool { return c.voters() == 3 && c.spread(3) })
	r := c.testNode(0)
	r.writeMarkers()
	c.createTable(0)

	confirmKey(t, r.c, old)
	var first wire.KeyStatus
	c.underLoad([]int{0, 1, 2}, func() {
		first = mustCall(t, r.c, wire.ActionKeyRotate, wire.None{})
		writeKeys(t, file, next, old)
		_, err := client.Call(t.Context(), r.c, wire.ActionKeyRotate, wire.None{})
		r.wantCode(err, fault.Conflict) // the new master key is not saved
		r.wantCode(client.Do(t.Context(), r.c, wire.ActionKeyConfirm, wire.ConfirmKey{Proof: crypt.NewMasterKey().Proof()}), fault.InvalidArgument)
		confirmKey(t, r.c, next)

		_, err = client.Call(t.Context(), r.c, wire.ActionKeyRotate, wire.None{})
		pending := mustCall(t, r.c, wire.ActionKeyStatus, wire.None{})
		if err == nil || !strings.Contains(err.Error(), "node2") || pending.ActiveKey != first.ActiveKey || pending.NextKey == "" {
			t.Errorf("while node2 lacks the master key: %v, %+v", err, pending)
		}
		writeKeys(t, own, next, old)
		c.until("the rotation", func() bool { return mustCall(t, r.c, wire.ActionKeyStatus, wire.None{}).NextKey == "" })
	})

	status := mustCall(t, r.c, wire.ActionKeyStatus, wire.None{})
	if status.LakeKeys != 3 || status.ActiveKey == first.ActiveKey || !status.Saved || status.Outdated != nil {
		t.Errorf("after two rotations: %+v", status)
	}
	c.until("a segment with the new key", func() bool {
		r.query("DROP TABLE IF EXISTS fresh")
		r.query("CREATE TABLE fresh (x BIGINT)")
		r.query("INSERT INTO fresh VALUES (1)")
		view := r.node.engine.Catalog.View()
		id, _ := crypt.KeyOf(orPanic(r.node.engine.Shards.Open(view, orPanic(view.Table("fresh")).Segments()[0].ID, nil)))
		return id.String() == status.ActiveKey
	})
	writeKeys(t, file, old, next)
	_, err := client.Call(t.Context(), r.c, wire.ActionKeyRotate, wire.None{})
	r.wantCode(err, fault.Conflict) // the retired master key is first
	writeKeys(t, file, next)
	c.restartAll(func(int) {})
	c.testNode(2).checkMarkers()
}

func TestEncryptedRecovery(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	r := newNodeWithKeys(t, 2, keystore.Config{Master: key})
	r.writeMarkers()
	exported := filepath.Join(t.TempDir(), "lake.checkpoint")
	orPanic(offline.ExportCheckpoint(t.Context(), key, r.dir, exported))
	if !crypt.IsEncrypted(bytes.NewReader(orPanic(os.ReadFile(exported)))) {
		t.Error("the exported checkpoint is not encrypted")
	}
	mustCall(t, r.c, wire.ActionKeyRotate, wire.None{})
	r.query("CREATE TABLE later (x BIGINT)")
	r.query("INSERT INTO later VALUES (5)")
	r.stop()
	if report := orPanic(offline.Fsck(t.Context(), key, r.dir, nil)); len(report.Problems) > 0 || report.Disks[0].Shards == 0 {
		t.Errorf("fsck: %+v", report)
	}

	r.dir = t.TempDir() // only the disks are left
	orPanic(offline.RecoverFromDisks(t.Context(), key, r.dir, r.disks, yes))
	r.start()
	r.checkMarkers()
	r.want("SELECT x FROM later", "5")
	r.stop()

	orPanic(offline.RecoverFromCheckpoint(t.Context(), key, r.dir, exported, yes))
	if err := os.RemoveAll(filepath.Join(r.dir, keystore.Folder)); err != nil { // the disks have copies
		t.Fatal(err)
	}
	r.start()
	r.checkMarkers()
	if status := mustCall(t, r.c, wire.ActionKeyStatus, wire.None{}); status.LakeKeys != 2 {
		t.Errorf("%+v; want the key of the later rows too", status)
	}
}

// TestBackupsConvertLakes restores a lake without encryption in an encrypted lake, and back.
func TestBackupsConvertLakes(t *testing.T) {
	t.Parallel()
	plain := newTestNode(t, 1)
	plain.writeMarkers()
	first := t.TempDir()
	second := t.TempDir()
	plain.backUpTo(first)

	old := crypt.NewMasterKey()
	next := crypt.NewMasterKey()
	file := newKeyFile(t, old)
	r := newNodeWithKeys(t, 1, keystore.Config{Master: file})
	orPanic(r.restore(wire.RestoreBackup{Vault: first}))
	r.checkMarkers()
	_, err := client.Call(t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: second, New: true})
	r.wantCode(err, fault.Conflict)
	if problems := orPanic(r.c.Status(t.Context())).Health.Problems; !slices.ContainsFunc(problems, func(p wire.Problem) bool { return p.Code == "key_not_saved" }) {
		t.Errorf("problems before the key is confirmed: %v", problems)
	}
	confirmKey(t, r.c, old)
	before := r.backUpTo(second)
	if found := filesWith(filesBelow(append(r.dirs(), second)...), []byte(marker)); found != nil {
		t.Errorf("the marker is in %v", found)
	}

	writeKeys(t, file, next, old)
	confirmKey(t, r.c, next)
	if status := mustCall(t, r.c, wire.ActionKeyRotate, wire.None{}); len(status.Outdated) != 1 {
		t.Errorf("%+v; want the vault as outdated", status)
	}
	r.backUpTo(second)
	if status := mustCall(t, r.c, wire.ActionKeyStatus, wire.None{}); status.Outdated != nil {
		t.Errorf("after a backup: %+v", status)
	}

	restore := wire.RestoreBackup{Vault: second, Backup: before.Name}
	for _, keys := range []keystore.Config{{}, {Master: old}} {
		_, err := newNodeWithKeys(t, 1, keys).restore(restore)
		r.wantCode(err, fault.InvalidArgument)
	}
	for _, keys := range []keystore.Config{{Master: next}, {Backup: next}} {
		restored := newNodeWithKeys(t, 1, keys)
		orPanic(restored.restore(restore))
		restored.checkMarkers()
	}

	if err := os.RemoveAll(filepath.Join(second, keystore.Folder)); err != nil {
		t.Fatal(err)
	}
	if report := mustCall(t, r.c, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: second}); len(report.Problems) != 2 {
		t.Errorf("without a key ring in the vault: %v", report.Problems)
	}
}

// TestArchivedRowsKeepTheirKeys reads archived rows of another lake after its master key is gone.
func TestArchivedRowsKeepTheirKeys(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	key := crypt.NewMasterKey()
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config(), keys: keystore.Config{Master: key}}
	r.addDisks(1)
	r.start()
	confirmKey(t, r.c, key)
	r.archiveRows(f, "hot for 1 year, then vault tape")
	backups := t.TempDir()
	mustCall(t, r.c, wire.ActionKeyRotate, wire.None{})
	r.backUpTo(backups)
	if outdated := mustCall(t, r.c, wire.ActionKeyStatus, wire.None{}).Outdated; len(outdated) != 1 || outdated[0].Place != "vault tape" {
		t.Errorf("outdated after a rotation: %v; want the archive", outdated)
	}
	orPanic(r.node.archiver.Verify(t.Context(), "tape"))
	if outdated := mustCall(t, r.c, wire.ActionKeyStatus, wire.None{}).Outdated; outdated != nil {
		t.Errorf("outdated after the archive was verified: %v", outdated)
	}

	_, err := newNodeWithKeys(t, 1, keystore.Config{Backup: key}).restore(wire.RestoreBackup{Vault: backups})
	r.wantCode(err, fault.Unsupported)
	other := &testNode{t: t, dir: t.TempDir(), clock: f.config(), keys: keystore.Config{Master: crypt.NewMasterKey(), Backup: key}}
	other.addDisks(1)
	other.start()
	orPanic(other.restore(wire.RestoreBackup{Vault: backups}))
	other.stop()
	other.keys.Backup = nil
	other.start()
	if got := other.answerWith(wire.ArchivedRestore, "SELECT sum(id) FROM t"); got != "[6]" {
		t.Errorf("the archived rows give %s; want [6]", got)
	}
}

// TestKeysSurviveARollback returns a node to a copy from before a rotation, so that only a disk or a vault has the newer lake key.
func TestKeysSurviveARollback(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	for _, place := range []string{"disk", "vault"} {
		r := newNodeWithKeys(t, 0, keystore.Config{Master: key})
		confirmKey(t, r.c, key)
		r.stop()
		before := filepath.Join(t.TempDir(), "lake")
		orPanic(exec.Command("cp", "-a", r.dir, before).Output())
		r.start()
		mustCall(t, r.c, wire.ActionKeyRotate, wire.None{})
		backups := t.TempDir()
		r.backUpTo(backups)
		newer := r.node.keys.Ring()
		r.stop()

		r.dir = before
		disk := keystore.In(filepath.Join(before, "disks", "0"))
		if place == "disk" {
			orPanic(0, disk.Write(newer))
		}
		r.start()
		if place == "vault" {
			r.backUpTo(backups)
		}
		r.until("the key from the "+place, func(s *catalog.State) bool { return s.Keys.Ring.Covers(newer) && orPanic(disk.Read()).Covers(newer) })
	}
}

func TestRecoveryWithoutKeyRing(t *testing.T) {
	t.Parallel()
	key := crypt.NewMasterKey()
	r := newNodeWithKeys(t, 1, keystore.Config{Master: key})
	r.stop()
	ring := keystore.In(r.disks[0].Path).File()
	orPanic(0, os.WriteFile(ring, []byte("damaged"), 0o600))
	if report := orPanic(offline.Fsck(t.Context(), key, r.dir, nil)); len(report.Problems) != 1 {
		t.Errorf("fsck finds %v; want the key ring", report.Problems)
	}
	for range 2 { // damaged, then missing
		for _, master := range []crypt.Master{nil, key} {
			_, err := offline.RecoverFromDisks(t.Context(), master, t.TempDir(), r.disks, yes)
			r.wantCode(err, fault.Corrupt)
		}
		orPanic(0, os.RemoveAll(ring))
	}
	r.start()
	if orPanic(keystore.In(r.disks[0].Path).Read()).IsZero() {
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
	confirmKey(t, r.c, old)
	backups := t.TempDir()
	r.backUpTo(backups)
	orPanic(standby.follow(backups))

	writeKeys(t, file, next, old)
	confirmKey(t, r.c, next)
	mustCall(t, r.c, wire.ActionKeyRotate, wire.None{})
	r.backUpTo(backups)
	_, err := client.Call(t.Context(), standby.c, wire.ActionPromote, wire.Promote{})
	r.wantCode(err, fault.InvalidArgument)

	forger := &testNode{t: t, dir: t.TempDir()}
	orPanic(0, nodedir.Identity{FormatVersion: nodedir.IdentityVersion, Node: uuid.NewString(), Cluster: r.node.id.Cluster}.Write(forger.dir))
	forger.start()
	makeTable(t, forger.c)
	forger.backUpTo(backups)
	_, err = r.restore(wire.RestoreBackup{Vault: backups})
	r.wantCode(err, fault.Corrupt)
	_, err = standby.follow(backups)
	r.wantCode(err, fault.Corrupt)
}
