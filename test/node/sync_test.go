package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

const replicaRefusal = `table "shop.orders" is a replica, and only tarn sync changes it`

// replicate runs statements as tarn-sync does: in a transaction that moves the lock of shop.orders. A lock is created
// if from is "".
func replicate(t *testing.T, c *rpc.Client, from string, statements ...string) {
	t.Helper()
	tx := kit.Must(c.Begin(t.Context()))
	ctx := tx.In(t.Context())
	move := func(ctx context.Context) {
		err := c.MovePosition(
			ctx,
			wire.MovePosition{Table: "shop.orders", Name: naming.SyncLock, From: from, To: "shop"},
		)
		if err != nil {
			t.Fatal(err)
		}
	}
	if from != "" {
		move(ctx)
	}
	for _, text := range statements {
		if _, err := testnode.TrySQL(ctx, c, text); err != nil {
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
func createReplica(t *testing.T, c *rpc.Client) {
	t.Helper()
	testnode.RunScript(t, c, `CREATE SCHEMA shop;
		CREATE TABLE shop._tarn_sync (name VARCHAR);
		CREATE TABLE shop._tarn_sync_orders (id BIGINT PRIMARY KEY, n INTEGER, placed DATE);
		INSERT INTO shop._tarn_sync_orders VALUES (1, 10, '2001-01-01'), (2, 20, '2001-01-02')`)
	replicate(t, c, "", "ALTER TABLE shop._tarn_sync_orders RENAME TO orders")
}

func TestReplicaRefusesWrites(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	ctx := t.Context()
	createReplica(t, r.Client)
	before := r.VersionOf("shop.orders")
	replicate(t, r.Client, "shop", "UPDATE shop.orders SET n = 11 WHERE id = 1",
		"ALTER TABLE shop.orders ADD COLUMN note VARCHAR")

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
		testnode.WantRefusal(t, r.Client, text, replicaRefusal)
	}
	_, err := rpc.Call(ctx, r.Client, wire.ActionRollback, wire.RollbackTable{
		Name: "shop.orders",
		To:   expr.At{Version: before},
	})
	if !strings.Contains(fmt.Sprint(err), replicaRefusal) ||
		fault.FromError(err).Hint != "tarn sync detach shop.orders" {
		t.Errorf("rollback: %v", err)
	}
	tx := kit.Must(r.Client.Begin(ctx))
	kit.Must(testnode.TrySQL(tx.In(ctx), r.Client, "DELETE FROM shop.orders"))
	r.WantCode(tx.Commit(ctx), fault.Unsupported)
	testnode.WantSQL(t, r.Client, "SELECT id, n FROM shop.orders ORDER BY id", "1|11;2|20")

	testnode.RunScript(t, r.Client, `COMMENT ON TABLE shop.orders IS 'x';
		COMMENT ON COLUMN shop.orders.n IS 'x';
		ALTER TABLE shop.orders SET (lookup = 'n', changes = '1 day', storage_policy = 'hot for 1 year, then warm');
		CREATE USER ana;
		GRANT SELECT ON shop.orders TO ana;
		CREATE POLICY own ON shop.orders TO ana USING (n > 0);
		ALTER TABLE shop.orders ALTER note SET TAG pii;
		CREATE TABLE shop.copy CLONE shop.orders;
		DELETE FROM shop.copy`)

	replicate(t, r.Client, "shop", "DROP TABLE shop.orders")
	testnode.RunScript(t, r.Client, "UNDROP TABLE shop.orders; DELETE FROM shop.orders WHERE id = 1")
	replicate(t, r.Client, "")
	r.WantCode(
		r.Client.MovePosition(ctx, wire.MovePosition{Table: "shop.orders", Name: naming.SyncLock, From: "shop"}), "",
	)
	testnode.RunScript(t, r.Client, "DELETE FROM shop.orders")
}

func TestSyncTablesAreHidden(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t}
	c.Form(1)
	ctx := t.Context()
	admin := c.Dial(0)
	writer := c.DialAs(0, "sync", "writer")
	createReplica(t, writer)
	start := kit.Must(rpc.Call(ctx, admin, wire.ActionWatch, wire.Cursor{}))

	replicate(t, writer, "shop",
		"CREATE TABLE shop._tarn_sync_orders (id BIGINT PRIMARY KEY, n INTEGER, placed DATE)",
		"INSERT INTO shop._tarn_sync_orders (id) VALUES (1)",
		"TRUNCATE shop._tarn_sync_orders",
		"INSERT INTO shop._tarn_sync_orders (id) VALUES (3), (4)",
		"UPDATE shop._tarn_sync_orders SET n = 30",
		"DELETE FROM shop._tarn_sync_orders WHERE id = 4",
		"TRUNCATE shop.orders",
		"INSERT INTO shop.orders SELECT * FROM shop._tarn_sync_orders")
	testnode.WantSQL(t, writer, "SELECT id, n FROM shop.orders", "3|30")
	testnode.RunScript(t, writer,
		"CREATE TABLE shop._tarn_sync_gone AS SELECT * FROM shop.orders; DROP TABLE shop._tarn_sync_gone")
	err := writer.MovePosition(ctx, wire.MovePosition{Table: "shop._tarn_sync", Name: naming.SyncLog, To: "{}"})
	if err != nil {
		t.Fatal(err)
	}

	_, misspelled := testnode.TrySQL(ctx, admin, "SELECT * FROM shop._tarn_synk")
	for what, listing := range map[string]any{
		"the list of tables": kit.Must(rpc.Call(ctx, admin, wire.ActionListTables, wire.None{})),
		"the first watch":    start,
		"a later watch":      kit.Must(rpc.Call(ctx, admin, wire.ActionWatch, start.Cursor)),
		"system.tables":      kit.Must(testnode.TrySQL(ctx, admin, "SELECT name FROM system.tables")),
		"a suggestion":       misspelled,
	} {
		if text := fmt.Sprintf("%+v", listing); strings.Contains(text, "_tarn_sync") {
			t.Errorf("%s has a hidden table: %s", what, text)
		}
	}
	testnode.WantSQL(t, admin, `SELECT object_name FROM system.audit WHERE action = 'position create'`, "shop.orders")

	testnode.RunScript(t, admin,
		"CREATE USER ana; GRANT USAGE, CREATE ON SCHEMA shop TO ana; GRANT ALL ON ALL TABLES IN SCHEMA shop TO ana")
	ana := c.DialAs(0, "laptop", "ana")
	for _, other := range []*rpc.Client{c.DialAs(0, "reader", "reader"), ana} {
		testnode.WantSQL(t, other, "SELECT id FROM shop.orders", "3")
		testnode.WantRefusal(t, other, "SELECT * FROM shop._tarn_sync_orders", "does not exist")
		if _, err := other.Positions(ctx, "shop._tarn_sync"); !fault.IsCode(err, fault.TableNotFound) {
			t.Errorf("positions of a hidden table: %v", err)
		}
	}
	testnode.WantRefusal(t, ana, "CREATE TABLE shop.mine CLONE shop._tarn_sync_orders", "does not exist")
	testnode.WantRefusal(t, ana, "DELETE FROM shop._tarn_sync_orders", "does not exist")

	testnode.RunScript(t, admin, `DROP TABLE shop._tarn_sync_orders; CREATE POLICY none ON shop.orders USING (false);
		CREATE TABLE shop._tarn_sync_orders (id BIGINT)`)
	testnode.WantRefusal(t, c.DialAs(0, "other", "writer"), "SELECT * FROM shop._tarn_sync_orders", "does not exist")
}

// TestReplicaIsMaintained covers appends and loads, which need no primary key, and the jobs that must go on.
func TestReplicaIsMaintained(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		s := newSites(t)
		r := s.primary
		ctx := t.Context()
		makeTable(t, r.Client)
		appendRows(r, 0, 200)
		r.Queries("CREATE TABLE _tarn_sync (x BIGINT)", "INSERT INTO _tarn_sync VALUES (1)")
		r.WantCode(
			r.Client.MovePosition(
				ctx,
				wire.MovePosition{Table: "_tarn_sync", Name: naming.SyncLog, To: `{"error":"x"}`},
			),
			"",
		)
		lock := wire.MovePosition{Table: "t", Name: naming.SyncLock, To: "public"}
		r.WantCode(r.Client.MovePosition(ctx, lock), "")

		table := kit.Must(r.Engine.Catalog.View().Table("t"))
		job := &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()}}}
		if done, err := r.Merger().Run(ctx, job); err != nil || done.Version != table.Version+1 {
			t.Fatalf("the merge: %+v, %v", done, err)
		}
		_, err := r.Client.Append(ctx, "t", tenFrom(200))
		r.WantCode(err, fault.Unsupported)
		_, err = r.Client.Load(
			ctx, "t", "key", func(yield func(arrow.RecordBatch, error) bool) { yield(tenFrom(200), nil) },
		)
		r.WantCode(err, fault.Unsupported)
		r.WantCode(r.Client.Write(ctx, []rpc.TableWrite{{Table: "t", Rows: tenFrom(200)}}), fault.Unsupported)
		r.Until("the refused files are freed", func(view *catalog.State) bool {
			for name := range r.SegmentFiles() {
				if _, known := view.Topology.Locate(kit.Must(topology.ParseShardFile(name)).ID); !known {
					return false
				}
			}
			return true
		})
		checkRows(r, 200)

		s.step("CREATE MATERIALIZED VIEW total AS SELECT max(x) AS x FROM t", "DROP MATERIALIZED VIEW total")
		lock.From = lock.To
		tx := kit.Must(r.Client.Begin(ctx))
		kit.Must(testnode.TrySQL(tx.In(ctx), r.Client, "DELETE FROM t WHERE x >= 100"))
		r.WantCode(r.Client.MovePosition(tx.In(ctx), lock), "")
		r.WantCode(tx.Commit(ctx), "")
		s.step()
		wantSyncProblems(t, kit.Must(r.Client.Status(ctx)).Health.Problems, "sync_failed")
		wantSyncProblems(t, kit.Must(s.second.Client.Status(ctx)).Health.Problems, "")

		restored := testnode.StartWithDisks(t, 1)
		_, err = restored.Restore(wire.RestoreBackup{Vault: s.vault})
		r.WantCode(err, "")
		checkRows(restored, 100)
		wantPositions(restored, "_tarn_sync", `1 log={"error":"x"}`)
		testnode.WantRefusal(t, restored.Client, "DELETE FROM t", "is a replica")
	})
}
