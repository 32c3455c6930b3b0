package matview_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// refresh refreshes a view, and returns the numbers of rows that this adds to and deletes from its table. A complete
// refresh deletes all rows.
func refresh(r *testnode.Node, view string) string {
	before := catalog.Version(r.VersionOf(view))
	r.Query("REFRESH MATERIALIZED VIEW " + view)
	var added, deleted int64
	for _, c := range kit.Must(r.Engine.Catalog.View().History(view)) {
		if c.Version > before && c.ChangesRows() {
			added += c.Rows
			deleted += c.Deleted
		}
	}
	return fmt.Sprintf("+%d -%d", added, deleted)
}

// difference returns the result of refresh if it writes only the rows that differ.
func difference(old, next []string) string {
	added := slices.Clone(next)
	deleted := 0
	for _, row := range old {
		if i := slices.Index(added, row); i >= 0 {
			added = slices.Delete(added, i, i+1)
		} else {
			deleted++
		}
	}
	return fmt.Sprintf("+%d -%d", len(added), deleted)
}

func wantRefresh(t *testing.T, r *testnode.Node, script, view, want string) {
	t.Helper()
	r.RunAll(script)
	kit.WantEqual(t, view+" after "+script, refresh(r, view), want)
}

func TestJoinWritesOnlyChangedRows(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"PRIMARY KEY", ""} {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(`CREATE TABLE prod (p INT ` + key + `, name TEXT); CREATE TABLE sale (id INT, p INT);
			INSERT INTO prod VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'), (5, 'e');
			CREATE MATERIALIZED VIEW v INCREMENTAL REFRESH EVERY 1 HOUR
				AS SELECT id, name FROM prod JOIN sale USING (p);
			CREATE MATERIALIZED VIEW sums INCREMENTAL REFRESH EVERY 1 HOUR
				AS SELECT name, sum(id) FROM sale JOIN prod USING (p) GROUP BY 1;
			INSERT INTO sale VALUES (1, 1), (2, 1), (3, 2); REFRESH MATERIALIZED VIEW sums`)
		r.Want("SELECT * FROM sums ORDER BY 1", "a|3 b|3") // the larger table has the unique keys
		wantRefresh(t, r, "INSERT INTO sale VALUES (4, 6)", "v", "+3 -0")
		wantRefresh(t, r, "INSERT INTO sale VALUES (5, 3)", "v", "+1 -0")
		wantRefresh(t, r, "UPDATE prod SET name = 'x' WHERE p = 2", "v", "+1 -1")
		wantRefresh(t, r, "INSERT INTO prod VALUES (6, 'f'), (7, 'g'); DELETE FROM sale WHERE id = 1", "v", "+1 -1")
		r.Want("SELECT * FROM v ORDER BY 1", "2|a 3|x 4|f 5|c")
		wantRefresh(t, r, "DELETE FROM prod WHERE p = 7", "sums", "+4 -2")
		wantRefresh(t, r, "UPDATE prod SET name = 'a' WHERE p = 3", "sums", "+1 -2")
		r.Want("SELECT * FROM sums ORDER BY 1", "a|7 f|4 x|3")
	}
}

func TestTotalOfAJoinIsIncremental(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	const join = " FROM sale JOIN prod USING (p)"
	r.RunAll(`CREATE TABLE prod (p INT PRIMARY KEY, price INT); CREATE TABLE sale (p INT, n INT);
		INSERT INTO prod VALUES (1, 10), (2, 100); INSERT INTO sale VALUES (1, 1), (1, 1), (1, 1);
		CREATE MATERIALIZED VIEW total INCREMENTAL REFRESH EVERY 1 HOUR AS SELECT sum(n * price)` + join + `;
		CREATE MATERIALIZED VIEW top INCREMENTAL REFRESH EVERY 1 HOUR AS SELECT max(price)` + join)
	for _, step := range []struct{ change, total, top, recomputed string }{
		{"INSERT INTO sale VALUES (1, 2)", "50", "10", "top total"}, // which computes the states
		{"INSERT INTO sale VALUES (2, 1), (3, 1)", "150", "100", ""},
		{"UPDATE prod SET price = 5 WHERE p = 2", "55", "10", "top"},
		{"DELETE FROM sale WHERE p = 1", "5", "5", "top"},
		{"INSERT INTO sale VALUES (1, 3)", "35", "10", ""},
	} {
		r.RunAll(step.change + "; REFRESH MATERIALIZED VIEW total; REFRESH MATERIALIZED VIEW top")
		r.Want("SELECT * FROM total", step.total)
		r.Want("SELECT * FROM top", step.top)
		r.Want("SELECT name FROM system.materialized_views WHERE recomputed_at = refreshed_at ORDER BY 1",
			step.recomputed)
	}
	r.Want("SELECT sum(n) FROM sale", "5") // no query is rewritten to the state of a join
}

func TestJoinToATableBeyondTheLimitOfASide(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	const rows = "SELECT s.id, c.n FROM sale s JOIN customer c ON c.id = s.customer"
	r.RunAll(`CREATE TABLE customer (id INT, n INT); CREATE TABLE sale (id INT, customer INT, day INT);
		INSERT INTO customer VALUES (0, 0); INSERT INTO sale VALUES (1, 0, 1), (2, 0, 2), (3, 400000, 1)`)
	r.RunAll(`CREATE MATERIALIZED VIEW v INCREMENTAL REFRESH EVERY 1 HOUR AS ` + rows + `;
		CREATE MATERIALIZED VIEW days INCREMENTAL REFRESH EVERY 1 HOUR
			AS SELECT day, sum(n) FROM sale s LEFT JOIN customer c ON c.id = s.customer GROUP BY 1`)
	for n := 1; n < 400_000; n *= 2 {
		r.Query(fmt.Sprintf("INSERT INTO customer SELECT id + %d, n + 1 FROM customer", n))
	}
	kit.WantEqual(t, "new customers in v", refresh(r, "v"), "+1 -0")
	kit.WantEqual(t, "new customers in days", refresh(r, "days"), "+1 -1")
	wantRefresh(t, r, "INSERT INTO sale VALUES (4, 7, 1)", "v", "+1 -0")
	kit.WantEqual(t, "a new sale in days", refresh(r, "days"), "+1 -1")
	r.Want("SELECT * FROM v ORDER BY 1", "1|0 2|0 3|6 4|3") // n counts the bits of id
	r.Want("SELECT * FROM days ORDER BY 1", "1|9 2|0")

	r.Query("CREATE MATERIALIZED VIEW late INCREMENTAL AS " + rows + " WITH NO DATA")
	r.Query("REFRESH MATERIALIZED VIEW late")
	r.Want("SELECT * FROM late ORDER BY 1", "1|0 2|0 3|6 4|3")

	r.Query("DROP MATERIALIZED VIEW late, days")
	for range 2 { // until the keys of all sales are too many to reduce the side
		wantRefresh(t, r, "INSERT INTO sale SELECT id, -1 - id, 3 FROM customer", "v", "+0 -0")
	}
	wantRefresh(t, r, "UPDATE customer SET n = 9 WHERE id IN (7, 8); INSERT INTO sale VALUES (5, 1, 1)", "v", "+2 -1")
	r.Want("SELECT * FROM v ORDER BY 1", "1|0 2|0 3|6 4|9 5|1")
}

// randomJoins have the root f, which stays the largest table, so that the node's engine can run them as queries.
var randomJoins = []string{
	"SELECT f.id, x, n FROM d JOIN f USING (k)",
	"SELECT x, n FROM f LEFT JOIN d ON d.k = f.k AND n > 1",
	"SELECT f.id, name FROM f JOIN d USING (k) JOIN e USING (n) WHERE x <> 2",
	"SELECT f.id, d.n, name FROM f LEFT JOIN d ON d.k = f.k LEFT JOIN e ON e.n = d.n",
	"SELECT f.id, name FROM f JOIN d ON d.k = f.k AND d.n = f.x JOIN e ON e.n = f.x",
	"SELECT x FROM f WHERE EXISTS (SELECT 1 FROM d WHERE d.n = f.x)",
	"SELECT id FROM f WHERE NOT EXISTS (SELECT 1 FROM d WHERE d.k = f.k)",
	"SELECT id FROM f WHERE x NOT IN (SELECT n FROM d WHERE k < 3)",
	"SELECT id FROM f WHERE x >= (SELECT max(n) FROM d WHERE k < 3)",
	"SELECT id, c FROM f JOIN (SELECT n, count(*) AS c FROM d GROUP BY n) g ON g.n = f.x",
	"SELECT id FROM f WHERE x IN (SELECT n FROM d GROUP BY n HAVING count(*) > 1)",
	"SELECT id, g.n FROM f JOIN (SELECT k, n FROM d ORDER BY n, k LIMIT 3) g ON g.k = f.k",
	"SELECT id, a.n, b.n AS m FROM f JOIN d a ON a.k = f.k LEFT JOIN d b ON b.k = f.x + 1",
	"SELECT n, x, count(*), sum(id) FROM f LEFT JOIN d USING (k) GROUP BY 1, 2 HAVING count(*) > 1",
	"SELECT name, count(DISTINCT x) FROM f JOIN d USING (k) JOIN e USING (n) GROUP BY 1",
	"SELECT count(*) AS rows, sum(x * n) AS total, avg(n) AS mean FROM f JOIN d USING (k)",
	"SELECT count(name) AS names, sum(d.k) AS total FROM f LEFT JOIN d USING (k) LEFT JOIN e USING (n)",
	"SELECT min(n) AS least, max(id) AS most FROM f JOIN d USING (k)",
	"SELECT sum(id) AS total FROM f WHERE x IN (SELECT n FROM d) HAVING count(*) % 2 = 0",
}

func TestJoinsEqualTheirQueries(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(95, 0))
	value := func(n int) string {
		if rng.IntN(8) == 0 {
			return "NULL"
		}
		return fmt.Sprint(rng.IntN(n))
	}
	lastID := 0
	insert := func(rows int) string {
		var values []string
		for range rows {
			lastID++
			values = append(values, fmt.Sprintf("(%d, %s, %s)", lastID, value(8), value(4)))
		}
		return "INSERT INTO f VALUES " + strings.Join(values, ", ")
	}

	r := testnode.StartWithDisks(t, 1)
	r.RunAll(`CREATE TABLE f (id INT, k INT, x INT); CREATE TABLE d (k INT PRIMARY KEY, n INT);
		CREATE TABLE e (n INT, name TEXT); INSERT INTO e VALUES (0, 'a'), (1, 'b'), (2, NULL);
		INSERT INTO d VALUES (0, 0), (1, 1), (2, 1), (3, 3), (4, NULL);` + insert(40))
	for i, query := range randomJoins {
		r.Query(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d INCREMENTAL REFRESH EVERY 1 HOUR AS %s", i, query))
	}
	changes := []func() string{
		func() string { return insert(1 + rng.IntN(3)) },
		func() string { return fmt.Sprintf("DELETE FROM f WHERE id > 20 AND id %% 5 = %d", rng.IntN(5)) },
		func() string { return fmt.Sprintf("UPDATE f SET k = %s WHERE id %% 9 = %d", value(8), rng.IntN(9)) },
		func() string { return fmt.Sprintf("INSERT OR REPLACE INTO d VALUES (%d, %s)", rng.IntN(8), value(4)) },
		func() string { return fmt.Sprint("DELETE FROM d WHERE k = ", 3+rng.IntN(5)) },
		func() string { return fmt.Sprintf("UPDATE e SET name = '%s' WHERE n = %d", value(3), rng.IntN(3)) },
	}
	for range kit.Size(8, 200) {
		for range 1 + rng.IntN(3) {
			r.Query(changes[rng.IntN(len(changes))]())
		}
		for i, query := range randomJoins {
			if rng.IntN(2) == 0 {
				checkRefresh(t, r, fmt.Sprint("v", i), query)
			}
		}
	}
}

// checkRefresh refreshes a view, and compares it with its query.
func checkRefresh(t *testing.T, r *testnode.Node, view, query string) {
	t.Helper()
	sorted := func(query string) []string { return slices.Sorted(slices.Values(r.Query(query))) }
	old := sorted("SELECT * FROM " + view)
	written := refresh(r, view)
	got := sorted("SELECT * FROM " + view)
	if want := sorted(query); !slices.Equal(got, want) {
		t.Fatalf("the view of %s\nhas  %v\nwant %v", query, got, want)
	}

	hasConstant := strings.Contains(query, "NOT IN") || strings.Contains(query, "max(n)") // of another table
	isGrouped := strings.HasSuffix(query, "GROUP BY 1") || strings.Contains(query, "HAVING")
	isTotal := strings.Contains(query, "AS total") || strings.Contains(query, "AS most")
	if !hasConstant && !isGrouped && !isTotal {
		kit.WantEqual(t, "rows written for "+query, written, difference(old, got))
	}
}
