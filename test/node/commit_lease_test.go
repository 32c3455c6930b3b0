package node_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func hasCommitLease(r *testnode.Node) bool {
	return len(r.Engine.Catalog.View().CommitLeases(r.Table().ID)) > 0
}

// duringCommits calls interfere whenever a commit opens a file, which is after it has read the table version.
func duringCommits(r *testnode.Node, interfere func()) {
	g := r.Engine.Committer()
	open := g.Open
	g.Open = func(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
		interfere()
		return open(ctx, seg)
	}
}

// replaceValue1 replaces the rows of table t that have value 1 by a row with id 9.
func replaceValue1(r *testnode.Node, ctx context.Context) wire.Receipt {
	rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 9, "value": 1}]`), nil) }
	return kit.Must(r.Client.LoadChanges(ctx, "t", rpc.Changes{Mode: wire.ModeReplace, Where: "value = 1"}, rows))
}

// TestAppendsDoNotStarveReplace overtakes every attempt to commit that has no lease.
func TestAppendsDoNotStarveReplace(t *testing.T) {
	t.Parallel()
	for _, inTransaction := range []bool{false, true} {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll("CREATE TABLE t (id BIGINT, value BIGINT); INSERT INTO t VALUES (1, 1), (2, 1), (3, 3); " +
			"DELETE FROM t WHERE id = 1")
		var appended atomic.Int64
		var leased atomic.Bool
		duringCommits(r, func() {
			if hasCommitLease(r) {
				leased.Store(true)
			} else {
				r.Query(fmt.Sprintf("INSERT INTO t VALUES (%d, 2)", appended.Add(1)))
			}
		})

		if inTransaction {
			tx := kit.Must(r.Client.Begin(t.Context()))
			replaceValue1(r, tx.In(t.Context()))
			if err := tx.Commit(t.Context()); err != nil {
				t.Fatal(err)
			}
		} else {
			replaceValue1(r, t.Context())
		}
		r.Want("SELECT id FROM t WHERE value <> 2 ORDER BY id", "3 9")
		r.Want("SELECT count(*) FROM t WHERE value = 2", fmt.Sprint(appended.Load()))
		if !leased.Load() || hasCommitLease(r) {
			t.Errorf("in a transaction: %v; lease taken: %v; still held: %v",
				inTransaction, leased.Load(), hasCommitLease(r))
		}
	}
}

// TestUpsertsDoNotStarveRestarts changes the row of every attempt of a statement that has no lease. Under the lease
// that upsert waits, with the table's lock, and the statement must not queue behind it.
func TestUpsertsDoNotStarveRestarts(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT); INSERT INTO t VALUES (1, 1)")
	g := r.Engine.Ingester()
	var blocked sync.WaitGroup
	overtake := func() { upsert(t, r.Client, "t", sequenced(`[{"id": 1, "value": 2}]`)) }

	contender := conflict.NewContender(conflict.Commit, g.Leases, r.Table().ID) // its leases outlast a slow machine
	err := contender.Retry(auth.AsNode(t.Context()), func(ctx context.Context) error {
		load, _, err := g.NewStatement(ctx, "t", wire.Sent{}, access.Write)
		if err != nil {
			return err
		}
		defer load.Abort()
		ids, _, err := load.FindKeys(ctx, keys.AllOf(load.Table()), sequenced(`[{"id": 1, "value": 0}]`))
		if err != nil {
			return err
		}
		if err := load.Delete(ids); err != nil {
			return err
		}
		if conflict.HasLease(ctx) {
			blocked.Go(overtake)
		} else {
			overtake()
		}
		_, err = load.Commit()
		return err
	})
	blocked.Wait()
	if err != nil || hasCommitLease(r) {
		t.Errorf("%v; lease still held: %v", err, hasCommitLease(r))
	}
	r.Want("SELECT value FROM t", "2")
}

// TestWritersOutwaitAbandonedLease leaves a lease behind, as a crashed node would.
func TestWritersOutwaitAbandonedLease(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (id BIGINT)")
	abandon := func() {
		r.Commit(&catalog.TakeTableLease{
			Table:  r.Table().ID,
			ID:     "abandoned",
			Blocks: catalog.BlocksWriters,
			For:    time.Second,
		})
	}

	abandon()
	r.Query("INSERT INTO t VALUES (1)")
	if hasCommitLease(r) {
		t.Error("an INSERT has committed during a lease")
	}

	tx := kit.Must(r.Client.Begin(t.Context()))
	kit.Must(r.Client.SQL(tx.In(t.Context()), "INSERT INTO t VALUES (2)"))
	abandon()
	if err := tx.Commit(t.Context()); err != nil || hasCommitLease(r) {
		t.Errorf("a transaction has committed during a lease, or failed: %v", err)
	}
	r.Want("SELECT id FROM t ORDER BY id", "1 2")
}

// TestReplaceFollowsConcurrentChanges changes the table after the replace has scanned it.
func TestReplaceFollowsConcurrentChanges(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		change  string
		deleted int64
		ids     string
	}{
		{"INSERT INTO t VALUES (6, 2), (7, 1), (8, NULL)", 3, "4 5 6 8 9"},
		{"RESTORE TABLE t TO VERSION 1", 0, "9"},
		{"RESTORE TABLE t TO VERSION 2", 3, "4 9"},
		{"RESTORE TABLE t TO VERSION 4", 1, "4 9"},
		{"merge", 2, "4 5 9"},
	} {
		r := testnode.StartWithDisks(t, 1)
		r.Queries("CREATE TABLE t (id BIGINT, value BIGINT)", "INSERT INTO t VALUES (1, 1), (2, 1), (3, 1), (4, 2)",
			"DELETE FROM t WHERE id = 1", "DELETE FROM t WHERE id = 2", "RESTORE TABLE t TO VERSION 3",
			"INSERT INTO t VALUES (5, 2)")
		var changed atomic.Bool
		duringCommits(r, func() {
			switch {
			case changed.Swap(true):
			case test.change == "merge":
				mergeTraceably(r, r.Table())
			default:
				r.Query(test.change)
			}
		})

		if got := replaceValue1(r, t.Context()).Deleted; got != test.deleted || !changed.Load() {
			t.Errorf("%s: changed %v, deleted %d rows; want %d", test.change, changed.Load(), got, test.deleted)
		}
		r.Want("SELECT id FROM t ORDER BY id", test.ids)
	}
}

// TestCommitLeaseLastsOnlyItsTurn queues a statement behind a long lease that ends early. If the statement kept that
// time, the leases of a busy table would grow to a minute, for which a crashed holder would block all writers.
func TestCommitLeaseLastsOnlyItsTurn(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.Query("CREATE TABLE t (id BIGINT)")
		table := r.Table().ID
		ahead := &catalog.TakeTableLease{Table: table, ID: "ahead", Blocks: catalog.BlocksWriters, For: time.Minute / 2}
		var ending sync.WaitGroup
		defer ending.Wait()

		contender := conflict.NewContender(conflict.Statement, r.Engine.Ingester().Leases, table)
		kit.NoError(t, contender.Retry(t.Context(), func(ctx context.Context) error {
			if conflict.HasLease(ctx) {
				leases := r.Engine.Catalog.View().CommitLeases(table)
				if len(leases) != 1 || leases[0].Remaining != time.Second {
					t.Errorf("the leases are %v; want one, for a second", leases)
				}
				return nil
			}

			r.Query("INSERT INTO t VALUES (1)")
			r.Commit(ahead)
			ending.Go(func() {
				time.Sleep(5 * time.Second) // longer than the statement's turn
				r.Commit(&catalog.EndTableLease{Table: table, ID: ahead.ID})
			})
			return fault.Errorf(fault.Conflict, "another commit came first")
		}))
	})
}

// TestForwardOutwaitsCommitLease sends a statement to an owner that must wait for longer than a forward may take.
func TestForwardOutwaitsCommitLease(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 2)
		c.Nodes[0].RunAll("CREATE TABLE t (id BIGINT, value BIGINT); INSERT INTO t VALUES (1, 1)")
		table := c.Nodes[0].Table().ID
		sender := c.Nodes[0]
		if sender.Engine.Ingester().Forwarder().RemoteOwner(table) == "" {
			sender = c.Nodes[1]
		}

		sender.Commit(&catalog.TakeTableLease{
			Table:  table,
			ID:     "slow",
			Blocks: catalog.BlocksWriters,
			For:    8 * time.Second,
		})
		sender.Query("UPDATE t SET value = value + 1")
		sender.Want("SELECT value FROM t", "2")
		if sender.Engine.Ingester().Forwarder().RemoteOwner(table) == "" {
			t.Error("the owner was taken for dead")
		}
	})
}
