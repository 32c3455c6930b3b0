package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// sumAsOf returns sum(x) of a table at a time.
func sumAsOf(ctx context.Context, c *rpc.Client, table string, at time.Time) (string, error) {
	return testnode.TryValue(
		ctx, c, fmt.Sprintf("SELECT sum(x) FROM %s AS OF TIMESTAMP '%s'", table, at.UTC().Format(time.RFC3339Nano)),
	)
}

// TestRemovedRowsCanBeBroughtBack removes more rows than any space budget allows, and rolls back after 40 minutes.
func TestRemovedRowsCanBeBroughtBack(t *testing.T) {
	t.Parallel()
	f := &testnode.FakeClock{}
	r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
	r.AddDisks(1)
	r.Start()
	makeTable(t, r.Client)
	b := array.NewInt64Builder(memory.DefaultAllocator)
	for range 200_000 {
		b.Append(rand.Int64())
	}
	_, err := r.Client.Append(
		t.Context(), "t", array.NewRecordBatch(tenFrom(0).Schema(), []arrow.Array{b.NewArray()}, 200_000),
	)
	if err != nil {
		t.Fatal(err)
	}

	const query = "SELECT count(*), max(x) FROM t"
	want := firstRow(r, query)
	for _, statement := range []string{"DELETE FROM t", "TRUNCATE t", "INSERT OVERWRITE t VALUES (1)"} {
		before, err := r.Client.Table(t.Context(), "t", expr.At{})
		if err != nil {
			t.Fatal(err)
		}
		testnode.RunIn(t.Context(), t, r.Client, statement)
		f.Passed.Add(int64(40 * time.Minute))
		r.Engine.Expire(t.Context())

		old, err := rpc.Call(t.Context(), r.Client, wire.ActionOldVersions, wire.GetTable{Name: "t"})
		if err != nil || old.Tables[0].Bytes != before.Bytes {
			t.Errorf("old versions after %s: got %+v, %v; want %d bytes", statement, old, err, before.Bytes)
		}
		testnode.RunIn(t.Context(), t, r.Client, fmt.Sprint("RESTORE TABLE t TO VERSION AS OF ", before.Version))
		if got := firstRow(r, query); got != want {
			t.Errorf("after %s and a rollback: got %s; want %s", statement, got, want)
		}
	}
}

// TestAsOfTwoTables changes two tables in the same transactions. One keeps fewer versions, and then fails instead of
// giving another state.
func TestAsOfTwoTables(t *testing.T) {
	t.Parallel()
	f := &testnode.FakeClock{}
	r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
	r.AddDisks(1)
	r.Start()
	testnode.RunIn(t.Context(), t, r.Client, "CREATE TABLE a (x BIGINT) WITH (retain_versions = 2)",
		"INSERT INTO a VALUES (0)", "CREATE TABLE b AS SELECT * FROM a")
	var times []time.Time
	for i := range 8 { // overwrites, because an UPDATE pins the version that it read for a minute of real time
		tx, err := r.Client.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		testnode.RunIn(
			tx.In(t.Context()),
			t,
			r.Client,
			fmt.Sprintf("INSERT OVERWRITE a VALUES (%d)", i+1),
			fmt.Sprintf("INSERT OVERWRITE b VALUES (%d)", i+1),
		)
		if err := tx.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		times = append(times, r.Engine.Catalog.Now())
		f.Passed.Add(int64(20 * time.Second))
	}
	f.Passed.Add(int64(time.Hour))
	r.Engine.Expire(t.Context())

	failed := 0
	for i, at := range times {
		for _, table := range []string{"a", "b"} {
			got, err := sumAsOf(t.Context(), r.Client, table, at)
			if fault.IsCode(err, fault.VersionNotFound) && strings.Contains(err.Error(), "nearest kept time") &&
				table == "a" {
				failed++
			} else if err != nil || got != fmt.Sprint(i+1) {
				t.Errorf("%s after transaction %d: got %s, %v", table, i+1, got, err)
			}
		}
	}
	if failed == 0 {
		t.Error("no version has expired")
	}
}

// TestAsOfNow reads times after the last commit. An answer is final, and has no uncommitted rows.
func TestAsOfNow(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	makeTable(t, r.Client)
	appendRows(r, 0, 10)
	tx, err := r.Client.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	inside := tx.In(t.Context())
	testnode.RunIn(inside, t, r.Client, "INSERT INTO t VALUES (100)")

	soon := time.Now().Add(20 * time.Millisecond)
	for _, ctx := range []context.Context{inside, t.Context()} {
		if got, err := sumAsOf(ctx, r.Client, "t", soon); got != "45" || !r.Engine.Catalog.View().Time().After(soon) {
			t.Errorf("got %s, %v; want 45, and that later commits get a later time", got, err)
		}
	}
	appendRows(r, 10, 20)
	if _, err := sumAsOf(inside, r.Client, "t", time.Now()); !fault.IsCode(err, fault.VersionNotFound) {
		t.Errorf("a commit after the transaction's snapshot: got %v; want VERSION_NOT_FOUND", err)
	}
	_, err = sumAsOf(t.Context(), r.Client, "t", time.Now().Add(time.Hour))
	if err == nil || !strings.Contains(err.Error(), "future") {
		t.Errorf("in an hour: got %v; want an error about the future", err)
	}
}

// TestExpireNeedsRunningQueries: no version expires while a node that may read it does not answer.
func TestExpireNeedsRunningQueries(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		leader := c.Leader()
		admin := c.Dial(leader)
		testnode.RunIn(t.Context(), t, admin, "TRUNCATE t")
		silent := c.Nodes[(leader+1)%3]
		silent.StopGRPC()

		_, err := rpc.Call(t.Context(), admin, wire.ActionExpire, wire.Expire{All: true})
		if !fault.IsCode(err, fault.Unavailable) || !strings.Contains(err.Error(), silent.Config.Name) {
			t.Errorf("got %v; want UNAVAILABLE that names the node", err)
		}
	})
}

// TestExpireOnFullDisks frees the space of old versions and dropped tables on all nodes, except for versions that a
// transaction has pinned.
func TestExpireOnFullDisks(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		ctx := t.Context()
		admin := c.Dial(0)
		testnode.RunIn(ctx, t, admin, "CREATE TABLE u AS SELECT * FROM t", "DROP TABLE u", "DROP TABLE aged")
		tx, err := c.Dial(1).Begin(ctx)
		if err != nil {
			t.Fatal(err)
		}
		testnode.RunIn(ctx, t, admin, "TRUNCATE t")
		var disks []*tiering.Disk
		for i := range 3 {
			disks = append(disks, c.Nodes[i].Engine.Shards.LocalDisks()...)
		}
		for _, m := range disks {
			m.SetWatermarks(tiering.Watermarks{0, 0, 0, 1e-9}) // every disk is fuller than that
		}
		err = c.AppendNumbers(0, 0, 1)
		if !fault.IsCode(err, fault.DiskFull) ||
			!strings.Contains(fault.FromError(err).Hint, "tarn table expire TABLE") {
			t.Errorf("got %v; want DISK_FULL that names the command", err)
		}

		all := wire.Expire{All: true}
		if got, err := rpc.Call(ctx, admin, wire.ActionExpire, all); err != nil || got.Kept != 1 {
			t.Errorf("got %+v, %v; want that the transaction's version stays", got, err)
		}
		if err := tx.Rollback(ctx); err != nil {
			t.Fatal(err)
		}
		got, err := rpc.Call(ctx, admin, wire.ActionExpire, all)
		if err != nil || got.Versions != 1 || got.Unreached != nil {
			t.Errorf("got %+v, %v; want that its version expires", got, err)
		}
		for _, m := range disks {
			if trash, err := m.Deleted(); err != nil || len(trash) > 0 || shardsIn(t, m.Dir()) > 0 {
				t.Errorf("disk %s has %d shards, and trash %v, %v; want none", m.ID(), shardsIn(t, m.Dir()), trash, err)
			}
		}
		if log := c.Nodes[0].Engine.Catalog.View().AuditLog().Sealed(); log[len(log)-1].Change != "table expire" {
			t.Errorf("the audit log ends with %+v", log[len(log)-1])
		}
	})
}
