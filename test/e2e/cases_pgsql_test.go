package e2e

import (
	"os/exec"
	"strings"
	"testing"
)

// TestPostgresValues runs statements on the PostgreSQL port and on PostgreSQL.
func TestPostgresValues(t *testing.T) {
	t.Parallel()
	setup := []string{
		`SET TimeZone = 'America/Los_Angeles'`,
		`CREATE TABLE v (id int CHECK (id = ANY (ARRAY[1, 2, 3])), j jsonb, s text, b bytea, ok bool, d date, ` +
			`i interval, t timestamptz)`,
		`INSERT INTO v VALUES
			(1, '{"a": 1, "b": [2, 10]}', '{"a":1}', '\x0001', 'on', '0044-03-15 BC', 'P1DT2H', '2023-11-05 01:40-07'),
			(2, '{"b":[2,1e1],"a":1}', 'on', NULL, 'off', NULL, NULL, '2024-03-11'),
			(3, '{}', 'P1D', NULL, NULL, NULL, NULL, NULL)`,
	}
	tarn := connectTo(t, startPostgresPort(t), setup...)
	postgres := connectTo(t, startPostgreSQL(t), setup...)
	for _, query := range []string{
		`SELECT count(DISTINCT j), count(DISTINCT s) FROM v`, `SELECT j, count(*) FROM v GROUP BY j ORDER BY 2`,
		`SELECT DISTINCT j FROM v j WHERE id < 3`,
		`SELECT string_agg(s, NULL ORDER BY id), every(ok) FROM v`,
		`SELECT x, x::text, x::real, (-x::real)::text FROM unnest('{1e23,5e22,9e9,3e10,1e22,1e30}'::float8[]) x`,
		`SELECT md5(string_agg((g * 1e7)::real::text || (g * 1e19::float8)::text, ',' ORDER BY g)) ` +
			`FROM generate_series(1, 9999) g`,
		`round(sqrt(6.25)), round(power(2.5, 1)), round(sqrt(6.25::float8)), ('\x' || md5(s))::bytea`,
		`substring(s FROM '(([a-z]+|"([^"]+|"")+")+)')`,
		`SELECT a.id, b.id, a.j || b.j, a.s || b.s FROM v a JOIN v b ON a.j = b.j ORDER BY 1, 2`,
		`j <> '{"a":1,"b":[2,10]}', '{ }' = j, j IN ('{ }', '[]'), ` +
			`j IS NOT DISTINCT FROM '{"a":1,"b":[2,10.0]}'::jsonb, s = '{"a": 1}'`,
		`j::jsonb, j || '{"a":2.50}', j->'b' || '3' || '[4]', s || '{"a":1}', j->'b'->1 > '9', ` +
			`'{"b":1e-2,"aa":-0.0,"b":"\u0001é\n"}'::jsonb`,
		`j @> '{"b":[10]}', '{}' <@ j, j->'b' @> '2', j ? 'a', j ?| ARRAY['x', 'b'], j ?& '{a,x}', j #>> '{b,-2}', ` +
			`j #> '{a}', j->'b'->-2, j->0`,
		`'{"a":12345678901234567.890}'::json->>'a', '{"*":1,"b":2}'::json->>'*', '{"":1}'::json->>'', '{"a":1, "a" : ` +
			`"\"]" }'::json->>'a', '[null]'::json->>0`,
		`ok, d, i, ok = 'on', s = 'on', i > 'P1D', '0044-03-15 12:00 BC'::timestamp, ` +
			`'2020-01-01 00:00:00.9999999'::timestamp, length(b), length(s)`,
		`timezone('UTC+3', t), t AT TIME ZONE '-03:30', t AT TIME ZONE INTERVAL '-2 hours', ` +
			`t - '2024-03-10'::timestamptz, t - i, id - id`,
		`array_to_string(ARRAY[b::text], ',') = '', array_to_string(NULL::text[], ',')`,
		`greatest(i * 100, '1 month'), least(i, interval '27 hours'), length(b || b), (t + i) - '2024-03-10'::date, ` +
			`coalesce(j, '{}') || '{"c":1}'`,
		`date_trunc('hour', t), date_trunc('day', t, 'Asia/Tokyo'), date_trunc('hour', t, 'Asia/Kathmandu'), ` +
			`to_char(t, 'FMDD Mon YYYY"T"HH24:MI:SS.MS')`,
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
		`DELETE FROM v WHERE t = '2024-07-01 12:00 BST'`:        `"BST"`,
		`INSERT INTO v (t) VALUES ('2024-07-01 12:00 CET')`:     `"CET"`,
		`SELECT '2024-07-01 12:00 UTC+3'::timestamptz`:          `"UTC+3"`,
		`SELECT timezone('CET', now())`:                         `"CET"`,
		`SET TIME ZONE '-0500'`:                                 "-0500",
		`SELECT j #>> '{a}', substr(s, 1, -1) FROM v`:           "SQLSTATE 22",
		`SELECT regexp_match('abc', '(a|ab)(.*)')`:              "hides a longer one",
		`SELECT sqrt(-id) FROM v`:                               "square root",
		`SELECT ln(id - 1) FROM v`:                              "logarithm",
		`SELECT (-id) ^ 0.5 FROM v`:                             "undefined",
		`SELECT date_trunc('decade', d) FROM v`:                 "years BC",
		`SELECT extract(year FROM date 'infinity')`:             "SQLSTATE 22",
		`ALTER TABLE v ADD CHECK (i::text <> '1 mon')`:          "cannot convert i to text",
		`CREATE TABLE w (f float8 CHECK (f || '' <> '1e+15'))`:  "cannot convert f to text",
		`CREATE TABLE w (s text DEFAULT concat(true))`:          "cannot convert true to text",
		`ALTER TABLE v ADD CHECK (nope::text <> '')`:            "the type of nope",
		`SELECT pg_unless_type(i, '^INTERVAL') FROM v`:          "x::interval (SQLSTATE 0A000)",
		`SELECT age(t, 'infinity'::timestamptz) FROM v`:         "infinity",
		`SELECT 5::bit(4)`:                                      "cast to bit",
		`SELECT extract(epoch FROM current_time)`:               "epoch",
		`SELECT j->'a' FROM v UNION SELECT j FROM v ORDER BY 1`: "set operation",
		`SELECT string_agg(b, '') FROM v`:                       "of bytea",
		`SELECT to_char(now(), repeat('Y', 2000))`:              "longer than",
		`SELECT regexp_match('ll', '^(l*){1,1}?(.*)$')`:         "non-greedy",
		`SELECT 1 / nope`:                                       `"nope" (SQLSTATE`,
		`SELECT 'a' ~ '(a)\1'`:                                  `ERROR: \1 is not supported`,
	} {
		if got := textAnswer(t, tarn, script); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", script, got, want)
		}
	}
}

// TestPsqlShowsConstraints checks that \d+ shows primary keys, defaults, checks and comments.
func TestPsqlShowsConstraints(t *testing.T) {
	t.Parallel()
	server := startPostgresPort(t)
	connectTo(t, server,
		`CREATE TABLE t (a int, b text NOT NULL DEFAULT 'x', c int CONSTRAINT positive CHECK (c > 0), `+
			`PRIMARY KEY (b, a))`,
		`COMMENT ON TABLE t IS 'things'`, `COMMENT ON COLUMN t.c IS 'count'`)

	out, err := exec.CommandContext(t.Context(), postgresProgram(t, "psql"), "-X", "-c", `\d+ t`, server).
		CombinedOutput()
	for _, want := range []string{
		`"t_pkey" PRIMARY KEY, btree (b, a)`, `"positive" CHECK (c > 0)`, "not null | 'x'", "| count",
	} {
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("\\d+ t lacks %s: %v\n%s", want, err, out)
		}
	}
}
