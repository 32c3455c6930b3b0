package e2e

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// securedLake is a cluster of one node with a PostgreSQL port.
type securedLake struct {
	*testproc.Node
	port string // of PostgreSQL
}

func startSecuredLake(t *testing.T) securedLake {
	n := testproc.StartSecured(t, "--sqld", testproc.SQLD, "--postgres", "127.0.0.1:0")
	_, port, _ := net.SplitHostPort(n.Announced("PostgreSQL"))
	return securedLake{n, port}
}

// connectAs opens a session with a new token that has a role.
func (l securedLake) connectAs(t *testing.T, role string, statements ...string) *pgx.Conn {
	token := strings.TrimSpace(l.Tarn("token", "create", "token-"+role, "--role", role))
	return connectTo(
		t,
		fmt.Sprintf("host=localhost port=%s user=%s password=%s sslmode=require", l.port, role, token),
		statements...,
	)
}

func anyText(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

// randomRules returns statements that give table s.t grants and policies.
func randomRules(r *rand.Rand) (script []string) {
	role := func() string { return anyText(r, "u0", "u1", "g0", "g1", "PUBLIC") }
	condition := func() string {
		return anyText(r, "true", "false", "a > 2", "a IS NULL", "b < 4", "id IN (1, 2, 3, 9)", "who = current_user",
			"who <> current_user OR a = 1",
			"who = user_attribute('peer')", "pg_has_role('g0', 'member')", "a = b", "NOT (a > 3 AND b > 1)")
	}
	for range r.IntN(12) {
		privilege := anyText(r, "SELECT", "SELECT", "ALL", "INSERT", "UPDATE", "DELETE", "SELECT (id, a)",
			"SELECT (b), UPDATE (a)", "INSERT (id, a)", "ALL (id)")
		script = append(script, anyText(r,
			"GRANT "+privilege+" ON s.t TO "+role(), "GRANT "+privilege+" ON TABLE s.t TO "+role()+", "+role(),
			"GRANT SELECT, UPDATE ON ALL TABLES IN SCHEMA s TO "+role(),
			"GRANT ALL ON s.t TO "+role(), "REVOKE "+privilege+" ON s.t FROM "+role(),
			"GRANT "+anyText(r, "g0", "g1")+" TO "+anyText(r, "u0", "u1"), "GRANT g0 TO g1"))
	}
	for i := range r.IntN(5) {
		using := " USING (" + condition() + ")"
		check := " WITH CHECK (" + condition() + ")"
		clauses := [][2]string{
			{"ALL", using}, {"ALL", using + check}, {"ALL", check}, {"SELECT", using}, {"INSERT", check},
			{"UPDATE", using}, {"UPDATE", using + check}, {"DELETE", using},
		}[r.IntN(8)]
		script = append(script, "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY",
			fmt.Sprintf("CREATE POLICY p%d ON s.t AS %s FOR %s TO %s%s",
				i, anyText(r, "PERMISSIVE", "PERMISSIVE", "RESTRICTIVE"), clauses[0], role(), clauses[1]))
	}
	return append(script,
		anyText(r, "GRANT USAGE ON SCHEMA s TO PUBLIC", "GRANT USAGE ON SCHEMA s TO PUBLIC",
			"GRANT USAGE ON SCHEMA s TO "+role()),
		"ALTER TABLE s.t OWNER TO "+anyText(r, "keeper", "keeper", "keeper", "keeper", "keeper", "keeper", "u0", "g1"))
}

var rightsStatements = []string{
	"SELECT * FROM s.t", "SELECT id, a FROM s.t WHERE a > 1", "SELECT count(*) FROM s.t",
	"SELECT b, count(*) FROM s.t GROUP BY b",
	"SELECT id, row_number() OVER (ORDER BY id) FROM s.t", "SELECT x.id FROM s.t x JOIN s.t y ON x.id = y.a",
	"INSERT INTO s.t VALUES (9, 3, 3, 'u0')", "INSERT INTO s.t (id, a) VALUES (9, 1)",
	"INSERT INTO s.t (id, a) VALUES (9, 5) RETURNING id",
	"INSERT INTO s.t SELECT id + 10, a, b, who FROM s.t",
	"UPDATE s.t SET a = 3", "UPDATE s.t SET a = b WHERE id < 4", "UPDATE s.t SET who = 'u1' WHERE a > 2 RETURNING id",
	"UPDATE s.t SET b = a + 1",
	"DELETE FROM s.t", "DELETE FROM s.t WHERE a < 3", "DELETE FROM s.t WHERE id = 2 RETURNING a",
	"INSERT INTO s.t VALUES (2, 3, 3, 'u0'), (9, 3, 3, 'u0') ON CONFLICT (id) DO UPDATE SET a = excluded.a + t.b " +
		"RETURNING id, a",
	"INSERT INTO s.t VALUES (1, 4, 1, 'u1') ON CONFLICT (id) DO UPDATE SET who = excluded.who",
	"INSERT INTO s.t VALUES (2, 3, 3, 'u0'), (9, 1, 3, 'u1') ON CONFLICT (id) DO NOTHING",
	"INSERT INTO s.t VALUES (2, 3, 3, 'u0') ON CONFLICT DO NOTHING",
	"UPDATE s.t SET a = 0 WHERE true", "DELETE FROM s.t WHERE 1 = 1",
	"MERGE INTO s.t USING (VALUES (1), (3), (9)) v (k) ON id = k WHEN MATCHED THEN UPDATE SET a = k + b",
	"MERGE INTO s.t USING (VALUES (2), (9)) v (k) ON id = k WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT " +
		"(id, a) VALUES (k + 20, 3)",
}

// privilegeQuery reports the privileges of the role %[1]s.
const privilegeQuery = `SELECT has_table_privilege('%[1]s', 's.t', 'SELECT'),
	has_table_privilege('%[1]s', 's.t', 'insert, delete'), has_schema_privilege('%[1]s', 's', 'USAGE'),
	has_column_privilege('%[1]s', 's.t', 'a', 'UPDATE'), has_any_column_privilege('%[1]s', 's.t', 'SELECT'),
	pg_has_role('%[1]s', 'g0', 'MEMBER')`

// outcomeOf returns the command tag and the sorted rows of a statement, or "refused". It rolls the statement back.
func outcomeOf(t *testing.T, c *pgx.Conn, statement string) (outcome string, err error) {
	defer textAnswer(t, c, "ROLLBACK")
	results, err := c.PgConn().Exec(t.Context(), "BEGIN; "+statement).ReadAll()
	if err != nil {
		return "refused", err
	}
	var rows []string
	for _, row := range results[1].Rows {
		rows = append(rows, fmt.Sprintf("%q", row))
	}
	slices.Sort(rows)
	return fmt.Sprint(results[1].CommandTag, rows), nil
}

// TestRightsAgreeWithPostgreSQL compares rows and refusals under random grants and policies.
func TestRightsAgreeWithPostgreSQL(t *testing.T) {
	t.Parallel()
	const roles = "CREATE ROLE keeper; CREATE ROLE g0; CREATE ROLE g1; CREATE USER u0; CREATE USER u1; CREATE SCHEMA s"
	server := startPostgreSQL(t)
	lake := startSecuredLake(t)
	admins := []*pgx.Conn{
		lake.connectAs(t, "admin", roles, "ALTER USER u0 SET ATTRIBUTES (peer = 'u1')"),
		connectTo(t, server, roles, "CREATE FUNCTION user_attribute(text) RETURNS text LANGUAGE sql AS $$SELECT CASE "+
			"current_user WHEN 'u0' THEN 'u1' END$$"),
	}
	users := map[string][2]*pgx.Conn{}
	for _, name := range []string{"u0", "u1"} {
		users[name] = [2]*pgx.Conn{lake.connectAs(t, name), connectTo(t, server, "SET ROLE "+name)}
	}

	allowed := 0
	sets := kit.Size(6, 1000)
	for seed := range uint64(sets) {
		r := rand.New(rand.NewPCG(seed, 44))
		script := `DROP TABLE IF EXISTS s.t; REVOKE g0, g1 FROM u0, u1;
			REVOKE g0 FROM g1; REVOKE ALL ON SCHEMA s FROM u0, u1, g0, g1, PUBLIC;
			CREATE TABLE s.t (id INTEGER PRIMARY KEY, a INTEGER, b INTEGER, who TEXT);
			INSERT INTO s.t
				VALUES (1, 1, 1, 'u0'), (2, 2, 5, 'u1'), (3, 3, 3, NULL), (4, NULL, 2, 'u0'), (5, 5, NULL, 'u1');` +
			strings.Join(randomRules(r), ";\n")
		for _, admin := range admins {
			if got := textAnswer(t, admin, script); got != "" {
				t.Fatalf("%s: %s", script, got)
			}
		}
		privileges := fmt.Sprintf(privilegeQuery, []string{"u0", "u1", "g1"}[seed%3])
		want := textAnswer(t, admins[1], privileges)
		if got := textAnswer(t, admins[0], privileges); got != want {
			t.Fatalf("seed %d: %s\n%s\nTarn: %s\nPostgreSQL: %s", seed, script, privileges, got, want)
		}
		for range 8 {
			name := anyText(r, "u0", "u1")
			statement := anyText(r, rightsStatements...)
			got, gotErr := outcomeOf(t, users[name][0], statement)
			want, wantErr := outcomeOf(t, users[name][1], statement)
			if got != want {
				t.Fatalf("seed %d: %s\nas %s: %s\nTarn: %s %v\nPostgreSQL: %s %v",
					seed, script, name, statement, got, gotErr, want, wantErr)
			}
			if gotErr == nil {
				allowed++
			}
		}
	}
	t.Logf("%d of %d statements were allowed", allowed, 8*sets)
	if allowed < sets {
		t.Error("too few statements were allowed to compare rows")
	}
}

// TestNoCursorOutlastsARevocation fetches rows that were sorted before the change.
func TestNoCursorOutlastsARevocation(t *testing.T) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin", "CREATE USER ana; CREATE USER own; GRANT CREATE ON SCHEMA public TO ana, own")
	ana := lake.connectAs(t, "ana")
	const held = "DECLARE c CURSOR WITH HOLD FOR SELECT 'row' FROM %s ORDER BY n"
	const inBlock = "BEGIN; DECLARE c CURSOR FOR SELECT 'row' FROM %s ORDER BY n"
	const grantedView = "; CREATE VIEW $v AS SELECT * FROM $t; GRANT SELECT ON $v TO ana; REVOKE SELECT ON $t FROM ana"
	const ownerView = "; CREATE VIEW $v WITH (security_invoker = false) AS SELECT * FROM $t; " +
		"GRANT SELECT ON $t TO own; ALTER VIEW $v OWNER TO own; GRANT SELECT ON $v TO ana"
	for i, c := range []struct{ setup, declare, from, change string }{
		{"", inBlock, "$t", "REVOKE SELECT ON $t FROM ana"},
		{"", inBlock, "$t", "CREATE POLICY none ON $t USING (false)"},
		{"", held, "$t", "ALTER TABLE $t RENAME TO $v; REVOKE SELECT ON $v FROM ana"},
		{
			"; CREATE POLICY none ON $t USING (false); ALTER TABLE $t OWNER TO ana", held, "$t",
			"ALTER TABLE $t OWNER TO own; GRANT SELECT ON $t TO ana",
		},
		{
			"; CREATE VIEW $v AS SELECT * FROM $t; GRANT SELECT ON $v TO ana", held, "$v",
			"REVOKE SELECT ON $t FROM ana; CREATE OR REPLACE VIEW $v AS SELECT 1 AS n",
		},
		{ownerView, held, "$v", "CREATE POLICY none ON $t TO own USING (false)"},
		{ownerView, held, "$v", "DROP VIEW $v"},
		{ownerView, held, "$v", "REVOKE SELECT ON $t FROM ana"}, // the owner cannot grant the table
		{grantedView, held, "$v", "REVOKE SELECT ON $v FROM ana"},
		{grantedView, inBlock, "$v", "ALTER TABLE $t ALTER n SET TAG late; CREATE MASK late ON TAG late USING NULL"},
		{"", held, "pg_namespace, $t", "REVOKE SELECT ON $t FROM ana"},
		{"; REVOKE SELECT ON $t FROM ana; GRANT admin TO ana", held, "$t", "REVOKE admin FROM ana"},
		{"; GRANT SELECT ON system.audit TO ana", held, "system.audit, $t", "REVOKE SELECT ON system.audit FROM ana"},
	} {
		run := func(conn *pgx.Conn, script string) {
			t.Helper()
			got := textAnswer(
				t, conn, strings.NewReplacer("$t", fmt.Sprint("t", i), "$v", fmt.Sprint("v", i)).Replace(script),
			)
			if got != "" {
				t.Fatalf("%s: %s", script, got)
			}
		}
		run(admin, "CREATE TABLE $t AS SELECT range AS n FROM range(10000); GRANT SELECT ON $t TO ana"+c.setup)
		run(ana, fmt.Sprintf(c.declare, c.from))
		got := textAnswer(t, ana, "FETCH 1 FROM c")
		if got != "row" {
			t.Fatalf("case %d: %s", i, got)
		}

		run(admin, c.change)
		kit.Await(t, "the end of the cursor", func() bool {
			got = textAnswer(t, ana, "FETCH 1 FROM c")
			return got != "row"
		})
		if !strings.Contains(got, "have changed") {
			t.Errorf("after %s, FETCH gives %q; want a refusal", c.change, got)
		}
		run(ana, "ROLLBACK; CLOSE ALL")
	}
}

// TestPortalsAfterAPause waits for longer than an authorization is valid. Each portal needs a session, because an error
// closes all portals.
func TestPortalsAfterAPause(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"described", "fetching"} {
		t.Run(name, func(t *testing.T) { testPortalAfterAPause(t, name) })
	}
}

func testPortalAfterAPause(t *testing.T, last string) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin", `CREATE USER ana; GRANT CREATE ON SCHEMA public TO ana;
		CREATE TABLE t AS SELECT range AS n FROM range(10);
		CREATE TABLE other (n BIGINT); GRANT ALL ON t, other TO ana`)
	ana := lake.connectAs(t, "ana", "CREATE TABLE own AS SELECT 7 AS n",
		"DECLARE kept CURSOR WITH HOLD FOR SELECT n FROM own", "DROP TABLE own",
		"BEGIN", "CREATE VIEW uncommitted AS SELECT 7 AS n", "DECLARE private CURSOR FOR SELECT n FROM uncommitted")
	wire := ana.PgConn().Frontend()
	exchange := func(messages ...pgproto3.FrontendMessage) (rows int, failure string) {
		for _, m := range messages {
			wire.Send(m)
		}
		wire.Send(&pgproto3.Flush{})
		for err := wire.Flush(); err == nil; {
			var m pgproto3.BackendMessage
			m, err = wire.Receive()
			switch m := m.(type) {
			case *pgproto3.DataRow:
				rows++
			case *pgproto3.ErrorResponse:
				return rows, m.Message
			case *pgproto3.RowDescription, *pgproto3.PortalSuspended, *pgproto3.CommandComplete:
				return rows, ""
			}
		}
		return rows, "the connection has failed"
	}
	open := func(name, query string, next pgproto3.FrontendMessage) {
		_, failure := exchange(&pgproto3.Parse{Query: query}, &pgproto3.Bind{DestinationPortal: name}, next)
		if failure != "" {
			t.Fatal(failure)
		}
	}
	textAnswer(t, ana, "DECLARE c CURSOR FOR SELECT n FROM t ORDER BY n")
	open("described", "SELECT n FROM t ORDER BY n", &pgproto3.Describe{ObjectType: 'P', Name: "described"})
	open("fetching", "FETCH ALL FROM c", &pgproto3.Execute{Portal: "fetching", MaxRows: 1})
	textAnswer(t, admin, "CREATE POLICY none ON t USING (false); CREATE POLICY none ON other USING (false)")
	time.Sleep(time.Second)

	for _, name := range []string{"kept", "private"} {
		rows, failure := exchange(
			&pgproto3.Parse{Query: "FETCH ALL FROM " + name}, &pgproto3.Bind{}, &pgproto3.Execute{},
		)
		if rows != 1 {
			t.Errorf("cursor %s has %d rows: %s", name, rows, failure)
		}
	}
	rows, failure := exchange(&pgproto3.Execute{Portal: last})
	if rows != 0 || !strings.Contains(failure, "have changed") {
		t.Errorf("the portal has %d rows after a new policy: %s", rows, failure)
	}
}

// TestRevocationEndsAResponse pauses in the first row of a result whose scan has ended. The result is larger than the
// buffers of a socket.
func TestRevocationEndsAResponse(t *testing.T) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin",
		"CREATE USER ana; CREATE TABLE t AS SELECT range AS n FROM range(1000); GRANT SELECT ON t TO ana")
	ana := lake.connectAs(t, "ana").PgConn().Frontend()
	ana.Send(&pgproto3.Query{String: "COPY (SELECT repeat('x', 30000) FROM t ORDER BY n) TO STDOUT"})
	rows := 0
	for err := ana.Flush(); err == nil; {
		var m pgproto3.BackendMessage
		m, err = ana.Receive()
		switch m := m.(type) {
		case *pgproto3.CopyData:
			rows++
			if rows == 1 {
				textAnswer(t, admin, "REVOKE SELECT ON t FROM ana")
				time.Sleep(time.Second)
			}
		case *pgproto3.ErrorResponse:
			if rows == 0 || !strings.Contains(m.Message, "have changed") {
				t.Errorf("after %d rows: %s", rows, m.Message)
			}
			return
		case *pgproto3.CommandComplete:
			t.Fatalf("all %d rows were sent", rows)
		}
	}
	t.Error("the connection has failed")
}

// TestRevocationCancelsASortedResult leaves a result of tarn-sqld unread, whose scan has ended.
func TestRevocationCancelsASortedResult(t *testing.T) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin", "CREATE USER ana; CREATE TABLE t AS SELECT range AS n FROM range(200000); "+
		"CREATE VIEW v AS SELECT * FROM t; GRANT SELECT ON t, v TO ana")
	lake.connectAs(t, "ana", "DECLARE c CURSOR WITH HOLD FOR SELECT repeat('x', "+
		"CAST(500 + row_number() OVER (ORDER BY n) % 2 AS INTEGER)) FROM v")
	const running = "SELECT count(*) FROM system.queries WHERE user_name = 'ana'"
	if got := textAnswer(t, admin, running); got != "1" {
		t.Fatalf("%s queries are running", got)
	}
	textAnswer(t, admin, "REVOKE SELECT ON v FROM ana")
	kit.Await(t, "the end of the query", func() bool { return textAnswer(t, admin, running) == "0" })
}
