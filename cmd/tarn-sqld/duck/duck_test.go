package duck

import (
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// numbers is a table of the integers below n, in batches of uneven sizes, with their text and a
// list. Every seventh text is null.
func numbers(n int64) Table {
	s := arrow.NewSchema([]arrow.Field{
		{Name: "n", Type: arrow.PrimitiveTypes.Int64},
		{Name: "text", Type: arrow.BinaryTypes.String, Nullable: true},
		{Name: "list", Type: arrow.ListOf(arrow.PrimitiveTypes.Int32), Nullable: true},
	}, nil)
	return Table{
		Schema: s,
		Rows:   func() int64 { return n },
		Scan: func(request Scan) iter.Seq2[arrow.RecordBatch, error] {
			return func(yield func(arrow.RecordBatch, error) bool) {
				for from := int64(0); from < n; {
					to := min(n, from+1+from%5000)
					rows := project(numberBatch(s, from, to), request.Columns)
					if !yield(rows, nil) {
						return
					}
					rows.Release()
					from = to
				}
			}
		},
	}
}

func numberBatch(s *arrow.Schema, from, to int64) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	list := b.Field(2).(*array.ListBuilder)
	for i := from; i < to; i++ {
		b.Field(0).(*array.Int64Builder).Append(i)
		if i%7 == 0 {
			b.Field(1).AppendNull()
		} else {
			b.Field(1).(*array.StringBuilder).Append(strings.Repeat("x", int(i%20)))
		}
		list.Append(true)
		list.ValueBuilder().(*array.Int32Builder).AppendValues([]int32{int32(i), 1}, nil)
	}
	return b.NewRecordBatch()
}

func project(rows arrow.RecordBatch, columns []int) arrow.RecordBatch {
	var fields []arrow.Field
	var values []arrow.Array
	for _, c := range columns {
		fields = append(fields, rows.Schema().Field(c))
		values = append(values, rows.Column(c))
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), values, rows.NumRows())
}

func open(t *testing.T, o Options) *Conn {
	t.Helper()
	db, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	conn, err := db.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return conn
}

// query returns the rows of a statement, a line for each, with the values separated by |.
func query(c *Conn, text string) (string, error) {
	s, err := c.Prepare(text)
	if err != nil {
		return "", err
	}
	defer s.Close()
	rows, err := s.Run()
	if err != nil {
		return "", err
	}
	defer rows.Close()
	var lines []string
	for {
		batch, err := rows.Next()
		if err == io.EOF {
			return strings.Join(lines, "\n"), nil
		}
		if err != nil {
			return "", err
		}
		for i := range int(batch.NumRows()) {
			var cells []string
			for _, c := range batch.Columns() {
				cells = append(cells, strings.Clone(c.ValueStr(i))) // the memory is DuckDB's
			}
			lines = append(lines, strings.Join(cells, "|"))
		}
		batch.Release()
	}
}

func TestQuery(t *testing.T) {
	c := open(t, Options{MemoryBytes: 256 << 20, SpillDir: t.TempDir(), SpillBytes: 1 << 30})
	if err := c.AddTable("num bers", numbers(100_000)); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ text, want string }{
		{`SELECT count(*) FROM "num bers"`, "100000"},
		{
			`SELECT sum(n), count(text), sum(length(text)), sum(list[1]) FROM "num bers"`,
			"4999950000|85714|814295|4999950000",
		},
		{
			`SELECT a.n, b.list FROM "num bers" a JOIN "num bers" b ON a.n = b.n + 99998 ORDER BY ALL`,
			"99998|[0,1]\n99999|[1,1]",
		},
		{`SELECT text, n FROM "num bers" LIMIT 1 OFFSET 2`, "xx|2"},
		{`SELECT table_name FROM information_schema.tables`, "num bers"},
		{`SELECT max(text) FROM "num bers" WHERE n = 3`, "xxx"},
		{
			`PIVOT (SELECT n % 3 AS a, n % 2 AS b FROM "num bers") ON b USING count(*) ORDER BY a`,
			"0|16667|16667\n1|16666|16667\n2|16667|16666",
		},
	} {
		got, err := query(c, test.text)
		if got != test.want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", test.text, got, err, test.want)
		}
	}
}

// TestRefused: a statement reaches neither the files of the machine nor the tables of others.
func TestRefused(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	for _, test := range []struct{ text, kind string }{
		{"SELECT * FROM read_text('/etc/hostname')", "Permission"},
		{"SELECT * FROM glob('/*')", "Permission"},
		{"COPY (SELECT 1) TO '/tmp/never'", "Not implemented"},
		{"COPY (PIVOT (SELECT 1 AS a) ON a USING count(*)) TO '/tmp/never'", "Not implemented"},
		{"WITH c AS (COPY (SELECT 1) TO '/tmp/never') FROM c", "Not implemented"},
		{"WITH c AS (COPY (SELECT 1 AS a) TO '/tmp/never') PIVOT c ON a", "Not implemented"},
		{"WITH d AS (DELETE FROM t RETURNING *) FROM d", "Not implemented"},
		{"FROM (WITH d AS (INSERT INTO t VALUES (1) RETURNING *) FROM d)", "Not implemented"},
		{"WITH d AS (UPDATE t SET a = 1 RETURNING *) FROM d", "Not implemented"},
		{"EXPLAIN (ANALYZE, FORMAT 'json') SET GLOBAL disabled_optimizers = 'join_order'", "Not implemented"},
		{"CONNECT 'postgres://localhost'", "Not implemented"},
		{"IMPORT DATABASE '/tmp/never'", "Not implemented"},
		{"PRAGMA version", "Not implemented"},
		{"ATTACH '/tmp/never'", "Not implemented"},
		{"INSTALL httpfs", "Not implemented"},
		{"CREATE TABLE t (a int)", "Not implemented"},
		{"SET memory_limit = '1TB'", "Not implemented"},
		{"EXPLAIN ANALYZE SET GLOBAL memory_limit = '1TB'", "Not implemented"},
		{"EXPLAIN (ANALYZE) SET GLOBAL disabled_optimizers = 'join_order'", "Not implemented"},
		{"EXPLAIN ANALYZE /* /* */ SELECT $$ */ CREATE TEMP TABLE t (a int) -- $$", "Not implemented"},
		{"/**/ EXPLAIN ANALYZE CREATE TEMP TABLE t (a int)", "Not implemented"},
		{"FROM enable_logging('QueryLog')", "Not implemented"},
		{"FROM duckdb_logs", "Not implemented"},
		{"EXPLAIN ANALYSE FROM enable_logging()", "Not implemented"},
		{"EXPLAIN ANALYSE CALL enable_logging()", "Not implemented"},
		{"EXPLAIN ANALYZE ANALYZE", "Not implemented"},
		{"EXPLAIN EXPLAIN ANALYZE FROM duckdb_logs", "Not implemented"},
		{"SELECT e'a'\n'\\' /*', * FROM duckdb_logs --*/'", ""},
		{"SELECT 1\x00, * FROM duckdb_logs", "Invalid Input"},
		{"FROM (WITH duckdb_logs AS (SELECT 1) SELECT 1), duckdb_logs", "Not implemented"},
		{"FROM pg_catalog.pg_settings", "Not implemented"},
		{"DESCRIBE FROM duckdb_memory()", "Not implemented"},
		{"SUMMARIZE duckdb_logs", "Not implemented"},
		{"SHOW temp_directory", "Not implemented"},
		{"SHOW pg_settings", "Not implemented"},
		{"FROM query_table('pg_settings')", "Not implemented"},
		{`FROM query_table(['x', 'main."DuckDB_Logs"'])`, "Not implemented"},
		{"FROM query_table('pg_' || 'settings')", "Not implemented"},
		{"FROM query_table(lower('PG_SETTINGS'))", "Not implemented"},
		{"FROM query_table(pg_settings.list_value())", "Not implemented"},
		{"FROM histogram(pg_settings, setting)", "Not implemented"},
		{"FROM histogram(col_name := setting, source := pg_settings)", "Not implemented"},
		{"FROM summary(pg_settings) LIMIT 1", "Not implemented"},
		{"FROM duckdb_profiling_settings()", "Not implemented"},
		{"SELECT x.current_setting() FROM (SELECT 'temp_directory' AS x)", "Not implemented"},
		{"SELECT current_query_id()", "Not implemented"},
		{"SELECT [write_log(x) FOR x IN ['a']]", "Not implemented"},
		{"PIVOT duckdb_logs ON message", "Not implemented"},
		{"PIVOT (SELECT 1 AS a) ON a IN (SELECT message FROM duckdb_logs)", "Not implemented"},
		{"PIVOT (SELECT 1 AS a) ON a; CALL enable_logging()", "Not implemented"},
		{"CREATE TABLE t AS PIVOT (SELECT 1 AS a) ON a", "Not implemented"},
		{"SELECT no_such_function(1)", "Catalog"},
		{`FROM "System" /*.*/ . main.enable_logging()`, "Not implemented"},
		{"FROM system\u00a0.duckdb_logs()", "Not implemented"},
		{"FROM query('FROM system.main.' || 'enable_' || 'logging()')", "Not implemented"},
		{"FROM duckdb_settings()", "Not implemented"},
		{"SELECT current_setting('temp_directory')", "Not implemented"},
		{"SELECT current_setting('Temp_' || 'directory')", "Not implemented"},
		{"EXPLAIN SELECT 1; SET GLOBAL threads = 1", "Not implemented"},
		{"SELECT 1; SELECT 2", "Not implemented"},
		{"DROP TABLE t; SELECT 2 -- pivot", "Not implemented"},
		{"SELECT 2 -- pivot\r; DROP TABLE t", "Not implemented"},
		{strings.Repeat("/*", 100_000) + " SELECT 1", "Invalid Input"},
		{"SELECT 1 " + strings.Repeat("+-", 100_000) + " 1", "Invalid Input"},
		{"SELECT * FROM tarn_scan(1)", "Not implemented"},
		{"SELECT * FORM t", "Parser"},
		{"", "Parser"},
		{"SELECT * FROM nowhere", "Catalog"},
		{"SELECT error('on purpose')", "Invalid Input"},
	} {
		got, err := query(c, test.text)
		var e *Error
		if !errors.As(err, &e) || (test.kind != "" && e.Kind != test.kind) {
			t.Errorf("%s: got %s, %#v; want an error of the kind %s", test.text, got, err, test.kind)
		}
	}
}

// TestSpillDir: no statement can reach the temporary files or their directory, although
// DuckDB itself can.
func TestSpillDir(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20, SpillDir: t.TempDir(), SpillBytes: 1 << 30})
	dir := c.text("SELECT current_setting('temp_directory')") // as no user can ask
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "rows.csv")
	if err := os.WriteFile(file, []byte("secret\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := c.text(
		"SELECT content FROM system.main.read_text(" + syntax.QuoteText(file) + ")",
	); got != "secret\n1\n" {
		t.Fatalf("DuckDB cannot read its own files, so this test shows nothing: got %q", got)
	}

	for _, text := range []string{
		"FROM read_text('FILE')", "FROM read_blob('DIR/*')", "FROM system.main.read_csv('FILE')",
		`FROM "SYSTEM" . "Read_Text"('FILE')`, "FROM glob('DIR/*')", "FROM sniff_csv('FILE')",
		"FROM 'FILE'", `FROM "FILE"`, "FROM query_table('FILE')", "DESCRIBE 'FILE'", "SUMMARIZE 'FILE'",
		"SUMMARIZE FROM read_csv('FILE')", "EXPLAIN ANALYZE FROM 'FILE'",
		"EXPLAIN ANALYZE FROM read_csv('FILE')", "SELECT (SELECT content FROM read_text('FILE'))",
		"SELECT list_transform([1], lambda x: (SELECT any_value(content) FROM read_text('FILE')))",
		"PIVOT read_csv('FILE') ON secret", "PIVOT 'FILE' ON secret",
		"PIVOT system.main.read_csv /**/ ('FILE') ON secret", "SELECT json_serialize_plan('FROM read_csv(''FILE'')')",
		"PIVOT system.main.\"Read_Csv\"\u00a0('FILE') ON secret",
		"PIVOT (SELECT Current_Setting('temp_directory') AS a) ON a", `SELECT "Current_Setting"('temp_directory')`,
		"COPY (SELECT 1) TO 'DIR/new'", "EXPORT DATABASE 'DIR/new'", "EXPLAIN EXPORT DATABASE 'DIR/new'",
		"SELECT 1; EXPORT DATABASE 'DIR/new'", "SELECT 1 -- pivot\r; EXPORT DATABASE 'DIR/new'",
		"ATTACH 'DIR/new'", "WITH a AS (SELECT 1) FROM a, sql_auto_complete('FROM ''DIR/')",
	} {
		text = strings.NewReplacer("FILE", file, "DIR", dir).Replace(text)
		if got, err := query(c, text); err == nil {
			t.Errorf("%s: got %q", text, got)
		}
		if err := c.AddView("v", nil, text); err == nil {
			if got, err := query(c, "FROM v"); err == nil {
				t.Errorf("a view on %s: got %q", text, got)
			}
		}
	}
	if all, err := os.ReadDir(dir); err != nil || len(all) != 1 {
		t.Errorf("the directory has %v, %v; want only rows.csv", all, err)
	}
}

// TestAllowed: ordinary statements pass the check, whatever their names and strings look like.
func TestAllowed(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	if err := c.AddView("pg_settings", nil, "SELECT 1 AS a, 2 AS b"); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		"FROM pg_settings", "FROM query_table(pg_settings)", "FROM histogram(pg_settings, a)", "SUMMARIZE pg_settings",
		"SHOW ALL TABLES", "SHOW TimeZone",
		"SELECT current_setting('TimeZone'), 'read_csv(', 1 AS enable_logging;",
		"WITH RECURSIVE r AS (SELECT 1 AS n UNION SELECT n FROM r) FROM r",
		"FROM summary((SELECT 1))",
		"PIVOT pg_settings ON a", "PIVOT pg_settings ON a > 0, b IN (1, 2), (a + b) USING count(*) ORDER BY ALL",
		"PIVOT pg_settings ON a IN (SELECT 1) USING sum(b)",
		"PIVOT pg_settings ON CASE WHEN a IN (1) THEN 'pragma' END GROUP BY b", "PIVOT (PIVOT pg_settings ON a) ON b",
		"EXPLAIN FROM information_schema.columns",
		"WITH p AS (PIVOT pg_settings JOIN (SELECT 1 AS c) ON a = c ON b USING count(*)) FROM p",
		"PIVOT pg_settings JOIN (SELECT 1 AS a) USING (a) ON b",
	} {
		if _, err := query(c, text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestAllowList fails if a new version of DuckDB has dropped a listed object, or has scalar functions that nobody has
// looked at.
func TestAllowList(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	for o := range allowed() {
		if names := c.db.builtins[o.kind]; names != nil && !names()[o.name] {
			t.Errorf("DuckDB has no %s %s", o.kind, o.name)
		}
	}

	refused := regexp.MustCompile(`^(__.*|(icu_)?collate_.*|current_(connection_id|query_id|transaction_id|setting)|` +
		`(curr|next|set)val|write_log|` +
		`current_(role|user)|(session_)?user|has_(any_column|column|database|schema|table)_privilege|pg_has_role|` +
		`duckdb_format_sql|json_serialize_plan|parse_duckdb_log_message|get_block_size|index_key|to_aggregate_state|` +
		`variant_bytes_to_variant|map_type_id_to_pg_oid)$`)
	const scalars = "SELECT string_agg(DISTINCT lower(function_name), " +
		"',') FROM duckdb_functions() WHERE function_type NOT IN ('table', 'table_macro', 'pragma')"
	for name := range strings.SplitSeq(c.text(scalars), ",") {
		if !allowed()[object{function, name}] && !refused.MatchString(name) && !strings.Contains(name, " ") {
			t.Errorf("DuckDB has a new function %s: add it to allowed.txt, or to this test", name)
		}
	}
}

// TestExplain: an EXPLAIN of a query works in all its forms.
func TestExplain(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	for _, text := range []string{
		"EXPLAIN SELECT 1", "explain\nanalyze SELECT 1", "EXPLAIN (FORMAT json) SELECT 1",
		"EXPLAIN(ANALYZE, FORMAT json)SELECT 1", "EXPLAIN (SELECT 1) UNION ALL SELECT 2",
	} {
		if _, err := query(c, text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestLateErrors: an error after the first rows is no end of the rows.
func TestLateErrors(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	broken := numbers(10_000)
	scan := broken.Scan
	broken.Scan = func(request Scan) iter.Seq2[arrow.RecordBatch, error] {
		return func(yield func(arrow.RecordBatch, error) bool) {
			for rows, err := range scan(request) {
				if !yield(rows, err) {
					return
				}
			}
			yield(nil, errors.New("the disk is gone"))
		}
	}
	if err := c.AddTable("broken", broken); err != nil {
		t.Fatal(err)
	}
	if err := c.AddTable("good", numbers(100_000)); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"SELECT n FROM broken": "the disk is gone",
		"SELECT CAST(CASE WHEN n < 99999 THEN '1' END || 'x' AS int) FROM good": "x",
		"SELECT if(n = 99999, error('late'), n) FROM good":                      "late",
	} {
		got, err := query(c, text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %d bytes, %v; want an error with %q", text, len(got), err, want)
		}
	}
}

// prepareEndless prepares a query over a cross join that would take years.
func prepareEndless(t *testing.T, item string) (*Statement, context.CancelFunc) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	c, err := open(t, Options{MemoryBytes: 64 << 20}).db.Connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.AddTable("t", numbers(1_000_000)); err != nil {
		t.Fatal(err)
	}
	s, err := c.Prepare("SELECT " + item + " FROM t a, t b, t c")
	if err != nil {
		t.Fatal(err)
	}
	return s, cancel
}

// DuckDB forgets an interrupt that arrives before a statement starts.
func TestCancelBeforeRun(t *testing.T) {
	for range 10 {
		s, cancel := prepareEndless(t, "sum(a.n * b.n + c.n)")
		cancel()
		runtime.Gosched()
		if _, err := s.Run(); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v; want %v", err, context.Canceled)
		}
		s.Close()
	}
}

func TestCancelBetweenBatches(t *testing.T) {
	s, cancel := prepareEndless(t, "a.n")
	defer s.Close()
	rows, err := s.Run()
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	first, err := rows.Next()
	if err != nil {
		t.Fatal(err)
	}
	first.Release()
	cancel()
	for err == nil {
		first, err = rows.Next()
		if err == nil {
			first.Release()
		}
	}
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v; want %v", err, context.Canceled)
	}
}

// TestSpill needs more memory than there is.
func TestSpill(t *testing.T) {
	text := "SELECT max(length(s)) FROM (SELECT DISTINCT repeat(n::varchar, 5) s FROM range(1000000) t(n))"
	for _, spill := range []int64{1 << 30, 1 << 20} {
		c := open(t, Options{MemoryBytes: 40 << 20, SpillDir: t.TempDir(), SpillBytes: spill, Threads: 1})
		got, err := query(c, text)
		var e *Error
		switch {
		case spill == 1<<30 && (err != nil || got != "30"):
			t.Errorf("with room: got %s, %v; want 30", got, err)
		case spill == 1<<20 && (!errors.As(err, &e) || e.Kind != "Out of Memory"):
			t.Errorf("without room: got %s, %#v; want an error of the kind Out of Memory", got, err)
		}
	}
}

// TestColumns: values that Arrow would change come as text, also inside of others.
func TestColumns(t *testing.T) {
	db, err := Open(Options{MemoryBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	conn, err := db.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	for value, want := range map[string][2]string{ // the type in results, and Cast
		"'101'::BIT":                    {"VARCHAR", "VARCHAR"},
		"7::BIGNUM":                     {"VARCHAR", "VARCHAR"},
		"'10:00:00+02'::TIMETZ":         {"VARCHAR", "VARCHAR"},
		"7::VARIANT":                    {"VARCHAR", "VARCHAR"},
		"7::UHUGEINT":                   {"DECIMAL(39,0)", "VARCHAR"},
		"INTERVAL 1 DAY":                {"INTERVAL", "VARCHAR"},
		"uuid()":                        {"UUID", ""},
		"[uuid()]":                      {"UUID[]", ""},
		"7::HUGEINT":                    {"DECIMAL(38,0)", ""},
		"'10:00:00'::TIME":              {"TIME", ""},
		"'a'::BLOB":                     {"BLOB", ""},
		"NULL":                          {"VARCHAR", ""},
		"'1'::JSON":                     {"JSON", ""},
		"'a'::ENUM('a')":                {"VARCHAR", ""},
		"row(1, 2)":                     {"VARCHAR", "VARCHAR"},
		"union_value(a := 1)":           {"VARCHAR", "VARCHAR"},
		"[row(1, 2)]":                   {"VARCHAR[]", "VARCHAR[]"},
		"[INTERVAL 1 DAY]::INTERVAL[1]": {"INTERVAL[]", "VARCHAR[1]"},
		"MAP {INTERVAL 1 DAY: 1.5}":     {"MAP(INTERVAL, DECIMAL(2,1))", "MAP(VARCHAR, DECIMAL(2, 1))"},
		`{'a "b': 7::VARIANT, 'c': [now()], 'd': NULL}`: {
			`STRUCT("a ""b" VARCHAR, c TIMESTAMP WITH TIME ZONE[], d VARCHAR)`,
			`STRUCT("a ""b" VARCHAR, "c" TIMESTAMP WITH TIME ZONE[], "d" VARCHAR)`,
		},
	} {
		s, err := conn.Prepare("SELECT " + value)
		if err != nil {
			t.Fatal(err)
		}
		found, err := s.Columns()
		s.Close()
		if err != nil || schema.TypeText(found[0].Type) != want[0] || found[0].Cast != want[1] {
			t.Errorf("%s: %v, %v; want type %s and cast %q", value, found, err, want[0], want[1])
			continue
		}
		if want[1] == "" {
			continue
		}
		cast, err := conn.Prepare("SELECT CAST(" + value + " AS " + want[1] + ")")
		if err != nil {
			t.Errorf("%s: DuckDB does not know the type %s: %v", value, want[1], err)
			continue
		}
		cast.Close()
	}
}
