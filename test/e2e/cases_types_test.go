package e2e

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestTypeCases shares one node among the cases of types and schema names.
func TestTypeCases(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	testTypeNames(t, n)
	testIntervalFlags(t, n)
	testResultSchema(t, n)
	testJSONInTextFiles(t, n)
	testFilesOfJSONAndIntervals(t, n)
	testDefaultSchemaName(t, n)
}

// wantFailure runs the command line, and expects an error that contains want.
func wantFailure(t *testing.T, n *testproc.Node, want string, args ...string) {
	t.Helper()
	if r := n.Try(args...); r.Status == 0 || !strings.Contains(r.Stderr, want) {
		t.Errorf("tarn %q: status %d, %s; want an error with %q", args, r.Status, r.Stderr, want)
	}
}

// wantColumnTypes expects the types that "tarn table show" shows, in order.
func wantColumnTypes(t *testing.T, n *testproc.Node, table string, types ...string) {
	t.Helper()
	rows := strings.Split(n.Tarn("table", "show", table, "--output", "ndjson"), "\n")
	for i, want := range types {
		if i >= len(rows) || !strings.Contains(rows[i], fmt.Sprintf(`"type":%q`, want)) {
			t.Errorf("table %s: column %d is not %s:\n%s", table, i+1, want, strings.Join(rows, "\n"))
		}
	}
}

func testTypeNames(t *testing.T, n *testproc.Node) {
	const columns = "a int8, b INT4, c float, d numeric, e timestamp(3), f timestamptz('Europe/Berlin'), " +
		"g struct(x int2, y bytea[]), h binary(4)"
	n.Query("CREATE TABLE in_sql (" + columns + ")")
	n.Tarn("table", "create", "in_flags", "--schema", columns)
	for _, table := range []string{"in_sql", "in_flags"} {
		wantColumnTypes(t, n, table, "BIGINT", "INTEGER", "FLOAT", "DECIMAL(18,3)", "TIMESTAMP_MS",
			"TIMESTAMPTZ('Europe/Berlin')", "STRUCT(x SMALLINT, y BLOB[])", "BINARY(4)")
	}

	n.Query("INSERT INTO in_sql (b) VALUES (300)")
	n.WantQuery("SELECT b::int8 FROM in_sql", "300")
	wantFailure(t, n, "float32", "query", "SELECT CAST(b AS float32) FROM in_sql")
	wantFailure(t, n, "use DECIMAL(38,0)", "query", "CREATE TABLE huge (n HUGEINT)")
}

func testIntervalFlags(t *testing.T, n *testproc.Node) {
	const columns = "--schema=span INTERVAL"
	wantFailure(t, n, "INTERVAL", "table", "create", "sorted", columns, "--sort-by", "span")
	wantFailure(t, n, "INTERVAL", "table", "create", "divided", columns, "--partition-by", "bucket(4, span)")
}

// testResultSchema checks the names and time zones in the schema of a query that only DuckDB can run.
func testResultSchema(t *testing.T, n *testproc.Node) {
	n.Query("CREATE TABLE zoned (id BIGINT, b TIMESTAMPTZ('Europe/Berlin'), n TIMESTAMPTZ_NS)")
	const query = "SELECT a.b, b.b, a.n AS B FROM zoned a JOIN zoned b USING (id), range(1)"
	got, err := n.Dial().Schema(t.Context(), wire.Statement{SQL: query, TimeZone: "Asia/Tokyo"})
	if err != nil {
		t.Fatal(err)
	}
	want := arrow.NewSchema([]arrow.Field{
		{Name: "b", Type: &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "Asia/Tokyo"}, Nullable: true},
		{Name: "b_2", Type: &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "Asia/Tokyo"}, Nullable: true},
		{Name: "B_3", Type: &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: "Asia/Tokyo"}, Nullable: true},
	}, nil)
	if !got.Equal(want) {
		t.Errorf("got %s; want %s", got, want)
	}
}

func testJSONInTextFiles(t *testing.T, n *testproc.Node) {
	n.Query("CREATE TABLE documents AS SELECT 3 AS id, json_object('a', 7) AS doc, ['1'::JSON, NULL] AS more")
	wantColumnTypes(t, n, "documents", "INTEGER", "JSON", "JSON[]")
	got := n.Tarn("query", "SELECT doc, more FROM documents", "--output", "ndjson")
	if got != `{"doc":{"a":7},"more":[1,null]}`+"\n" {
		t.Errorf("as NDJSON: %s", got)
	}

	csv := filepath.Join(t.TempDir(), "documents.csv")
	if err := os.WriteFile(csv, []byte("id,doc\n4,{\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, n, "not valid JSON", "ingest", "documents", csv, "--allow-missing-columns")
}

func testFilesOfJSONAndIntervals(t *testing.T, n *testproc.Node) {
	db, err := sql.Open("duckdb", "")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	dir := t.TempDir()
	file := filepath.Join(dir, "duckdb.parquet")
	_, err = db.Exec(`COPY (SELECT INTERVAL '1 month 2 days 3.5 seconds' AS span, [INTERVAL 1 DAY] AS list,
		'{"a": 1}'::JSON AS doc, {'j': '[2]'::JSON, 's': 'x'} AS nested) TO '` + file + `'`)
	if err != nil {
		t.Fatal(err)
	}
	n.Tarn("ingest", "loaded", file, "--create")
	wantColumnTypes(t, n, "loaded", "INTERVAL", "INTERVAL[]", "JSON", "STRUCT(j JSON, s VARCHAR)")

	n.Query("INSERT INTO loaded (span) VALUES ('-00:00:00.000001')") // which Parquet's INTERVAL cannot hold
	const want = `1 month 2 days 00:00:03.5,"[""1 day""]","{""a"": 1}","{""j"":[2],""s"":""x""}"` +
		"\n-00:00:00.000001,,,"
	for _, format := range []string{"parquet", "arrow", "csv", "ndjson"} {
		file = filepath.Join(dir, "copy."+format)
		err := os.WriteFile(file, []byte(n.Tarn("query", "SELECT * FROM loaded", "--output", format)), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		n.Query("CREATE OR REPLACE TABLE reloaded AS SELECT * FROM loaded LIMIT 0")
		n.Tarn("ingest", "reloaded", file)
		n.WantQuery("SELECT * FROM reloaded ORDER BY span DESC", want)
	}
}

func testDefaultSchemaName(t *testing.T, n *testproc.Node) {
	n.Query("CREATE TABLE main.plain AS SELECT 1 AS id")
	n.Query("CREATE SCHEMA shop")
	n.WantQuery("SELECT current_schema(), current_schema, count(*) FROM public.plain a JOIN main.plain b USING (id)",
		"public,public,1")
	n.WantQuery("SHOW SCHEMAS", "public\nshop")
	n.WantQuery("SELECT schema_name FROM information_schema.schemata ORDER BY 1",
		"information_schema\npg_catalog\npublic\nshop")
	n.WantQuery("SELECT table_schema FROM information_schema.tables WHERE table_name = 'plain'", "public")
	for statement, want := range map[string]string{
		"SHOW ALL TABLES":         "public,plain,",
		"SHOW TABLES FROM public": "plain",
		"SHOW TABLES FROM main":   "plain",
		`\dn`:                     "public",
	} {
		got := n.Tarn("sql", "-c", statement, "--output", "csv")
		if !strings.Contains(got, want) || strings.Contains(got, "main") {
			t.Errorf("%s: got %s; want %s", statement, got, want)
		}
	}
}
