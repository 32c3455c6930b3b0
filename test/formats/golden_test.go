package formats

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/lakediff"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc/metadata"
)

// newestRelease is the golden set that must have every feature of this build.
const newestRelease = "1.0.0-rc.1"

// TestGolden opens, recovers and restores the lakes of all releases, under the clock of their day.
func TestGolden(t *testing.T) {
	archives := kit.Must(filepath.Glob("testdata/*/*.tar.zst"))
	if len(archives) < 2 {
		t.Fatalf("found only the golden lakes %v", archives)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(archive, ".tar.zst")
		var want expectation
		readJSON(t, name+".json", &want)
		for step, test := range map[string]func(*testing.T, *lake, expectation){
			"open": testOpen, "recover": testRecover, "restore": testRestore,
		} {
			t.Run(strings.TrimPrefix(name, "testdata/")+"/"+step, func(t *testing.T) {
				l := unpack(t, archive)
				testnode.VirtualAt(t, want.Time, func(t *testing.T) { test(t, l, want) })
			})
		}
	}
}

func testOpen(t *testing.T, l *lake, want expectation) {
	report := kit.Must(offline.Fsck(t.Context(), l.master(), l.path("node"), nil))
	kit.WantEqual(t, "the problems of fsck", fmt.Sprint(report.Problems), "[]")

	n := l.start(t)
	want.checkObjects(n, nil)
	l.addVaults(n)
	want.checkContent(n, l.UserToken)

	// The lake can be continued.
	n.Query("UPDATE ledger SET amount = 0 WHERE id = 3")
	n.Want("SELECT amount FROM ledger WHERE id = 3", "0")
	testnode.Call(t, n.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: backupVault})
	verified := testnode.Call(t, n.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: backupVault})
	kit.WantEqual(t, "the problems of the backups", fmt.Sprint(verified.Problems), "[]")
}

// testRecover takes the catalog from the checkpoints, and a segment of each stripe from the parity.
func testRecover(t *testing.T, l *lake, want expectation) {
	kit.NoError(t, os.RemoveAll(l.path("node/raft")))
	confirm := func(p offline.RecoveryPlan) (string, error) { return p.Cluster, nil }
	kit.Must(offline.RecoverFromDisks(t.Context(), l.master(), l.path("node"), nil, confirm))

	shards := l.shards(t)
	for name, disk := range shards {
		if strings.HasSuffix(name, ".p0") {
			stripe, _, err := tiering.ReadStripe(bytes.NewReader(testshard.Read(disk, name)))
			kit.NoError(t, err)
			lost := stripe.Data[0]
			testshard.Overwrite(t, shards[lost.Name], lost.Name, make([]byte, lost.Size))
		}
	}

	n := l.start(t)
	l.addVaults(n)
	want.checkContent(n, l.UserToken)
}

func testRestore(t *testing.T, l *lake, want expectation) {
	kit.NoError(t, os.RemoveAll(l.path("node")))
	n, _ := l.form(t, "new", 0)
	l.addVaults(n)
	restored := kit.Must(n.Restore(wire.RestoreBackup{Vault: backupVault}))
	notInBackups := []string{"token", "certificate", "dropped table", "remote"} // the remote has a secret
	for _, o := range restored.NotRestored {
		if !o.IsSuspended && !slices.Contains(notInBackups, o.Kind) {
			t.Errorf("the restore has lost %+v", o)
		}
	}
	want.checkObjects(n, restored.NotRestored)
	token := testnode.Call(t, n.Client, wire.ActionCreateToken, wire.CreateToken{Name: "new", Role: "ana"})
	want.checkContent(n, token.Text)
}

// shards returns a disk for each shard of the stopped lake.
func (l *lake) shards(t *testing.T) map[string]*tiering.Disk {
	shards := map[string]*tiering.Disk{}
	for i := range disks {
		disk := testshard.Mount(t, l.path(fmt.Sprint("node/disk", i)))
		for _, name := range testshard.Names(t, disk) {
			shards[name] = disk
		}
	}
	return shards
}

func (want expectation) checkObjects(n *testnode.Node, notRestored []wire.NotRestored) {
	for _, difference := range lakediff.Compare(want.Objects, describe(n.Engine.Catalog.View()), notRestored) {
		n.T.Error(difference)
	}
}

func (want expectation) checkContent(n *testnode.Node, userToken string) {
	t := n.T
	ctx := metadata.AppendToOutgoingContext(t.Context(), transport.ArchivedHeader, wire.ArchivedRestore)
	user := testnode.Dial(t, n.Addr(), rpc.WithToken(userToken, kit.Must(n.Client.Authorities(ctx))))
	for _, a := range want.Answers {
		c := n.Client
		if a.IsForUser {
			c = user
		}
		if got, err := testnode.TrySQL(ctx, c, a.SQL); err != nil || abridged(got) != a.Rows {
			t.Errorf("%s = %.1000q, %v; want %q", a.SQL, got, err, a.Rows)
		}
	}
	for _, f := range want.Files {
		kit.WantEqual(t, f.Key, abridged(buckettest.Bucket{T: t, Client: n.Client}.Get(f.Key, f.Version)), f.Content)
	}
	for topic, log := range want.Topics {
		k := dialKafka(n, userToken)
		kit.Await(t, "a leader of "+topic, func() bool { return !strings.HasPrefix(k.Log(topic, 0), "error") })
		kit.WantEqual(t, topic, k.Log(topic, 0), log)
	}
}

func dialKafka(n *testnode.Node, token string) *kafkatest.Client {
	k := kafkatest.Dial(n.T, n)
	kit.WantEqual(n.T, "the Kafka login", k.Login(token), 0)
	return k
}

// TestGoldenHasEveryFeature fails when a release gets a feature without a golden lake that has it.
func TestGoldenHasEveryFeature(t *testing.T) {
	l := unpack(t, filepath.Join("testdata", newestRelease, "plain.tar.zst"))
	found := map[string]bool{
		"primary cluster":         true, // only a second site has one
		"table of kind temporary": true, // ends with its session
	}
	l.addFileFeatures(t, found)
	l.addSegmentFeatures(t, found)

	id := kit.Must(nodedir.LoadIdentity(l.path("node"), ""))
	view := kit.Must(offline.NewestCheckpoint(nil, l.path("node"), id))
	for o := range view.Objects() {
		found[o.Kind.Name] = true
	}
	for _, table := range view.Tables() {
		found["table of kind "+string(table.Traits().Kind)] = true
	}

	wanted := []string{
		"TARNCAT", "TARNINC", "TARNMAN", "TPAR", "TPK", "deletion file", "subcolumns", "several blocks",
		"index values", "index bloom", "index locate", "index tokens", "index vectors",
	}
	firstProtocols := map[string]protocols.Protocol{"former table": 2, "quota": 2, "shadow": 2} // kinds after rc.1
	for _, kind := range catalog.ObjectKinds() {
		if firstProtocols[kind.Name] <= view.Protocol() {
			wanted = append(wanted, kind.Name)
		}
	}
	for _, traits := range tablekind.All() {
		if firstProtocols[string(traits.Kind)] <= view.Protocol() {
			wanted = append(wanted, "table of kind "+string(traits.Kind))
		}
	}
	for _, e := range append(codec.Known.List(), codec.Framed) {
		wanted = append(wanted, "encoding "+e.String())
	}
	for _, feature := range wanted {
		if !found[feature] {
			t.Errorf("the golden lake of %s has no %s; see docs/internals/formats.md", newestRelease, feature)
		}
	}
}

func (l *lake) addFileFeatures(t *testing.T, found map[string]bool) {
	for _, content := range filesIn(t, l.path("node")) {
		for _, magic := range []string{"TARNCAT", "TARNINC", "TARNMAN", "TPK"} {
			found[magic] = found[magic] || strings.HasPrefix(content, magic)
		}
	}
}

func (l *lake) addSegmentFeatures(t *testing.T, found map[string]bool) {
	for name, disk := range l.shards(t) {
		content := testshard.Read(disk, name)
		if bytes.HasPrefix(content, []byte("TPAR")) {
			found["TPAR"] = true
			continue
		}
		r := kit.Must(format.Open(bytes.NewReader(content), int64(len(content))))
		found["deletion file"] = found["deletion file"] || r.Info().Properties[deletion.Property] != ""
		found["subcolumns"] = found["subcolumns"] || r.Subcolumns() > 0
		found["several blocks"] = found["several blocks"] || r.Blocks() > 1
		for _, column := range kit.Must(r.Stats()) {
			for e := range column.Encodings {
				found["encoding "+e.String()] = true
			}
			for _, index := range column.Indexes {
				found["index "+index.Name] = true
			}
		}
	}
}
