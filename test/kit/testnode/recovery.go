package testnode

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// AddVault adds a durable vault in a new directory, and returns that.
func (n *Node) AddVault(name string) (place string) {
	n.T.Helper()
	place = n.T.TempDir()
	vault := wire.AddVault{Name: name, Place: place, Durable: true}
	if _, err := rpc.Call(n.T.Context(), n.Client, wire.ActionAddVault, vault); err != nil {
		n.T.Fatal(err)
	}
	return place
}

// BackUpTo creates a backup in a vault.
func (n *Node) BackUpTo(place string) wire.CreatedBackup {
	n.T.Helper()
	b, err := rpc.Call(n.T.Context(), n.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: place, New: true})
	if err != nil {
		n.T.Fatal(err)
	}
	return b
}

// Follow applies the newest backup, and confirms its settings.
func (n *Node) Follow(place string) (wire.Followed, error) {
	request := wire.ReviewBackup{RestoreBackup: wire.RestoreBackup{Vault: place}, Follow: true}
	review, _ := rpc.Call(n.T.Context(), n.Client, wire.ActionReviewBackup, request)
	follow := wire.FollowBackups{Vault: place, Confirm: review.Digest}
	return rpc.Call(n.T.Context(), n.Client, wire.ActionFollow, follow)
}

// Restore restores a backup, and confirms its settings.
func (n *Node) Restore(req wire.RestoreBackup) (wire.RestoredBackup, error) {
	review, _ := rpc.Call(n.T.Context(), n.Client, wire.ActionReviewBackup, wire.ReviewBackup{RestoreBackup: req})
	req.Confirm = review.Digest
	return rpc.Call(n.T.Context(), n.Client, wire.ActionRestoreBackup, req)
}

// Checkpoint saves the catalog on the data disks.
func (n *Node) Checkpoint() {
	n.T.Helper()
	if err := n.Engine.Checkpoints.Save(); err != nil {
		n.T.Fatal(err)
	}
}

// Crash replaces the node's disks by copies from while it ran, and its directory by an empty one.
func (n *Node) Crash() {
	n.T.Helper()
	for i, d := range n.Config.Disks {
		err := fs.ErrNotExist
		for try := 0; try < 5 && errors.Is(err, fs.ErrNotExist); try++ { // a file may be renamed meanwhile
			n.Config.Disks[i].Path = filepath.Join(n.T.TempDir(), "disk")
			err = os.CopyFS(n.Config.Disks[i].Path, os.DirFS(d.Path))
		}
		kit.NoError(n.T, err)
	}
	n.Stop()
	n.Config.Dir = n.T.TempDir()
}

// RecoverFromDisks recovers the stopped node, starts it, and returns the plan that was confirmed.
func (n *Node) RecoverFromDisks() (plan offline.RecoveryPlan) {
	n.T.Helper()
	confirm := func(p offline.RecoveryPlan) (string, error) {
		plan = p
		return p.Cluster, nil
	}
	_, err := offline.RecoverFromDisks(n.T.Context(), nil, n.Config.Dir, n.Config.Disks, confirm)
	if err != nil {
		n.T.Fatal(err)
	}
	n.Start()
	return plan
}

// LoadLaterRows recovers all missing tables and objects.
func LoadLaterRows(t *testing.T, c *rpc.Client) {
	t.Helper()
	list, err := rpc.Call(t.Context(), c, wire.ActionLaterRows, wire.None{})
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range list.Tables {
		load := wire.LoadLaterRows{ID: table.ID}
		if _, err := rpc.Call(t.Context(), c, wire.ActionLoadLaterRows, load); err != nil {
			t.Fatalf("table %s: %v", table.Table, err)
		}
	}
}

// InsertLaterRows copies the later rows of an existing table to the new table NAME_later, and inserts them from there.
func InsertLaterRows(t *testing.T, c *rpc.Client, table string) {
	t.Helper()
	copied := table + "_later"
	for _, later := range Call(t, c, wire.ActionLaterRows, wire.None{}).Tables {
		if later.Table == table {
			Call(t, c, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: later.ID, As: copied})
		}
	}
	RunScript(t, c, "INSERT INTO "+table+" SELECT * FROM "+copied)
}
