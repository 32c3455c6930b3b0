package e2e

import (
	"cmp"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// sqlSuite is a benchmark of analytical SQL. DuckDB makes its tables.
type sqlSuite struct {
	name    string
	tables  func(t *testing.T, duck *sql.DB, scale float64)
	queries func(t *testing.T, duck *sql.DB) []string
	count   int  // of the queries
	always  bool // also in the short tests
}

var sqlSuites = []sqlSuite{
	{
		name: "TPC-H",
		tables: func(t *testing.T, duck *sql.DB, scale float64) {
			execute(t, duck, fmt.Sprintf("CALL dbgen(sf = %g)", scale))
		},
		queries: func(t *testing.T, duck *sql.DB) []string {
			return texts(t, duck, "SELECT query FROM tpch_queries() ORDER BY query_nr")
		},
		count:  22,
		always: true,
	},
	{
		name: "SSB",
		tables: func(t *testing.T, duck *sql.DB, scale float64) {
			execute(t, duck, "CREATE SCHEMA tpch", fmt.Sprintf("CALL dbgen(sf = %g, schema = 'tpch')", scale))
			execute(t, duck, readStatements(t, "ssb_tables.sql")...)
			execute(t, duck, "DROP SCHEMA tpch CASCADE")
		},
		queries: func(t *testing.T, _ *sql.DB) []string { return readStatements(t, "ssb.sql") },
		count:   13,
	},
	{
		name: "TPC-DS",
		tables: func(t *testing.T, duck *sql.DB, scale float64) {
			execute(t, duck, fmt.Sprintf("CALL dsdgen(sf = %g)", scale))
		},
		queries: func(t *testing.T, duck *sql.DB) []string {
			return texts(t, duck, "SELECT query FROM tpcds_queries() ORDER BY query_nr")
		},
		count: 99,
	},
	{
		name: "page views",
		tables: func(t *testing.T, duck *sql.DB, scale float64) {
			for _, statement := range readStatements(t, "hits_tables.sql") {
				execute(t, duck, strings.Replace(statement, "%d", strconv.Itoa(int(scale*1e6)), 1))
			}
		},
		queries: func(t *testing.T, _ *sql.DB) []string { return readStatements(t, "hits.sql") },
		count:   43,
	},
}

// TestSQLSuites asks Tarn the queries of benchmarks, and compares the answers with those that DuckDB gives on
// its own tables.
//
// TARN_SQL_SCALE=1, as in "make integration SUITE=sql", sets the scale factor. Then the queries also run on three nodes
// and in psql.
func TestSQLSuites(t *testing.T) {
	t.Parallel()
	scale, err := strconv.ParseFloat(cmp.Or(os.Getenv("TARN_SQL_SCALE"), kit.Size("0.01", "0.1")), 64)
	if err != nil {
		t.Fatalf("TARN_SQL_SCALE: %v", err)
	}
	thorough := os.Getenv("TARN_SQL_SCALE") != ""
	for _, s := range sqlSuites {
		t.Run(s.name, func(t *testing.T) {
			if !s.always && !thorough {
				kit.Long(t)
			}
			s.run(t, scale, thorough)
		})
	}
}

func (s *sqlSuite) run(t *testing.T, scale float64, thorough bool) {
	duck := suiteDuck(t)
	s.tables(t, duck, scale)
	files := exportTables(t, duck)
	queries := s.queries(t, duck)
	if len(queries) != s.count {
		t.Fatalf("%d queries; want %d", len(queries), s.count)
	}

	n := testproc.Start(t, "--sqld", testproc.SQLD)
	ingestTables(n.Lake, files)
	t.Run("one node", func(t *testing.T) { compareSuite(t, n.Dial(), duck, queries) })
	if !thorough {
		return
	}
	dividesOrRanksNulls := regexp.MustCompile(`(?i)/|\bdesc\b`)
	t.Run("psql", func(t *testing.T) { comparePsql(t, n, queries, dividesOrRanksNulls) })
	n.Stop()
	t.Run("three nodes", func(t *testing.T) {
		c := testproc.StartCluster(t, 3, "--sqld", testproc.SQLD)
		ingestTables(c.Lake, files)
		compareSuite(t, c.Dial(), duck, queries)
	})
}

// suiteDuck is a DuckDB with a database file, so that it does not compete with the nodes for memory.
func suiteDuck(t *testing.T) *sql.DB {
	t.Helper()
	duck, err := sql.Open("duckdb", filepath.Join(t.TempDir(), "oracle.db"))
	if err != nil {
		t.Fatal(err)
	}
	duck.SetMaxOpenConns(1) // settings belong to a connection
	t.Cleanup(func() { duck.Close() })
	execute(t, duck, "SET TimeZone = 'UTC'", "SET memory_limit = '3GiB'")
	return duck
}

func execute(t *testing.T, duck *sql.DB, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		if _, err := duck.Exec(statement); err != nil {
			t.Fatalf("%.300s: %v", statement, err)
		}
	}
}

// texts returns the first column of a result.
func texts(t *testing.T, duck *sql.DB, query string) (list []string) {
	t.Helper()
	rows, err := duck.Query(query)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var text string
		if err := rows.Scan(&text); err != nil {
			t.Fatal(err)
		}
		list = append(list, text)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return list
}

// readStatements returns the statements of a file in testdata, which has one on each line.
func readStatements(t *testing.T, name string) (list []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "--") {
			list = append(list, line)
		}
	}
	return list
}

// exportTables writes each table of DuckDB to a Parquet file, and returns the files by table.
func exportTables(t *testing.T, duck *sql.DB) map[string]string {
	t.Helper()
	dir := t.TempDir()
	files := map[string]string{}
	for _, table := range texts(t, duck, "SELECT table_name FROM duckdb_tables()") {
		files[table] = filepath.Join(dir, table+".parquet")
		execute(t, duck, fmt.Sprintf("COPY %s TO '%s'", table, files[table]))
	}
	return files
}

func ingestTables(n *testproc.Lake, files map[string]string) {
	n.T.Helper()
	for table, file := range files {
		n.Tarn("ingest", table, file, "--create")
	}
}

func compareSuite(t *testing.T, c *rpc.Client, duck *sql.DB, queries []string) {
	d := &differ{tarn: c, duck: duck}
	equal := 0
	for i, query := range queries {
		if diff := d.difference(t, query); diff != "" {
			t.Errorf("query %d: %s\n %s", i+1, query, diff)
		} else {
			equal++
		}
	}
	t.Logf("%d of %d answers are equal", equal, len(queries))
}

// lastLimit is the LIMIT of a whole statement.
var lastLimit = regexp.MustCompile(`(?i)\s+LIMIT\s+\d+(\s+OFFSET\s+\d+)?\s*;?\s*$`)

// difference returns how the answers of Tarn and DuckDB to a query differ, or "". If several rows could be the
// last ones of a LIMIT, the answers without it decide.
func (d *differ) difference(t *testing.T, query string) string {
	t.Helper()
	got, err := d.askTarn(t.Context(), query)
	if err != nil {
		return err.Error()
	}
	want, err := duckRows(d.duck, query)
	if err != nil {
		t.Fatalf("%s\n DuckDB: %v", query, err)
	}
	diff := firstDifference(&diffQuery{approx: everyColumn}, got, want)
	if all := lastLimit.ReplaceAllString(query, ""); diff != "" && all != query && len(got) == len(want) {
		return d.difference(t, all)
	}
	return diff
}
