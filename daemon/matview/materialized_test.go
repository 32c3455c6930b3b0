package matview_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

const salesScript = `CREATE TABLE sales (at TIMESTAMPTZ, shop TEXT, amount INT, email TEXT);
	INSERT INTO sales VALUES ('2026-03-28 10:10Z', 'a', 1, 'secret1'), ('2026-03-28 23:30Z', 'b', 2, 'secret2'), ('2026-03-29 10:50Z', 'a', 4, 'secret3');
	CREATE MATERIALIZED VIEW daily AS SELECT CAST(at AS DATE) AS day, shop, sum(amount) AS total FROM sales GROUP BY 1, 2`

func newSales(t *testing.T) (*testnode.Cluster, *client.Client) {
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, salesScript)
	return c, admin
}

func wantPlan(t *testing.T, c *client.Client, zone, query, view string) {
	t.Helper()
	plan := ""
	for batch, err := range kit.Must(c.Execute(t.Context(), wire.Statement{SQL: "EXPLAIN " + query, TimeZone: zone})).Batches() {
		plan += kit.Must(batch, err).Column(1).ValueStr(1)
	}
	if _, used, _ := strings.Cut(plan, "materialized view "); strings.Split(used, ",")[0] != view {
		t.Errorf("%s in the zone %q should use the view %q:\n%s", query, zone, view, plan)
	}
}

func TestViewModes(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	for query, reason := range map[string]string{
		"SELECT count(DISTINCT shop) FROM sales":                             "contains no GROUP BY key",
		"SELECT shop FROM sales WHERE at > now() - INTERVAL 1 DAY":           "not deterministic",
		"SELECT * FROM sales ORDER BY at LIMIT 1":                            "LIMIT",
		"SELECT CAST(1 AS DOUBLE), count(*) FROM sales GROUP BY 1":           "has the type DOUBLE",
		"SELECT name FROM system.tables":                                     "reads system.tables, whose changes are not recorded",
		"SELECT * FROM sales AS OF VERSION 2":                                "older version",
		"SELECT * FROM sales WHERE amount > (SELECT avg(amount) FROM sales)": "more than once",
	} {
		testnode.WantRefusal(t, admin, "CREATE MATERIALIZED VIEW v INCREMENTAL AS "+query, reason)
	}
	for statement, text := range map[string]string{
		"INSERT INTO daily VALUES (NULL, 'a', 1)":                          "materialized view",
		"DELETE FROM daily$state":                                          "maintained by",
		"ALTER TABLE daily DROP shop":                                      "materialized view",
		"ALTER TABLE daily ADD PRIMARY KEY (day, shop)":                    "constraints",
		"RESTORE TABLE daily TO VERSION AS OF 2":                           "materialized view",
		"CREATE OR REPLACE TABLE daily (a INT)":                            "materialized view",
		"CREATE OR REPLACE MATERIALIZED VIEW sales AS SELECT * FROM daily": "depends on itself",
		"DROP MATERIALIZED VIEW sales":                                     "not a materialized view",
		"REFRESH MATERIALIZED VIEW sales":                                  "not a materialized view",
		"DROP TABLE sales RESTRICT":                                        "daily",
		"REFRESH MATERIALIZED VIEW daily WITH NO DATA":                     "NO DATA",
		"DROP VIEW daily":                                                  "DROP MATERIALIZED VIEW",
		"CREATE MATERIALIZED VIEW v REFRESH EVERY 0 SECONDS AS FROM sales": "at least 1 second",
	} {
		testnode.WantRefusal(t, admin, statement, text)
	}

	const definition = "CREATE MATERIALIZED VIEW top (name)\nSORTED BY (name)\nREFRESH EVERY '1h'\nAS SELECT shop FROM sales ORDER BY amount DESC LIMIT 1;"
	testnode.RunScript(t, admin, strings.TrimSuffix(definition, ";"))
	testnode.WantSQL(t, admin, "SHOW CREATE MATERIALIZED VIEW top", definition)
	const version = "SELECT version FROM system.tables WHERE name = 'top'"
	before := kit.Must(testnode.TrySQL(t.Context(), admin, version))
	testnode.RunScript(t, admin, "REFRESH MATERIALIZED VIEW top; INSERT INTO sales VALUES (NULL, 'c', 9, NULL)")
	testnode.WantSQL(t, admin, version, before)
	testnode.WantSQL(t, admin, "SELECT * FROM top", "a")
	testnode.RunScript(t, admin, "REFRESH MATERIALIZED VIEW CONCURRENTLY top; CREATE TABLE copy CLONE top; INSERT INTO copy VALUES ('d')")
	testnode.WantSQL(t, admin, "SELECT * FROM copy", "c;d")
	testnode.RunScript(t, admin, "DROP TABLE sales CASCADE")
	testnode.WantSQL(t, admin, "SELECT count(*) FROM system.materialized_views", "0")
}

func TestViewIsRefreshedInTheBackground(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin := newSales(t)
		testnode.RunScript(t, admin, `ALTER MATERIALIZED VIEW daily SET (changes = '1 day');
		CREATE MATERIALIZED VIEW top REFRESH EVERY 1 SECOND AS SELECT shop FROM daily ORDER BY total DESC LIMIT 1;
		INSERT INTO sales VALUES ('2026-03-28 11:00Z', 'b', 8, NULL)`)
		c.UntilSQL(admin, "SELECT _change_type, total FROM daily$changes ORDER BY total", "delete|2;insert|10")
		c.UntilSQL(admin, "SELECT * FROM top", "b")

		testnode.RunScript(t, admin, "ALTER TABLE sales RENAME amount TO price; INSERT INTO sales VALUES ('2026-03-28 11:00Z', 'b', 16, NULL)")
		c.UntilSQL(admin, "SELECT failures, lag_ms > 0, error LIKE '%amount%' FROM system.jobs WHERE name = 'materialized view daily'", "1|true|true")
		testnode.WantRefusal(t, admin, "SELECT * FROM daily", "amount")
		testnode.RunScript(t, admin, "ALTER TABLE sales RENAME price TO amount")
		testnode.WantSQL(t, admin, "SELECT sum(total) FROM daily", "31")
		c.UntilSQL(admin, "SELECT failures, lag_ms FROM system.jobs WHERE name = 'materialized view daily'", "0|0")

		testnode.RunScript(t, admin, "CREATE OR REPLACE TABLE sales AS SELECT at, shop, CAST(amount AS DOUBLE) / 2 AS amount FROM sales")
		testnode.WantSQL(t, admin, "SELECT sum(total) FROM daily", "15.5")
		testnode.RunScript(t, admin, "DROP MATERIALIZED VIEW top, daily")
		c.Until("the source has no position", func() bool {
			state := c.Running().Engine.Catalog.View()
			return state.TableStore.PositionCount(kit.Must(state.Table("sales")).ID) == 0
		})
	})
}

func TestViewInTransactions(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	tx := kit.Must(admin.Begin(t.Context()))
	testnode.RunScript(t, admin, "INSERT INTO sales VALUES (NULL, 'a', 100, NULL); REFRESH MATERIALIZED VIEW daily")
	for _, step := range [][2]string{
		{"DELETE FROM sales WHERE shop = 'b'", "1"},
		{"CREATE MATERIALIZED VIEW shops AS SELECT shop, count(*) AS n FROM sales GROUP BY 1", ""},
		{"INSERT INTO sales VALUES (NULL, 'c', 8, NULL)", "1"},
		{"SELECT sum(total) FROM daily", "13"},
		{"SELECT shop, sum(amount) FROM sales GROUP BY 1 ORDER BY 1", "a|5;c|8"},
		{"SELECT * FROM shops ORDER BY 1", "a|2;c|1"},
	} {
		kit.WantEqual(t, step[0], kit.Must(testnode.TrySQL(tx.In(t.Context()), admin, step[0])), step[1])
	}
	kit.Must(0, tx.Commit(t.Context()))
	testnode.WantSQL(t, admin, "SELECT * FROM shops ORDER BY 1", "a|3;c|1")
}

// inTransaction runs statements in an open transaction, and returns the rows of the last statement.
func inTransaction(t *testing.T, c *client.Client, tx *client.Transaction, script string) (rows string) {
	t.Helper()
	for statement := range strings.SplitSeq(script, ";") {
		var err error
		rows, err = testnode.TrySQL(tx.In(t.Context()), c, statement)
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	return rows
}

func wantStored(t *testing.T, c *client.Client, view, total string) {
	t.Helper()
	version := kit.Must(c.Table(t.Context(), view, expr.At{})).Version
	testnode.WantSQL(t, c, fmt.Sprintf("SELECT sum(total) FROM %s AS OF VERSION %d", view, version), total)
}

// A concurrent REFRESH stands for the automatic refresh.
func TestRefreshInTransactions(t *testing.T) {
	t.Parallel()
	for mode, query := range map[string]string{
		"additive": "SELECT shop, sum(amount) AS total FROM sales GROUP BY 1",
		"by group": "SELECT shop, sum(amount) AS total FROM sales GROUP BY 1 HAVING count(DISTINCT amount) > 0",
		"full":     "SELECT shop, amount AS total FROM sales LIMIT 100",
	} {
		t.Run(mode, func(t *testing.T) {
			_, admin := newSales(t)
			const refresh = "REFRESH MATERIALIZED VIEW v"
			const total = "SELECT sum(total) FROM v"
			testnode.RunScript(t, admin, "CREATE MATERIALIZED VIEW v REFRESH EVERY 1 HOUR AS "+query+"; INSERT INTO sales VALUES (NULL, 'a', 8, NULL)")
			testnode.WantSQL(t, admin, "SELECT mode FROM system.materialized_views WHERE name = 'v'", mode)

			tx := kit.Must(admin.Begin(t.Context()))
			kit.WantEqual(t, "total", inTransaction(t, admin, tx, refresh+";"+total), "15")
			kit.Must(0, tx.Rollback(t.Context()))
			wantStored(t, admin, "v", "7")

			tx = kit.Must(admin.Begin(t.Context()))
			kit.Must(0, tx.Save(t.Context(), "s"))
			inTransaction(t, admin, tx, refresh)
			kit.Must(0, tx.RollbackTo(t.Context(), "s"))
			kit.Must(0, tx.Commit(t.Context()))
			wantStored(t, admin, "v", "7")

			tx = kit.Must(admin.Begin(t.Context()))
			testnode.RunScript(t, admin, refresh)
			kit.WantEqual(t, "total", inTransaction(t, admin, tx, refresh+"; INSERT INTO sales VALUES (NULL, 'b', 16, NULL);"+refresh+";"+total), "31")
			testnode.RunScript(t, admin, "INSERT INTO sales VALUES (NULL, 'c', 32, NULL);"+refresh+"; DELETE FROM sales WHERE shop = 'c'")
			wantStored(t, admin, "v", "47")
			kit.Must(0, tx.Commit(t.Context()))
			wantStored(t, admin, "v", "31")

			tx = kit.Must(admin.Begin(t.Context()))
			inTransaction(t, admin, tx, "DELETE FROM sales;"+refresh)
			testnode.RunScript(t, admin, "INSERT INTO sales VALUES (NULL, 'c', 64, NULL);"+refresh)
			kit.Must(0, tx.Commit(t.Context()))
			testnode.RunScript(t, admin, refresh)
			wantStored(t, admin, "v", "64")
		})
	}
}

func TestViewWithNoData(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE MATERIALIZED VIEW a AS SELECT shop, sum(amount) AS total FROM sales GROUP BY 1 WITH NO DATA;
		CREATE MATERIALIZED VIEW b AS SELECT shop, sum(total) AS total, count(DISTINCT total) FROM a GROUP BY 1 WITH NO DATA;
		CREATE MATERIALIZED VIEW c (total) AS SELECT total FROM b LIMIT 9 WITH NO DATA;
		CREATE MATERIALIZED VIEW failing AS SELECT CAST(shop AS INT) FROM sales WITH NO DATA`)
	for _, statement := range []string{
		"SELECT * FROM a", "SELECT count(*) FROM b", "SELECT * FROM c", "REFRESH MATERIALIZED VIEW b", "CREATE TABLE t CLONE a",
		"CREATE TABLE t AS SELECT * FROM a", "CREATE MATERIALIZED VIEW d AS SELECT * FROM a",
	} {
		testnode.WantRefusal(t, admin, statement, "has not been populated")
	}
	wantPlan(t, admin, "", "SELECT shop, sum(amount) FROM sales GROUP BY 1", "daily")
	const populated = "SELECT name FROM system.materialized_views WHERE is_populated ORDER BY 1"
	testnode.WantSQL(t, admin, populated, "daily")

	const refresh = "REFRESH MATERIALIZED VIEW a; REFRESH MATERIALIZED VIEW b; REFRESH MATERIALIZED VIEW c"
	tx := kit.Must(admin.Begin(t.Context()))
	kit.WantEqual(t, "total", inTransaction(t, admin, tx, refresh+"; SELECT sum(total) FROM c"), "7")
	kit.Must(0, tx.Rollback(t.Context()))
	testnode.WantSQL(t, admin, populated, "daily")
	testnode.RunScript(t, admin, refresh)
	testnode.WantSQL(t, admin, "SELECT sum(total) FROM c", "7")
	wantPlan(t, admin, "", "SELECT shop, sum(amount) FROM sales GROUP BY 1", "a")

	testnode.RunScript(t, admin, "CREATE OR REPLACE MATERIALIZED VIEW a AS SELECT * FROM sales WITH NO DATA; ALTER TABLE sales ADD x INT")
	testnode.WantRefusal(t, admin, "SELECT * FROM a", "has not been populated")
}

func TestReadsAfterTheSourceHasOtherColumns(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE MATERIALIZED VIEW a REFRESH EVERY 1 HOUR AS SELECT * FROM sales;
		CREATE MATERIALIZED VIEW b REFRESH EVERY 1 HOUR AS SELECT * FROM a; ALTER TABLE sales ADD x INT DEFAULT 1`)
	testnode.WantSQL(t, admin, "SELECT sum(x) FROM b", "3")
	testnode.RunScript(t, admin, "ALTER TABLE sales ADD y INT DEFAULT 2")
	testnode.WantSQL(t, admin, "SELECT sum(y) FROM (SELECT y FROM b)", "6")
	testnode.RunScript(t, admin, "ALTER TABLE sales DROP at; CREATE MATERIALIZED VIEW top AS SELECT * FROM b ORDER BY amount LIMIT 1; ALTER TABLE sales DROP email; REFRESH MATERIALIZED VIEW top")
	testnode.WantSQL(t, admin, "SELECT * FROM top", "a|1|1|2")

	tx := kit.Must(admin.Begin(t.Context()))
	kit.WantEqual(t, "old columns", inTransaction(t, admin, tx, "ALTER TABLE sales ADD z INT FIRST; DELETE FROM sales WHERE shop = 'a'; SELECT * FROM b"), "b|2|1|2")
	kit.WantEqual(t, "new columns", inTransaction(t, admin, tx, "ALTER TABLE sales DROP y; REFRESH MATERIALIZED VIEW a; SELECT * FROM a"), "(null)|b|2|1")
	kit.Must(0, tx.Commit(t.Context()))
	testnode.WantSQL(t, admin, "SELECT * FROM b", "(null)|b|2|1")
}

func TestRefreshInATransactionReportsErrors(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE TABLE t (s TEXT); CREATE MATERIALIZED VIEW v REFRESH EVERY 1 HOUR AS SELECT CAST(s AS INT) AS total FROM t;
		INSERT INTO t VALUES ('1'), ('x')`)
	tx := kit.Must(admin.Begin(t.Context()))
	_, err := testnode.TrySQL(tx.In(t.Context()), admin, "REFRESH MATERIALIZED VIEW v")
	kit.WantEqual(t, "the cast fails", err != nil && strings.Contains(err.Error(), "cannot be cast"), true)
	kit.Must(0, tx.Rollback(t.Context()))

	tx = kit.Must(admin.Begin(t.Context()))
	inTransaction(t, admin, tx, "DELETE FROM t WHERE s = 'x'; REFRESH MATERIALIZED VIEW v")
	kit.Must(0, tx.Commit(t.Context()))
	wantStored(t, admin, "v", "1")
}

func TestCloneOfALaggingView(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, `ALTER MATERIALIZED VIEW daily REFRESH EVERY 1 HOUR; CREATE MATERIALIZED VIEW v REFRESH EVERY 1 HOUR AS SELECT total FROM daily;
		INSERT INTO sales VALUES (NULL, 'b', 8, NULL); CREATE TABLE copy CLONE v`)
	testnode.WantSQL(t, admin, "SELECT sum(total) FROM copy", "15")
}

func TestViewWithAColumnListRejectsMovedColumns(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE TABLE t (a TEXT, b TEXT); INSERT INTO t VALUES ('a', 'b'); CREATE MATERIALIZED VIEW v (x) AS SELECT * FROM t;
		CREATE MATERIALIZED VIEW top (x) AS SELECT * FROM t LIMIT 1; ALTER TABLE t ADD c TEXT DEFAULT 'c'`)
	testnode.WantSQL(t, admin, "SELECT x, c FROM v", "a|c")
	testnode.RunScript(t, admin, "ALTER TABLE t ALTER b FIRST")
	testnode.WantRefusal(t, admin, "SELECT x FROM v", `"b" has moved from position 2 to 1`)
	testnode.WantRefusal(t, admin, "REFRESH MATERIALIZED VIEW top", "has moved")
}

func TestRebuildKeepsCommentsAndWebhooks(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE MATERIALIZED VIEW v WITH (changes = '1 day') AS SELECT * FROM sales; COMMENT ON COLUMN v.shop IS 'the city';
		ALTER TABLE sales ADD x INT; REFRESH MATERIALIZED VIEW v`)
	kit.WantEqual(t, "comment", kit.Must(admin.Table(t.Context(), "v", expr.At{})).Schema.Fields[1].Doc, "the city")

	webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "v", Name: "hook"}})
	testnode.RunScript(t, admin, "ALTER TABLE sales ADD y INT")
	testnode.WantRefusal(t, admin, "REFRESH MATERIALIZED VIEW v", "would drop its webhooks")
	testnode.WantSQL(t, admin, "SELECT sum(amount) FROM v", "7")
}

func TestViewLimitCountsViewsWithNoData(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, "CREATE TABLE t (x INT); CREATE MATERIALIZED VIEW late AS SELECT x FROM t WITH NO DATA")
	for i := range 100 {
		testnode.RunScript(t, admin, fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS SELECT x FROM t", i))
	}
	testnode.WantRefusal(t, admin, "REFRESH MATERIALIZED VIEW late", "limit of 100")
	testnode.RunScript(t, admin, "CREATE OR REPLACE MATERIALIZED VIEW v0 AS SELECT x + 1 AS y FROM t")
}

func TestViewHidesTheErrorOfItsSourceView(t *testing.T) {
	t.Parallel()
	c, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE USER ana; GRANT CREATE ON SCHEMA public TO ana; CREATE TABLE t (s TEXT);
		CREATE MATERIALIZED VIEW numbers AS SELECT CAST(s AS INT) AS n FROM t; GRANT SELECT ON numbers TO ana`)
	ana := c.DialAs(0, "ana", "ana")
	testnode.RunScript(t, ana, "CREATE MATERIALIZED VIEW mine AS SELECT n FROM numbers")
	testnode.RunScript(t, admin, "INSERT INTO t VALUES ('secret')")
	testnode.WantRefusal(t, ana, "SELECT * FROM mine", "only its owner can see the cause")
	testnode.WantRefusal(t, ana, "CREATE TABLE copy CLONE mine", "only its owner can see the cause")
}

// The read flushes the query log, so its newest segment is not in the snapshot of the refresh.
func TestViewOfASystemTable(t *testing.T) {
	t.Parallel()
	admin := testnode.StartRecording(t, 48*time.Hour).Client
	testnode.RunScript(t, admin, "CREATE TABLE t (x INT); CREATE MATERIALIZED VIEW v AS SELECT * FROM system.query_log; REFRESH MATERIALIZED VIEW v")
	testnode.WantSQL(t, admin, "SELECT count(*) > 0 FROM v", "true")
}

func TestQuerySkipsAnUnreadableView(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	const query = "SELECT id, sum(x) FROM t GROUP BY id"
	r.RunAll("CREATE TABLE t (id INT, x INT); INSERT INTO t VALUES (1, 1), (1, 2), (2, 4); CREATE MATERIALIZED VIEW v AS " + query)
	state := kit.Must(r.Engine.Catalog.View().Table("v" + wire.StateSuffix))
	for seg := range state.All() {
		kit.NoError(t, os.Truncate(r.Engine.Shards.LocalDisks()[0].Path(catalog.SegmentFile(seg.ID).String()), 0))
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
	_, err := client.Call(t.Context(), admin, wire.ActionCreateTable, wire.CreateTable{Name: "forged", Fields: info.Schema.Fields, Options: info.Options})
	kit.WantEqual(t, "refused", err != nil && strings.Contains(err.Error(), "option view"), true)
	kit.Must(client.Call(t.Context(), admin, wire.ActionAlterTable, wire.AlterTable{Name: "sales", Options: &info.Options}))
	testnode.WantSQL(t, admin, "SELECT name FROM system.materialized_views", "daily")
}

func TestViewOfAnotherUserIsNotNamed(t *testing.T) {
	t.Parallel()
	c, admin := newSales(t)
	testnode.RunScript(t, admin, "CREATE USER ana; GRANT CREATE ON SCHEMA public TO ana")
	ana := c.DialAs(0, "ana", "ana")
	testnode.RunScript(t, ana, "CREATE TABLE t (x INT); INSERT INTO t VALUES (1)")
	testnode.RunScript(t, admin, "CREATE MATERIALIZED VIEW secret AS SELECT x, count(*) FROM t GROUP BY x")
	plan := kit.Must(testnode.TrySQL(t.Context(), ana, "EXPLAIN SELECT x, count(*) FROM t GROUP BY x"))
	if !strings.Contains(plan, "of another user") || strings.Contains(plan, "secret") {
		t.Error(plan)
	}
	testnode.WantRefusal(t, ana, "DROP TABLE t RESTRICT", "a view of another user")
}

func TestViewClearsItsErrorWhileAhead(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin := newSales(t)
		testnode.RunScript(t, admin, `ALTER MATERIALIZED VIEW daily REFRESH EVERY 1 HOUR; INSERT INTO sales VALUES (NULL, 'b', 8, NULL);
		CREATE MATERIALIZED VIEW totals INCREMENTAL AS SELECT shop, count(DISTINCT day) FROM daily GROUP BY 1; ALTER MATERIALIZED VIEW daily RENAME TO other`)
		view := kit.Must(c.Running().Engine.Catalog.View().Table("totals"))
		c.Until("the error is recorded", func() bool {
			return c.Running().Engine.Catalog.View().TableStore.Position(view.ID, "$error").Value != ""
		})
		testnode.RunScript(t, admin, "ALTER MATERIALIZED VIEW other RENAME TO daily")
		c.UntilSQL(admin, "SELECT failures FROM system.jobs WHERE name = 'materialized view totals'", "0")
	})
}

func TestViewServesItsTimeZone(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	const byDay = "SELECT CAST(at AS DATE), sum(amount) FROM sales WHERE at >= TIMESTAMPTZ '2026-03-28 12:00Z' GROUP BY 1 ORDER BY 1"
	wantPlan(t, admin, "Etc/UTC", byDay, "daily")
	wantPlan(t, admin, "Europe/Rome", byDay, "")

	create := "CREATE MATERIALIZED VIEW rome AS SELECT date_trunc('day', at) AS day, sum(amount) FROM sales GROUP BY 1"
	kit.Must(admin.Execute(t.Context(), wire.Statement{SQL: create, TimeZone: "Europe/Rome"}))
	wantPlan(t, admin, "Europe/Rome", byDay, "rome")
	for batch, err := range kit.Must(admin.Execute(t.Context(), wire.Statement{SQL: byDay, TimeZone: "Europe/Rome"})).Batches() {
		kit.WantEqual(t, "rows", kit.Must(batch, err).NumRows(), 1)
		kit.WantEqual(t, "day and sum", batch.Column(0).ValueStr(0)+" "+batch.Column(1).ValueStr(0), "2026-03-29 6")
	}
	testnode.WantSQL(t, admin, "SELECT count(*) FROM rome", "2")
}

func TestViewRights(t *testing.T) {
	t.Parallel()
	c, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE USER ana; CREATE USER bob; CREATE USER eve; GRANT SELECT ON sales TO ana, bob; GRANT CREATE ON SCHEMA public TO ana;
		CREATE POLICY own ON sales TO ana USING (shop = 'a'); CREATE POLICY everything ON sales TO bob USING (true); GRANT SELECT ON daily TO eve`)
	ana := c.DialAs(0, "ana", "ana")
	eve := c.DialAs(0, "eve", "eve")
	const total = "SELECT sum(amount) FROM sales"
	wantPlan(t, ana, "", total, "")
	testnode.WantSQL(t, ana, total, "5")
	testnode.WantRefusal(t, ana, "SELECT * FROM daily", "daily")

	testnode.RunScript(t, ana, "CREATE MATERIALIZED VIEW mine AS SELECT email, sum(amount) AS total FROM sales GROUP BY 1; GRANT SELECT ON mine TO eve")
	testnode.RunScript(t, admin, "INSERT INTO sales VALUES (NULL, 'a', 8, NULL), (NULL, 'b', 16, NULL)")
	testnode.WantSQL(t, eve, "SELECT sum(total) FROM mine", "13")
	testnode.WantSQL(t, eve, "SELECT sum(total) FROM daily", "31")
	wantPlan(t, admin, "", "SELECT email, sum(amount) FROM sales GROUP BY 1", "")
	testnode.WantRefusal(t, eve, "SELECT * FROM daily$state", "daily$state")
	testnode.WantRefusal(t, eve, "REFRESH MATERIALIZED VIEW daily", "owner")
	testnode.WantRefusal(t, eve, "CREATE MATERIALIZED VIEW stolen AS SELECT * FROM sales", "sales")

	testnode.RunScript(t, admin, "DROP POLICY own ON sales; CREATE POLICY own ON sales TO ana USING (shop = 'b')")
	testnode.WantSQL(t, eve, "SELECT sum(total) FROM mine", "18")
	testnode.RunScript(t, admin, "REVOKE SELECT ON sales FROM ana")
	testnode.WantRefusal(t, eve, "SELECT * FROM mine", "only its owner can see the cause")
}

func TestViewKeepsItsTags(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, "CREATE MATERIALIZED VIEW v AS SELECT * FROM sales; ALTER TABLE v ALTER email SET TAG pii; ALTER TABLE sales RENAME email TO mail")
	testnode.WantRefusal(t, admin, "REFRESH MATERIALIZED VIEW v", "tagged column")
}

func TestViewsWithUnusualQueries(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	testnode.RunScript(t, admin, `CREATE TABLE t (at TIMESTAMP, k TEXT, x INT);
		INSERT INTO t VALUES ('-infinity', '1', 30), ('2020-01-01', '2', 20), ('infinity', '3', 10), ('2020-01-01', 'x', 5);
		CREATE MATERIALIZED VIEW v INCREMENTAL REFRESH EVERY 1 HOUR AS (SELECT date_trunc('hour', at), k, 2026 AS y, sum(x) AS total, max(x) FROM t GROUP BY 1, 2, 3) WITH DATA;
		DELETE FROM t WHERE k = 'x'`)
	for query, want := range map[string]string{
		"SELECT 2 AS c, k, sum(x) AS s FROM t GROUP BY 1, k ORDER BY c, s LIMIT 1":     "2|3|10",
		"SELECT sum(x) FROM t WHERE at <= 'infinity'":                                  "60",
		"SELECT sum(x), max(x) FROM t WHERE CAST(k AS INT) > 1":                        "30|20",
		"SELECT count(1), count(DISTINCT k), min(k), count(*) FILTER (k > '1') FROM t": "3|3|1|2",
		"SELECT count(1), min(1) FROM t WHERE k = '2x'":                                "0|(null)",
	} {
		wantPlan(t, admin, "", query, "v")
		testnode.WantSQL(t, admin, query, want)
	}
	testnode.WantSQL(t, admin, "SELECT k AS x, -sum(x) AS key_2 FROM t GROUP BY k ORDER BY k DESC LIMIT 1", "3|-10")
	testnode.RunScript(t, admin, "INSERT INTO t VALUES ('infinity', '3', 1); REFRESH MATERIALIZED VIEW v")
	testnode.WantSQL(t, admin, "SELECT y, total FROM v WHERE k = '3'", "2026|11")
}

func TestViewsSkipIrregularHours(t *testing.T) {
	t.Parallel()
	_, admin := newSales(t)
	const byHour = "SELECT hour(at), count(*) FROM sales GROUP BY 1"
	for view, zone := range map[string]string{"lord_howe": "Australia/Lord_Howe", "kolkata": "Asia/Kolkata"} {
		create := "CREATE MATERIALIZED VIEW " + view + " AS SELECT date_trunc('hour', at), count(*) FROM sales GROUP BY 1"
		kit.Must(admin.Execute(t.Context(), wire.Statement{SQL: create, TimeZone: zone}))
	}
	wantPlan(t, admin, "Australia/Lord_Howe", byHour, "")
	wantPlan(t, admin, "Asia/Kolkata", byHour, "kolkata")
	testnode.RunScript(t, admin, "INSERT INTO sales (at) VALUES ('1905-12-31 18:40Z')")
	wantPlan(t, admin, "Asia/Kolkata", byHour, "")
}

func TestViewsOnALaggingView(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin := newSales(t)
		testnode.RunScript(t, admin, `ALTER MATERIALIZED VIEW daily REFRESH EVERY 1 HOUR; INSERT INTO sales VALUES (NULL, 'b', 8, NULL);
		CREATE MATERIALIZED VIEW totals INCREMENTAL AS SELECT shop, sum(total) AS total, count(DISTINCT day) FROM daily GROUP BY 1;
		INSERT INTO sales VALUES (NULL, 'b', 16, NULL); REFRESH MATERIALIZED VIEW totals`)
		const total = "SELECT total FROM totals WHERE shop = 'b'"
		testnode.WantSQL(t, admin, total, "26")
		testnode.RunScript(t, admin, "DELETE FROM sales WHERE at IS NULL; REFRESH MATERIALIZED VIEW daily") // its stored rows do not change
		c.UntilSQL(admin, total, "2")
	})
}

// A restore assigns new table ids, so the new source gets the id of the replaced source.
func TestViewAfterARestore(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	source := testnode.StartWithDisks(t, 1)
	for _, statement := range []string{
		"CREATE TABLE a (x INT)", "INSERT INTO a VALUES (1)", "CREATE MATERIALIZED VIEW v REFRESH EVERY 1 HOUR AS SELECT sum(x) FROM a",
		"CREATE OR REPLACE TABLE a (x INT)", "INSERT INTO a VALUES (500)", "CREATE TASK t SCHEDULE '@daily' AS DELETE FROM a",
	} {
		source.Query(statement)
	}
	source.BackUpTo(vault)

	c := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{vault}}}
	c.Form(1)
	admin := c.Dial(0)
	kit.Must(client.Call(t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault}))
	testnode.WantSQL(t, admin, "SELECT * FROM v", "500")
	testnode.RunScript(t, admin, "REFRESH MATERIALIZED VIEW v")
	testnode.WantSQL(t, admin, "SELECT sum(x) FROM a", "500")
	testnode.WantSQL(t, admin, "SELECT state FROM system.tasks", "suspended")
}
