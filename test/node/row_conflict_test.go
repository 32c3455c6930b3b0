package node_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestNoLostUpdate increments own and common rows through three nodes, beside upserts and merges.
func TestNoLostUpdate(t *testing.T) {
	t.Parallel()
	cluster := newQuietCluster(t, 3)
	first := cluster.Dial(0)
	testnode.CreateAccounts(t, first, "t", 1000)
	rounds := kit.Size(3, 6)
	var wg sync.WaitGroup
	for i := range 9 {
		c := cluster.Dial(i % 3)
		wg.Go(func() {
			for round := range rounds {
				if got := testnode.Execute(t, c, "UPDATE t SET n = n + 1 WHERE id = %d", i); got != "1" {
					t.Errorf("%s rows were updated; want 1", got)
				}
				testnode.Execute(t, c, "UPDATE t SET n = n + 1 WHERE id = %d", 10+i%2)
				testnode.Execute(t, c, "DELETE FROM t WHERE id = %d", 100+10*i+round)
				testnode.Execute(t, c, "INSERT INTO t VALUES (%d, 1, 0) ON CONFLICT DO NOTHING", 1000+round)
				upsert(t, c, "t", testnode.Accounts(3, func(row int) int { return 500 + round + row }))
			}
		})
	}
	wg.Wait()

	for of, want := range map[string]int{
		"sum(n)":             2*9*rounds + rounds,
		"count(*)":           1000 - 9*rounds + rounds,
		"count(DISTINCT id)": 1000 - 9*rounds + rounds,
	} {
		if got := testnode.Execute(t, first, "SELECT %s FROM t", of); got != fmt.Sprint(want) {
			t.Errorf("%s is %s; want %d", of, got, want)
		}
	}
}

// TestConflictsAreByRow commits small and large statements after their segment has lost other rows, and after it was
// merged.
func TestConflictsAreByRow(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		for _, added := range []int{1, 20_000} {
			r := testnode.StartMerging(t, 1, 16<<20)
			testnode.CreateAccounts(t, r.Client, "t", 100)
			base := r.Table()
			var loads []*ingest.Load
			for row := range 4 {
				load, _, err := r.Engine.Ingester().NewStatement(
					auth.AsNode(t.Context()), "t", wire.Sent{}, access.Write,
				)
				if err == nil {
					rows := testnode.Accounts(added, func(i int) int { return 100 + row*added + i })
					err = errors.Join(
						load.Delete([]int64{deletion.RowID(0, uint32(row))}), load.Write(t.Context(), rows, 0),
					)
				}
				if err != nil {
					t.Fatal(err)
				}
				loads = append(loads, load)
			}
			commit := func(row int, conflicts bool) {
				_, err := loads[row].Commit()
				if (err != nil || conflicts) && (!conflicts || !fault.IsCode(err, fault.Conflict)) {
					t.Errorf("%d rows replace row %d: %v; want a conflict: %v", added, row, err, conflicts)
				}
			}

			firstRow(r, "UPDATE t SET n = 1 WHERE id IN (0, 2)")
			commit(0, true)
			commit(1, false)
			firstRow(r, "DELETE FROM t WHERE id BETWEEN 5 AND 99")
			r.Until("a merge", func(view *catalog.State) bool {
				_, moved := view.TableStore.Current(base.ID, base.SegmentAt(0).ID)
				return moved
			})
			commit(2, true)
			commit(3, false)
			got := firstRow(r, "SELECT count(*), sum(CASE WHEN id < 100 THEN id END) FROM t")
			if got != fmt.Sprintf("[%d 6]", 3+2*added) {
				t.Errorf("got %s; want the ids 0, 2 and 4, and %d new rows", got, 2*added)
			}
		}
	})
}

// TestSequencedTransactions: a transaction conflicts with a concurrent tombstone only if that has one of its keys.
func TestSequencedTransactions(t *testing.T) {
	t.Parallel()
	c := testnode.StartWithDisks(t, 1).Client
	testnode.Execute(t, c, "CREATE TABLE t %s WITH (sequence_by = 'n')", testnode.AccountColumns)
	for own, other := range map[int]int{1: 2, 3: 3} {
		tx, err := c.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, upserted := c.Upsert(tx.In(t.Context()), "t", testnode.Accounts(1, func(int) int { return own }))
		_, deleted := c.Delete(t.Context(), "t", testnode.Accounts(1, func(int) int { return other }))
		err = cmp.Or(upserted, deleted, tx.Commit(t.Context()))
		if (own != other && err != nil) || (own == other && !fault.IsCode(err, fault.Conflict)) {
			t.Errorf("keys %d and %d: %v", own, other, err)
		}
	}
}

// TestOwnerCommitsChanges: one node writes the changes that arrive at any node, with all their values, until it stops.
func TestOwnerCommitsChanges(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		cluster := newQuietCluster(t, 3)
		testnode.Execute(t, cluster.Dial(0),
			"CREATE TABLE t (id BIGINT PRIMARY KEY, n BIGINT, u UUID, s VARCHAR, l BIGINT[])")
		const uuid = "01890a5d-ac96-774b-bcce-b302099a8057"
		testnode.Execute(t, cluster.Dial(0),
			"INSERT INTO t (id, n, u, s) VALUES (0, 0, NULL, 'a'), (1, 0, '%s', 'bc'), (2, 0, NULL, NULL)", uuid)
		writers := map[catalog.Epoch]bool{}
		updates := 1 // the update after the owner has stopped
		// a node commits a change itself if the owner lags or is slow
		cluster.Until("a round of updates with one writer", func() bool {
			clear(writers)
			for i, n := range cluster.Nodes {
				testnode.Execute(t, cluster.Dial(i), "UPDATE t SET n = n + 1 WHERE id = 1")
				updates++
				view, err := n.Engine.Catalog.Read(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				table, _ := view.Table("t")
				writers[table.SegmentAt(table.SegmentCount()-1).ID.Epoch()] = true
			}
			return len(writers) == 1
		})

		owner := slices.IndexFunc(cluster.Nodes, func(n *testnode.Node) bool { return writers[n.Engine.Epoch()] })
		cluster.Stop(owner)
		c := cluster.Dial((owner + 1) % 3)
		testnode.Execute(t, c, "UPDATE t SET n = n + 1 WHERE id = 1")
		got := testnode.Execute(t, c, "SELECT sum(n) FROM t WHERE u = '%s' AND s = 'bc'", uuid)
		if got != fmt.Sprint(updates) {
			t.Errorf("the row was updated %s times; want %d", got, updates)
		}
	})
}
