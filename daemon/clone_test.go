package daemon

import (
	"os"
	"testing"

	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/expr"
)

// TestCloneTable clones a table, changes and merges both, and drops the first. Then it loses the catalog, and restores it
// from a checkpoint. Each table always has its own rows.
func TestCloneTable(t *testing.T) {
	t.Parallel()
	r := newMergingNode(t, 1, 16<<10)
	makeTable(t, r.c)
	r.append(0, 100)
	before := r.versionOf("t")
	r.count("DELETE FROM t WHERE x % 10 = 9")
	if info, err := r.c.CloneTable(t.Context(), "t", "old", expr.At{Version: before}); err != nil || info.Rows != 100 {
		t.Fatalf("clone of version %d: %+v, %v; want 100 rows", before, info, err)
	}
	if info, err := r.c.CloneTable(t.Context(), "t", "c", expr.At{}); err != nil || info.Rows != 90 {
		t.Fatalf("clone: %+v, %v; want 90 rows", info, err)
	}

	want := func(when string) {
		t.Helper()
		for table, rows := range map[string]string{"t": "[180 180 0]", "c": "[80 80 1]", "old": "[100 100 0]"} {
			if got := r.count("SELECT count(*), count(DISTINCT x), min(x) FROM " + table); got != rows {
				t.Errorf("%s: table %s has %s; want %s", when, table, got, rows)
			}
		}
	}
	r.count("DELETE FROM c WHERE x % 10 = 0")
	r.append(100, 200)
	r.count("DELETE FROM t WHERE x % 10 = 9")
	want("after changes")
	r.untilMerged(1)
	want("after merges")

	r.stop()
	if err := os.RemoveAll(nodedir.RaftDir(r.dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := offline.RecoverFromDisks(t.Context(), nil, r.dir, nil, func(s offline.RecoveryPlan) (string, error) { return s.Cluster, nil }); err != nil {
		t.Fatal(err)
	}
	r.start()
	want("after a recovery")

	if err := r.c.DropTable(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	if got := r.count("SELECT count(*) FROM old"); got != "[100]" {
		t.Errorf("after the source was dropped, the clone has %s rows; want 100", got)
	}
}
