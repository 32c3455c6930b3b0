package e2e

import (
	"math"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// TestRewriting: the edits that a statement needs for DuckDB change neither its meaning, nor its column names and errors.
func TestRewriting(t *testing.T) {
	t.Parallel()
	n := startNames(t)
	c := n.Dial()
	for _, statement := range []string{
		"INSERT INTO shop.orders VALUES (4, 'DE', 1)",
		"CREATE TABLE orders AS SELECT id + 2 AS id, TIMESTAMP '2023-12-31 23:00:00' AS at FROM shop.orders",
		`CREATE TABLE "Orders" AS SELECT 7 AS id`,
		"CREATE VIEW late AS SELECT count(*) AS n, TIMESTAMP '2024-01-01 01:00:00+02' AS t FROM orders WHERE at = '2024-01-01 01:00+02'; -- )",
		"CREATE VIEW first AS FROM query_table('shop.italy') UNION ALL FROM shop.orders AS OF VERSION 2 -- )",
	} {
		n.Query(statement)
	}

	t.Run("tables", func(t *testing.T) {
		wantAnswers(t, c, []answerCase{
			{"SELECT count(*) FROM shop.orders WHERE EXISTS (FROM orders WHERE public.orders.id = shop.orders.id)", nil, "2"},
			{"WITH orders AS (SELECT 1) SELECT (SELECT count(*) FROM orders), count(*) FROM public.orders", nil, "1|4"},
			{`SELECT max(a.id), max(b.id), max(at) FROM orders a, Orders b`, nil, "6|7|2023-12-31 23:00:00"},
			{"SELECT count(o.id), count(*) FROM shop.orders AS OF VERSION $1 o RIGHT JOIN shop.orders USING (id)", []any{2}, "3|4"},
			{"SELECT count(*) FROM o: shop.orders AT (VERSION => ?), (SELECT $$ FROM nosuch AS OF VERSION 1 $$)", []any{"2"}, "3"},
			{"SELECT (SELECT max(id) FROM orders WHERE id = o.id % 1 + 3), count(*) FROM orders o GROUP BY (SELECT max(id) FROM orders WHERE id = o.id % 1 + 3)", nil, "3|4"},
			{"SELECT count(*) FROM query_table(['shop.orders', 'shop.italy'])", nil, "6"},
			{"SELECT sum(count)::INT FROM histogram_values(shop.orders, id)", nil, "4"},
			{"SELECT count(*) FROM first", nil, "5"},
			{"SELECT count(*) FROM (PIVOT shop.orders ON country USING sum(price))", nil, "4"},
		})
		wantRejected(t, c, "FROM query_table('coun' || 'tries')", `table "countries" cannot be named by an expression`)
		wantRejected(t, c, "FROM orders, Orders", "differ only in case")
		wantRejected(t, c, "FROM orders AT (VERSION => 1 + 1)", "not an expression")
	})

	t.Run("literals", func(t *testing.T) {
		const utc = "2023-12-31 23:00:00"
		wantAnswers(t, c, []answerCase{
			{"SELECT TIMESTAMP '2024-01-01 01:00:00+02:00', '2024-01-01 01:00+02'::DATETIME, CAST('2024-01-01 00:00:00 Europe/Berlin' AS TIMESTAMP_MS)", nil, utc + "|" + utc + "|" + utc},
			{"SELECT min(t) FROM range(TIMESTAMP '2024-01-01 01:00:00+02', TIMESTAMP '2024-01-02', INTERVAL 1 DAY) r (t)", nil, utc},
			{"SELECT count(*), reverse(reverse($1)) FROM orders WHERE at = $1 AND at IN ('2024-01-01 01:00+02', '2020-01-01')", []any{"2023-12-31 22:00-01"}, "4|2023-12-31 22:00-01"},
			{"SELECT $1::TIMESTAMP, TRY_CAST('2024-13-01 01:00+02' AS TIMESTAMP) IS NULL", []any{"2024-01-01 01:00+02"}, utc + "|true"},
			{"SELECT count(*), max(TIMESTAMP '2024-01-01 01:00+02') FROM orders WHERE at = '2024-01-01 01:00+02'", nil, "4|" + utc}, // in the node's engine
			{"SELECT count(*) FROM orders WHERE at < '2023-12-31 23:00:00.000000001' AND at < TIMESTAMP '2024-01-01 01:00:00.000000001+02'", nil, "4"},
			{"SELECT trim($1), isnan($2), isinf($3)", []any{"2024-01-01 01:00+02", math.NaN(), math.Inf(-1)}, "2024-01-01 01:00+02|true|true"},
			{"FROM late", nil, "4|" + utc},
			{"SELECT count(*) FROM orders WHERE at < '2023-12-31 23:00:00.000000001' AND reverse('') = ''", nil, "4"},
			{"SELECT epoch_ns(TIMESTAMP '1970-01-01 02:00:00.000000001+02'), epoch_ns(TIMESTAMPTZ '1970-01-01 00:00:00.000000002Z')", nil, "1|2"},
			{"SELECT (TIME '01:00:00.000000003')::VARCHAR, hex(X'41')", nil, "01:00:00.000000003|41"},
		})
		wantRejected(t, c, "SELECT TIME '01:00:00+02'", "TIME would lose")
	})

	t.Run("literals whose cast is not in the plan", func(t *testing.T) {
		for _, query := range []string{
			"SELECT ['2024-01-01 01:00+02']::TIMESTAMP[]",
			"SELECT '[2024-01-01 01:00+02]'::TIMESTAMP[]",
			"SELECT {'a': ['2024-01-01 01:00:00.000000001']}::STRUCT(a TIMESTAMPTZ[])",
			"FROM unnest(['2024-01-01 01:00+02']::TIMESTAMP[])",
			"FROM range('2024-01-01 01:00+02', TIMESTAMP '2024-01-02', INTERVAL 1 DAY)",
			"PIVOT (FROM orders WHERE at = '2024-01-01 01:00+02') ON id USING count(*)",
		} {
			wantRejected(t, c, query, "may lose its offset")
		}
		wantRejected(t, c, "SELECT $1::TIMESTAMP[]", "may lose its offset", []string{"2024-01-01 01:00+02"})
		wantRejected(t, c, "SELECT nosuch FROM orders WHERE at = '2024-01-01 01:00+02'", "nosuch")
		wantRejected(t, c, "FROM orders WHERE at IN ['2024-01-01 01:00+02']", "TIMESTAMP")
		wantAnswers(t, c, []answerCase{
			{"SELECT count(*) FROM orders WHERE at IN ['2024-01-01 01:00+02'::TIMESTAMP]", nil, "4"},
			{"SELECT epoch((['1970-01-01 03:00+02']::TIMESTAMPTZ[])[1])::INT", nil, "3600"},
			{"SELECT max(s) FROM orders, unnest(['12:30 lunch']) u (s)", nil, "12:30 lunch"},
			{"SELECT count(*) FROM range('2024-01-01 01:00+02', TIMESTAMPTZ '2024-01-01 00:00Z', INTERVAL 1 HOUR)", nil, "1"},
			{"SELECT count(*) FROM (PIVOT (FROM orders WHERE at = '2024-01-01 01:00+02'::TIMESTAMP) ON id USING count(*))", nil, "1"},
			{"SELECT count FROM (SUMMARIZE SELECT 1 FROM orders WHERE at = '2024-01-01 01:00+02')", nil, "4"},
		})
	})

	t.Run("column names", func(t *testing.T) {
		for _, name := range []string{
			"(SELECT max(id) FROM orders)", "(SELECT max(shop.orders.id) FROM shop.orders)", "(SELECT max(id) FROM shop.orders AS o)",
			"CAST('2024-01-01 01:00:00+02' AS TIMESTAMP)", "CAST('2024-01-01 01:00:00.000000001+02' AS timestamptz)", `("at" = '2024-01-01 01:00+02')`,
		} {
			result, err := c.SQL(t.Context(), "SELECT "+name+" FROM (FROM orders LIMIT 0), (FROM orders) o (i, j)")
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if got := result.Schema().Field(0).Name; got != name {
				t.Errorf("got %s; want %s", got, name)
			}
		}
	})

	t.Run("errors", func(t *testing.T) {
		wantRejected(t, c, "SELECT 1\nFROM shop.orders AS OF VERSION 2, orders o /* ä */ WHERE nosuch", `
LINE 2: FROM shop.orders AS OF VERSION 2, orders o /* ä */ WHERE nosuch
                                                                 ^^^^^^`)
		for _, statement := range []string{"UPDATE orders SET id = length(reverse(nosuch))", "CREATE VIEW v AS SELECT nosuch FROM shop.orders"} {
			_, err := c.SQL(t.Context(), statement)
			if !fault.IsCode(err, fault.ColumnNotFound) || strings.Contains(err.Error(), "LINE") || strings.Contains(err.Error(), "tarn.") {
				t.Errorf("%s: got %v", statement, err)
			}
		}
		wantRejected(t, c, "CREATE VIEW v AS SELECT $1", "a parameter in a view", 1)
	})
}

// TestExplainStatement: EXPLAIN shows the plan of the engine that runs a query, and never writes.
func TestExplainStatement(t *testing.T) {
	t.Parallel()
	n := startNames(t)
	c := n.Dial()
	for statement, wanted := range map[string][]string{
		"EXPLAIN SELECT count(*) FROM shop.orders WHERE id > $1":                  {"tarn|the node's engine runs", "\nphysical_plan|compute", "\nfilter id > "},
		"EXPLAIN ANALYZE SELECT id FROM shop.orders WHERE id > $1":                {"\nanalyzed_plan|", "returned 2 rows in", "read 3 rows in 1 block"},
		"EXPLAIN (ANALYZE, FORMAT json) SELECT id FROM shop.orders WHERE id > $1": {`"actual":{"rows":2,`},
		"EXPLAIN (ANALYZE false) SELECT mode(id) FROM shop.orders WHERE id > $1":  {"tarn|tarn-sqld runs", "shop.orders, version 2", "\nphysical_plan|"},
	} {
		got := barSeparated(t, c, statement, 1)
		for _, want := range wanted {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %s\nwant %q in it", statement, got, want)
			}
		}
	}

	wantRejected(t, c, "EXPLAIN ANALYZE WITH x AS (SELECT 1) DELETE FROM shop.orders", "EXPLAIN of DELETE")
	wantRejected(t, c, "EXPLAIN (BUFFERS) SELECT id FROM shop.orders", "option BUFFERS")
	wantRejected(t, c, "EXPLAIN (FORMAT yaml) SELECT id FROM shop.orders", "format yaml")
	n.WantQuery("SELECT count(*) FROM shop.orders", "3")
}

type answerCase struct {
	statement  string
	parameters []any
	want       string
}

func wantAnswers(t *testing.T, c *client.Client, cases []answerCase) {
	t.Helper()
	for _, test := range cases {
		if got := barSeparated(t, c, test.statement, test.parameters...); got != test.want {
			t.Errorf("%s: got %s; want %s", test.statement, got, test.want)
		}
	}
}

// barSeparated returns a statement's error, or its rows as lines with bars between the values.
func barSeparated(t *testing.T, c *client.Client, statement string, parameters ...any) string {
	result, err := c.SQL(t.Context(), statement, parameters...)
	if err != nil {
		return err.Error()
	}
	var lines []string
	for batch, err := range result.Batches() {
		if err != nil {
			return err.Error()
		}
		for row := range int(batch.NumRows()) {
			var values []string
			for _, column := range batch.Columns() {
				values = append(values, string(schema.CellOf(column)(nil, row)))
			}
			lines = append(lines, strings.Join(values, "|"))
		}
	}
	return strings.Join(lines, "\n")
}

func wantRejected(t *testing.T, c *client.Client, statement, want string, parameters ...any) {
	t.Helper()
	if _, err := c.SQL(t.Context(), statement, parameters...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s\n got %v\nwant %s", statement, err, want)
	}
}
