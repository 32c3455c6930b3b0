package node_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestStatementsThatReadTheirTableRestart numbers rows by the highest number so far, through three nodes.
func TestStatementsThatReadTheirTableRestart(t *testing.T) {
	t.Parallel()
	cluster := newQuietCluster(t, 3)
	first := cluster.Dial(0)
	testnode.RunIn(t.Context(), t, first, "CREATE TABLE t (n BIGINT)", "INSERT INTO t VALUES (0)")
	rounds := kit.Size(2, 10)
	var wg sync.WaitGroup
	for i := range 6 {
		c := cluster.Dial(i % 3)
		wg.Go(func() {
			for range rounds {
				testnode.Execute(t, c, "INSERT INTO t SELECT max(n) + 1 FROM t")
			}
		})
	}
	wg.Wait()
	kit.WantEqual(t, "the highest number", testnode.Execute(t, first, "SELECT max(n) FROM t"), fmt.Sprint(6*rounds))
}

// TestSmallUpdatesHaveNoWriteSkew lets two updates move rows into each other's condition. They often share a group
// commit, and in either order all rows end up equal.
func TestSmallUpdatesHaveNoWriteSkew(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.Execute(t, c, "CREATE TABLE t (round BIGINT, color BIGINT)")
	for round := range kit.Size(10, 100) {
		testnode.Execute(t, c, "INSERT INTO t VALUES (%d, 0), (%[1]d, 1)", round)
		var wg sync.WaitGroup
		for color := range 2 {
			wg.Go(func() {
				testnode.Execute(t, c, "UPDATE t SET color = %d WHERE round = %d AND color = %d", 1-color, round, color)
			})
		}
		wg.Wait()
		colors := testnode.Execute(t, c, "SELECT count(DISTINCT color) FROM t WHERE round = %d", round)
		kit.WantEqual(t, "the number of colors", colors, "1")
	}
}

// TestBackfillsCommitSideBySide reloads each day in its own transaction, beside appends to all of them.
func TestBackfillsCommitSideBySide(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	testnode.RunIn(t.Context(), t, c, "CREATE TABLE t (day BIGINT, n BIGINT)", "INSERT INTO t VALUES (0, 0), (1, 0)")
	var backfills []*rpc.Transaction
	for day := range 8 {
		tx, in := begin(t, c)
		testnode.Execute(t, c, "INSERT INTO t VALUES (%d, 100)", day)
		testnode.RunIn(in, t, c, fmt.Sprint("DELETE FROM t WHERE day = ", day))
		testnode.RunIn(in, t, c, fmt.Sprintf("INSERT INTO t VALUES (%d, 1)", day))
		backfills = append(backfills, tx)
	}
	for _, tx := range backfills {
		kit.NoError(t, tx.Commit(t.Context()))
	}
	kit.WantEqual(t, "the sum", testnode.Execute(t, c, "SELECT sum(n) FROM t"), "808")
}

// TestMergesInvalidateNoRead merges the rows that a serializable transaction has read with later ones, and lets the
// versions in between expire.
func TestMergesInvalidateNoRead(t *testing.T) {
	t.Parallel()
	for _, day := range []int{1, 2} {
		r := testnode.StartWithDisks(t, 1)
		r.Queries("CREATE TABLE t (day BIGINT) WITH (retain_versions = 1, retain_for = '1ms')",
			"CREATE TABLE totals (n BIGINT)", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (1)")
		read := r.Table()
		tx := kit.Must(r.Client.BeginAt(t.Context(), rpc.Serializable, false))
		testnode.RunIn(tx.In(t.Context()), t, r.Client, "INSERT INTO totals SELECT count(*) FROM t WHERE day = 1")

		r.Query(fmt.Sprintf("INSERT INTO t VALUES (%d)", day))
		mergeTraceably(r, r.Table())
		r.Until("the expiry of the append", func(*catalog.State) bool {
			r.Commit(&catalog.ExpireVersions{InUse: []catalog.TableVersion{{Table: read.ID, Version: read.Version}}})
			return len(kit.Must(r.Engine.Catalog.View().History("t"))) == 2
		})

		err := tx.Commit(t.Context())
		if day == 1 {
			r.WantCode(err, fault.Conflict)
		} else {
			kit.NoError(t, err)
		}
	}
}
