package daemon

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
)

func (r *testNode) hasCommitLease() bool {
	return len(r.node.engine.Catalog.View().CommitLeases(r.table().ID)) > 0
}

// duringCommits calls interfere whenever a commit opens a file, which is after it has read the table version.
func (r *testNode) duringCommits(interfere func()) {
	g := r.node.engine.Ingester()
	open := g.Open
	g.Open = func(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
		interfere()
		return open(ctx, seg)
	}
}

// replaceValue1 replaces the rows of table t that have value 1 by a row with id 9.
func (r *testNode) replaceValue1(ctx context.Context) wire.Receipt {
	rows := func(yield func(arrow.RecordBatch, error) bool) { yield(sequenced(`[{"id": 9, "value": 1}]`), nil) }
	return orPanic(r.c.LoadChanges(ctx, "t", client.Changes{Mode: wire.ModeReplace, Where: "value = 1"}, rows))
}

// TestAppendsDoNotStarveReplace overtakes every attempt to commit that has no lease.
func TestAppendsDoNotStarveReplace(t *testing.T) {
	t.Parallel()
	for _, inTransaction := range []bool{false, true} {
		r := newTestNode(t, 1)
		r.runAll("CREATE TABLE t (id BIGINT, value BIGINT); INSERT INTO t VALUES (1, 1), (2, 1), (3, 3); DELETE FROM t WHERE id = 1")
		var appended atomic.Int64
		var leased atomic.Bool
		r.duringCommits(func() {
			if r.hasCommitLease() {
				leased.Store(true)
			} else {
				r.query(fmt.Sprintf("INSERT INTO t VALUES (%d, 2)", appended.Add(1)))
			}
		})

		if inTransaction {
			tx := orPanic(r.c.Begin(t.Context()))
			r.replaceValue1(tx.In(t.Context()))
			if err := tx.Commit(t.Context()); err != nil {
				t.Fatal(err)
			}
		} else {
			r.replaceValue1(t.Context())
		}
		r.want("SELECT id FROM t WHERE value <> 2 ORDER BY id", "3 9")
		r.want("SELECT count(*) FROM t WHERE value = 2", fmt.Sprint(appended.Load()))
		if !leased.Load() || r.hasCommitLease() {
			t.Errorf("in a transaction: %v; lease taken: %v; still held: %v", inTransaction, leased.Load(), r.hasCommitLease())
		}
	}
}

// TestWritersOutwaitAbandonedLease leaves a lease behind, as a crashed node would.
func TestWritersOutwaitAbandonedLease(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.query("CREATE TABLE t (id BIGINT)")
	abandon := func() {
		r.must(&catalog.HoldSegments{Table: r.table().ID, ID: "abandoned", For: time.Second, IsCommitLease: true})
	}

	abandon()
	r.query("INSERT INTO t VALUES (1)")
	if r.hasCommitLease() {
		t.Error("an INSERT has committed during a lease")
	}

	tx := orPanic(r.c.Begin(t.Context()))
	orPanic(r.c.SQL(tx.In(t.Context()), "INSERT INTO t VALUES (2)"))
	abandon()
	if err := tx.Commit(t.Context()); err != nil || r.hasCommitLease() {
		t.Errorf("a transaction has committed during a lease, or failed: %v", err)
	}
	r.want("SELECT id FROM t ORDER BY id", "1 2")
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
		r := newTestNode(t, 1)
		r.queries("CREATE TABLE t (id BIGINT, value BIGINT)", "INSERT INTO t VALUES (1, 1), (2, 1), (3, 1), (4, 2)",
			"DELETE FROM t WHERE id = 1", "DELETE FROM t WHERE id = 2", "RESTORE TABLE t TO VERSION 3", "INSERT INTO t VALUES (5, 2)")
		var changed atomic.Bool
		r.duringCommits(func() {
			switch {
			case changed.Swap(true):
			case test.change == "merge":
				r.mergeTraceably(r.table())
			default:
				r.query(test.change)
			}
		})

		if got := r.replaceValue1(t.Context()).Deleted; got != test.deleted || !changed.Load() {
			t.Errorf("%s: changed %v, deleted %d rows; want %d", test.change, changed.Load(), got, test.deleted)
		}
		r.want("SELECT id FROM t ORDER BY id", test.ids)
	}
}
