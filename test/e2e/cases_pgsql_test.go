package e2e

import (
	"os/exec"
	"strings"
	"testing"
)

// TestPostgresDialect checks statements whose text is valid in DuckDB too, and has another meaning there.
func TestPostgresDialect(t *testing.T) {
	t.Parallel()
	c := connectTo(t, startPostgresPort(t),
		`CREATE TABLE i (id int, s text, b bytea, l int[], f float, j jsonb)`,
		`INSERT INTO i VALUES (1, 'Product X', '\x00ff10', '{1,2}', 16777217, '{"b": 1, "a": 2}'), (2, 'a_b', 'a\\\001', NULL, 0.1, NULL)`,
		`INSERT INTO i (id, s, l) VALUES (3, '\x00', '{}'), (4, 'axb', ARRAY[4])`)
	for _, test := range []struct{ script, want string }{
		{`SELECT 16777217::float, 1.23456::numeric, f FROM i WHERE id = 1`, "16777217|1.23456|16777217"},
		{`SELECT coalesce(nullif(id, 1)::numeric, 1.5), coalesce(floor(f::numeric)::numeric(20), 1.5) FROM i WHERE id = 1`, "1.5|16777217.0"},
		{`SELECT round(avg(f)::numeric, 3), sum(id)::numeric FROM i`, "8388608.550|10"},
		{`SELECT b, l FROM i WHERE b = '\x00ff10' AND l = '{1,2}'`, `\x00ff10|{1,2}`},
		{`SELECT id FROM i WHERE s = '\x00' OR b = 'a\\\001' ORDER BY 1`, "2\n3"},
		{`SELECT id FROM i WHERE s::text LIKE '%\_%'`, "2"},
		{`SELECT id FROM i WHERE 4 <> ALL(l) AND id > ALL('{0,1}')`, "3"},
		{`SELECT id FROM i WHERE j = '{"a":2,"b":1}'::jsonb AND j->'a' IS NOT NULL`, "1"},
		{`SELECT E'\u00e9' ~ '^\w$', E'a\nb' ~ 'a.b', 'a.c' SIMILAR TO 'a.%', 'abc' SIMILAR TO 'a.c'`, "t|t|t|f"},
		{`SELECT s::bytea, b::bytea FROM i WHERE id IN (2, 3) ORDER BY id`, "\\x615f62|\\x615c01\n\\x00|"},
		{`SELECT typeof(cardinality(l)), typeof(json_array_length('[]')), typeof(jsonb_array_length('[]')), cardinality(l) FROM i WHERE id = 1`, "BIGINT|BIGINT|BIGINT|2"},
		{`SELECT cardinality FROM (SELECT cardinality(MAP {1: [2]})) q`, "1"},
		{`SELECT count FROM (SELECT count(*) FROM i) q`, "4"},
		{`SELECT coalesce(sum(id * 1.5), 0.000), coalesce(min(id * 1.25)::numeric(38,1), 0), CAST(1.25 AS numeric(38,1)) FROM i`, "15.0|1.3|1.3"},
		{`CREATE VIEW v AS SELECT id FROM i WHERE s LIKE 'a\_b' OR s ~ 't\s'; SELECT id FROM v ORDER BY 1`, "1\n2"},
		{`DELETE FROM i WHERE s !~ 'Product'; SELECT s FROM i`, "Product X"},
	} {
		if got := textAnswer(t, c, test.script); got != test.want {
			t.Errorf("%s\n got %s\nwant %s", test.script, got, test.want)
		}
	}
	for script, want := range map[string]string{
		`SELECT s ~ '\yX' FROM i`:                                                                      `\y is not supported`,
		`SELECT (f / 3e30)::numeric FROM i`:                                                            "without rounding",
		`SELECT floor(f::numeric) FROM i UNION SELECT 1.5`:                                             "more than 38 digits",
		`SELECT coalesce(floor(f::numeric), 1.5) FROM i`:                                               "more than 38 digits",
		`SELECT sum(id::numeric(38)) FROM i WHERE id < 38 UNION ALL SELECT 1.5`:                        "more than 38 digits",
		`SELECT CASE WHEN id > 1 THEN id::numeric(38) ELSE 0.5 END FROM i`:                             "more than 38 digits",
		`CREATE VIEW w AS SELECT greatest(sum(id * 1.5), min(id * 0.25)) AS g FROM i; SELECT * FROM w`: "more than 38 digits",
		`CREATE TABLE wide (x numeric(38)); INSERT INTO i (f) SELECT coalesce(x, 0.5) FROM wide`:       "more than 38 digits",
		`DELETE FROM i WHERE id::numeric(38) IN (SELECT 0.5)`:                                          "more than 38 digits",
		`SELECT id FROM i WHERE id::numeric(9,2) = '1.001'`:                                            "too many decimal places",
		`SELECT a.id FROM i a JOIN i b USING (id) WHERE b.id::numeric(9,2) = '1.001'`:                  "too many decimal places",
		`UPDATE i SET f = 0 WHERE id::numeric(9,2) = '1.001'`:                                          "too many decimal places",
		`SELECT cardinality(ARRAY[[1, 2], [3, 4]])`:                                                    "multidimensional",
		`CREATE TABLE n (x numeric)`:                                                                   "without a precision",
	} {
		if got := textAnswer(t, c, script); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", script, got, want)
		}
	}
	if plan := textAnswer(t, c, `EXPLAIN SELECT count(*) FROM i WHERE s LIKE 'a\_b' AND id = ANY('{1,2}') AND b = '\x00'`); strings.Contains(plan, "DuckDB") {
		t.Errorf("a translated statement on one table has left the node's engine:\n%s", plan)
	}
}

// TestPostgresValues runs statements on the PostgreSQL port and on PostgreSQL.
func TestPostgresValues(t *testing.T) {
	t.Parallel()
	setup := []string{
		`SET TimeZone = 'America/Los_Angeles'`,
		`CREATE TABLE v (id int CHECK (id = ANY (ARRAY[1, 2, 3])), j jsonb, s text, b bytea, ok bool, d date, i interval, t timestamptz)`,
		`INSERT INTO v VALUES (1, '{"a": 1, "b": [2, 10]}', '{"a":1}', '\x0001', 'on', '0044-03-15 BC', 'P1DT2H', '2023-11-05 01:40-07'),
			(2, '{"b":[2,1e1],"a":1}', 'on', NULL, 'off', NULL, NULL, '2024-03-11'), (3, '{}', 'P1D', NULL, NULL, NULL, NULL, NULL)`,
	}
	tarn := connectTo(t, startPostgresPort(t), setup...)
	postgres := connectTo(t, startPostgreSQL(t), setup...)
	for _, query := range []string{
		`SELECT count(DISTINCT j), count(DISTINCT s) FROM v`, `SELECT j, count(*) FROM v GROUP BY j ORDER BY 2`, `SELECT DISTINCT j FROM v j WHERE id < 3`,
		`SELECT a.id, b.id, a.j || b.j, a.s || b.s FROM v a JOIN v b ON a.j = b.j ORDER BY 1, 2`,
		`j <> '{"a":1,"b":[2,10]}', '{ }' = j, j IN ('{ }', '[]'), j IS NOT DISTINCT FROM '{"a":1,"b":[2,10.0]}'::jsonb, s = '{"a": 1}'`,
		`j::jsonb, j || '{"a":2.50}', j->'b' || '3' || '[4]', s || '{"a":1}', j->'b'->1 > '9', '{"b":1e-2,"aa":-0.0,"b":"\u0001é\n"}'::jsonb`,
		`j @> '{"b":[10]}', '{}' <@ j, j->'b' @> '2', j ? 'a', j ?| ARRAY['x', 'b'], j ?& '{a,x}', j #>> '{b,-2}', j #> '{a}', j->'b'->-2, j->0`,
		`'{"a":12345678901234567.890}'::json->>'a', '{"*":1,"b":2}'::json->>'*', '{"":1}'::json->>'', '{"a":1, "a" : "\"]" }'::json->>'a', '[null]'::json->>0`,
		`ok, d, i, ok = 'on', s = 'on', i > 'P1D', '0044-03-15 12:00 BC'::timestamp, '2020-01-01 00:00:00.9999999'::timestamp, length(b), length(s)`,
		`timezone('UTC+3', t), t AT TIME ZONE '-03:30', t AT TIME ZONE INTERVAL '-2 hours', t - '2024-03-10'::timestamptz, t - i, id - id`,
		`array_to_string(ARRAY[b::text], ',') = '', array_to_string(NULL::text[], ',')`,
		`greatest(i * 100, '1 month'), least(i, interval '27 hours'), length(b || b), (t + i) - '2024-03-10'::date, coalesce(j, '{}') || '{"c":1}'`,
		`date_trunc('hour', t), date_trunc('day', t, 'Asia/Tokyo'), date_trunc('hour', t, 'Asia/Kathmandu'), to_char(t, 'FMDD Mon YYYY"T"HH24:MI:SS.MS')`,
	} {
		if !strings.HasPrefix(query, "SELECT") {
			query = "SELECT " + query + " FROM v ORDER BY id"
		}
		want := textAnswer(t, postgres, query)
		if got := textAnswer(t, tarn, query); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
	for script, want := range map[string]string{
		`DELETE FROM v WHERE t = '2024-07-01 12:00 BST'`:    `"BST"`,
		`INSERT INTO v (t) VALUES ('2024-07-01 12:00 CET')`: `"CET"`,
		`SELECT '2024-07-01 12:00 UTC+3'::timestamptz`:      `"UTC+3"`,
		`SELECT timezone('CET', now())`:                     `"CET"`,
		`SET TIME ZONE '-0500'`:                             "-0500",
		`SELECT j #>> '{a}', substr(s, 1, -1) FROM v`:       "SQLSTATE 22",
		`SELECT 1 / nope`:                                   `"nope" (SQLSTATE`,
		`SELECT 'a' ~ '(a)\1'`:                              `ERROR: \1 is not supported`,
	} {
		if got := textAnswer(t, tarn, script); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", script, got, want)
		}
	}
}

// TestPostgresConstraints checks that the system catalogs show primary keys, defaults, checks and comments.
func TestPostgresConstraints(t *testing.T) {
	t.Parallel()
	server := startPostgresPort(t)
	c := connectTo(t, server,
		`CREATE TABLE t (a int, b text NOT NULL DEFAULT 'x', c int CONSTRAINT positive CHECK (c > 0), PRIMARY KEY (b, a))`,
		`CREATE TABLE d (i interval DEFAULT interval 1 day, s struct(x int) DEFAULT {'x': 1})`,
		`COMMENT ON TABLE t IS 'things'`, `COMMENT ON COLUMN t.c IS 'count'`)
	for query, want := range map[string]string{
		`SELECT constraint_name, constraint_type FROM information_schema.table_constraints ORDER BY 1`:                 "positive|CHECK\nt_pkey|PRIMARY KEY",
		`SELECT column_name, ordinal_position FROM information_schema.key_column_usage ORDER BY 2`:                     "b|1\na|2",
		`SELECT column_default FROM information_schema.columns WHERE column_name = 'b'`:                                "'x'",
		`SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = '"public" . "d"'::regclass ORDER BY adnum`: "'1 day'\n'{\"x\":1}'",
		`SELECT conkey, pg_get_constraintdef(oid) FROM pg_constraint ORDER BY conname`:                                 "{3}|CHECK ((c > 0))\n{2,1}|PRIMARY KEY (b, a)",
		`SELECT indkey, indkey[0], indexrelid::regclass FROM pg_index WHERE indrelid = 't'::regclass`:                  "2 1|2|t_pkey",
		`SELECT obj_description('t'::regclass, 'pg_class'), col_description('public.t'::regclass, 3)`:                  "things|count",
		`SELECT typreceive FROM pg_type WHERE typreceive != 0 AND typname IN ('date', 'int4') ORDER BY oid`:            "int4recv\ndate_recv",
	} {
		if got := textAnswer(t, c, query); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}

	out, err := exec.CommandContext(t.Context(), postgresProgram(t, "psql"), "-X", "-c", `\d+ t`, server).CombinedOutput()
	for _, want := range []string{`"t_pkey" PRIMARY KEY, btree (b, a)`, `"positive" CHECK (c > 0)`, "not null | 'x'", "| count"} {
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("\\d+ t lacks %s: %v\n%s", want, err, out)
		}
	}
}

// TestPostgresRounding checks that implicit rounding is refused on each path of a statement, and that nothing is written.
func TestPostgresRounding(t *testing.T) {
	t.Parallel()
	c := connectTo(t, startPostgresPort(t),
		`CREATE TABLE u (id int PRIMARY KEY, price numeric(10,2), wide numeric(38,2), fine numeric(10,4))`,
		`INSERT INTO u VALUES (1, 0.13, NULL, 0.125)`,
		`INSERT INTO u VALUES (1, 0.13, NULL, 0) ON CONFLICT (id) DO UPDATE SET fine = u.fine + excluded.fine RETURNING fine + price`)
	for _, statement := range []string{
		`INSERT INTO u (id, fine) VALUES (1, 0.1234) ON CONFLICT (id) DO UPDATE SET fine = coalesce(u.wide, excluded.fine)`,
		`INSERT INTO u (id, fine) VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET fine = excluded.fine WHERE u.price = '0.125'`,
		`UPDATE u SET fine = 0 RETURNING price = '0.125'`,
		`UPDATE u SET fine = coalesce(wide, fine::numeric(10,4))`,
		`SELECT sum(price) FROM u UNION ALL SELECT sum(fine)::numeric(38,4) FROM u`,
		`SELECT id FROM u WHERE price = '0.125' AND current_user <> ''`,
		`SELECT 0.13 = '0.125'`,
	} {
		if got := textAnswer(t, c, statement); !strings.Contains(got, "rounded implicitly") {
			t.Errorf("%s: got %s; want an error about rounding", statement, got)
		}
		if got := textAnswer(t, c, `SELECT fine FROM u`); got != "0.1250" {
			t.Fatalf("%s has stored %s", statement, got)
		}
	}
}
