package daemon

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// dialAs connects to node i with a new token.
func (c *testCluster) dialAs(i int, name, role string) *client.Client {
	admin := c.dial(i)
	secret := orPanic(client.Call(c.t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: name, Role: role}))
	cl := orPanic(client.Dial(c.t.Context(), c.nodes[i].Addr(), client.WithToken(secret.Text, orPanic(admin.Authorities(c.t.Context())))))
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

// runScript runs statements that are separated by semicolons.
func runScript(t testing.TB, c *client.Client, script string) {
	t.Helper()
	for text := range strings.SplitSeq(script, ";") {
		if _, err := trySQL(t.Context(), c, text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
}

// wantRefusal expects an error that has a text, and none of the hidden values.
func wantRefusal(t testing.TB, c *client.Client, statement, text string) {
	t.Helper()
	if got, err := trySQL(t.Context(), c, statement); err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "secret") {
		t.Errorf("%s = %q, %v; want an error with %q", statement, got, err, text)
	}
}

// shopScript creates a table of which user ana sees the German rows with masked addresses. All hidden values have the word secret.
const shopScript = `CREATE SCHEMA shop;
	CREATE TABLE shop.orders (id BIGINT PRIMARY KEY, country VARCHAR, email VARCHAR, code VARCHAR, total INTEGER, CHECK (total >= 0 OR email = ''));
	INSERT INTO shop.orders VALUES (1, 'DE', 'secret1', '10', 5), (2, 'FR', 'secret2', 'secret', 6), (3, 'DE', 'secret3', '30', 7), (4, NULL, NULL, 'secret', 8);
	CREATE TABLE shop.salaries (secret BIGINT);
	CREATE ROLE analyst;
	CREATE USER ana IN ROLE analyst ATTRIBUTES (country = 'DE');
	GRANT USAGE ON SCHEMA shop TO analyst;
	GRANT SELECT, INSERT, UPDATE, DELETE ON shop.orders TO analyst;
	CREATE POLICY own ON shop.orders TO analyst USING (country = user_attribute('country'));
	ALTER TABLE shop.orders ALTER email SET TAG pii;
	CREATE MASK hide ON TAG pii USING '***'`

// newShop returns a cluster after shopScript, with clients for the administrator and for ana.
func newShop(t *testing.T, nodes int, vaults ...string) (c *testCluster, admin, ana *client.Client) {
	t.Parallel()
	c = &testCluster{t: t, vaults: vaults}
	c.form(nodes)
	admin = c.dial(0)
	runScript(t, admin, shopScript)
	return c, admin, c.dialAs(nodes-1, "laptop", "ana")
}

func TestRightsOfReads(t *testing.T) {
	c, admin, ana := newShop(t, 3)
	wantSQL(t, ana, "SELECT id, email FROM shop.orders ORDER BY id", "1|***;3|***")
	wantSQL(t, ana, "SELECT count(*), min(email), max(total), count(DISTINCT email) FROM shop.orders", "2|***|7|1")
	wantSQL(t, ana, "SELECT count(*) FROM shop.orders WHERE email = 'secret1'", "0")
	wantSQL(t, ana, "SELECT count(*) FROM shop.orders WHERE CAST(code AS INTEGER) > 20", "1")
	wantSQL(t, ana, "SELECT a.id, b.email FROM shop.orders a JOIN shop.orders b ON a.id = b.id ORDER BY 1", "1|***;3|***")
	wantSQL(t, ana, "SELECT name, row_count FROM system.tables", "shop.orders|(null)")
	wantSQL(t, c.dialAs(1, "r", "reader"), "SELECT count(*) FROM shop.orders", "0")
	if plan := orPanic(trySQL(t.Context(), ana, "EXPLAIN SELECT id FROM shop.orders WHERE id = 2")); strings.Contains(plan, "read ") {
		t.Errorf("the plan has counts: %s", plan)
	}

	_, hidden := trySQL(t.Context(), ana, "DESCRIBE HISTORY shop.salaries")
	_, missing := trySQL(t.Context(), ana, "DESCRIBE HISTORY shop.salariez")
	if hidden == nil || hidden.Error() != strings.ReplaceAll(missing.Error(), "salariez", "salaries") {
		t.Errorf("a hidden table: %v; a missing table: %v", hidden, missing)
	}
	wantRefusal(t, ana, "DESCRIBE HISTORY shop.orders", "row policy or mask")
	wantRefusal(t, ana, "SELECT * FROM system.disks", "needs the role reader")

	forged := &expr.Query{Table: "shop.orders", Restriction: &expr.Restriction{}}
	for batch, err := range ana.Scan(t.Context(), forged) {
		if err != nil || strings.Contains(fmt.Sprint(batch), "secret") {
			t.Errorf("a query with its own restriction: %v, %v", batch, err)
		}
	}

	runScript(t, admin, `ALTER TABLE shop.orders RENAME email TO mail; ALTER TABLE shop.orders RENAME country TO land; ALTER TABLE shop.orders RENAME TO sales;
		CREATE TABLE shop.copy CLONE shop.sales; CREATE OR REPLACE MASK hide ON TAG pii USING keyed_hash(value)`)
	wantSQL(t, ana, "SELECT count(DISTINCT email), max(length(email)) FROM shop.sales AS OF VERSION 2", "2|32")
	wantSQL(t, ana, "SELECT count(*) FROM shop.copy WHERE mail NOT LIKE 'secret%'", "2")
	wantSQL(t, admin, "SHOW POLICIES ON shop.sales", "shop.sales|own|false|ALL|analyst|land = user_attribute('country')|(null)")
	wantRefusal(t, admin, "ALTER TABLE shop.sales DROP COLUMN land", `policy "own" reads it`)
	runScript(t, admin, "CREATE OR REPLACE TABLE shop.copy AS SELECT mail, land FROM shop.sales")
	wantSQL(t, ana, "SELECT count(*) FROM shop.copy WHERE mail NOT LIKE 'secret%'", "2")

	runScript(t, admin, "REVOKE SELECT ON shop.sales FROM analyst; GRANT SELECT (id) ON shop.sales TO ana")
	wantSQL(t, ana, "SELECT count(*), max(id) FROM shop.sales", "2|3")
	wantRefusal(t, ana, "SELECT * FROM shop.sales", `SELECT on column "land"`)
	wantRefusal(t, ana, "SELECT id FROM shop.sales ORDER BY total", `SELECT on column "total"`)
	wantSQL(t, ana, "SHOW GRANTS ON shop.sales FOR ana", "table|shop.sales|id|ana|SELECT|(null)")
	runScript(t, admin, "REVOKE USAGE ON SCHEMA shop FROM analyst")
	wantRefusal(t, ana, "SELECT id FROM shop.sales", "lacks the privilege USAGE")
}

func TestRightsOfWrites(t *testing.T) {
	_, admin, ana := newShop(t, 1)
	wantSQL(t, ana, "UPDATE shop.orders SET total = total + 10 RETURNING id", "1;3")
	wantSQL(t, ana, "INSERT INTO shop.orders VALUES (5, 'DE', 'new', '', 1)", "1")
	wantSQL(t, ana, "DELETE FROM shop.orders WHERE id IN (2, 3)", "1")
	wantSQL(t, ana, "INSERT INTO shop.orders (id, country, total) VALUES (5, 'DE', 2) ON CONFLICT (id) DO UPDATE SET total = excluded.total", "1")
	wantSQL(t, admin, "SELECT id, email, total FROM shop.orders ORDER BY id", "1|secret1|15;2|secret2|6;4|(null)|8;5|new|2")
	wantSQL(t, ana, `SELECT count("tarn.rowid"), count(*) FILTER (WHERE "tarn.rowid" BETWEEN 0 AND 1e12) FROM shop.orders`, "2|0")

	for statement, text := range map[string]string{
		"INSERT INTO shop.orders VALUES (6, 'FR', '', '', 1)":               "violates row-level security",
		"INSERT INTO shop.orders (id) VALUES (6)":                           "violates row-level security",
		"UPDATE shop.orders SET country = 'FR'":                             "violates row-level security",
		"UPDATE shop.orders SET email = '***'":                              "is masked",
		"UPDATE shop.orders SET code = lower(email)":                        "is masked",
		"UPDATE shop.orders SET total = 1 RETURNING *":                      "is masked",
		"UPDATE shop.orders SET total = -1":                                 "its values are hidden",
		"INSERT OR REPLACE INTO shop.orders VALUES (2, 'DE', '', '', 1)":    "is masked",
		"INSERT OR REPLACE INTO shop.orders (id, country) VALUES (2, 'DE')": "existing row violates row-level security",
		"INSERT OVERWRITE shop.orders VALUES (2, 'DE', '', '', 1)":          "row policy or mask",
		"TRUNCATE shop.orders":                                              "lacks the privilege TRUNCATE",
		"DROP TABLE shop.orders":                                            "must be the owner",
		"DROP TABLE shop.salaries":                                          "does not exist",
		"DROP SCHEMA shop CASCADE":                                          "must be the owner",
		"DROP POLICY own ON shop.orders":                                    "must be the owner",
		"GRANT SELECT ON shop.salaries TO ana":                              "does not exist",
		"GRANT admin TO ana":                                                "needs the role admin",
		"CREATE TABLE mine (n BIGINT)":                                      "lacks the privilege CREATE",
	} {
		wantRefusal(t, ana, statement, text)
	}

	runScript(t, admin, "GRANT CREATE ON SCHEMA shop TO ana; ALTER DEFAULT PRIVILEGES FOR ROLE ana GRANT SELECT ON TABLES TO PUBLIC")
	wantRefusal(t, ana, "CREATE TABLE shop.copy CLONE shop.orders", "row policy or mask")
	wantRefusal(t, ana, "CREATE OR REPLACE TABLE shop.salaries AS SELECT id FROM shop.orders", "already exists")
	wantRefusal(t, ana, "CREATE OR REPLACE TABLE shop.orders AS SELECT * FROM shop.orders", "must be the owner")
	runScript(t, ana, "CREATE TABLE shop.mine AS SELECT email FROM shop.orders; ALTER TABLE shop.mine ADD COLUMN n INTEGER DEFAULT 1")
	wantSQL(t, ana, "SELECT DISTINCT email FROM shop.mine", "***")
	wantSQL(t, ana, "SHOW GRANTS ON shop.mine", "table|shop.mine|(null)|ana|OWNER|(null);table|shop.mine|(null)|public|SELECT|(null)")
	runScript(t, ana, "DROP TABLE shop.mine; UNDROP TABLE shop.mine")
	runScript(t, admin, "DROP TABLE shop.salaries")
	wantRefusal(t, ana, "UNDROP TABLE shop.salaries", "no dropped table")
	wantRefusal(t, admin, "DROP USER ana", "cannot be dropped")
}

func TestWriterIsSubjectToPolicies(t *testing.T) {
	c, admin, _ := newShop(t, 1)
	etl := c.dialAs(0, "etl", "writer")
	wantRefusal(t, admin, "CREATE USER etl", "name of a token")
	for _, name := range []string{"ana", "admin"} {
		if _, err := client.Call(t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: name, Role: "reader"}); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("a reader's token with the name %s: %v", name, err)
		}
	}
	wantRefusal(t, etl, "DROP TABLE shop.orders", "must be the owner")
	wantRefusal(t, etl, "ALTER TABLE shop.orders ALTER email UNSET TAG pii", "must be the owner")
	wantSQL(t, etl, "DELETE FROM shop.orders", "0")

	runScript(t, etl, "CREATE TABLE own (n BIGINT); CREATE POLICY none ON own USING (false); INSERT INTO own VALUES (1)")
	wantSQL(t, etl, "SELECT n FROM own", "1")
	wantSQL(t, c.dialAs(0, "other", "writer"), "SELECT count(*) FROM own", "0")
	runScript(t, admin, "GRANT ALL ON shop.salaries TO PUBLIC")
	wantRefusal(t, c.dialAs(0, "r", "reader"), "DELETE FROM shop.salaries", "needs the role writer")
}

func TestRulesThatCanFailAreRejected(t *testing.T) {
	_, admin, _ := newShop(t, 1)
	wantRefusal(t, admin, "CREATE POLICY p ON shop.orders USING (CAST(code AS INTEGER) > 1)", "can fail")
	wantRefusal(t, admin, "CREATE POLICY p ON shop.orders USING (nope = 1)", "no column")
	wantRefusal(t, admin, "CREATE POLICY p ON shop.orders USING (id IN (SELECT 1))", "a subquery is not allowed")
	wantRefusal(t, admin, "ALTER TABLE shop.orders ALTER total SET TAG pii", "is invalid")
	wantRefusal(t, admin, "CREATE USER bob PASSWORD 'secret'", "no passwords")
	runScript(t, admin, "CREATE MASK nothing ON TAG money USING NULL; ALTER TABLE shop.orders ALTER total SET TAG money")
	wantRefusal(t, admin, "ALTER TABLE shop.orders ALTER email SET TAG money", "two masks")
}

func TestRevocationReachesTransactions(t *testing.T) {
	_, admin, ana := newShop(t, 1)
	tx := orPanic(ana.Begin(t.Context()))
	runScript(t, admin, "GRANT SELECT ON shop.salaries TO ana")
	if got, err := trySQL(tx.In(t.Context()), ana, "SELECT count(*) FROM shop.orders"); got != "2" {
		t.Errorf("after a grant on another table: %q, %v", got, err)
	}
	runScript(t, admin, "REVOKE analyst FROM ana")
	if got, err := trySQL(tx.In(t.Context()), ana, "SELECT count(*) FROM shop.orders"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("after the revocation: %q, %v", got, err)
	}
	runScript(t, admin, "ALTER USER ana NOLOGIN")
	wantRefusal(t, ana, "SELECT 1", "not permitted to log in")
}

func TestNoTransactionOutlastsARevocation(t *testing.T) {
	_, admin, ana := newShop(t, 1)
	for _, c := range []struct{ grant, revoke, read string }{
		{"GRANT admin TO ana", "REVOKE admin FROM ana", "shop.salaries"},
		{"GRANT SELECT ON shop.salaries TO ana", "CREATE OR REPLACE TABLE shop.salaries (n BIGINT); REVOKE SELECT ON shop.salaries FROM ana", "shop.salaries"},
	} {
		runScript(t, admin, c.grant)
		in := orPanic(ana.Begin(t.Context())).In(t.Context())
		orPanic(trySQL(in, ana, "SELECT count(*) FROM "+c.read))
		runScript(t, admin, c.revoke)
		if got, err := trySQL(in, ana, "SELECT count(*) FROM "+c.read); err == nil {
			t.Errorf("after %s: %q; want an error", c.revoke, got)
		}
	}
}

func TestNamesOfOtherOwners(t *testing.T) {
	_, admin, ana := newShop(t, 1)
	runScript(t, admin, "CREATE SCHEMA own AUTHORIZATION ana; CREATE TABLE own.secret (n BIGINT); CREATE TABLE own.teams (n BIGINT)")
	runScript(t, ana, `CREATE TABLE own.mine (n BIGINT); ALTER TABLE own.mine RENAME TO "Mine"`)
	wantRefusal(t, ana, `CREATE TABLE own."TEAMS" (n BIGINT)`, "differs only in case")
	wantRefusal(t, ana, `ALTER TABLE own."Mine" RENAME TO "Teams"`, "differs only in case")
	wantRefusal(t, ana, "DROP SCHEMA own", "of other owners")
	wantRefusal(t, ana, "DROP SCHEMA own CASCADE", "of other owners")
}

// TestActionsHaveRules calls each declared action as a user without privileges, naming a hidden table wherever a request has a name.
func TestActionsHaveRules(t *testing.T) {
	c, admin, _ := newShop(t, 1)
	runScript(t, admin, "CREATE USER nobody")
	info := orPanic(admin.Table(t.Context(), "shop.orders", expr.At{}))
	callers := map[credential.Role]*client.Client{}
	for _, role := range []credential.Role{"nobody", credential.Reader, credential.Writer} {
		callers[role] = c.dialAs(0, "as-"+string(role), string(role))
	}

	for _, a := range wire.Actions() {
		for role, caller := range callers {
			if a.Name == wire.ActionAwaitSignal.Name || role.May(a.Role) {
				continue
			}
			for _, table := range []string{info.Name, info.ID} {
				request := map[string]any{"name": info.Name, "names": []string{info.Name}, "table": table, "as": "copy", "user": "ana"}
				response, err := client.Call(t.Context(), caller, wire.Action[any, json.RawMessage](a), any(request))
				if !(a.ByGrants && role.IsUser()) && !fault.IsCode(err, fault.PermissionDenied) {
					t.Errorf("%s as %s: %v; want a refusal", a.Name, role, err)
				}
				if text := fmt.Sprint(string(response), err); strings.Contains(text, "secret1") || strings.Contains(text, "email") || strings.Contains(string(response), "orders") {
					t.Errorf("%s as %s reveals the table: %s", a.Name, role, text)
				}
			}
		}
	}
	wantSQL(t, admin, "SELECT name, row_count FROM system.tables", "shop.orders|4;shop.salaries|0")
}

func TestRoleLimits(t *testing.T) {
	c, admin, ana := newShop(t, 1)
	c.createTable(0)
	orPanic(0, c.append(0, 0, 200_000))
	runScript(t, admin, "GRANT SELECT ON t TO ana; ALTER ROLE analyst SET max_memory = '1MB'")
	wantRefusal(t, ana, "SELECT n, count(*) FROM t GROUP BY n", "memory")

	// The result has 400 MB, so the query runs until it is read.
	wide := wire.Statement{SQL: "SELECT n, '" + strings.Repeat("x", 2000) + "' AS wide FROM t"}
	runScript(t, admin, "ALTER ROLE analyst RESET max_memory; ALTER USER ana SET max_concurrent_queries = 1")
	defer runtime.KeepAlive(orPanic(ana.Execute(t.Context(), wide))) // the collection of a result cancels its query
	wantRefusal(t, ana, "SELECT count(*) FROM t", "max_concurrent_queries")

	runScript(t, admin, "ALTER USER ana RESET max_concurrent_queries; ALTER ROLE public SET statement_timeout = '2s'")
	late, ended := ana.Execute(t.Context(), wire.Statement{SQL: wide.SQL + " AS late"})
	if ended == nil { // on a slow machine, the timeout can precede the first rows
		c.until("the timeout", func() bool {
			return orPanic(trySQL(t.Context(), admin, "SELECT count(*) FROM system.queries WHERE user_name = 'ana' AND query LIKE '%late'")) == "0"
		})
		for _, ended = range late.Batches() {
		}
	}
	if !fault.IsCode(ended, fault.DeadlineExceeded) || !strings.Contains(ended.Error(), "statement_timeout") {
		t.Errorf("the slow query ended with %v", ended)
	}
}

func TestRightsInBackups(t *testing.T) {
	vault := t.TempDir()
	c, admin, ana := newShop(t, 1, vault)
	mustCall(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	runScript(t, admin, "ALTER POLICY own ON shop.orders USING (id = 3)")
	mustCall(t, admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "shop.orders", As: "shop.old"})
	wantSQL(t, ana, "SELECT id, email FROM shop.old", "3|***")

	c.stop(0)
	c.start(0)
	wantSQL(t, c.dialAs(0, "phone", "ana"), "SELECT id, email FROM shop.orders", "3|***")

	for _, apply := range []func(*client.Client){
		func(to *client.Client) { mustCall(t, to, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault}) },
		func(to *client.Client) { mustCall(t, to, wire.ActionFollow, wire.FollowBackups{Vault: vault}) },
	} {
		other := &testCluster{t: t, vaults: []string{vault}}
		other.form(1)
		apply(other.dial(0))
		wantSQL(t, other.dialAs(0, "laptop", "ana"), "SELECT id, email FROM shop.orders ORDER BY id", "1|***;3|***")
	}
}

func TestRevocationCancelsRunningQuery(t *testing.T) {
	c, admin, ana := newShop(t, 1)
	createAccounts(t, admin, "big", 4e6) // more than the buffers of a stream hold
	runScript(t, admin, "GRANT SELECT ON big TO ana; CREATE TABLE copy CLONE big")
	var results []*client.Result
	for _, name := range []string{"big", "copy"} {
		results = append(results, orPanic(ana.SQL(t.Context(), "SELECT * FROM "+name)))
	}
	runScript(t, admin, "CREATE OR REPLACE TABLE copy (n BIGINT); REVOKE SELECT ON big, copy FROM ana")
	c.until("the end of the queries", func() bool {
		return execute(t, admin, "SELECT count(*) FROM system.queries WHERE user_name = 'ana'") == "0"
	})
	for i, result := range results {
		var err error
		for _, err = range result.Batches() {
		}
		if !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("query %d ended with %v", i, err)
		}
	}
}

func TestRulesHaveNoDanglingNames(t *testing.T) {
	_, admin, ana := newShop(t, 1)
	wantRefusal(t, admin, "CREATE POLICY p ON shop.orders USING (NOT pg_has_role('intern', 'member'))", `role "intern" does not exist`)
	runScript(t, admin, "CREATE ROLE intern; CREATE POLICY p ON shop.orders USING (NOT pg_has_role('intern', 'member'))")
	wantRefusal(t, admin, "DROP ROLE intern", `policy "p"`)

	runScript(t, admin, "ALTER TABLE shop.salaries ADD COLUMN n BIGINT; GRANT SELECT (n) ON shop.salaries TO ana; ALTER TABLE shop.salaries DROP COLUMN n")
	wantRefusal(t, ana, "SELECT count(*) FROM shop.salaries", "does not exist")

	runScript(t, admin, "ALTER TABLE shop.orders OWNER TO ana")
	wantRefusal(t, ana, "REVOKE ALL ON ALL TABLES IN SCHEMA shop FROM PUBLIC", "other owners")
	runScript(t, admin, "ALTER USER ana SET ATTRIBUTES (country = 'US') -- secret")
	wantSQL(t, admin, "SELECT detail FROM system.audit WHERE object_name = 'ana' AND detail LIKE 'ALTER%'", "ALTER USER ana SET ATTRIBUTES (country = 'US')")
}

func TestQueryLogCountsNoHiddenRows(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, systemRetention: week}
	c.form(1)
	runScript(t, c.dial(0), shopScript)
	ana := c.dialAs(0, "laptop", "ana")
	runScript(t, ana, "UPDATE shop.orders SET total = 1; DELETE FROM shop.orders WHERE id = 1; DELETE FROM shop.orders")
	wantSQL(t, ana, "SELECT count(*), max(rows_read) FROM system.query_log WHERE query LIKE '%shop.orders%'", "3|0")
}
