package formats

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// wantRefusal expects that the error, as a user sees it, names the format, its next version and a place.
func wantRefusal(t *testing.T, err error, f compat.Format, place string) {
	t.Helper()
	want := fmt.Sprintf("the %s has format version %d", f.Name, f.Version+1)
	if err == nil {
		t.Fatalf("no error; want %q", want)
	}
	e := fault.FromError(err)
	if e.Code != fault.Unsupported || !strings.Contains(e.Message, want) || !strings.Contains(e.Message, place) {
		t.Errorf("got %s, %v; want %s with %q and %q", e.Code, e, fault.Unsupported, want, place)
	}
}

// filesIn returns the content of each file below a directory.
func filesIn(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	kit.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && d.Name() != "ballast" {
			files[path] = string(kit.Must(os.ReadFile(path)))
		}
		return err
	}))
	return files
}

// wantUnchanged expects that a call changes no file below a directory.
func wantUnchanged(t *testing.T, dir string, call func()) {
	t.Helper()
	before := filesIn(t, dir)
	call()
	if !maps.Equal(before, filesIn(t, dir)) {
		t.Errorf("the files in %s have changed", dir)
	}
}

// edit changes the files that match a pattern, until undo is called.
func edit(t *testing.T, pattern string, change func(content []byte) []byte) (undo func()) {
	t.Helper()
	originals := map[string][]byte{}
	for _, path := range kit.Must(filepath.Glob(pattern)) {
		originals[path] = kit.Must(os.ReadFile(path))
		kit.NoError(t, os.Chmod(path, 0o600))
		kit.NoError(t, os.WriteFile(path, change(bytes.Clone(originals[path])), 0o600))
	}
	if len(originals) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	return func() {
		for path, content := range originals {
			kit.NoError(t, os.WriteFile(path, content, 0o600))
		}
	}
}

// replacedBy returns a change that leaves nothing of a file but its mark, with the next version in place of %d or %c.
func replacedBy(mark string, f compat.Format) func([]byte) []byte {
	return func([]byte) []byte { return fmt.Appendf(nil, mark, f.Version+1) }
}

func newMaster(t *testing.T, path string) crypt.Master {
	kit.NoError(t, os.WriteFile(path, []byte(crypt.NewMasterKey().Line()), 0o600))
	return crypt.KeyFile(path)
}

func TestStartRefusesNewerFiles(t *testing.T) {
	master := newMaster(t, filepath.Join(t.TempDir(), "key"))
	n := testnode.NewManual(t, daemon.Config{Keys: keystore.Config{Master: master}})
	n.AddDisks(2)
	n.Start()
	n.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (7)")
	n.Stop()

	disk := n.Config.Disks[1].Path // the node could start with the other disk alone
	for _, c := range []struct {
		format          compat.Format
		dir, file, mark string
	}{
		{compat.NodeDirectory, n.Config.Dir, "node.json", `{"format_version":%d}`},
		{compat.KeyRing, n.Config.Dir, "keys/ring.json", `{"format_version":%d}`},
		{compat.Disk, disk, "disk.json", `{"format":"tarn disk","version":%d}`},
	} {
		undo := edit(t, filepath.Join(c.dir, c.file), replacedBy(c.mark, c.format))
		wantUnchanged(t, c.dir, func() {
			wantRefusal(t, n.TryStart(), c.format, c.dir)
			_, err := offline.RecoverFromDisks(t.Context(), master, n.Config.Dir, nil, nil)
			wantRefusal(t, err, c.format, c.dir)
		})
		undo()
	}
	n.Start()
	n.Want("SELECT x FROM t", "7")
}

// A recovery that took a newer checkpoint for a damaged one would fall back to an older state.
func TestRecoveryRefusesNewerCheckpoints(t *testing.T) {
	n := testnode.StartWithDisks(t, 2)
	n.Checkpoint()
	n.Age()
	n.Checkpoint()
	n.Stop()
	n.Config.Dir = t.TempDir()

	paths := kit.Must(filepath.Glob(n.Config.Disks[0].Path + "/catalog/*.ckpt"))
	newest := "catalog/" + filepath.Base(paths[len(paths)-1])
	for _, c := range []struct {
		format      compat.Format
		files, mark string
	}{
		{compat.CatalogSnapshot, newest, "TARNCAT%c"},
		{compat.IncrementalCheckpoint, newest, "TARNINC%c"},
		{compat.Manifest, "manifests/*.manifest", "TARNMAN%c and pages of another kind"},
	} {
		undoFirst := edit(t, filepath.Join(n.Config.Disks[0].Path, c.files), replacedBy(c.mark, c.format))
		undoSecond := edit(t, filepath.Join(n.Config.Disks[1].Path, c.files), replacedBy(c.mark, c.format))
		_, err := offline.RecoverFromDisks(t.Context(), nil, n.Config.Dir, n.Config.Disks, nil)
		wantRefusal(t, err, c.format, "disk")
		undoFirst()
		undoSecond()
	}

	// After a finalized upgrade, a checkpoint of the same format has unknown members.
	finalized := func([]byte) []byte {
		meta := fmt.Appendf(nil, `{"meta":{"unknown":1,"protocol":%d}}`, protocols.NewestProtocol+1)
		return kit.Must(zstd.NewWriter(nil)).EncodeAll(meta, []byte(compat.CatalogSnapshot.Magic("TARNCAT")))
	}
	undo := edit(t, filepath.Join(n.Config.Disks[0].Path, newest), finalized)
	_, err := offline.RecoverFromDisks(t.Context(), nil, n.Config.Dir, n.Config.Disks[:1], nil)
	if !fault.IsCode(err, fault.Unsupported) || !strings.Contains(err.Error(), "needs a newer Tarn") {
		t.Errorf("a checkpoint of a newer protocol: got %v; want a refusal", err)
	}
	undo()

	// The intact copy on the other disk shows that this is damage.
	edit(t, filepath.Join(n.Config.Disks[0].Path, newest), replacedBy("TARNCAT%c", compat.CatalogSnapshot))
	n.RecoverFromDisks()
	n.Want("SELECT count(*) FROM aged", fmt.Sprint(testnode.AgedRows))
}

func errorOf[In, Out any](n *testnode.Node, action wire.Action[In, Out], request In) error {
	_, err := rpc.Call(n.T.Context(), n.Client, action, request)
	return err
}

func TestNewerVault(t *testing.T) {
	n := testnode.StartWithDisks(t, 1)
	n.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (7)")
	place := t.TempDir()
	n.BackUpTo(place)
	kit.NoError(t, os.WriteFile(filepath.Join(place, "volumes/new.tar.part"), nil, 0o600)) // a lock would remove it

	edit(t, filepath.Join(place, "format.txt"), replacedBy("tarn vault %d\n", compat.Vault))
	wantUnchanged(t, place, func() {
		for _, err := range []error{
			errorOf(n, wire.ActionBackups, wire.VaultName{Vault: place}),
			errorOf(n, wire.ActionCreateBackup, wire.CreateBackup{Vault: place, New: true}),
			errorOf(n, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: place}),
			errorOf(n, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: place}),
			errorOf(n, wire.ActionAddVault, wire.AddVault{Name: "v", Place: place}),
		} {
			wantRefusal(t, err, compat.Vault, "format.txt")
		}
	})

	edit(t, filepath.Join(place, "format.txt"), func([]byte) []byte { return []byte("damaged") })
	kit.Must(n.Restore(wire.RestoreBackup{Vault: place, Table: "t", As: "u"}))
	n.Want("SELECT x FROM u", "7")
}

// A backup that took a newer key ring for a damaged one would replace it, and the vault would lose its keys.
func TestNewerKeyRingInVault(t *testing.T) {
	key := crypt.NewMasterKey()
	start := func(keys keystore.Config) *testnode.Node {
		n := testnode.NewManual(t, daemon.Config{Keys: keys})
		n.AddDisks(1)
		n.Start()
		return n
	}
	n := start(keystore.Config{Master: key})
	testnode.Call(t, n.Client, wire.ActionKeyConfirm, wire.ConfirmKey{Proof: key.Proof()})
	n.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (7)")
	place := t.TempDir()
	n.BackUpTo(place)

	rings := filepath.Join(place, crypt.RingFolder)
	undo := edit(t, filepath.Join(rings, "ring-*"), replacedBy(`{"format_version":%d}`, compat.KeyRing))
	other := start(keystore.Config{Backup: key})
	wantUnchanged(t, rings, func() {
		for _, err := range []error{
			errorOf(n, wire.ActionCreateBackup, wire.CreateBackup{Vault: place}),
			errorOf(other, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: place}),
		} {
			wantRefusal(t, err, compat.KeyRing, "in the vault")
		}
	})

	undo()
	kit.Must(other.Restore(wire.RestoreBackup{Vault: place}))
	other.Want("SELECT x FROM t", "7")
}

func TestNewerEncryptionIsNotDamage(t *testing.T) {
	master := newMaster(t, filepath.Join(t.TempDir(), "key"))
	ring := kit.Must(crypt.Ring{Cluster: "c"}.Rotate(t.Context(), master, nil))
	keys := kit.Must(keystore.Open(t.Context(), keystore.Config{Master: master}, keystore.In(t.TempDir()), ring)).Keys

	file := keys.Encrypt([]byte("content"), 0)
	file[len("TARNENC")]++
	if _, err := keys.Decrypt(file, 0); !errors.Is(err, crypt.ErrDamaged) {
		t.Errorf("a file with a flipped version: got %v; want damage", err)
	}
	file[63]++ // the tag of a newer file covers its version
	_, err := keys.Decrypt(file, 0)
	wantRefusal(t, err, compat.EncryptedFile, "")

	flipped := bytes.Replace(ring.Encode(), []byte(`"format_version": 1`), []byte(`"format_version": 3`), 1)
	if _, err := crypt.DecodeRing(flipped); !errors.Is(err, crypt.ErrDamaged) {
		t.Errorf("a ring with a flipped version: got %v; want damage", err)
	}
}

func TestNewerMessagesAndShards(t *testing.T) {
	_, err := catalog.DecodeCommand([]byte("\x02 another checksum"))
	wantRefusal(t, err, compat.CatalogCommand, "")

	_, err = exchange.ParseFragment([]byte(`{"sample":0.1,"format":2}`))
	wantRefusal(t, err, compat.ScanFragment, "")

	tail := append(make([]byte, 48), "TPAR\x02\x00\x00\x00"...)
	shard := binary.LittleEndian.AppendUint64(append(make([]byte, 4096), tail...), xxh3.Hash(tail))
	_, _, err = tiering.ReadStripe(bytes.NewReader(shard))
	wantRefusal(t, err, compat.ParityShard, "")
}

func TestNewerClient(t *testing.T) {
	n := testnode.StartWithDisks(t, 1)
	n.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (7)")
	conn := kit.Must(grpc.NewClient(n.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	c := flight.NewClientFromConn(conn, nil)
	command := func(text string) *flight.FlightDescriptor {
		return &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: []byte(text)}
	}

	newer := metadata.AppendToOutgoingContext(t.Context(), "tarn-protocol", "2")
	_, err := c.GetSchema(newer, command("SELECT x FROM t"))
	wantRefusal(t, err, compat.ClientRequest, "")
	_, err = kit.Must(c.DoGet(newer, &flight.Ticket{Ticket: []byte("DELETE FROM t")})).Recv()
	wantRefusal(t, err, compat.ClientRequest, "")
	current := metadata.AppendToOutgoingContext(t.Context(), "tarn-protocol", "1")
	kit.Must(c.GetSchema(current, command("SELECT x FROM t")))

	drop := &flight.Action{Type: wire.ActionDropTable.Name, Body: []byte(`{"name":"t","only_if_empty":true}`)}
	_, actionErr := kit.Must(c.DoAction(t.Context(), drop)).Recv()
	ticket := &flight.Ticket{Ticket: []byte(`{"sql":"DELETE FROM t","only_if_empty":true}`)}
	_, ticketErr := kit.Must(c.DoGet(t.Context(), ticket)).Recv()
	for _, err := range []error{actionErr, ticketErr} {
		if !fault.IsCode(fault.FromError(err), fault.Unsupported) || !strings.Contains(err.Error(), "only_if_empty") {
			t.Errorf("got %v; want the name of the unknown member", err)
		}
	}
	n.Want("SELECT x FROM t", "7")
}

// TestInventory keeps the table of formats complete, and its versions right.
func TestInventory(t *testing.T) {
	page := string(kit.Must(os.ReadFile(kit.Path("docs/internals/formats.md"))))
	for _, f := range compat.All() {
		if row := fmt.Sprintf("\n| %s | %d |", f.Name, f.Version); !strings.Contains(page, row) {
			t.Errorf("docs/internals/formats.md has no row that begins with %s", row[1:])
		}
	}
}
