package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestReadsOfStaleReplica(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t}
	c.Form(1)
	admin := c.Dial(0)
	ctx := t.Context()
	createReplica(t, admin)
	testnode.RunScript(t, admin, `CREATE TABLE shop.pays (id BIGINT); INSERT INTO shop.pays VALUES (1);
		CREATE TABLE own (id BIGINT); INSERT INTO own VALUES (2);
		CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM shop.orders;
		CREATE MATERIALIZED VIEW paid AS SELECT count(*) AS n FROM shop.orders JOIN shop.pays USING (id);
		CREATE USER ana; GRANT USAGE ON SCHEMA shop TO ana; GRANT SELECT ON shop.orders TO ana`)
	kit.Must(0, admin.MovePosition(ctx, wire.MovePosition{Table: "shop.pays", Name: naming.SyncLock, To: "shop"}))
	version := kit.Must(admin.Table(ctx, "shop.orders", expr.At{})).Version
	asOf := fmt.Sprint("SELECT count(*) FROM shop.orders AS OF VERSION ", version)
	cursor := kit.Must(admin.Watch(ctx, wire.Cursor{})).Cursor

	// setState returns whether a watcher learns that the replica is stopped.
	setState := func(state objdef.SyncState) bool {
		orders := objdef.SyncTable{Name: "shop.orders", Source: "public.orders", State: state}
		if state != objdef.SyncFollowing {
			orders.Error = "a value does not fit"
			orders.StaleSince = time.Now()
		}
		recordSync(t, admin, naming.SyncTablePrefix+"1", orders)
		changes := kit.Must(admin.Watch(ctx, cursor))
		cursor = changes.Cursor
		i := slices.IndexFunc(changes.Tables, func(t wire.TableInfo) bool { return t.Name == orders.Name })
		if i < 0 {
			t.Fatalf("a watcher does not learn of the state %s", state)
		}
		return changes.Tables[i].Stopped != nil
	}
	alone := map[string]string{
		"SELECT count(*) FROM shop.orders":                            "2",
		"SELECT n FROM total":                                         "2",
		"SELECT n FROM shop.orders JOIN own USING (id)":               "20",
		"SELECT id FROM own WHERE id IN (SELECT id FROM shop.orders)": "2",
	}
	joined := map[string]string{
		"SELECT n FROM shop.orders JOIN shop.pays USING (id)":                  "10",
		"SELECT count(*) FROM total WHERE n NOT IN (SELECT id FROM shop.pays)": "1",
		"SELECT n FROM paid": "1",
	}
	want := func(queries map[string]string) {
		t.Helper()
		for query, result := range queries {
			testnode.WantSQL(t, admin, query, result)
		}
	}
	refuse := func(queries map[string]string, reason string) {
		t.Helper()
		for query := range queries {
			testnode.WantRefusal(t, admin, query, reason)
		}
	}
	want(alone) // which fills the result cache
	want(joined)

	const stopped = `replica "shop.orders" is stopped: a value does not fit`
	kit.WantEqual(t, "stopped", setState(objdef.SyncStopped), true)
	refuse(alone, stopped)
	refuse(joined, stopped)
	for _, statement := range []string{
		"INSERT INTO own SELECT id FROM shop.orders",
		"CREATE TABLE copied AS SELECT * FROM shop.orders",
		"CREATE TABLE cloned CLONE shop.orders",
		"REFRESH MATERIALIZED VIEW paid",
	} {
		testnode.WantRefusal(t, admin, statement, stopped)
	}
	_, err := admin.Query(ctx, &expr.Query{Table: "shop.orders"})
	if e := fault.FromError(err); err == nil || e.Message != stopped {
		t.Errorf("a scan: %v", err)
	}
	testnode.WantRefusal(t, c.DialAs(0, "laptop", "ana"), "SELECT id FROM shop.orders", "the owner of the replication")
	want(map[string]string{asOf: "2", "SELECT count(*) FROM shop.pays": "1"})

	kit.WantEqual(t, "stopped", setState(objdef.SyncCopying), false)
	want(alone)
	refuse(joined, "cannot be read together with a following table")

	kit.WantEqual(t, "stopped", setState(objdef.SyncFollowing), false)
	want(joined)

	setState(objdef.SyncStopped)
	kit.Must(0, admin.MovePosition(ctx, wire.MovePosition{Table: "shop.orders", Name: naming.SyncLock, From: "shop"}))
	want(alone)
}
