package sql

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// TestParse says what is understood, by the canonical text of the result.
func TestParse(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"SELECT * FROM orders", "SELECT * FROM orders"},
		{"select orders.* from orders;", "SELECT * FROM orders"},
		{"SELECT orders.a FROM shop.orders WHERE shop.orders.b = 1", `SELECT a FROM "shop.orders" WHERE b = 1`},
		{`SELECT a FROM public.t`, "SELECT a FROM t"},
		{"SELECT o.a, orders.b FROM orders AS o", "SELECT a, b FROM orders"},
		{"SELECT a -- the key\n , b /* and\n more */ FROM t", "SELECT a, b FROM t"},
		{`SELECT "a b", "select", key FROM "my table"`, `SELECT "a b", "select", key FROM "my table"`},
		{"SELECT `a` FROM `t`", "SELECT a FROM t"},
		{`SELECT "say ""hi""" FROM t`, `SELECT "say ""hi""" FROM t`},
		{"SELECT größe FROM t", `SELECT "größe" FROM t`},

		{
			"SELECT dec, match, rows AS r, schema FROM t WHERE partition = 1 AND row IS NULL GROUP BY left ORDER BY " +
				"window DESC, values",
			`SELECT dec, "match", "rows" AS r, schema FROM t WHERE ("partition" = 1) AND ("row" IS NULL) GROUP BY ` +
				`"left" ORDER BY "window" DESC, "values"`,
		},
		{"SELECT y.a FROM tt AS OF VERSION 3 AS y WHERE y.a = 1", "SELECT a FROM tt AS OF VERSION 3 WHERE a = 1"},
		{
			"SELECT y.a FROM tt AS OF TIMESTAMP '2024-01-02' y",
			"SELECT a FROM tt AS OF TIMESTAMP '2024-01-02T00:00:00Z'",
		},

		// Literals keep their text.
		{
			"SELECT 1.50, 12345678901234567890123456789.10, 1e400, .5, 00.10",
			"SELECT 1.50, 12345678901234567890123456789.10, 1e400, .5, 00.10",
		},
		{"SELECT -5, - 5, -(5), -x, +x, - -5", "SELECT -5, -5, -5, -x, +(x), 5"},
		{`SELECT 'it''s', 'a\b', '', '%'`, `SELECT 'it''s', 'a\b', '', '%'`},
		{"SELECT X'00FF', x'', TRUE, false, NULL", "SELECT x'00ff', x'', true, false, NULL"},
		{
			"SELECT DATE '2024-01-02', TIMESTAMP '2024-01-02 03:04:05.678'",
			"SELECT DATE '2024-01-02', TIMESTAMP '2024-01-02 03:04:05.678'",
		},
		{"SELECT date, timestamp, date(ts)", "SELECT date, timestamp, date(ts)"},

		// Operators.
		{"SELECT a IS NOT DISTINCT FROM 1 = 2 FROM t", "SELECT a IS NOT DISTINCT FROM (1 = 2) FROM t"},
		{"SELECT a ISNULL, b NOTNULL", "SELECT a IS NULL, b IS NOT NULL"},
		{"SELECT a + b * c - d / e % f", "SELECT (a + (b * c)) - ((d / e) % f)"},
		{
			"SELECT a FROM t WHERE a <> 1 AND b != 2 AND c = 3 OR d < 4",
			"SELECT a FROM t WHERE ((a != 1) AND (b != 2) AND (c = 3)) OR (d < 4)",
		},
		{"SELECT a FROM t WHERE (a AND b) AND c", "SELECT a FROM t WHERE (a AND b) AND c"},
		{"SELECT a FROM t WHERE NOT a = 1", "SELECT a FROM t WHERE NOT (a = 1)"},
		{
			"SELECT a FROM t WHERE a IN (1, -2, 'x', NULL) AND b NOT IN (DATE '2024-01-01')",
			"SELECT a FROM t WHERE (a IN (1, -2, 'x', NULL)) AND (b NOT IN (DATE '2024-01-01'))",
		},
		{
			"SELECT a FROM t WHERE a BETWEEN 1 AND 2 AND b NOT BETWEEN 3 AND 4",
			"SELECT a FROM t WHERE (a BETWEEN 1 AND 2) AND (b NOT BETWEEN 3 AND 4)",
		},
		{"SELECT a FROM t WHERE a IS NULL OR b IS NOT NULL", "SELECT a FROM t WHERE (a IS NULL) OR (b IS NOT NULL)"},
		{
			`SELECT a FROM t WHERE a LIKE 'x\_%' AND b NOT LIKE 'y' AND c ILIKE 'Z' AND d LIKE 'w' ESCAPE '\'`,
			`SELECT a FROM t WHERE (a LIKE 'x\\_%' ESCAPE '\') AND (b NOT LIKE 'y') AND (c ILIKE 'Z') AND (d LIKE 'w')`,
		},

		// Casts take the type texts of Tarn and of SQL.
		{
			"SELECT CAST(a AS BIGINT), CAST(a AS SIGNED), CAST(a AS varchar(20)), CAST(a AS CHAR)",
			"SELECT CAST(a AS BIGINT), CAST(a AS INTEGER), CAST(a AS VARCHAR), CAST(a AS VARCHAR)",
		},
		{
			"SELECT CAST(a AS DECIMAL(10,2)), CAST(a AS numeric(5)), CAST(a AS DOUBLE PRECISION)",
			"SELECT CAST(a AS DECIMAL(10,2)), CAST(a AS DECIMAL(5,0)), CAST(a AS DOUBLE)",
		},
		{
			"SELECT CAST(a AS DATE), CAST(a AS DATETIME), CAST(a AS timestamp with time zone)",
			"SELECT CAST(a AS DATE), CAST(a AS TIMESTAMP), CAST(a AS TIMESTAMP WITH TIME ZONE)",
		},
		{
			"SELECT CAST(a AS TIMESTAMPTZ_NS), CAST(CAST(a AS TINYINT) AS VARCHAR[])",
			"SELECT CAST(a AS TIMESTAMPTZ_NS), CAST(CAST(a AS TINYINT) AS VARCHAR[])",
		},
		{
			"SELECT a::int, t.a::varchar::double, (a + 1)::DECIMAL(4,1), abs(a)::int, '1'::bigint, 2::text FROM t",
			"SELECT CAST(a AS INTEGER), CAST(CAST(a AS VARCHAR) AS DOUBLE), CAST(a + 1 AS DECIMAL(4,1)), " +
				"CAST(abs(a) AS INTEGER), CAST('1' AS BIGINT), CAST(2 AS VARCHAR) FROM t",
		},
		{
			"SELECT a FROM t WHERE a::int < 5 AND (b::int) IN (1)",
			"SELECT a FROM t WHERE (CAST(a AS INTEGER) < 5) AND (CAST(b AS INTEGER) IN (1))",
		},
		{
			"SELECT ((a::int + 1))::text, -a::int, a::map(string, /* v */ int)[]",
			"SELECT CAST(CAST(a AS INTEGER) + 1 AS VARCHAR), -CAST(a AS INTEGER), CAST(a AS MAP(VARCHAR, INTEGER)[])",
		},

		// Functions and aggregates.
		{
			"SELECT YEAR(ts), lower(a), coalesce(a, b, 0), extract(month FROM ts)",
			"SELECT year(ts), lower(a), coalesce(a, b, 0), month(ts)",
		},
		{
			"SELECT count(*), COUNT (1), count(a), count(DISTINCT a), sum(a * 1.10), min(a), max(a), avg(ALL a)",
			"SELECT count(*), count(1), count(a), count(DISTINCT a), sum(a * 1.10), min(a), max(a), avg(a)",
		},
		{"SELECT sum(a) / count(*) AS mean FROM t", "SELECT sum(a) / count(*) AS mean FROM t"},

		// GROUP BY by expression, position and name.
		{
			"SELECT year(ts) AS y, count(*) FROM t GROUP BY year(ts)",
			"SELECT year(ts) AS y, count(*) FROM t GROUP BY year(ts)",
		},
		{"SELECT year(ts) AS y, count(*) FROM t GROUP BY 1", "SELECT year(ts) AS y, count(*) FROM t GROUP BY year(ts)"},
		{
			"SELECT year(ts) y, count(*) n FROM t GROUP BY Y HAVING N > 3 AND y > 2000",
			"SELECT year(ts) AS y, count(*) AS n FROM t GROUP BY Y HAVING (N > 3) AND (y > 2000)",
		},
		{"SELECT 'all' AS a, count(*) FROM t GROUP BY a", "SELECT 'all' AS a, count(*) FROM t GROUP BY a"},
		{
			"SELECT a, sum(b) AS b FROM t GROUP BY a HAVING b > 1 AND sum(b) < 9",
			"SELECT a, sum(b) AS b FROM t GROUP BY a HAVING (b > 1) AND (sum(b) < 9)",
		},
		{
			"SELECT 2024 AS y, a, count(*) FROM t GROUP BY (1), 2, 'x'",
			"SELECT 2024 AS y, a, count(*) FROM t GROUP BY 1, a, 'x'",
		},
		{"SELECT DISTINCT a, b + 1 AS c FROM t ORDER BY a", "SELECT a, b + 1 AS c FROM t GROUP BY a, b + 1 ORDER BY a"},
		{
			"SELECT a, sum(b) AS a2 FROM t GROUP BY a HAVING sum(a2) > 1",
			"SELECT a, sum(b) AS a2 FROM t GROUP BY a HAVING sum(a2) > 1",
		},

		// ORDER BY, LIMIT, OFFSET.
		{"SELECT a FROM t ORDER BY a, b DESC, 3 ASC", "SELECT a FROM t ORDER BY a, b DESC, 3"},
		{
			"SELECT a FROM t ORDER BY a NULLS FIRST, coalesce(b, c) DESC NULLS LAST, d DESC NULLS FIRST LIMIT 1",
			"SELECT a FROM t ORDER BY a NULLS FIRST, coalesce(b, c) DESC, d DESC NULLS FIRST LIMIT 1",
		},
		{
			"SELECT nulls FROM t ORDER BY nulls, nulls NULLS FIRST",
			"SELECT nulls FROM t ORDER BY nulls, nulls NULLS FIRST",
		},
		{"SELECT a FROM t LIMIT 0", "SELECT a FROM t LIMIT 0"},
		{"SELECT a FROM t LIMIT 10 OFFSET 5", "SELECT a FROM t LIMIT 10 OFFSET 5"},
		{"SELECT a FROM t WHERE a LIKE '|_||%' ESCAPE '|'", `SELECT a FROM t WHERE a LIKE '\_\|%' ESCAPE '\'`},
		{"SELECT a FROM t OFFSET 5", "SELECT a FROM t OFFSET 5"},
		{"SELECT a FROM t LIMIT ALL", "SELECT a FROM t"},
		{"SELECT a FROM t FETCH FIRST 3 ROWS ONLY", "SELECT a FROM t LIMIT 3"},
		{"SELECT a FROM t FETCH FIRST ROW ONLY", "SELECT a FROM t LIMIT 1"},

		// Time travel.
		{"SELECT a FROM t AS OF VERSION 42 WHERE b = 1", "SELECT a FROM t AS OF VERSION 42 WHERE b = 1"},
		{
			"SELECT a FROM t AS OF TIMESTAMP '2024-05-06 07:08:09.5+02:00'",
			"SELECT a FROM t AS OF TIMESTAMP '2024-05-06T05:08:09.5Z'",
		},
		{"SELECT a FROM t AS OF TIMESTAMP '2024-05-06'", "SELECT a FROM t AS OF TIMESTAMP '2024-05-06T00:00:00Z'"},
	} {
		in := c.in
		want := c.want
		if (!strings.Contains(in, "FROM t") && !strings.Contains(strings.ToLower(in), " from ")) ||
			strings.Contains(in, "FROM ts)") {
			in, want = in+" FROM t", want+" FROM t"
		}
		q, err := Parse(in)
		if err != nil {
			t.Errorf("Parse(%q): %v", in, err)
			continue
		}
		if got := Format(q); got != want {
			t.Errorf("Parse(%q)\n got %s\nwant %s", in, got, want)
		}
		again, err := Parse(want)
		if err != nil || !reflect.DeepEqual(q, again) {
			t.Errorf("Parse(%q) is another query than Parse(%q) (error %v)", want, in, err)
		}
	}
}

// TestHavingOfTheTable: behind the table's name a name is no output column.
func TestHavingOfTheTable(t *testing.T) {
	q, err := Parse("SELECT a, sum(b) AS b FROM t GROUP BY a HAVING t.b > 1")
	if err != nil || q.Having.String() != "t.b > 1" {
		t.Errorf("got HAVING %v, %v; want the column itself", q.Having, err)
	}
}

// TestParseTree pins a whole tree, which the texts above only stand for.
func TestParseTree(t *testing.T) {
	got, err := Parse("SELECT country, sum(price * 1.10) AS total FROM orders AS OF TIMESTAMP '2024-01-02' WHERE day " +
		">= DATE '2024-01-01' AND NOT price < -0.50 GROUP BY country HAVING total > 5 ORDER BY 2 DESC NULLS FIRST " +
		"LIMIT 3 OFFSET 1")
	if err != nil {
		t.Fatal(err)
	}
	sum := expr.New(expr.Sum, expr.New(expr.Mul, expr.Col("price"), expr.Num("1.10")))
	limit := int64(3)
	want := &expr.Query{
		Table:  "orders",
		At:     expr.At{Time: time.Date(2024, 1, 2, 0, 0, 0, 0, time.UTC)},
		Select: []expr.Item{{Expr: expr.Col("country")}, {Expr: sum, As: "total"}},
		Where: expr.New(expr.And,
			expr.New(expr.Ge, expr.Col("day"), expr.Lit(expr.Date, "2024-01-01")),
			expr.New(expr.Not, expr.New(expr.Lt, expr.Col("price"), expr.Num("-0.50")))),
		GroupBy: []*expr.Expr{expr.Col("country")},
		Having:  expr.New(expr.Gt, expr.Col("total"), expr.Num("5")),
		OrderBy: []expr.Order{{Expr: expr.Num("2"), Desc: true, NullsFirst: true}},
		Limit:   &limit,
		Offset:  1,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %s\nwant %s", Format(got), Format(want))
	}
}

// TestRefused says what is refused, and by which name.
func TestRefused(t *testing.T) {
	for _, c := range []struct {
		in   string
		code fault.Code
		want string // in the message or the hint
	}{
		{"SELECT a FROM t JOIN u ON t.x = u.x", fault.Unsupported, "JOIN"},
		{"SELECT a FROM t, u", fault.Unsupported, "JOIN"},
		{"SELECT a FROM t LEFT JOIN u USING (x)", fault.Unsupported, "JOIN"},
		{"SELECT a FROM t FULL OUTER JOIN u USING (x)", fault.Unsupported, "JOIN"},
		{"SELECT a FROM (SELECT b FROM t) s", fault.Unsupported, "subquery"},
		{"SELECT (SELECT 1) FROM t", fault.Unsupported, "subquery"},
		{"SELECT a FROM t WHERE b IN (SELECT c FROM u)", fault.Unsupported, "subquery"},
		{"SELECT a FROM t WHERE EXISTS (SELECT 1)", fault.Unsupported, "subquery"},
		{"SELECT a FROM t WHERE b > ANY (SELECT 1)", fault.Unsupported, "subquery"},
		{"SELECT a FROM t UNION ALL SELECT b FROM t", fault.Unsupported, "UNION"},
		{"SELECT a FROM t INTERSECT SELECT b FROM t", fault.Unsupported, "INTERSECT"},
		{"DESCRIBE t", fault.Unsupported, "tarn table show"},
		{"desc t", fault.Unsupported, "tarn table show"},
		{"SHOW TABLES", fault.Unsupported, "tarn table list"},
		{"PRAGMA table_info('t')", fault.Unsupported, "tarn table show"},
		{"SELECT extract(julian FROM d) FROM t", fault.Unsupported, "EXTRACT of JULIAN"},
		{"SELECT EXTRACT(ERA FROM d) FROM t", fault.Unsupported, "EXTRACT of ERA"},
		{"SELECT row_number() OVER (ORDER BY a) FROM t", fault.Unsupported, "window function"},
		{"SELECT sum(a) OVER (PARTITION BY b) FROM t", fault.Unsupported, "window function"},
		{"WITH x AS (SELECT 1) SELECT * FROM x", fault.Unsupported, "common table expression"},
		{"DELETE FROM t", fault.Unsupported, "DELETE"},
		{"UPDATE t SET a = 1", fault.Unsupported, "UPDATE"},
		{"INSERT INTO t VALUES (1)", fault.Unsupported, "INSERT"},
		{"CREATE TABLE t (a int)", fault.Unsupported, "tarn table create"},
		{"DROP TABLE t", fault.Unsupported, "tarn table drop"},
		{"SHOW TABLES", fault.Unsupported, "tarn table list"},
		{"EXPLAIN SELECT a FROM t", fault.Unsupported, "tarn query --explain"},
		{"SELECT a -> b FROM t", fault.Unsupported, "->"},
		{"SELECT a DIV b FROM t", fault.Unsupported, "DIV"},
		{"SELECT a FROM t WHERE a <=> b", fault.Unsupported, "IS NOT DISTINCT FROM"},
		{"SELECT a FROM t WHERE a XOR b", fault.Unsupported, "XOR"},
		{"SELECT a, a + sum(b) FROM t GROUP BY ALL", fault.Unsupported, "GROUP BY ALL"},
		{"SELECT percentile_cont(0.1) WITHIN GROUP (ORDER BY a DESC) FROM t", fault.Unsupported, "ascending"},
		{"SELECT a FROM t WHERE a REGEXP 'x'", fault.Unsupported, "REGEXP"},
		{"SELECT a FROM t WHERE a LIKE 'x' ESCAPE '||'", fault.InvalidArgument, "ESCAPE"},
		{"SELECT a FROM t WHERE a LIKE 'x|' ESCAPE '|'", fault.InvalidArgument, "ends with the escape character"},
		{"SELECT a FROM t WHERE a = b = c", fault.InvalidArgument, "cannot be chained"},
		{"SELECT a FROM t WHERE a && b", fault.Unsupported, "the operator &&"},
		{"SELECT {'a': 5} FROM t", fault.Unsupported, "a struct literal"},
		{"SELECT a MOD 2 FROM t", fault.InvalidArgument, "syntax error"},
		{"SELECT a FROM t LIMIT 5, 10", fault.InvalidArgument, "syntax error"},
		{"SELECT a FROM t WHERE (a, b) IN ((1, 2))", fault.Unsupported, "several values"},
		{"SELECT count(a) FILTER (WHERE max(b)) FROM t", fault.InvalidArgument, "aggregate"},
		{"SELECT count(DISTINCT a, b) FROM t", fault.Unsupported, "2 arguments"},
		{"SELECT group_concat(a) FROM t", fault.Unsupported, "group_concat"},
		{"SELECT ts + INTERVAL '1.5' DAY FROM t", fault.Unsupported, "INTERVAL"},
		{"SELECT yeer(ts) FROM t", fault.Unsupported, "did you mean year()"},
		{"SELECT sun(a) FROM t", fault.Unsupported, "did you mean sum()"},
		{"SELECT frobnicate(a) FROM t", fault.Unsupported, "engine has abs"},
		{"SELECT localtime FROM t", fault.Unsupported, "localtime()"},
		{"SELECT TRY_CAST(a AS int) FROM t", fault.Unsupported, "TRY_CAST"},
		{"SELECT CONVERT(a, CHAR) FROM t", fault.Unsupported, "CAST(x AS type)"},
		{"SELECT a, * FROM t", fault.Unsupported, "name the columns"},
		{"SELECT DISTINCT * FROM t", fault.Unsupported, "DISTINCT *"},
		{"SELECT DISTINCT a FROM t GROUP BY a", fault.Unsupported, "remove DISTINCT"},
		{"SELECT a FROM t FOR UPDATE", fault.Unsupported, "SERIALIZABLE"},
		{"SELECT a FROM t PARTITION (p)", fault.Unsupported, "PARTITION"},
		{"SELECT a FROM t TABLESAMPLE SYSTEM (10)", fault.Unsupported, "TABLESAMPLE"},
		{"SELECT a FROM t USE INDEX (x)", fault.Unsupported, "index hint"},
		{"SELECT a, count(*) FROM t GROUP BY a WITH ROLLUP", fault.Unsupported, "ROLLUP"},
		{"SELECT extract(century FROM ts) FROM t", fault.Unsupported, "CENTURY"},

		{"", fault.InvalidArgument, "is empty"},
		{" -- nothing", fault.InvalidArgument, "is empty"},
		{"SELECT a FROM t; SELECT b FROM t", fault.InvalidArgument, "2 statements"},
		{"SELECT 1", fault.Unsupported, "without FROM"},
		{"SELECT u.* FROM t", fault.InvalidArgument, `"u"`},
		{"SELECT a FROM t WHERE count(*) > 1", fault.InvalidArgument, "HAVING"},
		{"SELECT a FROM t GROUP BY sum(a)", fault.InvalidArgument, "GROUP BY"},
		{"SELECT a FROM t GROUP BY 2", fault.InvalidArgument, "1 columns"},
		{"SELECT sum(count(*)) FROM t", fault.InvalidArgument, "cannot be nested"},
		{"SELECT year(a, b) FROM t", fault.InvalidArgument, "cannot take 2 arguments"},
		{"SELECT a FROM t LIMIT 1.5", fault.InvalidArgument, "requires an integer"},
		{"SELECT a FROM t LIMIT 'x'", fault.InvalidArgument, "requires an integer"},
		{"SELECT a FROM t AS OF TIMESTAMP 'noon'", fault.InvalidArgument, "point in time"},
		{"SELECT a FROM t AS OF VERSION 0", fault.InvalidArgument, "positive integer"},
		{"SELECT a FROM t AS OF VERSION x", fault.InvalidArgument, "AS OF requires"},
		{"SELECT CAST(a AS intt) FROM t", fault.InvalidArgument, "unknown type"},
		{"SELECT a::, b FROM t", fault.InvalidArgument, `"::" must follow`},
		{"SELECT a::decimal(99) FROM t", fault.InvalidArgument, "precision"},
		{"SELECT X'0' FROM t", fault.InvalidArgument, "even number"},
		{"SELECT '\xff' FROM t", fault.InvalidArgument, "UTF-8"},
		{"SELECT " + strings.Repeat("(", 1000), fault.LimitExceeded, "brackets are nested"},
		{"SELECT a FROM t WHERE a = " + strings.Repeat("1+", 2000) + "1", fault.LimitExceeded, "expression is nested"},
		{"SELECT a FROM t WHERE " + strings.Repeat("NOT ", 200_000) + "a", fault.LimitExceeded, "expression is nested"},
		{
			"SELECT " + strings.Repeat("a + ", 150) + "a FROM t GROUP BY 1" + strings.Repeat(", 1", 10_000),
			fault.LimitExceeded, "references to output columns",
		},
		{
			"SELECT a IN (1" + strings.Repeat(", 1", 9_000) + ") AS x FROM t GROUP BY 1" + strings.Repeat(", 1", 9_000),
			fault.LimitExceeded, "references to output columns",
		},
		{"SELECT '" + strings.Repeat("x", MaxBytes) + "' FROM t", fault.LimitExceeded, "limit is"},
	} {
		q, err := Parse(c.in)
		if err == nil {
			t.Errorf("Parse(%.80q) = %s; want an error with %q", c.in, Format(q), c.want)
			continue
		}
		if !fault.IsCode(err, c.code) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Parse(%.80q): %s: %v; want %s with %q", c.in, fault.FromError(err).Code, err, c.code, c.want)
		}
	}
}

// TestCaret shows syntax errors as a user sees them.
func TestCaret(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"SELECT a,, b FROM t", `
syntax error at ","
  SELECT a,, b FROM t
           ^`},
		{"SELECT a FORM t", `
syntax error at "t"
  SELECT a FORM t
                ^
  try: did you mean FROM?`},
		{"SELECT a,\n\tgrösse\nFROM t\nWHRE x = 1", `
syntax error at "x"
  line 4: WHRE x = 1
               ^
  try: did you mean WHERE?`},
		{"SELECT größe größer größt FROM t", `
syntax error at "größt"
  SELECT größe größer größt FROM t
                      ^^^^^`},
		{"SELECT a FROM t WHERE", `
syntax error: unexpected end of input
  SELECT a FROM t WHERE
                       ^`},
		{"SELECT max(order) FROM t", `
syntax error at "order"
  SELECT max(order) FROM t
             ^^^^^
  try: order is an SQL keyword; to use it as a column name, write "order" in double quotes`},
		{"SELECT desc FROM t", `
syntax error at "desc"
  SELECT desc FROM t
         ^^^^
  try: desc is an SQL keyword; to use it as a column name, write "desc" in double quotes`},
		{"SELECT CASE WHEN a THEN desc END FROM t", `
syntax error at "desc"
  SELECT CASE WHEN a THEN desc END FROM t
                          ^^^^
  try: desc is an SQL keyword; to use it as a column name, write "desc" in double quotes`},
		{"SELECT cuont(*) FROM t", `
syntax error at "*"
  SELECT cuont(*) FROM t
               ^
  try: only count takes *`},
		{"SELECT a FROM t LIMIT -1", `
syntax error at "-"
  SELECT a FROM t LIMIT -1
                        ^
  try: LIMIT and OFFSET require a non-negative number of rows`},
		{"GET t LIMIT 1", `
syntax error at "GET"
  GET t LIMIT 1
  ^^^
  try: a query begins with SELECT`},
		{"SELECT a FROM t WITH NO DATA", `
syntax error at "WITH"
  SELECT a FROM t WITH NO DATA
                  ^^^^
  try: WITH [NO] DATA is not supported: remove it, and end the query with LIMIT 0 for an empty table`},
		{"SELECT a FROM t FETCH FIRST 1 ROW WITH TIES", `
syntax error at "WITH"
  SELECT a FROM t FETCH FIRST 1 ROW WITH TIES
                                    ^^^^
  try: WITH TIES is not supported: write QUALIFY rank() OVER (ORDER BY …) <= n`},
		{"SELECT a FROM t WHERE b = 'x", `
unterminated quoted string or identifier
  SELECT a FROM t WHERE b = 'x
                            ^^`},
		{"SELECT (a FROM t", `
"(" is never closed
  SELECT (a FROM t
         ^`},
		{"SELECT CAST(a AS nimber(3)) FROM t", `
unknown type "NIMBER"; common types are BOOLEAN, INTEGER, BIGINT, DOUBLE, DECIMAL(p,s), VARCHAR, BLOB, ` +
			`UUID, JSON, DATE, TIME, TIMESTAMP, TIMESTAMPTZ, INTERVAL, INTEGER[], ` +
			`STRUCT(a INTEGER) and MAP(VARCHAR, INTEGER)
  SELECT CAST(a AS nimber(3)) FROM t
                   ^^^^^^`},
		{
			"SELECT a FROM t WHERE " + strings.Repeat("b = 1 AND ", 300) + "= 2 AND " +
				strings.Repeat("c = 1 AND ", 300) + "d", `
syntax error at "="
  1 AND b = 1 AND b = 1 AND b = 1 AND = 2 AND c = 1 AND c = 1 AND c = 1 AN
                                      ^`,
		},
	} {
		_, err := Parse(c.in)
		if err == nil {
			t.Errorf("Parse(%q): no error", c.in)
			continue
		}
		if got := "\n" + err.Error(); got != c.want {
			t.Errorf("Parse(%q)\n got %s\nwant %s", c.in, got, c.want)
		}
	}
}

func TestFragments(t *testing.T) {
	where, err := ParseExpr("t", "a > 1.50 AND b IS NOT NULL")
	if got := FormatExpr(where); err != nil || got != "(a > 1.50) AND (b IS NOT NULL)" {
		t.Errorf("ParseExpr: got %s, %v", got, err)
	}
	items, err := ParseItems("t", "a, sum(b) AS total, count(*) n")
	if got := FormatItems(items); err != nil || got != "a, sum(b) AS total, count(*) AS n" {
		t.Errorf("ParseItems: got %s, %v", got, err)
	}
	items, err = ParseItems("t", "*")
	if err != nil || items != nil {
		t.Errorf("ParseItems(*): got %v, %v; want none", items, err)
	}
	keys, err := ParseOrder("a DESC NULLS FIRST, b, 2")
	got := join(keys, func(o expr.Order) string { return orderText(o) })
	if err != nil || got != "a DESC NULLS FIRST, b, 2" {
		t.Errorf("ParseOrder: got %s, %v", got, err)
	}
	groups, err := ParseExprs("t", "country, day(ts), 1")
	if got := join(groups, FormatExpr); err != nil || got != "country, day(ts), 1" {
		t.Errorf("ParseExprs: got %s, %v", got, err)
	}
}

func TestFragmentsRefused(t *testing.T) {
	parse := map[string]func(string) error{
		"expr":  func(s string) error { _, err := ParseExpr("t", s); return err },
		"exprs": func(s string) error { _, err := ParseExprs("t", s); return err },
		"items": func(s string) error { _, err := ParseItems("t", s); return err },
		"order": func(s string) error { _, err := ParseOrder(s); return err },
	}
	for _, c := range []struct{ kind, in, want string }{
		{"expr", "a, b", "2 expressions"},
		{"expr", "a AS b", "AS"},
		{"expr", "*", "0 expressions"},
		{"expr", "count(*) > 1", "aggregate"},
		{"expr", "a = 1) OR (b = 2", "unmatched"},
		{"expr", "a = 1 FROM t", "extra text"},
		{"expr", "a = 1 LIMIT 3", "extra text"},
		{"expr", "a = 1 ORDER BY a", "extra text"},
		{"expr", "a = 1; DROP TABLE t", "syntax error"},
		{"expr", "a = ", "unexpected end"},
		{"expr", "", "is empty"},
		{"exprs", "sum(a)", "aggregate"},
		{"items", "DISTINCT a", "extra text"},
		{"items", "a FROM t WHERE b", "extra text"},
		{"items", "a UNION SELECT b", "UNION"},
		{"order", "a LIMIT 3", "extra text"},
		{"order", "a,", "unexpected end"},
	} {
		err := parse[c.kind](c.in)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %q: got error %v; want one with %q", c.kind, c.in, err, c.want)
		}
	}
}

// reservedElsewhere are words that MySQL reserves.
const reservedElsewhere = `
	add all alter analyze and array as asc between bigint binary blob both by call cascade case change char character
	check collate column constraint continue convert create cross cume_dist current_date current_role current_time
	current_timestamp current_user cursor database databases day_hour day_microsecond day_minute day_second decimal
	default delayed delete dense_rank desc describe distinct distinctrow div double drop dual else elseif enclosed
	escaped except exists exit explain false fetch first_value float float4 float8 for force foreign from fulltext
	generated grant group groups having high_priority hour_microsecond hour_minute hour_second if ignore ilike in index
	infile inner inout insert int int1 int2 int3 int4 int8 integer intersect interval into is iterate join key keys kill
	lag last_value lateral lead leading leave left like limit linear lines load localtime localtimestamp lock long
	longblob longtext low_priority match maxvalue mediumblob mediumint mediumtext middleint minute_microsecond
	minute_second mod natural not no_write_to_binlog nth_value ntile null numeric of on optimize option optionally or
	order out outer outfile over partition percent_rank precision primary procedure range rank read real recursive
	references regexp release rename repeat replace require restrict revoke right rlike row rows row_number
	second_microsecond select set show smallint spatial sql sqlexception sqlstate sqlwarning sql_big_result
	sql_calc_found_rows sql_small_result ssl starting stored straight_join table tablesample terminated then
	tidb_current_tso tinyblob tinyint tinytext to trailing trigger true union unique unlock unsigned until update usage
	use using utc_date utc_time utc_timestamp values varbinary varchar varcharacter varying virtual when where while
	window with write xor year_month zerofill`

// TestWordsAsNames: every word that another dialect reserves names a column as it
// is, or is one that expr.IsKeyword puts in quotes.
func TestWordsAsNames(t *testing.T) {
	for _, word := range append(
		strings.Fields(reservedElsewhere), "end", "offset", "nulls", "first", "date", "timestamp",
	) {
		name := expr.Col(word).String()
		q := strings.ReplaceAll("SELECT @, sum(@) AS @, -@::int FROM @ WHERE @ = 1 AND NOT @ AND @ < @ GROUP BY @, "+
			"t.@ HAVING @ > 1 ORDER BY @ DESC NULLS FIRST, @", "t.@", "@.@")
		q = strings.ReplaceAll(q, "@", name)
		if _, err := Parse(q); err != nil {
			t.Errorf("%s as a name: %v", name, err)
		}
	}
}

// TestKeywordsReadBack: the text of a column that is named like any keyword reads back as that column, also where the
// parser looks ahead.
func TestKeywordsReadBack(t *testing.T) {
	const template = "SELECT abs((@ = 1) = @), trim(@), @[1], 1 = @[1], CASE WHEN @ THEN 1 % @ ELSE @ END FROM @ " +
		"WHERE 1 BETWEEN @ AND @ GROUP BY 1 = @, @ OFFSET 1"
	for word := range duckDBKeywords {
		name := strings.ToLower(word)
		want, err := Parse(strings.ReplaceAll(template, "@", `"`+name+`"`))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Parse(Format(want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s does not read back; error: %v", Format(want), err)
		}
	}
}

func TestParseTime(t *testing.T) {
	for in, want := range map[string]string{
		"2024-01-02":                    "2024-01-02T00:00:00Z",
		"2024-01-02 03:04":              "2024-01-02T03:04:00Z",
		"2024-01-02 03:04:05.123456789": "2024-01-02T03:04:05.123456789Z",
		"2024-01-02T03:04:05":           "2024-01-02T03:04:05Z",
		"2024-01-02T03:04:05+02:00":     "2024-01-02T01:04:05Z",
		"2024-01-02 03:04:05Z":          "2024-01-02T03:04:05Z",
	} {
		got, err := ParseTime(in)
		if err != nil || got.Format(time.RFC3339Nano) != want {
			t.Errorf("ParseTime(%q) = %v, %v; want %s", in, got, err, want)
		}
	}
	for _, text := range []string{"2024-05-06 02:00:00", "2024-05-06 01:00:00+01:00"} {
		if got, err := ParseTimeIn(text, "Europe/Berlin"); !got.Equal(time.Date(2024, 5, 6, 0, 0, 0, 0, time.UTC)) {
			t.Errorf("%s in Berlin is %v, %v; want midnight in UTC", text, got, err)
		}
	}
	for _, text := range []string{"yesterday", "0001-01-01", "0001-01-01 01:00:00+01:00"} {
		if got, err := ParseTime(text); err == nil {
			t.Errorf("ParseTime(%q) = %v; want an error", text, got)
		}
	}
}
