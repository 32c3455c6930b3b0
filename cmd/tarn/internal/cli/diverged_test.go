package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestRecoveryOfADivergedCatalog loses the other voters after they have outvoted a node.
func TestRecoveryOfADivergedCatalog(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		cluster := testnode.NewCluster(t, 3)
		cluster.Nodes[0].RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (7)")
		kit.NoError(t, cluster.Nodes[2].Engine.Catalog.EraseBefore(0)) // takes a snapshot if there is none
		cfg := cluster.SameAddresses(2)
		cluster.Stop(2)
		time.Sleep(time.Second) // snapshots are named by their time
		testnode.Diverge(t, cfg.Dir, &catalog.CreateSchema{Name: "ghost"})
		diverged := testnode.New(t, cfg)
		kit.NoError(t, diverged.TryStart())
		_ = diverged.Wait() // package daemon tests why it stops
		cluster.Stop(0)
		cluster.Stop(1)

		c := atRest(t)
		checked := c.run("fsck", "--output", "table", "--dir", cfg.Dir)
		checked.fails(1, "1 problem")
		for _, want := range []string{"catalog: DIVERGED", "\ndiverged: ", "next: tarn recover --rejoin"} {
			if !strings.Contains(checked.out, want) {
				t.Errorf("fsck prints %s; want %q", checked.out, want)
			}
		}
		c.run("recover", "--yes", "--dir", cfg.Dir).fails(11, "has diverged", "--force")
		c.run("recover", "--yes", "--from-disks", "--dir", cfg.Dir).fails(11, "has diverged", "--force")

		c.run("recover", "--yes", "--force", "--dir", cfg.Dir).matches("recovery 1 is complete")
		cluster.StartWith(2, cfg)
		cluster.Nodes[2].Want("SELECT x FROM t", "7")
	})
}
