package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
)

// Where a statement runs, as EXPLAIN shows it.
const (
	inEngine   = "the node's engine runs"
	inFragment = "fragment 1: "
	inDuckDB   = "TARN_SCAN is a scan"
)

// TestPushdown checks where the parts of statements run, and that they give DuckDB's result or error there.
func TestPushdown(t *testing.T) {
	t.Parallel()
	d := newStatementDiffer(t, new(statementCounts))
	for _, text := range []string{
		"CREATE VIEW recent AS SELECT id, s AS name, d10 * 2 AS twice FROM edges WHERE id > 9",
		"CREATE VIEW totals (k, total) AS SELECT i8, xor(sum(i32), 1) FROM edges GROUP BY 1",
	} {
		_, duckErr := d.duck.Exec(text)
		if _, err := d.tarn.SQL(t.Context(), text); err != nil || duckErr != nil {
			t.Fatal(err, duckErr)
		}
	}

	for place, statements := range map[string][]string{
		inEngine: {
			"SELECT * FROM (SELECT i8, count(*) FROM edges GROUP BY i8) AS q ORDER BY 2 DESC, 1 LIMIT 3",
			"WITH a AS (SELECT ID, b FROM edges), c AS (SELECT * FROM a WHERE b) SELECT Id, c.b FROM c",
			"SELECT name, sum(twice) FROM recent GROUP BY name HAVING count(*) > 0",
			"SELECT * FROM edges a JOIN (SELECT id, s FROM edges WHERE id < 5) p USING (id)",
			"SELECT p.s, r.n / 2, count(*) FROM edges a LEFT JOIN edges p ON p.id = a.i8 JOIN (SELECT u, " +
				"sum(u8) AS n FROM edges GROUP BY 1) r ON r.u = a.u GROUP BY ALL",
			"SELECT id FROM edges WHERE s NOT IN (SELECT s FROM edges WHERE id < 3) AND NOT EXISTS (SELECT 1 FROM " +
				"edges e WHERE e.id = edges.i16)",
			"SELECT id FROM edges WHERE i8 = (SELECT max(i8) FROM edges) AND s = (SELECT min(s) FROM edges WHERE " +
				"i8 > 100)",
			"SELECT id FROM edges WHERE id > (SELECT max(id) FROM recent) - 3",
			"SELECT i8, count(*) FROM edges GROUP BY 1 HAVING count(*) > (SELECT count(*) FROM edges) / 50",
			"SELECT id FROM edges e WHERE id > (SELECT 0.9 * avg(id) FROM edges WHERE i8 = e.i8)",
			"SELECT id FROM edges e WHERE (SELECT count(*) FROM edges WHERE i16 = e.id AND b) = 0",
			"SELECT a.id FROM edges a, edges p WHERE a.i8 = p.id AND (a.b AND p.id = 1 OR a.id > 50 AND p.id = 2 OR " +
				"a.id = 3 AND p.b)",
			"SELECT id FROM edges WHERE id // 2 IN (SELECT i8 FROM edges) AND (id > 5) IN ((SELECT b FROM edges))",
			"SELECT id FROM edges WHERE NOT (EXISTS (SELECT 1 FROM edges e WHERE e.id = edges.i16))",
			"SELECT q.st.a, count(*) FROM (SELECT * FROM edges) q GROUP BY 1",
			"SELECT coalesce(sum(d10), 0.00000) FROM edges WHERE d10 <> '1.500'",
			"SELECT 'low' AS k, sum(i32) FROM edges WHERE id < 9 UNION ALL SELECT s, " +
				"sum(i8) AS n FROM edges GROUP BY s",
			"WITH q AS (SELECT * FROM recent) SELECT max(id), max(id) FROM q UNION ALL (SELECT id, " +
				"id FROM q ORDER BY id LIMIT 2)",
		},
		inFragment: {
			"SELECT md5(s), count(*), avg(d10), count(DISTINCT b) FROM edges GROUP BY 1",
			"SELECT i8, sqrt(count(*)) FROM edges GROUP BY ROLLUP (i8)",
			"SELECT year(tz), rank() OVER (ORDER BY sum(i32)) FROM edges GROUP BY year(tz)",
			"SELECT md5(s), * FROM edges ORDER BY id DESC LIMIT 3 OFFSET 2",
			"SELECT count(*) FROM edges UNION ALL SELECT max(i8) FROM edges ORDER BY 1",
			"SELECT count(*) FROM edges UNION ALL SELECT sum(i8) FROM edges",
			"SELECT count(*) FROM edges UNION SELECT count(id) FROM edges",
			"SELECT count(*) FROM edges UNION ALL SELECT count(id) FROM edges LIMIT 1",
			"SELECT count(*) a, count(b) b FROM edges UNION ALL BY NAME SELECT count(s) b, count(i8) a FROM edges",
			"SELECT to_json(q) FROM (SELECT e.b, count(*), sum(e.u8) FROM edges e GROUP BY 1) q",
			"SELECT e.s.md5(), to_json({'n': count(*), 'part': e.s[:2]}) AS j FROM edges e GROUP BY e.s",
			"SELECT * LIKE 'i%', md5(s) FROM (SELECT id, i8, s FROM edges WHERE id = 3) LIMIT 1",
			"SELECT 2 / avg(id), sqrt(count(*)) / (SELECT count(*) FROM edges) FROM edges WHERE md5(s) < '8'",
			"SELECT b, sum(sum(e.id)) OVER w FROM edges e GROUP BY b WINDOW w AS (ORDER BY max(e.id))",
			"SELECT * FROM totals WHERE k > 0",
			"SELECT b, sum(bit_count(i8)), avg(xor(e.i8, 1)), count(md5(s)) FILTER (WHERE id > 9), " +
				"max(id) FROM edges e GROUP BY b",
			"SELECT count(*) FILTER (WHERE md5(s) < '8'), avg(d10) FILTER (md5(s) < '8'), " +
				"min(id) FILTER (WHERE xor(i8, 1) > 0) FROM edges",
			"SELECT i8, sum(xor(i8, 1) / 4::FLOAT), sum(xor(i8, 1) > 0), sum(xor(i8, 1) * 0.5), " +
				"sum(id) FILTER (WHERE xor(i8, 1) > 0) FROM edges GROUP BY i8",
			"SELECT i8, round(avg(xor(id, 1) * 1.07), 2), avg(xor(id, 1) * 0.01) FROM edges WHERE id < 50 GROUP BY i8",
			"SELECT count(md5(s)), sum(xor(i64, 1)) FROM edges WHERE id < 0",
			"SELECT s, count(*), sum(id) FROM (SELECT md5(e.s) AS s, id FROM edges e) GROUP BY s",
			"WITH q AS (SELECT b, xor(i8, 1) x, s, md5(s) AS h FROM edges) SELECT q.s, count(DISTINCT x), " +
				"min(b) FROM q WHERE h < '8' GROUP BY 1",
			"SELECT * FROM (SELECT md5(s) AS h, id, b FROM edges) ORDER BY id LIMIT 3",
			"SELECT * FROM (SELECT id, i8 FROM edges ORDER BY id LIMIT 9) ORDER BY i8, id LIMIT 2",
			"SELECT count(*), sum(i8) FROM edges WHERE md5(s) = 'none'",
			"SELECT i8, count(*) AS id FROM edges GROUP BY 1 HAVING id > 8 AND xor(id, 1) > 0",
		},
		inDuckDB: {
			"SELECT count(*) > 0 FROM edges WHERE random() < 2",
			"SELECT i8, list_sort(list(id)) FROM edges GROUP BY 1",
			"SELECT i8, geomean(id + 1) > 5 FROM edges GROUP BY 1",
			"SELECT sum(xor(i8, 1)::BIGNUM)::VARCHAR FROM edges",
			"SELECT sum(xor(c, 1)), max(md5(c::VARCHAR)), count(*) FROM (SELECT 3 AS c FROM edges WHERE id < 0)",
			"SELECT median(id) FILTER (WHERE md5(s) < '8') FROM edges",
			"SELECT sum(xor(i8, 1) + random() * 0) FROM edges",
			"SELECT unnest([id, -id]) AS n FROM edges ORDER BY id, n LIMIT 3",
			"SELECT count(*) FROM edges a JOIN edges p ON a.b = p.b",
			"SELECT i8, (SELECT sum(e.i8)) FROM edges e GROUP BY i8",
			"(SELECT i8 FROM edges GROUP BY i8) ORDER BY count(*), i8 LIMIT 1",
			"SELECT to_json(e) FROM (SELECT id, b FROM edges) e ORDER BY id LIMIT 1",
			"SELECT [e.id FOR e IN [{'id': -1}]][1] AS x FROM edges e ORDER BY id LIMIT 1",
			"SELECT list_transform([{'id': -1}], lambda e: e.id)[1] AS x FROM edges e ORDER BY id LIMIT 1",
			"SELECT s AS e, e IS NULL FROM edges e",
			"SELECT 'all', count(*) FROM (SELECT id FROM edges WHERE xor(id, 1) < 0) GROUP BY 1",
		},
	} {
		for _, text := range statements {
			plan := explained(t, d, text)
			if !strings.Contains(plan, place) || (place == inDuckDB && strings.Contains(plan, inFragment)) {
				t.Errorf("%s: the plan lacks %q:\n%s", text, place, plan)
			}
			d.compareAsWritten(text)
		}
	}

	const zeros = " FROM (SELECT round((id - 30) / 100) AS zero, id FROM edges) " // 0 and -0 are one group, but differ
	d.compareAsWritten("SELECT count(*)" + zeros + "WHERE signbit(zero)")
	d.compareAsWritten("SELECT zero::VARCHAR, xor(sum(id), 1)" + zeros + "GROUP BY 1")

	d.compareAsWritten(
		"SELECT p.id FROM edges LEFT JOIN (SELECT id FROM edges WHERE id < 5) p USING (id) ORDER BY id DESC LIMIT 2",
	)
	d.compareAsWritten(
		"SELECT to_json(struct_pack(a.b)) AS j, count(*) FROM edges a JOIN edges p ON a.i8 = p.id GROUP BY a.b",
	)
	d.compareAsWritten("SELECT id FROM edges e WHERE (SELECT count(*) + e.id FROM edges WHERE i8 = e.i8) > 9")
	d.compareAsWritten(
		"SELECT id FROM edges e WHERE (SELECT count(*) FROM edges WHERE i16 = e.id GROUP BY i16) IS NULL",
	)
	d.compareAsWritten("SELECT k, count(*) FROM (SELECT signbit(zero) AS k" + zeros + ") GROUP BY k")
	d.compareAsWritten("SELECT k, count(*) FROM edges a LEFT JOIN (SELECT id, coalesce(md5(s), " +
		"'none') AS k FROM edges WHERE id < 5) p USING (id) GROUP BY k")
	d.compareAsWritten("SELECT k, count(*) FROM (SELECT i8 // 2 AS half, xor(half, i8) AS k FROM edges) GROUP BY k")
	d.compareAsWritten("SELECT k, count(*) FROM (SELECT md5(to_json(e)::VARCHAR || b) AS k FROM (SELECT b, " +
		"i8 FROM edges) e) GROUP BY k")
	d.compareAsWritten("SELECT count(*) FROM (SELECT (SELECT max(e.id)) AS x FROM edges e)")

	for _, invalid := range []string{
		"SELECT id FROM edges WHERE id = (SELECT max(id) FROM edges GROUP BY b)",
		"SELECT id FROM edges WHERE id = = (SELECT max(id) FROM edges)",
		"SELECT id FROM edges e WHERE id = (SELECT max(id) + i16 FROM edges WHERE i8 = e.i8)",
		"SELECT id FROM edges e WHERE id = (SELECT max(e.id) FROM edges WHERE i8 = e.i8)",
		"SELECT id FROM (SELECT id, nosuch FROM edges)", "SELECT id FROM (SELECT id, s + 1 FROM edges)",
		"SELECT b FROM (SELECT b, id FROM edges GROUP BY b)",
		"SELECT count(*) FROM edges a JOIN edges p", "SELECT count(*) FROM edges a CROSS JOIN edges p ON a.id = p.id",
		"SELECT id FROM edges a JOIN edges p ON a.id = p.id",
		"SELECT a.id,, a.b FROM (FROM edges) a", "SELECT id FROM (SELECT id FROM edges) WHERE id > 1 AND",
		"SELECT id FROM (SELECT id FROM edges) LIMIT 1 WHERE id > 1",
		"SELECT id FROM (SELECT id FROM edges) WHERE", "SELECT x FROM (SELECT id FROM edges) q (x, y)",
		"SELECT id FROM (SELECT id FROM edges) AS select",
		"WITH a AS (SELECT id FROM edges), a AS (SELECT id FROM edges) SELECT * FROM a",
		"SELECT id FROM edges WHERE EXISTS (SELECT nosuch FROM edges e WHERE e.id = edges.id)",
		"SELECT id FROM edges WHERE id = (SELECT id FROM edges)",
		"SELECT id FROM (SELECT id FROM edges) ORDER BY upper(1)",
		"SELECT next, count(*) FROM (SELECT id, id + 1 AS next FROM edges) GROUP BY id",
		"SELECT DISTINCT b FROM edges ORDER BY count(*)",
		"SELECT count(*) FROM edges a JOIN (SELECT i8 FROM edges GROUP BY 1) p ON a.i8 = p.i8 AND count(*) > 1",
		"SELECT sum(md5(s)) FROM edges", "SELECT sum(xor(i8, 1), 2) FROM edges",
		"SELECT sum(xor(max(i8), 1)) FROM edges",
		"SELECT count(*) FROM edges LIMIT 1 UNION ALL SELECT count(*) FROM edges",
		"SELECT count(*) FROM edges UNION ALL SELECT count(*), count(b) FROM edges",
		"SELECT count(*) FROM edges UNION UNION ALL SELECT count(*) FROM edges",
		"SELECT count(*) FROM edges UNION ALL SELECT count(*) FROM edges UNION",
		"SELECT count(*) FROM edges UNION ALL WITH q AS (SELECT id FROM edges) SELECT count(*) FROM q",
	} {
		if d.inDuckDB(diffStatement{format: invalid, zone: "UTC"}).err == nil {
			t.Errorf("DuckDB accepts %s", invalid)
		}
		d.compareAsWritten(invalid)
	}
}

// TestSemiJoinReduction joins tables that are too large for a small side, unless the keys of another table reduce them.
func TestSemiJoinReduction(t *testing.T) {
	t.Parallel()
	d := newStatementDiffer(t, new(statementCounts))
	for _, text := range []string{
		"CREATE TABLE lines AS SELECT i AS id, nullif(i // 2, 7) AS order_id, i % 1000 AS part, " +
			"i % 13 AS qty FROM range(640000) t(i)",
		"CREATE TABLE orders AS SELECT 2 * i AS id, i % 100 AS day FROM range(310000) t(i)",
	} {
		_, duckErr := d.duck.Exec(text)
		if _, err := d.tarn.SQL(t.Context(), text); err != nil || duckErr != nil {
			t.Fatal(err, duckErr)
		}
	}

	for _, text := range []string{
		"SELECT day, sum(qty) FROM lines JOIN orders o ON o.id = order_id WHERE part < 20 GROUP BY 1",
		"SELECT day, count(*) FROM lines LEFT JOIN orders o ON o.id = order_id WHERE part < 20 GROUP BY 1",
		"SELECT count(*) FROM orders o WHERE day = 3 AND EXISTS (SELECT 1 FROM lines WHERE order_id = o.id " +
			"AND qty > 9)",
		"SELECT count(*) FROM orders o WHERE day = 3 AND NOT EXISTS (SELECT 1 FROM lines WHERE order_id = o.id)",
		"SELECT count(*) FROM orders o WHERE day = 3 AND day < (SELECT sum(qty) FROM lines WHERE order_id = o.id)",
		"SELECT count(*) FROM lines l, edges e WHERE e.id = l.order_id AND e.b AND qty >= (SELECT max(qty) FROM " +
			"lines WHERE order_id = e.id)",
	} {
		if plan := explained(t, d, text); !strings.Contains(plan, inEngine) || !strings.Contains(plan, "_keys") {
			t.Errorf("%s: the plan has no reduced side:\n%s", text, plan)
		}
		d.compareAsWritten(text)
	}
	// the null is not among the keys
	d.compareAsWritten("SELECT count(*) FROM orders WHERE day = 3 AND id NOT IN (SELECT order_id FROM lines)")
	d.compareAsWritten(
		"SELECT count(*) FROM orders WHERE day = 3 AND id IN (SELECT id FROM lines ORDER BY id LIMIT 5000)",
	)
}

func explained(t *testing.T, d *statementDiffer, text string) string {
	o := d.inTarn(diffStatement{zone: "UTC"}, wire.Statement{SQL: "EXPLAIN " + text})
	if o.err != nil {
		t.Errorf("EXPLAIN %s: %v", text, o.err)
	}
	return fmt.Sprint(o.rows)
}

func (d *statementDiffer) compareAsWritten(text string) {
	s := diffStatement{format: text, zone: "UTC"}
	want := d.inDuckDB(s)
	got := d.inTarn(s, wire.Statement{SQL: text})
	problem := errorDifference(got.err, want.err)
	if got.err == nil && want.err == nil {
		problem = s.difference(got, want, true)
	}
	if problem != "" {
		d.t.Errorf("%s\n%s", text, problem)
	}
}
