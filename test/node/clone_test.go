package node_test

import (
	"os"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestCloneTable clones a table, changes and merges both, and drops the first. Then it loses the catalog, and restores
// it from a checkpoint. Each table always has its own rows.
func TestCloneTable(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartMerging(t, 1, 16<<10)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		before := r.VersionOf("t")
		firstRow(r, "DELETE FROM t WHERE x % 10 = 9")
		info, err := r.Client.CloneTable(t.Context(), "t", "old", expr.At{Version: before})
		if err != nil || info.Rows != 100 {
			t.Fatalf("clone of version %d: %+v, %v; want 100 rows", before, info, err)
		}
		if info, err := r.Client.CloneTable(t.Context(), "t", "c", expr.At{}); err != nil || info.Rows != 90 {
			t.Fatalf("clone: %+v, %v; want 90 rows", info, err)
		}

		want := func(when string) {
			t.Helper()
			for table, rows := range map[string]string{"t": "[180 180 0]", "c": "[80 80 1]", "old": "[100 100 0]"} {
				if got := firstRow(r, "SELECT count(*), count(DISTINCT x), min(x) FROM "+table); got != rows {
					t.Errorf("%s: table %s has %s; want %s", when, table, got, rows)
				}
			}
		}
		firstRow(r, "DELETE FROM c WHERE x % 10 = 0")
		appendRows(r, 100, 200)
		firstRow(r, "DELETE FROM t WHERE x % 10 = 9")
		want("after changes")
		untilMerged(r, 1)
		want("after merges")

		r.Stop()
		if err := os.RemoveAll(nodedir.RaftDir(r.Config.Dir)); err != nil {
			t.Fatal(err)
		}
		_, err = offline.RecoverFromDisks(
			t.Context(), nil, r.Config.Dir, nil, func(s offline.RecoveryPlan) (string, error) { return s.Cluster, nil },
		)
		if err != nil {
			t.Fatal(err)
		}
		r.Start()
		want("after a recovery")

		if err := r.Client.DropTable(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		if got := firstRow(r, "SELECT count(*) FROM old"); got != "[100]" {
			t.Errorf("after the source was dropped, the clone has %s rows; want 100", got)
		}
	})
}
