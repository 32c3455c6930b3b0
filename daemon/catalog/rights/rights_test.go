package rights_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestRightsOfReads(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin, ana := testnode.NewShop(t, 3)
		testnode.WantSQL(t, ana, "SELECT id, email FROM shop.orders ORDER BY id", "1|***;3|***")
		testnode.WantSQL(t, ana, "SELECT count(*), min(email), max(total), count(DISTINCT email) FROM shop.orders",
			"2|***|7|1")
		testnode.WantSQL(t, ana, "SELECT count(*) FROM shop.orders WHERE email = 'secret1'", "0")
		testnode.WantSQL(t, ana, "SELECT count(*) FROM shop.orders WHERE CAST(code AS INTEGER) > 20", "1")
		testnode.WantSQL(t, ana, "SELECT a.id, b.email FROM shop.orders a JOIN shop.orders b ON a.id = b.id ORDER BY 1",
			"1|***;3|***")
		testnode.WantSQL(t, ana, "SELECT name, row_count FROM system.tables", "shop.orders|(null)")
		testnode.WantSQL(t, c.DialAs(1, "r", "reader"), "SELECT count(*) FROM shop.orders", "0")
		plan := kit.Must(testnode.TrySQL(t.Context(), ana, "EXPLAIN SELECT id FROM shop.orders WHERE id = 2"))
		if regexp.MustCompile(`read \d`).MatchString(plan) {
			t.Errorf("the plan has counts: %s", plan)
		}

		_, hidden := testnode.TrySQL(t.Context(), ana, "DESCRIBE HISTORY shop.salaries")
		_, missing := testnode.TrySQL(t.Context(), ana, "DESCRIBE HISTORY shop.salariez")
		if hidden == nil || hidden.Error() != strings.ReplaceAll(missing.Error(), "salariez", "salaries") {
			t.Errorf("a hidden table: %v; a missing table: %v", hidden, missing)
		}
		testnode.WantRefusal(t, ana, "DESCRIBE HISTORY shop.orders", "row policy or mask")
		testnode.WantRefusal(t, ana, "SELECT * FROM system.disks", "needs the role reader")

		forged := &expr.Query{Table: "shop.orders", Restriction: &expr.Restriction{}}
		for batch, err := range ana.Scan(t.Context(), forged) {
			if err != nil || strings.Contains(fmt.Sprint(batch), "secret") {
				t.Errorf("a query with its own restriction: %v, %v", batch, err)
			}
		}

		testnode.RunScript(t, admin, `ALTER TABLE shop.orders RENAME email TO mail;
		ALTER TABLE shop.orders RENAME country TO land; ALTER TABLE shop.orders RENAME TO sales;
		CREATE TABLE shop.copy CLONE shop.sales; CREATE OR REPLACE MASK hide ON TAG pii USING keyed_hash(value)`)
		testnode.WantSQL(t, ana, "SELECT count(DISTINCT email), max(length(email)) FROM shop.sales AS OF VERSION 2",
			"2|32")
		testnode.WantSQL(t, ana, "SELECT count(*) FROM shop.copy WHERE mail NOT LIKE 'secret%'", "2")
		testnode.WantSQL(t, admin, "SHOW POLICIES ON shop.sales",
			"shop.sales|own|false|ALL|analyst|land = user_attribute('country')|(null)|(null)")
		testnode.WantRefusal(t, admin, "ALTER TABLE shop.sales DROP COLUMN land", `would break policy "own"`)
		testnode.RunScript(t, admin, "CREATE OR REPLACE TABLE shop.copy AS SELECT mail, land FROM shop.sales")
		testnode.WantSQL(t, ana, "SELECT count(*) FROM shop.copy WHERE mail NOT LIKE 'secret%'", "2")

		testnode.RunScript(t, admin, "REVOKE SELECT ON shop.sales FROM analyst; GRANT SELECT (id) ON shop.sales TO ana")
		testnode.WantSQL(t, ana, "SELECT count(*), max(id) FROM shop.sales", "2|3")
		testnode.WantRefusal(t, ana, "SELECT * FROM shop.sales", `SELECT on column "land"`)
		testnode.WantRefusal(t, ana, "SELECT id FROM shop.sales ORDER BY total", `SELECT on column "total"`)
		testnode.WantSQL(t, ana, "SHOW GRANTS ON shop.sales FOR ana", "table|shop.sales|id|ana|SELECT|(null)")
		testnode.RunScript(t, admin, "REVOKE USAGE ON SCHEMA shop FROM analyst")
		testnode.WantRefusal(t, ana, "SELECT id FROM shop.sales", "lacks the privilege USAGE")
	})
}

func TestWriterIsSubjectToPolicies(t *testing.T) {
	t.Parallel()
	c, admin, _ := testnode.NewShop(t, 1)
	etl := c.DialAs(0, "etl", "writer")
	testnode.WantRefusal(t, admin, "CREATE USER etl", "name of a token")
	for _, name := range []string{"ana", "admin"} {
		_, err := rpc.Call(t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: name, Role: "reader"})
		if !fault.IsCode(err, fault.Conflict) {
			t.Errorf("a reader's token with the name %s: %v", name, err)
		}
	}
	testnode.WantRefusal(t, etl, "DROP TABLE shop.orders", "must be the owner")
	testnode.WantRefusal(t, etl, "ALTER TABLE shop.orders ALTER email UNSET TAG pii", "must be the owner")
	testnode.WantSQL(t, etl, "DELETE FROM shop.orders", "0")

	testnode.RunScript(t, etl,
		"CREATE TABLE own (n BIGINT); CREATE POLICY none ON own USING (false); INSERT INTO own VALUES (1)")
	testnode.WantSQL(t, etl, "SELECT n FROM own", "1")
	testnode.WantSQL(t, c.DialAs(0, "other", "writer"), "SELECT count(*) FROM own", "0")
	testnode.RunScript(t, admin, "GRANT ALL ON shop.salaries TO PUBLIC")
	testnode.WantRefusal(t, c.DialAs(0, "r", "reader"), "DELETE FROM shop.salaries", "needs the role writer")
}

// TestActionsHaveRules calls each declared action as a user without privileges, naming a hidden table wherever a
// request has a name.
func TestActionsHaveRules(t *testing.T) {
	t.Parallel()
	c, admin, _ := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin, "CREATE USER nobody")
	info := kit.Must(admin.Table(t.Context(), "shop.orders", expr.At{}))
	callers := map[credential.Role]*rpc.Client{}
	for _, role := range []credential.Role{"nobody", credential.Reader, credential.Writer} {
		callers[role] = c.DialAs(0, "as-"+string(role), string(role))
	}

	for _, a := range wire.Actions() {
		for role, caller := range callers {
			if a.Name == wire.ActionAwaitSignal.Name || role.May(a.Role) {
				continue
			}
			for _, table := range []string{info.Name, info.ID} {
				request := map[string]any{
					"name":  info.Name,
					"names": []string{info.Name},
					"table": table,
					"as":    "copy",
					"user":  "ana",
				}
				response, err := rpc.Call(t.Context(), caller, wire.Action[any, json.RawMessage](a), any(request))
				for kit.DropUnknownMember(request, err) {
					response, err = rpc.Call(t.Context(), caller, wire.Action[any, json.RawMessage](a), any(request))
				}
				mayCall := a.ByGrants && (role.IsUser() || a.Role == credential.Gateway) // the latter for its own token
				if !mayCall && !fault.IsCode(err, fault.PermissionDenied) {
					t.Errorf("%s as %s: %v; want a refusal", a.Name, role, err)
				}
				text := fmt.Sprint(string(response), err)
				if strings.Contains(text, "secret1") || strings.Contains(text, "email") ||
					strings.Contains(string(response), "orders") {
					t.Errorf("%s as %s reveals the table: %s", a.Name, role, text)
				}
			}
		}
	}
	testnode.WantSQL(t, admin, "SELECT name, row_count FROM system.tables", "shop.orders|4;shop.salaries|0")
}

func TestRoleLimits(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin, ana := testnode.NewShop(t, 1)
		c.CreateNumbers(0)
		kit.Must(0, c.AppendNumbers(0, 0, 200_000))
		testnode.RunScript(t, admin, "GRANT SELECT ON t TO ana; ALTER ROLE analyst SET max_memory = '1MB'")
		testnode.WantRefusal(t, ana, "SELECT n, count(*) FROM t GROUP BY n", "memory")

		// The result has 400 MB, so the query runs until it is read.
		wide := wire.Statement{SQL: "SELECT n, '" + strings.Repeat("x", 2000) + "' AS wide FROM t"}
		testnode.RunScript(t, admin,
			"ALTER ROLE analyst RESET max_memory; ALTER USER ana SET max_concurrent_queries = 1")
		// the collection of a result cancels its query
		defer runtime.KeepAlive(kit.Must(ana.Execute(t.Context(), wide)))
		testnode.WantRefusal(t, ana, "SELECT count(*) FROM t", "max_concurrent_queries")

		testnode.RunScript(t, admin,
			"ALTER USER ana RESET max_concurrent_queries; ALTER ROLE public SET statement_timeout = '2s'")
		late, ended := ana.Execute(t.Context(), wire.Statement{SQL: wide.SQL + " AS late"})
		if ended == nil { // on a slow machine, the timeout can precede the first rows
			c.Until("the timeout", func() bool {
				return kit.Must(testnode.TrySQL(t.Context(), admin,
					"SELECT count(*) FROM system.queries WHERE user_name = 'ana' AND query LIKE '%late'")) == "0"
			})
			for _, ended = range late.Batches() {
			}
		}
		if !fault.IsCode(ended, fault.DeadlineExceeded) || !strings.Contains(ended.Error(), "statement_timeout") {
			t.Errorf("the slow query ended with %v", ended)
		}
	})
}

func TestRightsInBackups(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	c, admin, ana := testnode.NewShop(t, 1, vault)
	testnode.Call(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	testnode.RunScript(t, admin, "ALTER POLICY own ON shop.orders USING (id = 3)")
	testnode.Call(t, admin, wire.ActionRestoreBackup, wire.RestoreBackup{
		Vault: vault,
		Table: "shop.orders",
		As:    "shop.old",
	})
	testnode.WantSQL(t, ana, "SELECT id, email FROM shop.old", "3|***")

	c.Stop(0)
	c.Start(0)
	testnode.WantSQL(t, c.DialAs(0, "phone", "ana"), "SELECT id, email FROM shop.orders", "3|***")

	for _, apply := range []func(*rpc.Client){
		func(to *rpc.Client) {
			testnode.Call(t, to, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault})
		},
		func(to *rpc.Client) { testnode.Call(t, to, wire.ActionFollow, wire.FollowBackups{Vault: vault}) },
	} {
		other := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{vault}}}
		other.Form(1)
		apply(other.Dial(0))
		testnode.WantSQL(t, other.DialAs(0, "laptop", "ana"), "SELECT id, email FROM shop.orders ORDER BY id",
			"1|***;3|***")
	}
}

func TestRevocationCancelsRunningQuery(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin, ana := testnode.NewShop(t, 1)
		testnode.CreateAccounts(t, admin, "big", 4e6) // more than the buffers of a stream hold
		testnode.RunScript(t, admin, "GRANT SELECT ON big TO ana; CREATE TABLE copy CLONE big")
		var results []*rpc.Result
		for _, name := range []string{"big", "copy"} {
			results = append(results, kit.Must(ana.SQL(t.Context(), "SELECT * FROM "+name)))
		}
		testnode.RunScript(t, admin, "CREATE OR REPLACE TABLE copy (n BIGINT); REVOKE SELECT ON big, copy FROM ana")
		c.Until("the end of the queries", func() bool {
			return testnode.Execute(t, admin, "SELECT count(*) FROM system.queries WHERE user_name = 'ana'") == "0"
		})
		for i, result := range results {
			var err error
			for _, err = range result.Batches() {
			}
			if !fault.IsCode(err, fault.PermissionDenied) {
				t.Errorf("query %d ended with %v", i, err)
			}
		}
	})
}

func TestQueryLogCountsNoHiddenRows(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t, Config: daemon.Config{SystemRetention: testnode.Week}}
	c.Form(1)
	testnode.RunScript(t, c.Dial(0), testnode.ShopScript)
	ana := c.DialAs(0, "laptop", "ana")
	testnode.RunScript(t, ana,
		"UPDATE shop.orders SET total = 1; DELETE FROM shop.orders WHERE id = 1; DELETE FROM shop.orders")
	testnode.WantSQL(
		t,
		ana,
		"SELECT count(*), count(rows_read), count(cpu_ms), count(bytes_read), count(bytes_written) "+
			"FROM system.query_log WHERE query LIKE '%shop.orders%' OR rows_read > 0",
		"3|0|0|0|0",
	)
	testnode.WantSQL(t, c.Dial(0), "SELECT count(*), min(cpu_ms) > 0, max(rows_read) > 0, max(bytes_read) > 0 "+
		"FROM system.query_log WHERE user_name = 'ana' AND query LIKE '%shop.orders%'", "3|true|true|true")
}
