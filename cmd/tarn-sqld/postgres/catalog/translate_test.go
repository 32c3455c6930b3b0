package catalog

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

var session = Session{User: "ana", Database: "shop", Settings: map[string]string{"search_path": "public"}}

func TestTranslate(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{"SELECT relname FROM pg_catalog.pg_class c", "SELECT relname FROM pg_class c"},
		{
			`SELECT * FROM information_schema.views, "information_schema"."columns" c`,
			"SELECT * FROM information_schema_views AS views, information_schema_columns AS c",
		},
		{"SELECT c.tableoid FROM pg_class c", "SELECT 1259 AS tableoid FROM pg_class c"},
		{
			"SELECT i.indkey, indkey[0] FROM pg_index i",
			"SELECT array_to_string(i.indkey, ' ') AS indkey, indkey[1 + 0] FROM pg_index i",
		},
		{"a.num=ANY(coalesce(i.keys,[NULL]))AND b", "a.num IN i.keys AND b"},
		{"'a b'::regclass", "tarn_to_regclass('a b')"},
		{"c.oid::pg_catalog.regclass::text", "tarn_from_regclass(c.oid)::text"},
		{"'a'::text::regclass::oid", "tarn_to_regclass('a'::text)::oid"},
		{"f(a, (b))::regtype", "tarn_from_regtype(f(a, (b)))"},
		{"CAST('a' AS regclass), CAST(b AS regtype)", "tarn_to_regclass('a'), tarn_from_regtype(b)"},
		{"SELECT current_user, u.user, 1 AS user FROM t", `SELECT 'ana', u.user, 1 AS user FROM t`},
		{
			"SELECT current_setting('search_path') AS a, current_setting($1, true) AS b",
			"SELECT 'public' AS a, tarn_setting($1, true) AS b",
		},
		{
			"SELECT s FROM t, pg_string_to_array('a', ',') s",
			"SELECT s FROM t, (SELECT pg_string_to_array('a', ',')) AS s (s)",
		},
		{
			"SELECT s[i] FROM pg_string_to_array('a', ',') s",
			"SELECT s[i] FROM (SELECT pg_string_to_array('a', ',')) AS s (s)",
		},
		{"a = ANY(SELECT b) AND a = ANY(f(b))", "a = ANY(SELECT b) AND a = ANY(f(b))"},
		{
			"SELECT name::name AS name, CAST(a AS information_schema.cardinal_number) FROM (SELECT 1 AS name)",
			"SELECT name::varchar AS name, CAST(a AS integer) FROM (SELECT 1 AS name)",
		},
		{"SELECT ')(' a -- ::regclass\n, 'pg_catalog.x' b", "SELECT ')(' a -- ::regclass\n, 'pg_catalog.x' b"},
		{"::regclass", "::regclass"},
		{"a ~", "a ~"},
		{") ::regclass", ") ::regclass"},
		{"* EXCLUDE (tableoid) FROM current_setting('a')", "* EXCLUDE (tableoid) FROM current_setting('a')"},
		{
			"c.tableoid FROM pg_class c UNION SELECT c.tableoid FROM pg_type c",
			"1259 AS tableoid FROM pg_class c UNION SELECT 1247 AS tableoid FROM pg_type c",
		},
	} {
		prefix := "SELECT "
		tree := syntax.First(prefix + strings.TrimPrefix(test.text, prefix)).Tree()
		if got := translate(tree, session); got != prefix+strings.TrimPrefix(test.want, prefix) {
			t.Errorf("%s\n got %s\nwant %s", test.text, got, test.want)
		}
	}
}

func TestKnows(t *testing.T) {
	for text, want := range map[string]bool{
		"SELECT 1":                                       true,
		"SELECT count(*) FROM orders":                    false,
		"SELECT relname FROM pg_class":                   true,
		"SELECT version() FROM orders":                   true,
		"SELECT version FROM orders":                     false,
		"SELECT * FROM information_schema.nothing":       true,
		"SELECT id FROM orders WHERE who = current_user": true,
		"SELECT 'orders'::regclass FROM orders":          true,
		"INSERT INTO pg_class VALUES (1)":                false,
		"WITH a AS (SELECT 1 FROM orders) SELECT 2":      false,
		"EXPLAIN SELECT 1":                               false,
		"SELECT 'pg_class' FROM orders -- pg_class":      false,
	} {
		if got := Knows(syntax.First(text).Tree()); got != want {
			t.Errorf("%s: got %v; want %v", text, got, want)
		}
	}
}

func FuzzTranslate(f *testing.F) {
	for _, text := range []string{
		"CAST(a AS regclass)", "x::regclass", "format('", "generate_series(", "OPERATOR(~)",
		"information_schema.tables", "limit '", "\"::regtype",
	} {
		f.Add("SELECT " + text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, st := range syntax.Split(text) {
			_ = Knows(st.Tree())
			_ = translate(st.Tree(), session)
		}
	})
}

func TestQualify(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{
			"SELECT a.x FROM a, b JOIN \"A\" c ON c.a = a.a",
			"SELECT a.x FROM \"s\".a, b JOIN \"s\".\"A\" c ON c.a = a.a",
		},
		{
			"SELECT a, extract(day FROM a) FROM b WHERE a IS DISTINCT FROM a",
			"SELECT a, extract(day FROM a) FROM b WHERE a IS DISTINCT FROM a",
		},
		{
			"SELECT * FROM (FROM a) WHERE x IN (SELECT a FROM a)",
			"SELECT * FROM (FROM \"s\".a) WHERE x IN (SELECT a FROM \"s\".a)",
		},
		{"INSERT INTO b (a) (SELECT a FROM a)", "INSERT INTO b (a) (SELECT a FROM \"s\".a)"},
		{"WITH a AS (SELECT 1) SELECT * FROM a", "WITH a AS (SELECT 1) SELECT * FROM a"},
		{"SELECT * FROM pg_temp.a, shop.a", "SELECT * FROM \"s\".a, shop.a"},
		{"CREATE TABLE IF NOT EXISTS a AS SELECT * FROM a", "CREATE TABLE IF NOT EXISTS a AS SELECT * FROM \"s\".a"},
		{"DROP TABLE IF EXISTS a", "DROP TABLE IF EXISTS \"s\".a"},
		{"ALTER TABLE a RENAME TO b", "ALTER TABLE \"s\".a RENAME TO b"},
		{"COPY a (a) FROM STDIN", "COPY S.a (a) FROM STDIN"},
		{"COPY a FROM a", "COPY S.a FROM a"},
		{"TRUNCATE a", "TRUNCATE S.a"},
		{"TRUNCATE TABLE ONLY a", "TRUNCATE TABLE ONLY S.a"},
		{
			"DELETE FROM a USING b, a JOIN a x USING (a) WHERE a.a IN (TABLE a)",
			"DELETE FROM S.a USING b, S.a JOIN S.a x USING (a) WHERE a.a IN (TABLE S.a)",
		},
		{
			"MERGE INTO a USING a x USING (a) WHEN MATCHED THEN UPDATE SET a = 1, a = 2",
			"MERGE INTO S.a USING S.a x USING (a) WHEN MATCHED THEN UPDATE SET a = 1, a = 2",
		},
		{
			"MERGE INTO b USING (a JOIN a c USING (a)) ON true WHEN MATCHED THEN DELETE",
			"MERGE INTO b USING (S.a JOIN S.a c USING (a)) ON true WHEN MATCHED THEN DELETE",
		},
		{
			"WITH b AS (SELECT 1) UPDATE a SET a = 1, b = a FROM b, a x",
			"WITH b AS (SELECT 1) UPDATE S.a SET a = 1, b = a FROM b, S.a x",
		},
		{"INSERT INTO a (a) TABLE a", "INSERT INTO S.a (a) TABLE S.a"},
		{
			"INSERT INTO b SELECT a FROM c ON CONFLICT (a) DO UPDATE SET a = 1, a = 2 RETURNING b, a",
			"INSERT INTO b SELECT a FROM c ON CONFLICT (a) DO UPDATE SET a = 1, a = 2 RETURNING b, a",
		},
		{"CREATE TABLE b AS TABLE a", "CREATE TABLE b AS TABLE S.a"},
		{"CREATE VIEW a AS FROM a SELECT a, a", "CREATE VIEW a AS FROM S.a SELECT a, a"},
		{"DESCRIBE a", "DESCRIBE S.a"},
		{"SUMMARIZE a", "SUMMARIZE S.a"},
		{"PIVOT a ON a", "PIVOT S.a ON a"},
		{
			"SELECT * FROM b JOIN c ON b.a = c.a, a ORDER BY b, a",
			"SELECT * FROM b JOIN c ON b.a = c.a, S.a ORDER BY b, a",
		},
		{
			"SELECT f(a) AS DESC, a FROM a(1), LATERAL (SELECT a) x(a), a",
			"SELECT f(a) AS DESC, a FROM a(1), LATERAL (SELECT a) x(a), S.a",
		},
		{"WITH a AS (SELECT * FROM a) SELECT * FROM a", "WITH a AS (SELECT * FROM S.a) SELECT * FROM a"},
		{
			"WITH RECURSIVE a(n) AS (SELECT 1 UNION SELECT n FROM a), b AS MATERIALIZED (FROM a) SELECT * FROM a",
			"WITH RECURSIVE a(n) AS (SELECT 1 UNION SELECT n FROM a), b AS MATERIALIZED (FROM a) SELECT * FROM a",
		},
		{"SELECT * FROM (WITH a AS (SELECT 1) FROM a) b, a", "SELECT * FROM (WITH a AS (SELECT 1) FROM a) b, S.a"},
		{"WITH a AS (SELECT 1) INSERT INTO a SELECT * FROM a", "WITH a AS (SELECT 1) INSERT INTO S.a SELECT * FROM a"},
		{"FETCH 1 FROM a", "FETCH 1 FROM a"},
		{"SELECT a FROM b FOR UPDATE OF b, a", "SELECT a FROM b FOR UPDATE OF b, a"},
		{")", ")"},
	} {
		test.want = strings.ReplaceAll(test.want, "S.", `"s".`)
		tree := syntax.First(test.text).Tree()
		Qualify(tree, map[string]string{"a": "s", "pg_temp": "s"})
		if got := syntax.Format(tree); got != test.want {
			t.Errorf("%s\n got %s\nwant %s", test.text, got, test.want)
		}
	}
}

func TestQualifyNew(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{"CREATE TABLE a (a INT)", `CREATE TABLE "s".a (a INT)`},
		{"CREATE OR REPLACE VIEW a AS SELECT 1", `CREATE OR REPLACE VIEW "s".a AS SELECT 1`},
		{"CREATE TABLE IF NOT EXISTS a AS SELECT 1", `CREATE TABLE IF NOT EXISTS "s".a AS SELECT 1`},
		{"CREATE TABLE b.a (a INT)", "CREATE TABLE b.a (a INT)"},
		{"CREATE TEMP TABLE a (a INT)", "CREATE TEMP TABLE a (a INT)"},
		{"CREATE SCHEMA a", "CREATE SCHEMA a"},
		{"CREATE TABLE", "CREATE TABLE"},
		{"DROP TABLE a", "DROP TABLE a"},
	} {
		tree := syntax.First(test.text).Tree()
		QualifyNew(tree, "s")
		if got := syntax.Format(tree); got != test.want {
			t.Errorf("%s\n got %s\nwant %s", test.text, got, test.want)
		}
	}
}
