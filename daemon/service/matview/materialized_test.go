package matview_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

const salesScript = `CREATE TABLE sales (at TIMESTAMPTZ, shop TEXT, amount INT, email TEXT);
	INSERT INTO sales VALUES ('2026-03-28 10:10Z', 'a', 1, 'secret1'),
		('2026-03-28 23:30Z', 'b', 2, 'secret2'), ('2026-03-29 10:50Z', 'a', 4, 'secret3');
	CREATE MATERIALIZED VIEW daily
		AS SELECT CAST(at AS DATE) AS day, shop, sum(amount) AS total FROM sales GROUP BY 1, 2`

func newSales(t *testing.T) (*testnode.Cluster, *rpc.Client) {
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, salesScript)
	return c, admin
}

func wantPlan(t *testing.T, c *rpc.Client, zone, query, view string) {
	t.Helper()
	plan := ""
	for batch, err := range kit.Must(c.Execute(t.Context(), wire.Statement{SQL: "EXPLAIN " + query, TimeZone: zone})).
		Batches() {
		plan += kit.Must(batch, err).Column(1).ValueStr(1)
	}
	if _, used, _ := strings.Cut(plan, "materialized view "); strings.Split(used, ",")[0] != view {
		t.Errorf("%s in the zone %q should use the view %q:\n%s", query, zone, view, plan)
	}
}

func TestViewIsRefreshedInTheBackground(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin := newSales(t)
		testnode.RunScript(t, admin, `ALTER MATERIALIZED VIEW daily SET (changes = '1 day');
		CREATE MATERIALIZED VIEW top REFRESH EVERY 1 SECOND AS SELECT shop FROM daily ORDER BY total DESC LIMIT 1;
		INSERT INTO sales VALUES ('2026-03-28 11:00Z', 'b', 8, NULL)`)
		c.UntilSQL(admin, "SELECT _change_type, total FROM daily$changes ORDER BY total",
			"update_preimage|2;update_postimage|10")
		c.UntilSQL(admin, "SELECT * FROM top", "b")

		testnode.RunScript(t, admin,
			`INSERT INTO sales VALUES ('2026-03-28 11:00Z', 'b', 16, NULL);
			CREATE TABLE next AS SELECT at, shop, amount AS price FROM sales;
			DROP TABLE sales; ALTER TABLE next RENAME TO sales`)
		c.UntilSQL(admin, "SELECT failures, lag_ms > 0, error LIKE '%amount%' FROM system.jobs WHERE name = "+
			"'materialized view daily'", "1|true|true")
		testnode.WantRefusal(t, admin, "SELECT * FROM daily", "amount")
		testnode.RunScript(t, admin, "ALTER TABLE sales RENAME price TO amount")
		testnode.WantSQL(t, admin, "SELECT sum(total) FROM daily", "31")
		c.UntilSQL(admin, "SELECT failures, lag_ms FROM system.jobs WHERE name = 'materialized view daily'", "0|0")

		testnode.RunScript(t, admin,
			"CREATE OR REPLACE TABLE sales AS SELECT at, shop, CAST(amount AS DOUBLE) / 2 AS amount FROM sales")
		testnode.WantSQL(t, admin, "SELECT sum(total) FROM daily", "15.5")
		testnode.RunScript(t, admin, "DROP MATERIALIZED VIEW top, daily")
		c.Until("the source has no position", func() bool {
			state := c.Running().Engine.Catalog.View()
			return state.TableStore.PositionCount(kit.Must(state.Table("sales")).ID) == 0
		})
	})
}

func TestViewWidensInPlace(t *testing.T) {
	t.Parallel()
	c, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE MATERIALIZED VIEW v WITH (changes = '1 day')
			AS SELECT amount, count(*) AS n FROM sales GROUP BY 1;
		COMMENT ON COLUMN v.amount IS 'in euros';
		INSERT INTO sales (amount) VALUES (8); REFRESH MATERIALIZED VIEW v`)
	webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "v", Name: "hook"}})
	describe := func(name string) wire.TableInfo { return kit.Must(admin.Table(t.Context(), name, expr.At{})) }
	feed := describe("v$changes")

	testnode.RunScript(t, admin,
		"ALTER TABLE sales ALTER amount TYPE BIGINT; INSERT INTO sales (amount) VALUES (5000000000)")
	testnode.WantSQL(t, admin, "SELECT sum(amount) FROM v", "5000000015")
	c.UntilSQL(admin, "SELECT _change_type, amount FROM v$changes WHERE amount > 4 ORDER BY 2",
		"insert|8;insert|5000000000")
	kit.WantEqual(t, "feed", describe("v$changes").ID, feed.ID)
	kit.WantEqual(t, "comment", describe("v").Schema.Fields[0].Doc, "in euros")
	wantPlan(t, admin, "", "SELECT amount, count(*) FROM sales GROUP BY 1", "v")
}

func TestViewLimitCountsViewsWithNoData(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin,
		"CREATE TABLE t (x INT); CREATE MATERIALIZED VIEW late AS SELECT x FROM t WITH NO DATA")
	for i := range 100 {
		testnode.RunScript(t, admin, fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS SELECT x FROM t", i))
	}
	testnode.WantRefusal(t, admin, "REFRESH MATERIALIZED VIEW late", "limit of 100")
	testnode.RunScript(t, admin, "CREATE OR REPLACE MATERIALIZED VIEW v0 AS SELECT x + 1 AS y FROM t")
}

// The read flushes the query log, so its newest segment is not in the snapshot of the refresh.
func TestViewOfASystemTable(t *testing.T) {
	t.Parallel()
	admin := testnode.StartRecording(t, 48*time.Hour).Client
	testnode.RunScript(t, admin, "CREATE TABLE t (x INT); CREATE MATERIALIZED VIEW v AS SELECT * FROM "+
		"system.query_log; REFRESH MATERIALIZED VIEW v")
	testnode.WantSQL(t, admin, "SELECT count(*) > 0 FROM v", "true")
}

func TestQuerySkipsAnUnreadableView(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	const query = "SELECT id, sum(x) FROM t GROUP BY id"
	r.RunAll("CREATE TABLE t (id INT, x INT); INSERT INTO t VALUES (1, 1), (1, 2), (2, 4); " +
		"CREATE MATERIALIZED VIEW v AS " + query)
	state := kit.Must(r.Engine.Catalog.View().Table("v" + naming.StateSuffix))
	for seg := range state.All() {
		name := topology.SegmentFile(seg.ID).String()
		testshard.Overwrite(t, r.Engine.Shards.LocalDisks()[0], name, make([]byte, seg.Bytes))
	}
	r.Stop() // its caches have the segments
	r.Start()
	testnode.WantSQL(t, r.Client, query+" ORDER BY id", "1|3;2|4")
}

func TestViewAfterRecoveryFromDisks(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	const query = "SELECT id, sum(x) FROM t GROUP BY id"
	r.RunAll("CREATE TABLE t (id INT, x INT); INSERT INTO t VALUES (1, 1); CREATE MATERIALIZED VIEW v AS " + query)
	r.Checkpoint()
	r.RunAll("INSERT INTO t VALUES (1, 2), (2, 4); REFRESH MATERIALIZED VIEW v")
	r.Crash()
	r.RecoverFromDisks()
	testnode.LoadLaterRows(t, r.Client)
	testnode.InsertLaterRows(t, r.Client, "t")
	for range 2 {
		testnode.WantSQL(t, r.Client, "SELECT * FROM v ORDER BY id", "1|3;2|4")
		testnode.WantSQL(t, r.Client, query+" ORDER BY id", "1|3;2|4")
		r.Query("REFRESH MATERIALIZED VIEW v")
	}
	wantPlan(t, r.Client, "", query, "v")
}

func TestClientsCannotDefineViewsByOptions(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	info := kit.Must(admin.Table(t.Context(), "daily", expr.At{}))
	_, err := rpc.Call(t.Context(), admin, wire.ActionCreateTable, wire.CreateTable{
		Name:    "forged",
		Fields:  info.Schema.Fields,
		Options: info.Options,
	})
	kit.WantEqual(t, "refused", err != nil && strings.Contains(err.Error(), "option view"), true)
	kit.Must(rpc.Call(t.Context(), admin, wire.ActionAlterTable, wire.AlterTable{
		Name:    "sales",
		Options: &info.Options,
	}))
	testnode.WantSQL(t, admin, "SELECT name FROM system.materialized_views", "daily")
}

func TestViewClearsItsErrorWhileAhead(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin := newSales(t)
		testnode.RunScript(t, admin, `ALTER MATERIALIZED VIEW daily REFRESH EVERY 1 HOUR;
		INSERT INTO sales VALUES (NULL, 'b', 8, NULL);
		CREATE MATERIALIZED VIEW totals INCREMENTAL AS SELECT shop, count(DISTINCT day) FROM daily GROUP BY 1;
		DROP MATERIALIZED VIEW daily`)
		view := kit.Must(c.Running().Engine.Catalog.View().Table("totals"))
		c.Until("the error is recorded", func() bool {
			return c.Running().Engine.Catalog.View().TableStore.Position(view.ID, "$error").Value != ""
		})
		testnode.RunScript(t, admin, "UNDROP TABLE daily")
		c.UntilSQL(admin, "SELECT failures FROM system.jobs WHERE name = 'materialized view totals'", "0")
	})
}

// A restore assigns new table ids, so the new source gets the id of the replaced source.
func TestViewAfterARestore(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	source := testnode.StartWithDisks(t, 1)
	for _, statement := range []string{
		"CREATE TABLE a (x INT)", "INSERT INTO a VALUES (1)",
		"CREATE MATERIALIZED VIEW v REFRESH EVERY 1 HOUR AS SELECT sum(x) FROM a",
		"CREATE OR REPLACE TABLE a (x INT)", "INSERT INTO a VALUES (500)", "ALTER TABLE a RENAME x TO y",
		"CREATE TASK t SCHEDULE '@daily' AS DELETE FROM a",
	} {
		source.Query(statement)
	}
	source.BackUpTo(vault)

	c := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{vault}}}
	c.Form(1)
	admin := c.Dial(0)
	kit.Must(rpc.Call(t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault}))
	testnode.WantSQL(t, admin, "SELECT * FROM v", "500")
	testnode.RunScript(t, admin, "REFRESH MATERIALIZED VIEW v")
	testnode.WantSQL(t, admin, "SELECT sum(y) FROM a", "500")
	testnode.RunScript(t, admin, "ALTER TABLE a RENAME y TO z; ALTER TABLE a RENAME TO b; INSERT INTO b VALUES (1)")
	testnode.WantSQL(t, admin, "SELECT * FROM v", "501")
	testnode.WantSQL(t, admin, "SELECT state FROM system.tasks", "suspended")
}

func TestViewOfRotatedTables(t *testing.T) {
	t.Parallel()
	admin := testnode.NewCluster(t, 1).Dial(0)
	testnode.RunScript(t, admin, `CREATE TABLE prev (n INT); CREATE TABLE cur (n INT); INSERT INTO cur VALUES (2);
		CREATE MATERIALIZED VIEW v AS SELECT max(n) AS n FROM cur UNION ALL SELECT max(n) FROM prev;
		DROP TABLE prev; ALTER TABLE cur RENAME TO prev`)
	testnode.WantRefusal(t, admin, "REFRESH MATERIALIZED VIEW v", `is stopped: table "cur"`)
	testnode.RunScript(t, admin, "CREATE TABLE cur (n INT); INSERT INTO cur VALUES (3); REFRESH MATERIALIZED VIEW v")
	testnode.WantSQL(t, admin, "SELECT n FROM v ORDER BY n", "2;3")
}

func TestViewIgnoresAnotherOwnersTableWithAFormerName(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, `CREATE USER ana; GRANT CREATE ON SCHEMA public TO ana; CREATE TABLE t (n INT);
		CREATE MATERIALIZED VIEW v AS SELECT n FROM t; ALTER TABLE t RENAME TO moved`)
	testnode.RunScript(t, c.DialAs(0, "ana", "ana"), "CREATE TABLE t (n INT)")
	testnode.RunScript(t, admin, "DROP TABLE moved")
	testnode.WantRefusal(t, admin, "SELECT n FROM v", "is stopped")

	testnode.RunScript(t, admin, "DROP TABLE t; CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
	testnode.WantSQL(t, admin, "SELECT n FROM v", "1")
}
