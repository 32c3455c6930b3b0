package e2e

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// startSQLNode starts a node that answers all SQL.
func startSQLNode(t *testing.T, flags ...string) *testproc.Node {
	t.Helper()
	return testproc.Start(t, append([]string{"--sqld", testproc.SQLD}, flags...)...)
}

// servePostgres starts "tarn-sqld serve" for a node, and returns its address.
func servePostgres(t *testing.T, n *testproc.Node) (host, port string) {
	t.Helper()
	return serveClients(t, n, "PostgreSQL")
}

// serveClients starts "tarn-sqld serve" for a node, and returns its address for the clients of a protocol.
func serveClients(t *testing.T, n *testproc.Node, protocol string, flags ...string) (host, port string) {
	t.Helper()
	host, port, _ = strings.Cut(n.ServeSQL(protocol, flags...), ":")
	return host, port
}

// TestHungryClient: a statement without tables runs in the user's process too, so its memory ends no session.
func TestHungryClient(t *testing.T) {
	t.Parallel()
	host, port := servePostgres(t, startSQLNode(t, "--memory-limit", "64MiB"))
	c := connectTo(t, fmt.Sprintf("postgres://ana@%s:%s/lake", host, port))

	var got int64
	err := c.QueryRow(t.Context(), "SELECT list_sum(range(1000000000))").Scan(&got)
	if !strings.Contains(fmt.Sprint(err), "a statement has values that need") {
		t.Errorf("got %v", err)
	}
	if err := c.QueryRow(t.Context(), "SELECT 5").Scan(&got); err != nil || got != 5 {
		t.Errorf("after that: got %d, %v", got, err)
	}
}

// TestEverydaySQLInPsql has psql run what people type in their first week.
func TestEverydaySQLInPsql(t *testing.T) {
	t.Parallel()
	n, _ := startShop(t)
	// psql gets PostgreSQL's names of types, its integer division, and its percentiles, which are floats
	differs := regexp.MustCompile(`^EXPLAIN|information_schema|7 / 2|percentile_cont`)
	comparePsql(t, n, readStatements(t, "everyday.sql"), differs)
}

// psqlProgram returns the path of psql, or skips the test.
func psqlProgram(t *testing.T) string {
	t.Helper()
	path, err := exec.LookPath("psql")
	if err != nil {
		t.Skip("needs psql: apt-get install postgresql-client")
	}
	return path
}

// comparePsql has psql run statements, and compares the answers with those of the Go client. A statement that matches
// dependsOnDialect only has to succeed.
func comparePsql(t *testing.T, n *testproc.Node, statements []string, dependsOnDialect *regexp.Regexp) {
	t.Helper()
	psql := psqlProgram(t)
	var script strings.Builder
	for _, statement := range statements {
		script.WriteString(strings.TrimRight(statement, "; \n") + ";\n\\echo " + endOfStatement + "\n")
	}

	host, port := servePostgres(t, n)
	cmd := exec.CommandContext(t.Context(), psql, "-X", "-q", "-A", "-t", "-F", "\x1f", "-R", "\x1e", "-P", "null=NULL",
		"-h", host, "-p", port, "-U", "ana", "lake")
	cmd.Stdin = strings.NewReader(script.String())
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil || problems.Len() > 0 {
		t.Errorf("%v\n%s", err, problems.String())
	}

	answers := strings.Split(string(out), endOfStatement+"\n")
	if len(answers) != len(statements)+1 {
		t.Fatalf("%d answers to %d statements", len(answers)-1, len(statements))
	}
	c := n.Dial()
	for i, statement := range statements {
		if dependsOnDialect.MatchString(statement) {
			continue
		}
		want := clientRows(t, c, statement)
		var got []string
		if answer := strings.TrimSuffix(answers[i], "\n"); answer != "" || len(want) == 1 {
			got = strings.Split(answer, "\x1e")
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.EqualFunc(got, want, samePsqlRow) {
			t.Errorf("%s\n psql: %.500q\n want: %.500q", statement, got, want)
		}
	}
}

// TestPreparedCommit: drivers such as pgJDBC send COMMIT like any prepared statement.
func TestPreparedCommit(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	host, port := servePostgres(t, n)
	c, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://ana@%s:%s/lake", host, port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	for _, statement := range []string{
		"CREATE TABLE t (a INT)", "BEGIN", "INSERT INTO t VALUES (1)", "SELECT * FROM t", "COMMIT", "BEGIN",
		"DELETE FROM t", "ROLLBACK",
	} {
		if r := c.PgConn().ExecParams(t.Context(), statement, nil, nil, nil, nil).Read(); r.Err != nil {
			t.Errorf("%s: %v", statement, r.Err)
		}
	}
	n.WantQuery("SELECT count(*) FROM t", "1")
}

// TestPsqlCopy loads a CSV file with psql's \copy, and rows that are in its script.
func TestPsqlCopy(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	host, port := servePostgres(t, n)
	file := filepath.Join(t.TempDir(), "a.csv")
	if err := os.WriteFile(file, []byte("id,name\n1,\"a, b\"\n2,\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(
		t.Context(), psqlProgram(t), "-X", "-v", "ON_ERROR_STOP=1", "-h", host, "-p", port, "-U", "ana", "lake",
	)
	cmd.Stdin = strings.NewReader("CREATE TABLE t (id BIGINT, name VARCHAR);\n\\copy t from '" + file +
		"' csv header\nCOPY t (id) FROM stdin;\n3\n4\n\\.\nSELECT 5;\n")
	if out, err := cmd.CombinedOutput(); err != nil || strings.Count(string(out), "COPY 2\n") != 2 {
		t.Errorf("psql: %v\n%s", err, out)
	}
	n.WantQuery("SELECT id, name FROM t ORDER BY id", "1,\"a, b\"\n2,\n3,\n4,")
}

// TestPsqlViews runs the commands of psql that describe views and schemas.
func TestPsqlViews(t *testing.T) {
	t.Parallel()
	psql := psqlProgram(t)
	n := startSQLNode(t)
	n.Tarn("query", "CREATE TABLE orders (id BIGINT NOT NULL, total DECIMAL(10,2))")
	n.Tarn("query", "CREATE SCHEMA shop")
	n.Tarn("query", "CREATE TABLE shop.customers (id BIGINT NOT NULL)")
	n.Tarn("query", "CREATE VIEW large AS SELECT id, total FROM orders WHERE total > 100")
	host, port := servePostgres(t, n)
	for command, want := range map[string]string{
		`\d`:                "public|large|view|admin\npublic|orders|table|admin\n",
		`\d large`:          "id|bigint|||\ntotal|numeric(10,2)|||\n",
		`\d shop.customers`: "id|bigint||not null|\n",
		`\dt`:               "public|orders|table|admin\n",
		`\dt shop.*`:        "shop|customers|table|admin\n",
		`\dv`:               "public|large|view|admin\n",
		`\sv large`: "CREATE OR REPLACE VIEW public.large\n WITH (security_invoker='true') AS\n" +
			"SELECT id, total FROM orders WHERE total > 100\n",
		`\dn`: "public|admin\nshop|admin\n",
	} {
		out, err := exec.CommandContext(
			t.Context(), psql, "-X", "-A", "-t", "-h", host, "-p", port, "-U", "ana", "-c", command, "lake",
		).CombinedOutput()
		if err != nil || string(out) != want {
			t.Errorf("%s: %v, got\n%s\nwant\n%s", command, err, out, want)
		}
	}
}

const endOfStatement = "=== end ==="

// clientRows returns the rows of a statement as psql shows them, except for nested values.
func clientRows(t *testing.T, c *rpc.Client, statement string) (rows []string) {
	t.Helper()
	r, err := c.SQL(t.Context(), statement)
	if err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
	for batch, err := range r.Batches() {
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		for i := range int(batch.NumRows()) {
			var cells []string
			for _, column := range batch.Columns() {
				cells = append(cells, psqlCell(column, i))
			}
			rows = append(rows, strings.Join(cells, "\x1f"))
		}
	}
	return rows
}

// anyValue stands for a value that is not compared.
const anyValue = "\x00"

func psqlCell(column arrow.Array, i int) string {
	text := schema.TextOf(column)
	switch {
	case column.IsNull(i):
		return "NULL"
	case text == nil:
		return anyValue
	}
	cell := string(text(nil, i))
	switch column.(type) {
	case *array.Boolean:
		return cell[:1]
	case *array.Timestamp, *array.Time64:
		cell = strings.Replace(cell, "Z", "+00", 1)
	}
	return cell
}

func samePsqlRow(got, want string) bool {
	return slices.EqualFunc(strings.Split(got, "\x1f"), strings.Split(want, "\x1f"), samePsqlCell)
}

// fractions finds zeros at the end of a time.
var fractions = regexp.MustCompile(`(:\d\d\.\d*?)0+(\+00)?$`)

func samePsqlCell(got, want string) bool {
	if want == anyValue || got == want || got == fractions.ReplaceAllString(want, "$1$2") {
		return true
	}
	a, errA := strconv.ParseFloat(got, 64)
	b, errB := strconv.ParseFloat(want, 64)
	return errA == nil && errB == nil && (a == b || math.Abs(a-b) <= 1e-9*math.Abs(b))
}
