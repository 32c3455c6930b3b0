package e2e

import (
	"strings"
	"testing"
)

// TestPostgresNamesAndOrder compares null order, names, char(n), dates and rows with PostgreSQL.
func TestPostgresNamesAndOrder(t *testing.T) {
	t.Parallel()
	setup := []string{
		`CREATE TABLE T (Id int PRIMARY KEY, Qty int, price numeric(10,2), c char(5), v varchar(9), s text, d date)`,
		`INSERT INTO t VALUES (1, 25, 1.00, 'abc  ', 'abc ', 'abc ', '12/11/24'),
			(2, 28, 1.01, 'x', 'y', 'x', 'Jan 8, 1999'), (3, NULL, NULL, NULL, NULL, NULL, NULL)`,
		`CREATE VIEW Ranked AS SELECT id, c AS Code, row_number() OVER (ORDER BY price DESC) AS Place FROM t`,
		`CREATE TABLE u (k int, "Big" text, id int); INSERT INTO u VALUES (7, 'a', 1), (8, 'b', 9)`,
		`CREATE TABLE docs (id int, j jsonb); INSERT INTO docs VALUES (1, '{"a": {"x":1,"y":2}, "b":2}'),
			(1, '{"b":2,"a":{"y":2,"x":1}}'), (2, '10'), (3, '9'), (4, '"z"')`,
	}
	tarn := connectTo(t, startPostgresPort(t), setup...)
	postgres := connectTo(t, startPostgreSQL(t), setup...)
	wantSameAnswers(t, tarn, postgres,
		// Nulls are the largest values.
		`SELECT id FROM t ORDER BY price DESC LIMIT 2`,
		`SELECT id FROM t ORDER BY price DESC NULLS LAST`,
		`SELECT DISTINCT ON (id > 0) id FROM t ORDER BY id > 0, price DESC`,
		`SELECT array_agg(id ORDER BY qty DESC), percentile_disc(0.1) WITHIN GROUP (ORDER BY qty DESC) FROM t`,
		`SELECT place FROM ranked UNION ALL SELECT NULL ORDER BY 1 DESC`,
		`SELECT id FROM ranked WHERE place = 1`,

		// Unquoted names are folded.
		`CREATE SCHEMA Shop; CREATE TABLE Shop.Sales AS SELECT 1 AS One, 2 AS "Two", 3 AS Été;
			ALTER TABLE SHOP.SALES RENAME One TO Uno; ALTER TABLE Shop.Sales RENAME TO Sold;
			DROP TABLE IF EXISTS shop."Sold"; CREATE TABLE IF NOT EXISTS shop."SOLD" (Other int)`,
		`SELECT table_name, column_name FROM INFORMATION_SCHEMA.COLUMNS WHERE table_schema = 'shop'
			ORDER BY ascii(table_name), ordinal_position`,
		`SELECT * FROM SHOP.SOLD`,
		`SELECT -id AS "ID" FROM t ORDER BY id`,
		`SELECT -id AS "ID" FROM t ORDER BY "ID"`,

		// char(n) ignores trailing spaces, except in patterns.
		`SELECT c = (s || ' ')::varchar, s::char(2) < concat(s, '  ')::varchar(9) FROM t ORDER BY id`,
		`SELECT c = 'abc', c = 'abc ', c < 'abc  ', c IN ('x ', 'y'), c BETWEEN 'abc ' AND 'b', c = v, c = s,
			CASE c WHEN 'x ' THEN 1 END, c IN (SELECT v FROM t), v = 'abc'::char(4), v = 'abc' FROM t ORDER BY id`,
		`SELECT c LIKE 'abc', c LIKE 'abc__', c LIKE 'a%', c ~ 'c$', length(c), octet_length(c), c || '.',
			concat(c, '.'), s::char(4) = 'abc' FROM t ORDER BY id`,
		`WITH q (x) AS (SELECT max(code) FROM ranked) SELECT x = 'x  ' FROM (SELECT * FROM q) r`,
		`UPDATE t SET qty = 25 WHERE c = 'abc  ' RETURNING id`,

		// LATERAL passes on the types of outer columns.
		`SELECT x = 'abc  ', r = 0.1, round(p * 2.5) FROM (SELECT c, 0.1::real AS f, price FROM t) a,
			LATERAL (SELECT c AS x, f AS r, sqrt(price) AS p) b ORDER BY price`,
		`SELECT (SELECT r = 0.1 FROM (SELECT f AS r) b), v = 0.1 FROM (SELECT 0.1::real AS f) a
			CROSS JOIN LATERAL (VALUES (f)) w (v)`,

		// Rows.
		`SELECT a.id FROM t a LEFT JOIN t b ON b.id = a.id + 2 WHERE b IS NULL ORDER BY 1`,
		`SELECT t IS NULL, t IS NOT NULL, t.* IS NOT NULL, (qty, price) IS NULL, ROW(t.*) IS NULL FROM t ORDER BY id`,
		`SELECT q IS NULL, qty IS NULL FROM (SELECT id, qty FROM t) qty, (SELECT NULL::int AS x) q ORDER BY id`,
		`SELECT count(b), count(b.*), count(a.*) FROM t a LEFT JOIN t b ON b.id = a.id + 2`,
		`SELECT (id, qty) = (3, NULL), (id, qty) <> (3, 1), (qty, id) > (25, 1), (id, qty) NOT IN ((3, 1), (1, 25)),
			(id, qty) BETWEEN (1, 26) AND (3, 0) FROM t ORDER BY id`,

		// Columns depend on a grouped primary key.
		`SELECT id, qty, count(*) FROM t GROUP BY id ORDER BY price DESC`,
		`SELECT a.id AS k, a.qty + sum(b.qty) FROM t a, t b GROUP BY 1 HAVING a.price > 1`,
		`SELECT count(*) FROM (SELECT a.*, count(b.id) FROM t a, t b GROUP BY a.id) q`,

		// The columns of USING come first.
		`SELECT * FROM u JOIN (SELECT v, id FROM t) q USING (id) JOIN u again USING (k), (SELECT 0 AS id) z`,
		`SELECT j.* FROM (u JOIN (SELECT v, id FROM t) q USING (id)) j`,
		`SELECT * FROM u JOIN unnest(ARRAY[9]) WITH ORDINALITY a (id, n) USING (id)`,
		`SELECT * FROM u NATURAL FULL JOIN (SELECT v, id FROM t) q ORDER BY 1`,
		`SELECT *, u.* FROM u RIGHT JOIN generate_series(1, 2) g (id) USING (id) ORDER BY 1`,
		`CREATE VIEW joined AS SELECT * FROM u JOIN t USING (id); SELECT x, "Big" FROM joined j (x) WHERE c = 'abc '`,

		// The first side of a set operation, and the first operand of coalesce, decide whether it is char(n).
		`SELECT (SELECT count(*) FROM (SELECT c FROM t UNION SELECT v FROM t) q),
			(SELECT count(*) FROM (SELECT v FROM t UNION SELECT c FROM t) q),
			(SELECT count(*) FROM (SELECT c FROM t INTERSECT SELECT * FROM (SELECT s FROM t) a) q),
			(SELECT count(*) FROM (SELECT c FROM t EXCEPT ALL VALUES ('abc ')) q),
			(SELECT count(DISTINCT x) FROM (SELECT NULL x UNION ALL SELECT c FROM t UNION ALL SELECT v FROM t) q)`,
		`SELECT count(*) FROM (SELECT NULL AS c UNION ALL SELECT c FROM t) q WHERE c LIKE 'abc__'`,
		`WITH RECURSIVE r (c, n) AS (SELECT c, 1 FROM t UNION ALL SELECT c, n + 1 FROM r WHERE n < 2)
			SELECT count(*) FROM r WHERE c LIKE 'abc__'`,
		`SELECT coalesce(v, c) || '.', coalesce(nullif(c, 'abc'), s) || '.' FROM t ORDER BY id`,

		// A string has the type of the other side.
		`SELECT x / 2 FROM (SELECT 10 AS x, 1.5 AS y UNION SELECT '9', '1.50' UNION SELECT '010', '1.5') q
			WHERE x > 9`,
		`SELECT id > 1, ARRAY[id], 1.1::real, '\x61'::bytea FROM t UNION SELECT 'yes', '{2}', '1.10', '\x61'
			ORDER BY 2`,
		`SELECT NULL UNION SELECT d FROM t UNION SELECT '12/11/24' UNION SELECT 'epoch' ORDER BY 1`,
		`SELECT *, '12/11/24' FROM (SELECT id FROM t) a INTERSECT SELECT * FROM (SELECT id, d FROM t) b`,
		`VALUES (date '2024-12-11') UNION SELECT '12/11/24'`,

		// jsonb is compared by value, also through stars and aliases.
		`SELECT id FROM (SELECT * FROM docs ORDER BY 2 LIMIT 2) q ORDER BY id`,
		`SELECT id FROM (SELECT id, j AS k FROM docs) q ORDER BY k`,
		`SELECT * FROM jsonb_each('{"a": 10, "b": 9}') ORDER BY 2`,
		`SELECT id FROM (SELECT DISTINCT * FROM docs ORDER BY 2 OFFSET 1) q ORDER BY id`,
		`SELECT count(*) FROM (SELECT DISTINCT ON (2) docs.* FROM docs) q`,
		`SELECT count(*) FROM (SELECT * FROM docs GROUP BY id, j) q`,
		`SELECT count(*) FROM (TABLE docs UNION SELECT 1, '{"b":2,  "a":{"y":2,"x":1}}') q`,
		`SELECT (j -> 'a') ->> 'x', count(*) FROM docs GROUP BY j -> 'a' ORDER BY 1`,

		// Arrays and rows keep the padding when they become text or JSON. A key of JSON is text.
		`SELECT array_to_string(array_agg(DISTINCT c ORDER BY c DESC), ','), json_agg(DISTINCT c ORDER BY c),
			array_agg(c ORDER BY c)::text, json_object_agg(id, c ORDER BY id) FROM t`,
		`SELECT ROW(c, id)::text, to_json(ARRAY[c]), '{"abc": 1}'::json ->> c FROM t ORDER BY id`,

		// An element needs one subscript for each dimension.
		`SELECT b[2], b[id] IS NULL, b[2][1], b[2:2]::text, l[1], l[1][1]
			FROM t, (SELECT ARRAY[[1, 2], [3, 4]] AS b, ARRAY['ab'] AS l) q`,

		// Dates follow DateStyle.
		`SELECT d, d = '12/11/24', d > '1/2/69', '12/11/24'::date, date '19990108', date '08-Jan-99',
			timestamp '1.2.2003 04:05', (id || '/2/03')::date FROM t ORDER BY id`,
		`SELECT ARRAY['12/11/24']::date[], ARRAY[id || '/2/03']::date[] FROM t ORDER BY id`,
		`SELECT count(*) FROM (SELECT d, c FROM t UNION SELECT '12/11/24', 'abc ') q`,
		`CREATE TABLE k (s text CHECK (s::date > '2000-01-01')); INSERT INTO k VALUES ('12/11/24')`,
		`SET DateStyle = 'ISO, DMY'; SET DateStyle = ISO; INSERT INTO t (id, d) VALUES (4, '01/02/03') RETURNING d`,
		`SELECT id, (id || '/2/03')::date FROM t WHERE d = '1.2.2003'`,
		`SET DateStyle = YMD; SELECT date '01/02/03', date '01-Feb-03', date '1 February 2003'`,
	)

	for _, st := range []pgStatement{
		{
			text:       `SELECT id FROM t WHERE c = $1 AND c = ANY($2) AND d = $3`,
			parameters: [][]byte{[]byte("abc "), []byte(`{"abc  "}`), []byte("24/12/11")},
		},
		{
			text:       `SELECT id, c, d FROM t INTERSECT SELECT $1, $2, $3`,
			parameters: [][]byte{[]byte("01"), []byte("abc "), []byte("24/12/11")},
		},
	} {
		if got := askPg(t, tarn, st); got.tag != askPg(t, postgres, st).tag {
			t.Errorf("%s: got %q, %v; want one row", st.text, got.rows, got.err)
		}
	}

	for script, want := range map[string]string{
		`SELECT a FROM (SELECT 1 AS "A", 2 AS a) q`:                    "differs only in case",
		`SELECT b.qty FROM t a, t b GROUP BY a.id`:                     "GROUP BY",
		`SELECT qty FROM t GROUP BY ROLLUP (id)`:                       "GROUP BY",
		`SELECT count(q) FROM t LEFT JOIN (SELECT 1 AS x) q ON x = id`: "NOT NULL column",
		`SELECT x IS NULL FROM (SELECT (id, qty) AS x FROM t) q`:       "holds rows",
		`SELECT 1 FROM t JOIN (SELECT v AS c FROM t) q USING (c)`:      "char(n) and varchar",
		`SELECT * FROM u JOIN (SELECT id, v, v FROM t) q USING (id)`:   "names are ambiguous",
		`SELECT 1 FROM t NATURAL JOIN (SELECT v AS c FROM t) q`:        "char(n) and varchar",
		`SELECT c ~ 'c$' FROM (SELECT c FROM t UNION SELECT 'c') q`:    "length is unknown",
		`SELECT (random(), 1) < (0.5, 2)`:                              "volatile",
		`RESET DateStyle; SELECT id FROM t WHERE d = '24/12/11'`:       "is not of type DATE",
	} {
		if got := textAnswer(t, tarn, script); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", script, got, want)
		}
	}
}
