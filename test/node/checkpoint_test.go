package node_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// TestRecoverFromCheckpoint deletes the catalog of a node and restores it from a
// checkpoint. Files of later commits are kept and reported.
func TestRecoverFromCheckpoint(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 1)
	if err := c.Nodes[0].Engine.Checkpoints.Save(); err != nil {
		t.Fatal(err)
	}
	dir := c.Dirs[0]
	file := filepath.Join(t.TempDir(), "lake.checkpoint")
	if _, err := offline.ExportCheckpoint(t.Context(), nil, dir, file); err != nil {
		t.Fatal(err)
	}
	if err := c.AppendNumbers(0, 100, 50); err != nil {
		t.Fatal(err)
	}
	if _, err := offline.ExportCheckpoint(t.Context(), nil, dir, file); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("over a file that is there: %v; want a refusal", err)
	}
	if _, err := offline.RecoverFromCheckpoint(t.Context(), nil, dir, file, yes); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("of a node that runs: %v; want a conflict", err)
	}
	c.Stop(0)
	if err := os.RemoveAll(nodedir.RaftDir(dir)); err != nil {
		t.Fatal(err)
	}
	_, err := offline.RecoverFromCheckpoint(t.Context(), nil, stoppedNode(t), file, yes)
	if !fault.IsCode(err, fault.Conflict) {
		t.Errorf("with the checkpoint of another cluster: %v; want a conflict", err)
	}
	_, err = offline.RecoverFromCheckpoint(
		t.Context(), nil, dir, file, func(offline.RecoveryPlan) (string, error) { return "x", nil },
	)
	if !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("with the wrong id: %v; want a refusal", err)
	}
	done, err := offline.RecoverFromCheckpoint(t.Context(), nil, dir, file, yes)
	if err != nil || done.Number != 1 || done.OldCatalog != "" || !done.LaterRows {
		t.Fatalf("%+v, %v", done, err)
	}
	found := fsck(t, dir)
	if len(found.Problems) != 1 || found.Disks[0].Unknown != 1 || found.Disks[0].Shards != 1+testnode.AgedRows {
		t.Errorf("after it: %+v; want the file of the second append unknown, and nothing else wrong", found)
	}
	c.Start(0)
	if rows, sum := sumsOn(c, 0); rows != 100 || sum != 99*100/2 {
		t.Errorf("%d rows of sum %d; want those of the checkpoint", rows, sum)
	}
	if err := c.AppendNumbers(0, 100, 50); err != nil {
		t.Fatal(err)
	}
	if rows, _ := sumsOn(c, 0); rows != 150 {
		t.Errorf("%d rows; want 150", rows)
	}
	if got := shardsIn(t, filepath.Join(dir, "disks", "0")) - testnode.AgedRows; got != 3 {
		t.Errorf("%d segment files; want 3: the one in doubt is kept", got)
	}
}

func TestDamagedCheckpointIsPassedOver(t *testing.T) {
	t.Parallel()
	dir := stoppedNode(t)
	id, err := nodedir.LoadIdentity(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	m, err := tiering.Mount(tiering.OSFS{}, filepath.Join(dir, "disks", "0"), id.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	all, err := m.Checkpoints()
	if err != nil || len(all) == 0 {
		t.Fatalf("%v, %v; want the checkpoint of the start", all, err)
	}
	whole, err := offline.NewestCheckpoint(nil, dir, id)
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(all[0])
	if err != nil {
		t.Fatal(err)
	}
	err = os.WriteFile(filepath.Join(filepath.Dir(all[0]), "ffffffffffffffff.ckpt"), b[:len(b)/2], 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := offline.NewestCheckpoint(nil, dir, id); err != nil || s.Index() != whole.Index() {
		t.Errorf("with a newer one that is cut off: %v; want the one before it", err)
	}
}

// TestCheckpointsHaveNoKeys reads a checkpoint as the finder of a lost disk would. The keys come back
// from the directory of the node, and a recovery without it needs a new authority.
func TestCheckpointsHaveNoKeys(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 1)
	if err := c.Nodes[0].Engine.Checkpoints.Save(); err != nil {
		t.Fatal(err)
	}
	before := c.Nodes[0].Engine.Catalog.View().Trust()
	c.Stop(0)

	disk := filepath.Join(c.Dirs[0], "disks", "0")
	id, err := nodedir.LoadIdentity(c.Dirs[0], "")
	if err != nil {
		t.Fatal(err)
	}
	m, err := tiering.Mount(tiering.OSFS{}, disk, id.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	found, err := recovery.NewestOf(nil, []*tiering.Disk{m})
	if err != nil {
		t.Fatal(err)
	}
	if got := found.Trust(); got.Cluster == "" || len(got.CAs[0].Key) > 0 || len(got.GossipKeys) > 0 {
		t.Errorf("the checkpoint on the disk has %d bytes of the authority's key and %d gossip keys; want none",
			len(got.CAs[0].Key), len(got.GossipKeys))
	}
	s, err := offline.NewestCheckpoint(nil, c.Dirs[0], id)
	if err != nil || !reflect.DeepEqual(s.Trust().CAs, before.CAs) {
		t.Errorf("with the node's directory: %v; want the authority as before", err)
	}

	for _, keys := range []bool{false, true} {
		dir := t.TempDir()
		if keys {
			b, err := os.ReadFile(filepath.Join(c.Dirs[0], nodedir.KnownPeersName))
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, nodedir.KnownPeersName), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		done, err := offline.RecoverFromDisks(t.Context(), nil, dir, []nodedir.DiskConfig{{Path: disk}}, yes)
		if err != nil || done.NoTrust == keys {
			t.Errorf("in a new directory, keys copied: %v: got %+v, %v", keys, done, err)
		}
		if _, err := offline.InitCluster(t.Context(), nil, dir, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		if same := reflect.DeepEqual(nodedir.KeysIn(nil, dir, id.Cluster).CAs, before.CAs); same != keys {
			t.Errorf("keys copied: %v: the authority is the same: %v", keys, same)
		}
	}
}

// TestCheckpointsAreOnAllDisks also checks that a checkpoint after a recovery is
// newer than one with a higher index from before it.
func TestCheckpointsAreOnAllDisks(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 4)
	view := r.Engine.Catalog.View()
	disks := r.Engine.Shards.LocalDisks
	r.Stop()
	recovered := catalog.NewState().Recovered("n", "x", view.Time(), 0)
	if recovered.Index() >= view.Index() {
		t.Fatalf("index %d; want one below %d", recovered.Index(), view.Index())
	}
	err := recovery.NewCheckpointer(recovery.CheckpointConfig{
		View:      func() *catalog.State { return recovered },
		Disks:     disks,
		Manifests: manifest.Offline(nil),
		Logger:    slog.Default(),
	}).Save()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range disks() {
		if s, err := recovery.NewestOf(nil, []*tiering.Disk{m}); s == nil || s.Lineage() != recovered.Lineage() {
			t.Errorf("the newest on %s is %v, %v; want that of the recovery", m.Dir(), s, err)
		}
	}
}

// TestRevocationIsCheckpointed expects the checkpoint to lack a revoked token as soon as the call returns.
func TestRevocationIsCheckpointed(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	saved := c.Nodes[0].Engine.Checkpoints.Newest
	_, err := rpc.Call(t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: "ann", Role: "reader"})
	if err != nil {
		t.Fatal(err)
	}
	created := len(saved().Trust().Tokens)
	if err := rpc.Do(t.Context(), admin, wire.ActionRevokeToken, wire.Revoke{Name: "ann"}); err != nil {
		t.Fatal(err)
	}
	if revoked := len(saved().Trust().Tokens); created != 1 || revoked != 0 {
		t.Errorf("the checkpoints have %d tokens, and %d after the revocation; want 1 and 0", created, revoked)
	}
}

// TestRevocationInSQLIsCheckpointed expects a checkpoint after a change of rights, alone and in a transaction.
func TestRevocationInSQLIsCheckpointed(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll("CREATE TABLE t (x INT); CREATE USER ana; GRANT SELECT ON t TO ana")
	wantCheckpoint := func(what string, change func()) {
		before := r.Engine.Catalog.View().Index()
		change()
		kit.WantEqual(t, "a checkpoint after "+what, r.Engine.Checkpoints.Newest().Index() > before, true)
	}

	wantCheckpoint("a statement", func() { r.RunAll("REVOKE SELECT ON t FROM ana") })

	tx, in := begin(t, r.Client)
	testnode.RunIn(in, t, r.Client, "ALTER USER ana NOLOGIN")
	wantCheckpoint("a transaction", func() { kit.NoError(t, tx.Commit(t.Context())) })
}

func TestObjectLockIsCheckpointed(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{Versioning: wire.VersioningEnabled})
	b.Put("a", "content")
	wantCheckpoint := func(what string, change func()) {
		before := r.Engine.Catalog.View().Index()
		change()
		saved := r.Engine.Checkpoints.Newest()
		kit.WantEqual(t, "a checkpoint after "+what, saved != nil && saved.Index() > before, true)
	}

	wantCheckpoint("enabling the lock", func() {
		kit.NoError(t, b.Alter(wire.BucketOptions{ObjectLock: &wire.DefaultRetention{}}))
	})

	hold := buckettest.Change(wire.SetLegalHold, "a")
	hold.Object.LegalHold = wire.HoldOn
	wantCheckpoint("a legal hold", func() { b.Want("", hold, "") })

	retain := buckettest.Change(wire.SetRetention, "a")
	retain.Object.Retention = wire.Retention{Mode: wire.Compliance, Until: time.Now().Add(24 * time.Hour)}
	wantCheckpoint("a retention", func() { b.Want("", retain, "") })
}

// TestNoCheckpointOnLeavingDisks checks that draining and removed disks keep no secrets
// of the cluster.
func TestNoCheckpointOnLeavingDisks(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t, Disks: 2}
	c.Form(1)
	n := c.Nodes[0]
	leaving := n.Engine.Shards.LocalDisks()[0]
	has := func() int {
		t.Helper()
		all, err := leaving.Checkpoints()
		if err != nil {
			t.Fatal(err)
		}
		return len(all)
	}
	set := func(state topology.DiskState) {
		t.Helper()
		_, err := n.Engine.Catalog.Change(t.Context(), catalog.Command{Change: &catalog.SetDiskState{
			Disk:  leaving.ID(),
			State: state,
		}})
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Engine.Checkpoints.Save(); err != nil {
			t.Fatal(err)
		}
	}
	set(topology.DiskUp)
	if has() == 0 {
		t.Fatal("the disk has no checkpoint to begin with")
	}
	set(topology.DiskDraining)
	if n := has(); n > 0 {
		t.Errorf("the disk that leaves has %d checkpoints", n)
	}
}

// TestCheckpointsWhileAllDisksDrain checks that garbage collection is still preceded by a checkpoint if no other disk
// can take it.
func TestCheckpointsWhileAllDisksDrain(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t, Disks: 1}
	c.Form(1)
	e := c.Nodes[0].Engine
	disk := e.Shards.LocalDisks()[0]
	err := e.Must(t.Context(), catalog.Command{Change: &catalog.SetDiskState{
		Disk:  disk.ID(),
		State: topology.DiskDraining,
	}})
	if err != nil {
		t.Fatal(err)
	}
	drained := recovery.CheckpointName(e.Catalog.View())
	if err := e.Checkpoints.Save(); err != nil {
		t.Fatal(err)
	}

	all, err := disk.Checkpoints()
	if err != nil || len(all) == 0 || filepath.Base(all[0]) < drained {
		t.Errorf("got checkpoints %v, %v; want %s or a newer checkpoint", all, err, drained)
	}
}
