package cluster

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/lakediff"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestAgedDrill loses all nodes, and restores the lake on equal disks, with two kills and 1 GiB for each node.
func TestAgedDrill(t *testing.T) { runProcedure(t, agedSize(t), restoreCluster) }

// TestAgedJoinAndReplacement adds a node, and then replaces one that has failed.
func TestAgedJoinAndReplacement(t *testing.T) { runProcedure(t, agedSize(t), joinAndReplaceNode) }

func restoreCluster(w *portWorkload) {
	w.sh(`tarn backup create shelf`)
	w.awaitService()
	w.pause() // the last backup has all acknowledged writes, so the clients' histories can continue after the restore
	w.sh(`tarn backup create shelf`)
	before := w.describe()
	for _, n := range w.Nodes {
		destroy(n)
	}

	site := startLake(w.t, w.lake.Empty(), w.size)
	kit.NoError(w.t, os.WriteFile(site.path("shelf.key"), []byte(w.lake.VaultKey), 0o600))
	site.sh(`tarn vault create shelf "$1" --key-file shelf.key`, w.lake.VaultDir(agedlake.BackupVault))
	began := time.Now()
	restored := site.restoreWithKills()
	w.t.Logf("the restore took %v, and lists %+v", time.Since(began), restored.NotRestored)
	site.checkMemory(site.Nodes...)
	for _, difference := range lakediff.Compare(before, site.describe(), restored.NotRestored) {
		w.t.Error(difference)
	}
	for _, o := range restored.NotRestored {
		if !o.IsSuspended && !slices.Contains([]string{"token", "certificate", "dropped table"}, o.Kind) {
			w.t.Errorf("the restore has lost %+v", o)
		}
	}

	w.moveTo(site)
	w.resume()
	w.sh(`prints cleanup tarn backup resume --dry-run
		tarn backup resume
		returns 1999-01-01 'SELECT * FROM archived' --archived=restore`)
}

// describe returns the present objects of the lake. A node writes a checkpoint when it stops.
func (a *agedCluster) describe() lakediff.Lake {
	n := a.Nodes[0]
	n.Query("SELECT count(*) FROM ledger") // waits until the node has all commits
	n.Stop()
	defer n.Start()
	return lakediff.Describe(a.lake.Catalog(0))
}

func (a *agedCluster) checkMemory(nodes ...*testproc.Node) {
	for _, n := range nodes {
		a.t.Logf("%s has used up to %.0f MiB", n.Name, n.PeakMiB())
		if n.PeakBytes() > 1<<30 {
			a.t.Errorf("%s has exceeded its memory limit", n.Name)
		}
	}
}

// restoreWithKills kills the node that runs the restore, repeats the command on another node, and kills a third.
func (a *agedCluster) restoreWithKills() wire.RestoredBackup {
	a.t.Helper()
	observer := a.Nodes[4].Dial()
	request := wire.RestoreBackup{Vault: agedlake.BackupVault}
	review := testnode.Call(a.t, observer, wire.ActionReviewBackup, wire.ReviewBackup{RestoreBackup: request})
	request.Confirm = review.Digest

	var restored wire.RestoredBackup
	ended := make(chan error, 1)
	restoreAt := func(node *rpc.Client) {
		var err error
		restored, err = rpc.Call(a.t.Context(), node, wire.ActionRestoreBackup, request)
		ended <- err
	}

	go restoreAt(a.Nodes[1].Dial())
	copied := a.awaitThirds(observer, 1, 0, ended)
	a.checkMemory(a.Nodes[1])
	a.Nodes[1].Restart()
	if err := <-ended; err == nil {
		a.t.Fatal("the restore has ended before the first kill")
	}
	a.sh(`prints shelf tarn backup progress
		returns 0 "SELECT count(*) FROM system.objects WHERE kind = 'table'"`)

	go restoreAt(a.Nodes[2].Dial())
	a.awaitThirds(observer, 2, copied, ended)
	a.checkMemory(a.Nodes[3])
	a.Nodes[3].Restart()
	kit.NoError(a.t, <-ended)
	return restored
}

// awaitThirds waits until a restore has copied some thirds of its bytes, and returns the copied bytes, which must never
// fall. The small lake may be copied in one step, so there it only waits until the restore has begun.
func (a *agedCluster) awaitThirds(observer *rpc.Client, thirds, copied int64, ended chan error) int64 {
	a.t.Helper()
	if a.size == agedlake.Small {
		thirds = 0
	}
	kit.Until(a.t, func() error {
		if len(ended) > 0 {
			a.t.Fatalf("the restore has ended before its kill, with the error %v", <-ended)
		}
		list, err := rpc.Call(a.t.Context(), observer, wire.ActionRestores, wire.None{})
		if err != nil {
			return err
		}
		for _, progress := range list.Restores {
			if progress.CopiedBytes < copied {
				a.t.Errorf("the restore has gone back from %d to %d bytes", copied, progress.CopiedBytes)
			}
			copied = progress.CopiedBytes
			if 3*copied >= thirds*progress.Bytes {
				return nil
			}
		}
		return errors.New("the restore has not got far enough")
	})
	return copied
}

func joinAndReplaceNode(w *portWorkload) {
	began := time.Now()
	joined := w.Add()
	w.t.Logf("the new node was ready after %v", time.Since(began))
	w.awaitHealth(func(h wire.Health) bool {
		return h.Level == "ok" && w.diskAt(joined, w.lake.Disk(agedlake.Nodes, "hot")).Slots > 0
	})
	w.t.Logf("it had its share after %v", time.Since(began))

	began = time.Now()
	failed := w.leader()
	destroy(failed)
	w.awaitService()
	w.sh(`tarn node replace "$1" "$2"
		eventually tarn node remove "$1"`, failed.Name, w.Add().Name)
	w.t.Logf("the replacement took %v", time.Since(began))
	w.checkMemory(w.Running()...)
}
