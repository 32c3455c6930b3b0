package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func yes(s offline.RecoveryPlan) (string, error) { return s.Cluster, nil }

// TestRecoverLostMajority recovers the last of three voters, with all rows. A node with
// the old catalog is rejected with a hint, and can rejoin with its data.
func TestRecoverLostMajority(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		c.Until("all replicas", func() bool {
			for _, n := range c.Nodes {
				if n.Engine.Catalog.View().Index() < c.Nodes[0].Engine.Catalog.View().Index() {
					return false
				}
			}
			return true
		})
		old := make([]daemon.Config, 3)
		for i := range old {
			old[i] = c.SameAddresses(i)
		}
		if _, err := offline.Recover(t.Context(), nil, c.Dirs[0], yes); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("of a node that runs: %v; want a conflict", err)
		}
		for i := range c.Nodes {
			c.Stop(i)
		}
		wrong := func(offline.RecoveryPlan) (string, error) { return "yes", nil }
		if _, err := offline.Recover(t.Context(), nil, c.Dirs[0], wrong); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("with the wrong id: %v; want a refusal", err)
		}
		var seen offline.RecoveryPlan
		done, err := offline.Recover(t.Context(), nil, c.Dirs[0], func(s offline.RecoveryPlan) (string, error) {
			seen = s
			return s.Cluster, nil
		})
		if err != nil || done.Number != 1 || done.OldCatalog == "" {
			t.Fatalf("recovery: %+v, %v", done, err)
		}
		if len(seen.Others) != 2 || seen.Catalog.Rows != 100+testnode.AgedRows || seen.Catalog.LastTerm == 0 ||
			len(seen.Catalog.Voters) != 3 {
			t.Errorf("shown was %+v; want 100 rows, 2 others, 3 voters", seen)
		}
		if problems := fsck(t, c.Dirs[0]).Problems; len(problems) > 0 {
			t.Errorf("after the recovery: %+v", problems)
		}

		c.StartWith(0, old[0])
		if rows, sum := sumsOn(c, 0); rows != 100 || sum != 99*100/2 {
			t.Errorf("%d rows of sum %d; want 100 of %d", rows, sum, 99*100/2)
		}
		if got := c.Voters(); got != 1 {
			t.Errorf("%d voters; want 1", got)
		}

		if err := testnode.New(t, old[1]).TryStart(); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("the node that was left behind starts: %v; want that the cluster was recovered without it", err)
		}
		if _, err := offline.Rejoin(t.Context(), nil, c.Dirs[0], false, yes); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("the survivor rejoins: %v; want a refusal", err)
		}
		_, err = offline.Rejoin(t.Context(), nil, c.Dirs[1], false, wrong)
		if !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("with the wrong id: %v; want a refusal", err)
		}
		if _, err := offline.Rejoin(t.Context(), nil, c.Dirs[1], false, yes); err != nil {
			t.Fatal(err)
		}
		c.StartWith(1, old[1])
		if rows, sum := sumsOn(c, 1); rows != 100 || sum != 99*100/2 {
			t.Errorf("the node that is back sees %d rows of sum %d; want 100 of %d", rows, sum, 99*100/2)
		}
		if err := c.AppendNumbers(1, 100, 100); err != nil {
			t.Fatal(err)
		}
		if rows, _ := sumsOn(c, 0); rows != 200 {
			t.Errorf("%d rows; want 200", rows)
		}
	})
}

// TestRecoveredNodeLeavesOldCluster recovers a node that was only separated from a
// healthy majority. The others never accept it, until it drops its recovery and rejoins.
func TestRecoveredNodeLeavesOldCluster(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		all := make([]daemon.Config, 3)
		for i := range all {
			all[i] = c.SameAddresses(i)
		}
		cfg := all[0]
		c.Stop(0)
		c.Leader() // of the other two
		createdElsewhere(c)
		if _, err := offline.Recover(t.Context(), nil, c.Dirs[0], yes); err != nil {
			t.Fatal(err)
		}
		c.StartWith(0, cfg)
		if _, err := c.Nodes[0].Engine.Catalog.View().Table("elsewhere"); !fault.IsCode(err, fault.TableNotFound) {
			t.Errorf("a table of the other line: %v; want that it is not there", err)
		}
		if c.Nodes[0].Engine.Catalog.Leader() != c.Nodes[0].ID.Node {
			t.Errorf("the recovered node follows %q; want itself", c.Nodes[0].Engine.Catalog.Leader())
		}
		for i := 1; i < 3; i++ { // they meet a later recovery, and stop
			n := c.Nodes[i]
			c.Nodes[i] = nil
			if err := n.Wait(); !fault.IsCode(err, fault.Conflict) {
				t.Errorf("node %d ended with %v; want that it was left behind", i, err)
			}
		}

		c.Stop(0)
		if _, err := offline.Rejoin(t.Context(), nil, c.Dirs[0], false, yes); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("the only voter that it knows of rejoins: %v; want a refusal", err)
		}
		if _, err := offline.Rejoin(t.Context(), nil, c.Dirs[0], true, yes); err != nil {
			t.Fatal(err)
		}
		var starts sync.WaitGroup
		for i := range all {
			starts.Go(func() { c.StartWith(i, all[i]) })
		}
		starts.Wait()
		if _, err := c.Nodes[0].Engine.Catalog.View().Table("elsewhere"); err != nil {
			t.Errorf("the node that has given its recovery up: %v", err)
		}
	})
}

// createdElsewhere creates a table through node 1.
func createdElsewhere(c *testnode.Cluster) {
	c.T.Helper()
	_, err := c.Nodes[1].Engine.Catalog.Change(auth.AsNode(c.T.Context()), catalog.Command{Change: &catalog.CreateTable{
		CreateTable: wire.CreateTable{Name: "elsewhere", Fields: c.View(1).Tables()[0].Schema.Fields},
	}})
	if err != nil {
		c.T.Fatal(err)
	}
}

func TestRecoverRefuses(t *testing.T) {
	t.Parallel()
	if _, err := offline.Recover(t.Context(), nil, t.TempDir(), yes); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("an empty directory: %v; want a refusal", err)
	}
	dir := stoppedNode(t)
	stop := errors.New("no")
	_, err := offline.Recover(t.Context(), nil, dir, func(offline.RecoveryPlan) (string, error) { return "", stop })
	if !errors.Is(err, stop) {
		t.Errorf("not confirmed: %v; want %v", err, stop)
	}
}

// TestOldCatalogIsRejected restores the catalog of the only voter from an old copy. Rows
// that were acknowledged later are not garbage, and are found on the disks.
func TestOldCatalogIsRejected(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t, Disks: 1}
	c.Form(1)
	c.CreateNumbers(0)
	add := func(from int64) {
		t.Helper()
		if err := c.AppendNumbers(0, from, 100); err != nil {
			t.Fatal(err)
		}
	}
	add(0)
	c.Stop(0)
	log := nodedir.RaftDir(c.Dirs[0])
	backup := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(backup, os.DirFS(log)); err != nil {
		t.Fatal(err)
	}
	c.Start(0)
	add(100)
	if err := c.Nodes[0].Engine.Checkpoints.Save(); err != nil {
		t.Fatal(err)
	}
	add(200)
	c.Stop(0)
	if err := errors.Join(os.RemoveAll(log), os.CopyFS(log, os.DirFS(backup))); err != nil {
		t.Fatal(err)
	}
	if err := testnode.New(t, c.ConfigOf(0)).TryStart(); !fault.IsCode(err, fault.Conflict) {
		t.Fatalf("with the older catalog: %v; want a refusal", err)
	}
	done, err := offline.RecoverFromDisks(t.Context(), nil, c.Dirs[0], nil, yes)
	if err != nil || done.Number != 1 {
		t.Fatalf("%+v, %v; want recovery 1", done, err)
	}
	c.Start(0)
	if rows, sum := sumsOn(c, 0); rows != 300 || sum != 299*300/2 {
		t.Errorf("%d rows of sum %d; want 300 of %d", rows, sum, 299*300/2)
	}
}
