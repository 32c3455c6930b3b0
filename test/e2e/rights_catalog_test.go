package e2e

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestCatalogsFollowRights reads the system catalogs as users and as tokens with built-in roles.
func TestCatalogsFollowRights(t *testing.T) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin", `CREATE ROLE analyst;
		CREATE ROLE keeper; CREATE ROLE secret; CREATE USER ana IN ROLE analyst;
		CREATE TABLE t (id BIGINT, who TEXT); CREATE TABLE hidden (id BIGINT);
		INSERT INTO t VALUES (1, 'ana'), (2, 'bob'); ALTER TABLE t OWNER TO keeper;
		GRANT SELECT ON t TO analyst, secret; GRANT UPDATE (who) ON t TO ana; GRANT INSERT ON t TO PUBLIC;
		CREATE POLICY own ON t TO analyst USING (id > 0); CREATE POLICY other ON t FOR DELETE TO secret USING (true);
		CREATE POLICY everyone ON t FOR SELECT USING (true);
		CREATE VIEW mine AS SELECT id FROM t WHERE who = current_user; GRANT SELECT ON mine TO PUBLIC;
		CREATE VIEW definer WITH (security_invoker = false) AS SELECT current_user AS name;
		GRANT SELECT ON definer TO PUBLIC`)
	ana := lake.connectAs(t, "ana")
	reader := lake.connectAs(t, "reader")
	writer := lake.connectAs(t, "writer", "CREATE TABLE model (name TEXT)",
		`GRANT SELECT ON "writer"."public"."model" TO analyst`)

	for _, test := range []struct {
		caller      *pgx.Conn
		query, want string
	}{
		{
			ana, "SELECT current_user, session_user, current_role, user, current_setting('is_superuser')",
			"ana|ana|ana|ana|off",
		},
		{
			admin,
			"SELECT current_user, rolsuper, current_setting('is_superuser') FROM pg_roles WHERE rolname = current_user",
			"token-admin|t|on",
		},
		{ana, "SELECT id FROM t WHERE who = user", "1"},
		{ana, "SELECT * FROM mine", "1"},
		{reader, "SELECT * FROM mine", ""},
		{ana, "SELECT * FROM definer", "ana"},
		{
			writer, "INSERT INTO model VALUES (current_user), (session_user) RETURNING name",
			"token-writer\ntoken-writer",
		},
		{writer, "INSERT INTO model SELECT has_table_privilege('t', 'SELECT')", "has_table_privilege is not supported"},

		{
			ana,
			"SELECT rolname, rolcanlogin FROM pg_roles WHERE rolcanlogin IS NOT NULL OR rolname = 'secret' ORDER BY 1",
			"ana|t\nanalyst|f",
		},
		{
			ana,
			"SELECT pg_has_role('analyst', 'MEMBER'), pg_has_role('keeper', 'USAGE'), pg_has_role('secret', 'MEMBER')",
			"t|f|f",
		},
		{
			ana,
			"SELECT has_table_privilege('t', 'SELECT'), has_table_privilege('t', 'UPDATE'), " +
				"has_table_privilege('hidden', 'SELECT') IS NULL", "t|f|t",
		},
		{
			ana,
			"SELECT attname, has_column_privilege(attrelid, attnum, " +
				"'UPDATE') FROM pg_attribute WHERE attrelid = 't'::regclass ORDER BY 1", "id|f\nwho|t",
		},
		{
			ana,
			"SELECT relname FROM pg_class WHERE has_table_privilege(oid, " +
				"'INSERT') AND NOT pg_has_role(relowner, 'USAGE')", "t",
		},
		{
			ana,
			"SELECT nspname FROM pg_namespace WHERE has_schema_privilege(oid, 'USAGE') AND NOT " +
				"has_schema_privilege(nspname, 'CREATE') ORDER BY 1", "information_schema\npg_catalog\npublic",
		},
		{
			ana, "SELECT has_table_privilege('secret', 't', 'SELECT')",
			`role "secret" does not exist, or ana is not a member`,
		},
		{
			ana, "SELECT has_table_privilege('t', 'SELECT WITH GRANT OPTION')",
			"SELECT WITH GRANT OPTION is not supported",
		},
		{
			ana, "SELECT relacl, relrowsecurity FROM pg_class WHERE relname = 't'",
			"{keeper=arwdD/keeper,analyst=r/keeper,=a/keeper}|t",
		},
		{
			ana, "SELECT policyname, roles, qual FROM pg_policies ORDER BY 1",
			"everyone|{public}|(true)\nown|{analyst}|(id > 0)",
		},
		{
			reader,
			"SELECT has_table_privilege('hidden', 'SELECT'), has_table_privilege('t', 'INSERT'), " +
				"has_database_privilege('lake', 'CREATE')", "t|f|f",
		},
		{
			writer,
			"SELECT has_table_privilege('hidden', 'DELETE'), has_database_privilege('lake', 'TEMP'), " +
				"tableowner FROM pg_tables WHERE tablename = 'model'", "t|t|token-writer",
		},
		{writer, `SELECT grantee, privilege_type FROM "writer".INFORMATION_SCHEMA.role_table_grants
			WHERE grantor = current_role AND grantee != current_role AND table_schema = 'public'
			AND table_name = 'model'`, "analyst|SELECT"}, // from dbt
	} {
		got := answerOrError(t, test.caller, test.query)
		if got != test.want &&
			!(strings.HasPrefix(got, "ERROR") && test.want != "" && strings.Contains(got, test.want)) {
			t.Errorf("%s\ngot:  %s\nwant: %s", test.query, got, test.want)
		}
	}

	for command, want := range map[string]string{
		`\du`:   "ana||{analyst}",
		`\dt t`: "public|t|table|keeper",
		`\dp t`: "=a/keeper|who:\n  ana=w/keeper|",
		`\d t`:  "POLICY \"own\"\n      TO analyst\n      USING ((id > 0))",
	} {
		args := []string{"-X", "-c", command, ana.Config().ConnString()}
		if command != `\d t` {
			args = append(args, "-A")
		}
		out, err := exec.CommandContext(t.Context(), postgresProgram(t, "psql"), args...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) || strings.Contains(string(out), "secret") {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
}

// answerOrError returns the rows of a statement, or the text of its error.
func answerOrError(t *testing.T, c *pgx.Conn, statement string) string {
	result := c.PgConn().ExecParams(t.Context(), statement, nil, nil, nil, nil).Read()
	if result.Err != nil {
		return result.Err.Error()
	}
	var rows []string
	for _, row := range result.Rows {
		rows = append(rows, string(bytes.Join(row, []byte("|"))))
	}
	return strings.Join(rows, "\n")
}
