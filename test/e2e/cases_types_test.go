package e2e

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestTypeCases shares one node among the cases of types and schema names.
func TestTypeCases(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	testTypeNames(t, n)
	testIntervalColumns(t, n)
	testJSONColumns(t, n)
	testFilesOfJSONAndIntervals(t, n)
	testDefaultSchemaName(t, n)
}

// wantFailure runs the command line, and expects an error that contains want.
func wantFailure(t *testing.T, n *node, want string, args ...string) {
	t.Helper()
	if r := n.try(args...); r.status == 0 || !strings.Contains(r.err, want) {
		t.Errorf("tarn %q: status %d, %s; want an error with %q", args, r.status, r.err, want)
	}
}

// wantColumnTypes expects the types that "tarn table describe" shows, in order.
func wantColumnTypes(t *testing.T, n *node, table string, types ...string) {
	t.Helper()
	rows := strings.Split(n.tarn("table", "describe", table, "--output", "ndjson"), "\n")
	for i, want := range types {
		if i >= len(rows) || !strings.Contains(rows[i], fmt.Sprintf(`"type":%q`, want)) {
			t.Errorf("table %s: column %d is not %s:\n%s", table, i+1, want, strings.Join(rows, "\n"))
		}
	}
}

func testTypeNames(t *testing.T, n *node) {
	const columns = "a int8, b INT4, c float, d numeric, e timestamp(3), f timestamptz('Europe/Berlin'), g struct(x int2, y bytea[]), h binary(4)"
	n.query("CREATE TABLE in_sql (" + columns + ")")
	n.tarn("table", "create", "in_flags", "--schema", columns)
	for _, table := range []string{"in_sql", "in_flags"} {
		wantColumnTypes(t, n, table, "BIGINT", "INTEGER", "FLOAT", "DECIMAL(18,3)", "TIMESTAMP_MS", "TIMESTAMPTZ('Europe/Berlin')", "STRUCT(x SMALLINT, y BLOB[])", "BINARY(4)")
	}

	n.query("INSERT INTO in_sql (b) VALUES (300)")
	n.wantQuery("SELECT b::int8 FROM in_sql", "300")
	wantFailure(t, n, "float32", "query", "SELECT CAST(b AS float32) FROM in_sql")
	wantFailure(t, n, "no sequences; use UUID DEFAULT uuid()", "query", "CREATE TABLE counted (id SERIAL)")
	wantFailure(t, n, "use DECIMAL(38,0)", "query", "CREATE TABLE huge (n HUGEINT)")
}

func testIntervalColumns(t *testing.T, n *node) {
	n.query(`CREATE TABLE spans AS SELECT id, span::INTERVAL AS span, [span::INTERVAL] AS list
		FROM (VALUES (1, '10 days'), (2, '9 days'), (3, '1 month'), (4, NULL)) t(id, span)`)
	wantColumnTypes(t, n, "spans", "INTEGER", "INTERVAL", "INTERVAL[]")
	n.query("INSERT INTO spans (id, span) VALUES (5, '-04:05:06.5')")
	n.query("INSERT INTO spans (id, span) VALUES (6, INTERVAL 720 HOUR)")

	n.wantQuery("SELECT id FROM spans ORDER BY span, id", "5\n2\n1\n3\n6\n4")
	n.wantQuery("SELECT id FROM spans WHERE span = '30 days' ORDER BY id", "3\n6")
	n.wantQuery("SELECT count(DISTINCT span), min(span) FROM spans", "4,-04:05:06.5")
	n.wantQuery("SELECT span, list FROM spans WHERE span IS NOT NULL AND id = 3", `1 month,"[""1 month""]"`)

	n.query("UPDATE spans SET span = span * 2 WHERE span < INTERVAL 10 DAY")
	n.query("DELETE FROM spans WHERE span IN ('30 days')")
	n.wantQuery("SELECT span FROM spans WHERE span IS NOT NULL ORDER BY id", "10 days\n18 days\n-08:10:13")

	wantFailure(t, n, "INTERVAL", "query", "CREATE TABLE keyed (span INTERVAL PRIMARY KEY)")
	wantFailure(t, n, "INTERVAL", "table", "create", "sorted", "--schema", "span INTERVAL", "--sort-by", "span")
	wantFailure(t, n, "INTERVAL", "table", "create", "divided", "--schema", "span INTERVAL", "--partition-by", "bucket(4, span)")
}

func testJSONColumns(t *testing.T, n *node) {
	n.query("CREATE TABLE documents (id INTEGER, doc JSON, more JSON[])")
	n.query(`INSERT INTO documents (id, doc) VALUES (1, '{"a": {"b": "x"}}'), (2, NULL)`)
	n.query(`INSERT INTO documents SELECT 3, json_object('a', 7), ['1'::JSON, NULL]`)
	n.query(`UPDATE documents SET doc = '[]' WHERE doc IS NULL`)
	n.wantQuery("SELECT doc->>'$.a.b', typeof(doc) FROM documents WHERE id = 1", "x,JSON")
	n.wantQuery("SELECT id FROM documents WHERE doc->>'a' = '7' OR doc = '[]' OR length(doc) = 0 ORDER BY id", "2\n3")
	if got := n.tarn("query", "SELECT doc, more FROM documents WHERE id = 3", "--output", "ndjson"); got != `{"doc":{"a":7},"more":[1,null]}`+"\n" {
		t.Errorf("as NDJSON: %s", got)
	}
	n.query("CREATE TABLE parts AS SELECT doc->'a' AS a, more FROM documents")
	wantColumnTypes(t, n, "parts", "JSON", "JSON[]")

	csv := filepath.Join(t.TempDir(), "documents.csv")
	if err := os.WriteFile(csv, []byte("id,doc\n4,{\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, n, "not valid JSON", "ingest", "documents", csv)
	for _, statement := range []string{
		"INSERT INTO documents (doc) VALUES ('{')", "INSERT INTO documents (more) SELECT ['[1,]'::JSON]", "UPDATE documents SET doc = 'x'",
		"CREATE TABLE lenient AS SELECT 'NaN'::JSON AS doc",
	} {
		wantFailure(t, n, "JSON", "query", statement)
	}
	wantFailure(t, n, "JSON", "query", "CREATE TABLE keyed (doc JSON PRIMARY KEY)")
	n.query("CREATE TABLE texts AS SELECT 'x' AS s")
	wantFailure(t, n, "fill it with UPDATE", "query", "ALTER TABLE texts ALTER s TYPE JSON")
	n.query("ALTER TABLE documents ALTER doc TYPE VARCHAR")
	n.wantQuery("SELECT doc FROM documents WHERE doc = '[]'", "[]")
}

func testFilesOfJSONAndIntervals(t *testing.T, n *node) {
	db, err := sql.Open("duckdb", "")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	dir := t.TempDir()
	file := filepath.Join(dir, "duckdb.parquet")
	_, err = db.Exec(`COPY (SELECT INTERVAL '1 month 2 days 3.5 seconds' AS span, [INTERVAL 1 DAY] AS list, '{"a": 1}'::JSON AS doc,
		{'j': '[2]'::JSON, 's': 'x'} AS nested) TO '` + file + `'`)
	if err != nil {
		t.Fatal(err)
	}
	n.tarn("ingest", "loaded", file, "--create")
	wantColumnTypes(t, n, "loaded", "INTERVAL", "INTERVAL[]", "JSON", "STRUCT(j JSON, s VARCHAR)")

	n.query("INSERT INTO loaded (span) VALUES ('-00:00:00.000001')") // which Parquet's INTERVAL cannot hold
	const want = `1 month 2 days 00:00:03.5,"[""1 day""]","{""a"": 1}","{""j"":[2],""s"":""x""}"` + "\n-00:00:00.000001,,,"
	for _, format := range []string{"parquet", "arrow", "csv", "ndjson"} {
		file = filepath.Join(dir, "copy."+format)
		if err := os.WriteFile(file, []byte(n.tarn("query", "SELECT * FROM loaded", "--output", format)), 0o600); err != nil {
			t.Fatal(err)
		}
		n.query("CREATE OR REPLACE TABLE reloaded AS SELECT * FROM loaded LIMIT 0")
		n.tarn("ingest", "reloaded", file)
		n.wantQuery("SELECT * FROM reloaded ORDER BY span DESC", want)
	}
}

func testDefaultSchemaName(t *testing.T, n *node) {
	n.query("CREATE TABLE main.plain AS SELECT 1 AS id")
	n.query("CREATE SCHEMA shop")
	n.wantQuery("SELECT current_schema(), current_schema, count(*) FROM public.plain a JOIN main.plain b USING (id)", "public,public,1")
	n.wantQuery("SHOW SCHEMAS", "public\nshop")
	n.wantQuery("SELECT schema_name FROM information_schema.schemata ORDER BY 1", "information_schema\npg_catalog\npublic\nshop")
	n.wantQuery("SELECT table_schema FROM information_schema.tables WHERE table_name = 'plain'", "public")
	for statement, want := range map[string]string{
		"SHOW ALL TABLES": "public,plain,", "SHOW TABLES FROM public": "plain", "SHOW TABLES FROM main": "plain", `\dn`: "public",
	} {
		if got := n.tarn("sql", "-c", statement, "--output", "csv"); !strings.Contains(got, want) || strings.Contains(got, "main") {
			t.Errorf("%s: got %s; want %s", statement, got, want)
		}
	}
}
