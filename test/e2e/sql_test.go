package e2e

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// shopTables are the tables of "tarn generate".
var shopTables = []string{"products", "orders", "order_lines", "clicks"}

// startShop starts a node with tarn-sqld, and loads the example shop into it. Its files are in dir.
func startShop(t *testing.T, flags ...string) (n *testproc.Node, dir string) {
	t.Helper()
	n = startSQLNode(t, flags...)
	dir = filepath.Join(t.TempDir(), "shop")
	n.Tarn("generate", dir, "--rows", kit.Size("4000", "40000"), "--file-rows", kit.Size("900", "9000"))
	for _, table := range shopTables {
		n.Tarn("ingest", table, filepath.Join(dir, table), "--create")
	}
	return n, dir
}

// shopDuck is a DuckDB with the rows that a node has.
func shopDuck(t *testing.T, dir string) *sql.DB {
	t.Helper()
	db, err := sql.Open("duckdb", "")
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { db.Close() })
	if _, err := db.Exec("SET TimeZone = 'UTC'"); err != nil {
		t.Fatal(err)
	}
	for _, table := range shopTables {
		_, err := db.Exec(fmt.Sprintf("CREATE TEMP VIEW %s AS FROM read_parquet('%s/%s/*')", table, dir, table))
		if err != nil {
			t.Fatal(err)
		}
	}
	return db
}

// TestEverydaySQL asks what people type in their first week.
func TestEverydaySQL(t *testing.T) {
	t.Parallel()
	n, dir := startShop(t)
	compareEveryday(t, n.Dial(), dir)
}

// compareEveryday compares the answers to everyday.sql with those of DuckDB on the same files. Some statements
// run in the node's engine, the others in tarn-sqld.
func compareEveryday(t *testing.T, c *rpc.Client, dir string) {
	t.Helper()
	d := &differ{tarn: c, duck: shopDuck(t, dir)}
	statements := readStatements(t, "everyday.sql")
	for _, statement := range statements {
		got, err := d.askTarn(t.Context(), statement)
		if err != nil {
			t.Errorf("%s\n %v", statement, err)
			continue
		}
		if strings.HasPrefix(statement, "EXPLAIN") {
			continue // the plans differ
		}
		want, err := duckRows(d.duck, strings.Replace(statement, "SELECT max(received_at - ordered_at)",
			"SELECT max(received_at - ordered_at)::VARCHAR", 1))
		if err != nil {
			t.Fatalf("%s\n DuckDB: %v", statement, err)
		}
		if diff := firstDifference(&diffQuery{approx: everyColumn}, got, want); diff != "" {
			t.Errorf("%s\n %s", statement, diff)
		}
	}
	if len(statements) < 100 {
		t.Errorf("only %d statements were asked", len(statements))
	}
}

// everyColumn allows for other last digits in sums of floats.
var everyColumn = slices.Repeat([]bool{true}, 100)

// TestSQLErrors: an error says what is wrong in the words of Tarn, whoever finds it.
func TestSQLErrors(t *testing.T) {
	t.Parallel()
	n, _ := startShop(t)
	for _, test := range []struct{ statement, want string }{
		{"SELECT * FROM nosuch", `table "nosuch" does not exist`},
		{"SELECT * FROM orders JOIN nosuch USING (order_id)", `table "nosuch" does not exist`},
		{"SELECT * FROM orders JOIN product USING (order_id)", `did you mean "products"?`},
		{"SELECT nosuch FROM orders o JOIN order_lines l USING (order_id)", `no column "nosuch"`},
		{"SELECT o.nosuch FROM orders o JOIN order_lines l USING (order_id)", `no column "nosuch" in o`},
		{"SELECT * FORM orders", "syntax error"},
		{"SELECT * FROM read_text('/etc/hostname') JOIN orders ON true", "disabled"},
		{"SELECT * FROM 'a.csv'", "local files are disabled in SQL"},
		{"COPY orders TO 'orders.csv'", "tarn query --output parquet"},
		{strings.Repeat("/*", 20_000) + " SELECT 1", "never closed"},
		{"EXPLAIN ANALYZE SET GLOBAL threads = 1", "EXPLAIN of SET is not supported"},
		{"SELECT 1; DROP TABLE orders", "found 2 statements"},
		{"CREATE TABLE t AS SELECT 1; DROP TABLE orders", "found 2 statements"},
		{"INSERT INTO orders (order_id) SELECT nosuch FROM orders JOIN products ON true", `no column "nosuch"`},
		{"INSERT INTO products (name) VALUES (1, (2)", "never closed"},
	} {
		got := n.Try("query", test.statement)
		if got.Status == 0 || !strings.Contains(got.Stderr, test.want) {
			t.Errorf("%s: status %d, %s; want an error with %q", test.statement, got.Status, got.Stderr, test.want)
		}
	}
}

// TestTypesOfDuckDB: values of types that tables do not have are written as DuckDB writes them, and stored as that
// text.
func TestTypesOfDuckDB(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t, "--sqld", testproc.SQLD)
	for value, want := range map[string]string{
		"INTERVAL 14 MONTH":     "1 year 2 months",
		"[INTERVAL '-1 day']":   `"[""-1 day""]"`,
		"row(1, 'a')":           `"(1, a)"`,
		"'101'::BIT":            "101",
		"'10:00:00+02'::TIMETZ": "10:00:00+02",
		"7::BIGNUM":             "7",
		"['a']::VARIANT":        "[a]",
		"340282366920938463463374607431768211455::UHUGEINT": "340282366920938463463374607431768211455",
	} {
		n.WantQuery("SELECT "+value, want)
	}

	n.Tarn("query", "CREATE TABLE wide AS SELECT 7::UHUGEINT AS n")
	n.Tarn("query", "INSERT INTO wide SELECT 8::UHUGEINT")
	n.WantQuery("SELECT max(n::UHUGEINT) FROM wide", "8")
}

// TestKilledSQLD kills tarn-sqld in the middle of queries. Each gets its answer or an error that says
// so, the node still answers, and no temporary files are left.
func TestKilledSQLD(t *testing.T) {
	t.Parallel()
	n, _ := startShop(t)
	c := n.Dial()
	statement := "SELECT count(*), sum(l.quantity) FROM order_lines l JOIN orders o USING (order_id) JOIN products p " +
		"USING (product_id), range(1)"
	want := answerOf(t, c, statement)
	rounds := kit.Size(3, 30)
	var answered, failed atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	var askers sync.WaitGroup
	for range 4 {
		askers.Go(func() {
			for ctx.Err() == nil {
				got, err := (&differ{tarn: c}).askTarn(t.Context(), statement)
				switch {
				case err == nil && fmt.Sprint(got) == want:
					answered.Add(1)
				case fault.IsCode(err, fault.Internal) && strings.Contains(err.Error(), "tarn-sqld ended"):
					failed.Add(1)
				default:
					t.Errorf("got %v, %v; want %s or that tarn-sqld has ended", got, err, want)
					return
				}
			}
		})
	}
	for round := 0; round < rounds || (failed.Load() == 0 && round < 30); round++ {
		before := answered.Load()
		for answered.Load() == before && !t.Failed() {
			time.Sleep(time.Millisecond) // it works again
		}
		answerOf(t, c, "SELECT count(*) FROM products") // by the node alone
		// between two starts there is no child, and kill(0) would signal the test's process group
		child := 0
		kit.Await(t, "tarn-sqld", func() bool {
			child = sqldOf(n)
			return child != 0
		})
		if err := syscall.Kill(child, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			t.Fatal(err)
		}
	}
	cancel()
	askers.Wait()
	if failed.Load() == 0 {
		t.Error("no query noticed that tarn-sqld was killed")
	}
	child := sqldOf(n)
	n.Stop()
	if err := syscall.Kill(child, 0); child != 0 && !errors.Is(err, syscall.ESRCH) {
		t.Errorf("tarn-sqld still runs when the node has ended: %v", err)
	}
	if _, err := os.Stat(filepath.Join(n.Dir, "sqld")); !os.IsNotExist(err) {
		t.Errorf("temporary files are left: %v", err)
	}
	t.Logf("%d answers, %d errors", answered.Load(), failed.Load())
}

// TestHungryQuery: a cross join of everything fails, or ends with its client, and the others get their
// answers.
func TestHungryQuery(t *testing.T) {
	t.Parallel()
	n, _ := startShop(t, "--memory-limit", "256MiB", "--sqld-spill", "64MiB")
	c := n.Dial()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	hungry := make(chan error, 1)
	go func() {
		_, err := (&differ{tarn: c}).askTarn(ctx,
			"SELECT a.order_id, list(b.page ORDER BY c.page) FROM orders a, clicks b, clicks c GROUP BY ALL")
		hungry <- err
	}()
	for range kit.Size(3, 20) {
		got := answerOf(t, c, "SELECT count(*) FROM orders o FULL JOIN orders p USING (order_id)")
		if got != answerOf(t, c, "SELECT count(*) FROM orders") {
			t.Fatalf("got %s", got)
		}
	}
	cancel()
	if err := <-hungry; err == nil {
		t.Error("the cross join got an answer")
	}
}

// TestHungryValue: a single value that is larger than the memory fails, although DuckDB does not count it, and the
// next statement gets its answer.
func TestHungryValue(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--memory-limit", "64MiB")
	r := n.Try("query", "SELECT list_sum(range(1000000000))")
	if r.Status == 0 || !strings.Contains(r.Stderr, "the limit of the process is 64 MiB") {
		t.Errorf("a list of 8 GB: status %d, %s", r.Status, r.Stderr)
	}
	n.WantQuery("SELECT list_sum(range(10))", "45")
}

// answerOf returns the rows of a statement as text.
func answerOf(t *testing.T, c *rpc.Client, statement string) string {
	t.Helper()
	rows, err := (&differ{tarn: c}).askTarn(t.Context(), statement)
	if err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
	return fmt.Sprint(rows)
}

// TestDifferentialSQLD asks the random questions of TestDifferential through tarn-sqld, by making
// subqueries of them. DuckDB gives the same answer to its own copy of the rows, whatever filters the node
// applies for it. All types that both have are in the tables.
func TestDifferentialSQLD(t *testing.T) {
	t.Parallel()
	seed := envInt(t, "TARN_DIFF_SEED", 1)
	tables := diffTables(rand.New(rand.NewPCG(uint64(seed), 0)))
	d := &differ{tarn: diffNode(t, tables, testproc.SQLD), duck: diffDuck(t, tables)}
	for _, table := range tables {
		d.compareSQLD(t, &diffQuery{sql: "SELECT * FROM " + table.name})
	}
	for i := range diffQueries() / 4 {
		rng := rand.New(rand.NewPCG(uint64(seed), uint64(i+1)))
		d.compareSQLD(t, (&asker{Rand: rng, table: tables[rng.IntN(len(tables))]}).query())
		if t.Failed() {
			t.Fatalf("TARN_DIFF_SEED=%d, query %d", seed, i)
		}
	}
	t.Logf("%d answers alike, %d errors alike", d.alike, d.refused)
	if d.alike < d.refused {
		t.Error("most queries fail")
	}
}

func (d *differ) compareSQLD(t *testing.T, q *diffQuery) {
	t.Helper()
	query := "FROM (" + cmp.Or(q.duck, q.sql) + ")"
	got, err := d.askTarn(t.Context(), query)
	want, wantErr := duckRows(d.duck, query)
	if err != nil && wantErr != nil {
		d.refused++
		return
	}
	if err != nil || wantErr != nil {
		t.Errorf("%s\none of them fails\n tarn-sqld: %v\n duck: %v", query, err, wantErr)
		return
	}
	d.alike++
	if diff := firstDifference(&diffQuery{approx: everyColumn}, got, want); diff != "" {
		t.Errorf("%s\n%s", query, diff)
	}
}

// TestSQLOnThreeNodes: a cluster gives the answers of a single node. Every node answers a join, although only one has
// tarn-sqld, which reads with the rights of a token that may only read. When that is revoked, it reads no more.
func TestSQLOnThreeNodes(t *testing.T) {
	t.Parallel()
	c := testproc.NewCluster(t, func(n *testproc.Node) {
		program := testproc.SQLD
		if n.Name != "n1" {
			program += "-missing"
		}
		n.Flags = append(n.Flags, "--sqld", program, "--merge", "off")
		if program == testproc.SQLD {
			n.Flags = append(n.Flags, "--postgres", "127.0.0.1:0")
		}
	})
	c.Grow(3)
	dir := filepath.Join(t.TempDir(), "shop")
	c.Tarn("generate", dir, "--rows", "4000")
	for _, table := range shopTables {
		c.Tarn("ingest", table, filepath.Join(dir, table), "--create")
	}
	compareEveryday(t, c.Dial(), dir)
	checkDistributedVariances(t, c.Nodes[1])

	token := strings.TrimSpace(c.Tarn("token", "create", "anna"))
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, []byte(c.Tarn("cluster", "ca")), 0o600); err != nil {
		t.Fatal(err)
	}
	orders := c.Query("SELECT count(*) FROM orders")
	join := "SELECT count(*) FROM orders a FULL JOIN orders b USING (order_id)"
	anna := []string{"--token", token, "--ca", ca}
	for _, n := range c.Nodes {
		testproc.At(t, n.Addr).WantQuery(join, orders, anna...)
	}
	c.Nodes[0].Tarn("token", "revoke", "anna")
	got := testproc.At(t, c.Nodes[0].Addr).Try(append([]string{"query", join}, anna...)...)
	if got.Status == 0 || !strings.Contains(got.Stderr, "revoked") {
		t.Errorf("with a revoked token: status %d, %s", got.Status, got.Stderr)
	}
}

// TestLargeJoins: DuckDB would begin with a join of people who have the same school, which are 720 million pairs.
func TestLargeJoins(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	n.Tarn("query", "CREATE TABLE people AS SELECT i AS id, 'school ' || i % 5 AS school FROM range(60000) r(i)")
	n.Tarn("query",
		"CREATE TABLE gifts AS SELECT i AS id, i * 7 % 60000 AS giver, i * 11 % 60000 AS taker FROM range(2000) r(i)")
	const join = "SELECT count(*) FROM gifts g, people a, people b WHERE g.giver = a.id AND g.taker = b.id AND " +
		"a.school = b.school"
	if plan := n.Query("EXPLAIN " + join); !strings.Contains(plan, "a.school = b.school is checked after the other") {
		t.Errorf("the plan is %s", plan)
	}
	n.WantQuery(join, "400")
	plan := n.Query("EXPLAIN SELECT count(*) FROM gifts g, people a, people b WHERE g.giver = a.id AND g.taker = b.id")
	if strings.Contains(plan, "after the other joins") {
		t.Errorf("the plan of a join without text is %s", plan)
	}
}

// sqldOf returns the process id of a node's tarn-sqld, or 0.
func sqldOf(n *testproc.Node) int { return append(n.Children(), 0)[0] }
