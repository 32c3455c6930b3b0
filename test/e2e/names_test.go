package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// startNames starts a node with tarn-sqld, and with tables and views in two schemas.
func startNames(t *testing.T) *testproc.Node {
	t.Helper()
	n := startSQLNode(t)
	n.Tarn("table", "create", "shop.orders", "--schema", "id int64, country string, price decimal(10,2)")
	for _, statement := range []string{
		"INSERT INTO shop.orders VALUES (1, 'IT', 1.50), (2, 'FR', 2), (3, 'IT', 3.25)",
		"CREATE TABLE countries AS SELECT DISTINCT country, lower(country) AS short FROM shop.orders",
		"CREATE VIEW shop.italy AS SELECT * FROM shop.orders WHERE country = 'IT'",
		"CREATE VIEW totals (country, total) AS SELECT c.short, " +
			"sum(o.price) FROM \"shop.orders\" o JOIN countries c USING (country) GROUP BY ALL",
		"CREATE SCHEMA empty",
	} {
		n.Query(statement)
	}
	return n
}

// TestViews reads views with the three ways in: tarn query, the Go client and psql.
func TestViews(t *testing.T) {
	t.Parallel()
	n := startNames(t)
	c := n.Dial()
	host, port := servePostgres(t, n)
	psql := func(text string, flags ...string) string {
		flags = append(flags, "-X", "-A", "-h", host, "-p", port, "-U", "ana", "lake", "-c", text)
		out, err := exec.CommandContext(t.Context(), psqlProgram(t), flags...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", text, err, out)
		}
		return strings.TrimSpace(string(out))
	}

	for _, test := range []struct{ query, want string }{
		{"SELECT sum(price) FROM shop.italy", "4.75"},
		{"SELECT total FROM totals WHERE country = 'it'", "4.75"},
		{"SELECT count(*) FROM shop.italy i JOIN totals t ON t.country = lower(i.country)", "2"},
		{"SELECT italy.id FROM shop.italy JOIN shop.orders USING (id) ORDER BY 1 DESC LIMIT 1", "3"},
		{`SELECT max(id) FROM "shop.italy"`, "3"},
		{
			"SELECT string_agg(schema_name, ' ' ORDER BY schema_name) FROM information_schema.schemata WHERE " +
				"schema_name IN ('shop', 'empty')", "empty shop",
		},
		{
			"SELECT table_schema FROM information_schema.columns WHERE table_name = 'orders' AND column_name = 'id'",
			"shop",
		},
		{
			"SELECT table_type FROM information_schema.tables WHERE table_name = 'italy' AND table_schema = 'shop'",
			"VIEW",
		},
	} {
		if got := strings.Trim(answerOf(t, c, test.query), `[]"`); got != test.want {
			t.Errorf("%s: the Go client got %s; want %s", test.query, got, test.want)
		}
		if got := psql(test.query, "-t"); got != test.want {
			t.Errorf("%s: psql got %s; want %s", test.query, got, test.want)
		}
		n.WantQuery(test.query, test.want)
	}

	if got := n.Query("SHOW TABLES"); got != "countries\nshop.italy\nshop.orders\ntotals" {
		t.Errorf("SHOW TABLES: %s", got)
	}
	for command, want := range map[string][]string{
		`\d shop.italy`:  {`View "shop.italy"`, "price|numeric(10,2)"},
		`\d+ totals`:     {"total|numeric", "GROUP BY ALL"},
		`\dn`:            {"empty|", "public|", "shop|"},
		`\dv *.*`:        {"shop|italy|view", "public|totals|view"},
		`\d`:             {"public|countries|table"},
		`\d shop.orders`: {`Table "shop.orders"`, "id|bigint"},
	} {
		got := psql(command)
		for _, part := range want {
			if !strings.Contains(got, part) {
				t.Errorf("%s: got %s\nwant %s in it", command, got, part)
			}
		}
	}
}

func TestCommandsDescribeLayeredViews(t *testing.T) {
	t.Parallel()
	n := startNames(t)
	n.Query("CREATE VIEW middle AS SELECT * FROM totals")
	described := n.Tarn("table", "show", "middle")
	if !strings.Contains(strings.Join(strings.Fields(described), " "), "dependencies totals") {
		t.Errorf("tarn table show: %s", described)
	}
	plan := n.Tarn("query", "--explain", "SELECT * FROM middle WHERE total > 3")
	if !strings.Contains(plan, "shop.orders, version 2") {
		t.Errorf("tarn query --explain: %s", plan)
	}
}

// TestExchangedNames reads a table in tarn-sqld while it exchanges its name with another one, as dbt does it.
// Each answer is from one of them.
func TestExchangedNames(t *testing.T) {
	t.Parallel()
	n := startNames(t)
	c := n.Dial()
	n.Query("CREATE TABLE a AS SELECT 1 AS v FROM generate_series(1, 1000)")
	n.Query("CREATE TABLE b AS SELECT 2 AS v FROM generate_series(1, 2000)")

	done := make(chan error, 1)
	go func() {
		for range 30 {
			for _, statement := range []string{
				"ALTER TABLE a RENAME TO old", "ALTER TABLE b RENAME TO a", "ALTER TABLE old RENAME TO b",
			} {
				if _, err := c.SQL(t.Context(), statement); err != nil {
					done <- err
					return
				}
			}
		}
		done <- nil
	}()

	answers := map[string]int{}
	for {
		got, err := (&differ{tarn: c}).askTarn(t.Context(),
			"SELECT count(*), min(x.v), max(x.v) FROM a x JOIN (SELECT 1) ON true")
		if err != nil && !fault.IsCode(err, fault.TableNotFound) {
			t.Fatal(err)
		}
		if err == nil {
			answers[strings.Trim(fmt.Sprint(got), "[]")]++
		}
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			t.Log(answers)
			for answer := range answers {
				if answer != "1000 1 1" && answer != "2000 2 2" {
					t.Errorf("got %q", answer)
				}
			}
			return
		default:
		}
	}
}

// TestViewCycle: of two views that would read each other, only one is created, also at the same moment.
func TestViewCycle(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	c := n.Dial()
	create := func(view, query string) error {
		statement := "CREATE OR REPLACE VIEW " + view + " AS " + query
		_, err := c.SQL(t.Context(), statement)
		if fault.IsCode(err, fault.Conflict) { // the other view changed after this query was bound
			_, err = c.SQL(t.Context(), statement)
		}
		return err
	}
	for range 10 {
		if err := errors.Join(create("a", "SELECT 1 AS i"), create("b", "SELECT 2 AS i")); err != nil {
			t.Fatal(err)
		}
		var first, second error
		var both sync.WaitGroup
		both.Go(func() { first = create("a", "SELECT * FROM b") })
		both.Go(func() { second = create("b", "SELECT * FROM a") })
		both.Wait()
		if (first == nil) == (second == nil) ||
			!strings.Contains(errors.Join(first, second).Error(), "refers to itself") {
			t.Fatalf("got %v and %v; want that one view reads itself", first, second)
		}
		n.Tarn("query", "SELECT * FROM a JOIN b USING (i)")
	}
}
