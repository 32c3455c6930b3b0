package daemon

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

const replicaRefusal = `table "shop.orders" is a replica, and only tarn sync changes it`

// replicate runs statements as tarn-sync does: in a transaction that moves the lock of shop.orders. A lock is created if from is "".
func replicate(t *testing.T, c *client.Client, from string, statements ...string) {
	t.Helper()
	tx := orPanic(c.Begin(t.Context()))
	ctx := tx.In(t.Context())
	move := func(ctx context.Context) {
		if err := c.MovePosition(ctx, wire.MovePosition{Table: "shop.orders", Name: wire.SyncLock, From: from, To: "shop"}); err != nil {
			t.Fatal(err)
		}
	}
	if from != "" {
		move(ctx)
	}
	for _, text := range statements {
		if _, err := trySQL(ctx, c, text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	if from == "" {
		move(ctx)
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatalf("%q: %v", statements, err)
	}
}

// createReplica creates the replica shop.orders with two rows, by way of its hidden table.
func createReplica(t *testing.T, c *client.Client) {
	t.Helper()
	runScript(t, c, `CREATE SCHEMA shop;
		CREATE TABLE shop._tarn_sync (name VARCHAR);
		CREATE TABLE shop._tarn_sync_orders (id BIGINT PRIMARY KEY, n INTEGER, placed DATE);
		INSERT INTO shop._tarn_sync_orders VALUES (1, 10, '2001-01-01'), (2, 20, '2001-01-02')`)
	replicate(t, c, "", "ALTER TABLE shop._tarn_sync_orders RENAME TO orders")
}

func TestReplicaRefusesWrites(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	ctx := t.Context()
	createReplica(t, r.c)
	before := r.versionOf("shop.orders")
	replicate(t, r.c, "shop", "UPDATE shop.orders SET n = 11 WHERE id = 1", "ALTER TABLE shop.orders ADD COLUMN note VARCHAR")

	for _, text := range []string{
		"INSERT INTO shop.orders (id) VALUES (3)",
		"INSERT INTO shop.orders (id) SELECT id + 10 FROM shop.orders",
		"INSERT INTO shop.orders (id, n) VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = 0",
		"UPDATE shop.orders SET n = 0",
		"DELETE FROM shop.orders WHERE id = 1",
		"TRUNCATE shop.orders",
		"ALTER TABLE shop.orders ADD COLUMN x BIGINT",
		"ALTER TABLE shop.orders DROP COLUMN note",
		"ALTER TABLE shop.orders RENAME COLUMN n TO m",
		"ALTER TABLE shop.orders ALTER n TYPE BIGINT",
		"ALTER TABLE shop.orders ALTER n SET DEFAULT 1",
		"ALTER TABLE shop.orders ALTER n SET NOT NULL",
		"ALTER TABLE shop.orders ADD CHECK (n > 0)",
		"ALTER TABLE shop.orders DROP CONSTRAINT orders_pkey",
		"ALTER TABLE shop.orders SET (sequence_by = 'n')",
		"ALTER TABLE shop.orders SET (topic = 'json')",
		"ALTER TABLE shop.orders SET (storage_policy = 'hot; delete after 1 year')",
		"ALTER TABLE shop.orders RENAME TO other",
		"CREATE OR REPLACE TABLE shop.orders (id BIGINT)",
		"CREATE OR REPLACE TABLE shop.orders AS SELECT id FROM shop.orders",
		"DROP TABLE shop.orders",
		"DROP SCHEMA shop CASCADE",
	} {
		wantRefusal(t, r.c, text, replicaRefusal)
	}
	_, err := client.Call(ctx, r.c, wire.ActionRollback, wire.RollbackTable{Name: "shop.orders", To: expr.At{Version: before}})
	if !strings.Contains(fmt.Sprint(err), replicaRefusal) || fault.FromError(err).Hint != "tarn sync detach shop.orders" {
		t.Errorf("rollback: %v", err)
	}
	tx := orPanic(r.c.Begin(ctx))
	orPanic(trySQL(tx.In(ctx), r.c, "DELETE FROM shop.orders"))
	r.wantCode(tx.Commit(ctx), fault.Unsupported)
	wantSQL(t, r.c, "SELECT id, n FROM shop.orders ORDER BY id", "1|11;2|20")

	runScript(t, r.c, `COMMENT ON TABLE shop.orders IS 'x';
		COMMENT ON COLUMN shop.orders.n IS 'x';
		ALTER TABLE shop.orders SET (lookup = 'n', changes = '1 day', storage_policy = 'hot for 1 year, then warm');
		CREATE USER ana;
		GRANT SELECT ON shop.orders TO ana;
		CREATE POLICY own ON shop.orders TO ana USING (n > 0);
		ALTER TABLE shop.orders ALTER note SET TAG pii;
		CREATE TABLE shop.copy CLONE shop.orders;
		DELETE FROM shop.copy`)

	replicate(t, r.c, "shop", "DROP TABLE shop.orders")
	runScript(t, r.c, "UNDROP TABLE shop.orders; DELETE FROM shop.orders WHERE id = 1")
	replicate(t, r.c, "")
	r.wantCode(r.c.MovePosition(ctx, wire.MovePosition{Table: "shop.orders", Name: wire.SyncLock, From: "shop"}), "")
	runScript(t, r.c, "DELETE FROM shop.orders")
}

func TestSyncTablesAreHidden(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t}
	c.form(1)
	ctx := t.Context()
	admin := c.dial(0)
	writer := c.dialAs(0, "sync", "writer")
	createReplica(t, writer)
	start := orPanic(client.Call(ctx, admin, wire.ActionWatch, wire.Cursor{}))

	replicate(t, writer, "shop",
		"CREATE TABLE shop._tarn_sync_orders (id BIGINT PRIMARY KEY, n INTEGER, placed DATE)",
		"INSERT INTO shop._tarn_sync_orders (id) VALUES (1)",
		"TRUNCATE shop._tarn_sync_orders",
		"INSERT INTO shop._tarn_sync_orders (id) VALUES (3), (4)",
		"UPDATE shop._tarn_sync_orders SET n = 30",
		"DELETE FROM shop._tarn_sync_orders WHERE id = 4",
		"TRUNCATE shop.orders",
		"INSERT INTO shop.orders SELECT * FROM shop._tarn_sync_orders")
	wantSQL(t, writer, "SELECT id, n FROM shop.orders", "3|30")
	runScript(t, writer, "CREATE TABLE shop._tarn_sync_gone AS SELECT * FROM shop.orders; DROP TABLE shop._tarn_sync_gone")
	if err := writer.MovePosition(ctx, wire.MovePosition{Table: "shop._tarn_sync", Name: wire.SyncLog, To: "{}"}); err != nil {
		t.Fatal(err)
	}

	_, misspelled := trySQL(ctx, admin, "SELECT * FROM shop._tarn_synk")
	for what, listing := range map[string]any{
		"the list of tables": orPanic(client.Call(ctx, admin, wire.ActionListTables, wire.None{})),
		"the first watch":    start,
		"a later watch":      orPanic(client.Call(ctx, admin, wire.ActionWatch, start.Cursor)),
		"system.tables":      orPanic(trySQL(ctx, admin, "SELECT name FROM system.tables")),
		"a suggestion":       misspelled,
	} {
		if text := fmt.Sprintf("%+v", listing); strings.Contains(text, "_tarn_sync") {
			t.Errorf("%s has a hidden table: %s", what, text)
		}
	}
	wantSQL(t, admin, `SELECT object_name FROM system.audit WHERE action = 'position create'`, "shop.orders")

	runScript(t, admin, "CREATE USER ana; GRANT USAGE, CREATE ON SCHEMA shop TO ana; GRANT ALL ON ALL TABLES IN SCHEMA shop TO ana")
	ana := c.dialAs(0, "laptop", "ana")
	for _, other := range []*client.Client{c.dialAs(0, "reader", "reader"), ana} {
		wantSQL(t, other, "SELECT id FROM shop.orders", "3")
		wantRefusal(t, other, "SELECT * FROM shop._tarn_sync_orders", "does not exist")
		if _, err := other.Positions(ctx, "shop._tarn_sync"); !fault.IsCode(err, fault.TableNotFound) {
			t.Errorf("positions of a hidden table: %v", err)
		}
	}
	wantRefusal(t, ana, "CREATE TABLE shop.mine CLONE shop._tarn_sync_orders", "does not exist")
	wantRefusal(t, ana, "DELETE FROM shop._tarn_sync_orders", "does not exist")
}

// TestReplicaIsMaintained covers appends and loads, which need no primary key, and the jobs that must go on.
func TestReplicaIsMaintained(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	ctx := t.Context()
	makeTable(t, r.c)
	r.append(0, 200)
	r.queries("CREATE TABLE _tarn_sync (x BIGINT)", "INSERT INTO _tarn_sync VALUES (1)")
	r.wantCode(r.c.MovePosition(ctx, wire.MovePosition{Table: "_tarn_sync", Name: wire.SyncLog, To: `{"error":"x"}`}), "")
	lock := wire.MovePosition{Table: "t", Name: wire.SyncLock, To: "public"}
	r.wantCode(r.c.MovePosition(ctx, lock), "")

	table := orPanic(r.node.engine.Catalog.View().Table("t"))
	job := &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()}}}
	if done, err := r.merger().Run(ctx, job); err != nil || done.Version != table.Version+1 {
		t.Fatalf("the merge: %+v, %v", done, err)
	}
	_, err := r.c.Append(ctx, "t", tenFrom(200))
	r.wantCode(err, fault.Unsupported)
	_, err = r.c.Load(ctx, "t", "key", func(yield func(arrow.RecordBatch, error) bool) { yield(tenFrom(200), nil) })
	r.wantCode(err, fault.Unsupported)
	r.wantCode(r.c.Write(ctx, []client.TableWrite{{Table: "t", Rows: tenFrom(200)}}), fault.Unsupported)
	r.until("the refused files are freed", func(view *catalog.State) bool {
		for name := range r.segmentFiles() {
			if _, known := view.Topology.Locate(orPanic(catalog.ParseShardFile(name)).ID); !known {
				return false
			}
		}
		return true
	})
	r.checkRows(200)

	s.step("CREATE MATERIALIZED VIEW total AS SELECT max(x) AS x FROM t", "DROP MATERIALIZED VIEW total")
	lock.From = lock.To
	tx := orPanic(r.c.Begin(ctx))
	orPanic(trySQL(tx.In(ctx), r.c, "DELETE FROM t WHERE x >= 100"))
	r.wantCode(r.c.MovePosition(tx.In(ctx), lock), "")
	r.wantCode(tx.Commit(ctx), "")
	s.step()
	wantSyncProblems(t, orPanic(r.c.Status(ctx)).Health.Problems, "sync_failed")
	wantSyncProblems(t, orPanic(s.second.c.Status(ctx)).Health.Problems, "")

	restored := newTestNode(t, 1)
	_, err = restored.restore(wire.RestoreBackup{Vault: s.vault})
	r.wantCode(err, "")
	restored.checkRows(100)
	restored.wantPositions("_tarn_sync", `1 log={"error":"x"}`)
	wantRefusal(t, restored.c, "DELETE FROM t", "is a replica")
}
