package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestWritesLikeDuckDB runs statements that write in Tarn and in DuckDB, and compares the tables. Most
// queries in them need tarn-sqld.
func TestWritesLikeDuckDB(t *testing.T) {
	t.Parallel()
	n, dir := startShop(t)
	d := &differ{tarn: n.Dial(), duck: shopDuck(t, dir)}
	for _, statement := range []string{
		"CREATE TABLE revenue AS SELECT p.category, sum(l.quantity * l.unit_price) AS total, " +
			"count(*) AS n FROM order_lines l JOIN products p USING (product_id) GROUP BY ALL",
		"INSERT INTO revenue SELECT country, sum(total), count(*) FROM orders GROUP BY country",
		"INSERT INTO revenue (n, category) VALUES (1 + 1, upper('x')), (5, NULL)",
		"CREATE TABLE days AS SELECT ordered_at::DATE AS day, count(*) AS n, " +
			"max(received_at) AS last FROM orders GROUP BY day",
		"ALTER TABLE days ADD COLUMN note VARCHAR",
		"INSERT INTO days BY POSITION SELECT day + 1, n, last, 'next' FROM days WHERE n > 10",
		"INSERT INTO days (day, last) VALUES (DATE '2030-01-01', TIMESTAMP '2030-01-02 03:04:05'), " +
			"(DATE '2031-01-01' + 1, NULL)",
		"CREATE TABLE pairs AS SELECT a.order_id, b.order_id FROM orders a JOIN orders b ON a.customer_id = " +
			"b.customer_id AND a.order_id < b.order_id",
		"CREATE TABLE nested AS SELECT category, list(name ORDER BY name) AS names, " +
			"median(price) AS middle FROM products GROUP BY category",
		"CREATE TABLE lines AS SELECT * FROM order_lines",
		"INSERT INTO lines SELECT * FROM lines",
	} {
		got, err := d.askTarn(t.Context(), statement)
		if err != nil {
			t.Fatalf("%s\n %v", statement, err)
		}
		want, err := duckRows(d.duck, statement)
		if err != nil {
			t.Fatalf("%s\n DuckDB: %v", statement, err)
		}
		if diff := firstDifference(&diffQuery{approx: everyColumn}, got, want); diff != "" {
			t.Errorf("%s\n %s", statement, diff)
		}
	}
	for _, table := range []string{"revenue", "days", "pairs", "nested", "lines"} {
		query := "SELECT * FROM " + table
		got, err := d.askTarn(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		want, err := duckRows(d.duck, query)
		if err != nil {
			t.Fatal(err)
		}
		if diff := firstDifference(&diffQuery{approx: everyColumn}, got, want); diff != "" || len(want) == 0 {
			t.Errorf("table %s, %d rows: %s", table, len(want), diff)
		}
	}
}

// TestWritersAndReaders: a statement that writes has the rights and the name of its caller, also where
// tarn-sqld runs its query.
func TestWritersAndReaders(t *testing.T) {
	t.Parallel()
	c := testproc.StartCluster(t, 3, "--sqld", testproc.SQLD)
	c.Tarn("query", "CREATE TABLE t (id BIGINT, name VARCHAR)")
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, []byte(c.Tarn("cluster", "ca")), 0o600); err != nil {
		t.Fatal(err)
	}
	reader := []string{"--ca", ca, "--token", strings.TrimSpace(c.Tarn("token", "create", "rita"))}
	writer := []string{"--ca", ca, "--token", strings.TrimSpace(c.Tarn("token", "create", "walt", "--role", "writer"))}

	statements := []string{
		"INSERT INTO t VALUES (1, 'a')", "INSERT INTO t SELECT a.id + 1, b.name FROM t a JOIN t b USING (id)",
		"CREATE TABLE u AS SELECT a.id FROM t a JOIN t b USING (id)", "ALTER TABLE u ADD note VARCHAR", "DROP TABLE u",
	}
	for _, s := range statements {
		got := testproc.At(t, c.Addr).Try(append([]string{"query", s}, reader...)...)
		if got.Status == 0 || !strings.Contains(got.Stderr, "rita has the role reader") {
			t.Errorf("%s, by a reader: status %d, %s", s, got.Status, got.Stderr)
		}
	}
	for i, s := range statements {
		testproc.At(t, c.Nodes[i%3].Addr).Tarn(append([]string{"query", s}, writer...)...)
	}

	c.WantQuery("SELECT count(*) FROM t", "2")
	if h := c.Tarn("table", "history", "t", "--output", "csv"); strings.Count(h, ",walt") != 2 {
		t.Errorf("history of t:\n%s\nwant two versions by walt", h)
	}
	log := c.Tarn("audit", "list", "--output", "csv")
	if strings.Count(log, "walt") < 4 || strings.Contains(log, "sqld") {
		t.Errorf("audit log:\n%s\nwant the changes of walt", log)
	}
}

// TestWritesOutliveNodes kills nodes while clients write with SQL. Each statement has its effect once, or not
// at all if its client was not told that it has.
func TestWritesOutliveNodes(t *testing.T) {
	t.Parallel()
	c := testproc.StartCluster(t, 3)
	first := c.Dial()
	for _, s := range []string{
		"CREATE TABLE t (statement BIGINT, id BIGINT)",
		"CREATE TABLE numbers (id BIGINT)",
		"INSERT INTO numbers VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)",
		"INSERT INTO numbers SELECT id + 10 FROM numbers", "INSERT INTO numbers SELECT id + 20 FROM numbers",
	} {
		if _, err := first.SQL(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}

	var mu sync.Mutex
	done := map[int]bool{} // by statement; false: the outcome is unknown
	stop := make(chan struct{})
	var writers sync.WaitGroup
	for w := range 3 {
		cl := c.Dial()
		writers.Go(func() {
			for i := w; ; i += 3 {
				select {
				case <-stop:
					return
				default:
				}
				err := write(t, cl, i)
				if err != nil && !fault.IsCode(err, fault.OutcomeUnknown) && !fault.IsCode(err, fault.Unavailable) {
					t.Errorf("statement %d: %v", i, err)
				}
				if err != nil {
					t.Logf("statement %d: %v", i, err)
				}
				mu.Lock()
				done[i] = err == nil
				mu.Unlock()
			}
		})
	}
	finished := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(done)
	}
	awaitProgress := func() {
		before := finished()
		kit.Await(t, "more statements", func() bool { return finished() >= before+10 })
	}
	for i := range kit.Size(2, 6) {
		awaitProgress()
		c.Nodes[i%3].Kill()
		awaitProgress()
		c.Nodes[i%3].Start()
	}
	close(stop)
	writers.Wait()

	rows, err := (&differ{tarn: c.Dial()}).askTarn(t.Context(),
		"SELECT statement, count(*), count(DISTINCT id) FROM t GROUP BY statement")
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	for _, r := range rows {
		found[fmt.Sprint(r[0])] = fmt.Sprint(r[1:])
	}
	unknown := 0
	for i, ok := range done {
		got := found[fmt.Sprint(i)]
		if !ok {
			unknown++
		}
		if got != "[40 40]" && (ok || got != "") {
			t.Errorf("statement %d, acknowledged: %v: rows and distinct ids %s; want [40 40]", i, ok, got)
		}
	}
	t.Logf("%d statements, %d with an unknown outcome", len(done), unknown)
	if len(done) < 20 || unknown > len(done)/4 {
		t.Errorf("%d of %d statements have an unknown outcome", unknown, len(done))
	}
}

// write runs statement i, which adds 40 rows.
func write(t *testing.T, c *rpc.Client, i int) error {
	r, err := c.SQL(t.Context(), "INSERT INTO t SELECT ? AS statement, id FROM numbers", i)
	if err != nil {
		return err
	}
	for rows, err := range r.Batches() {
		if err != nil {
			return err
		}
		if count := rows.Column(0).ValueStr(0); count != "40" {
			t.Errorf("statement %d: count %s; want 40", i, count)
		}
	}
	return nil
}
