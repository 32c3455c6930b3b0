package dialect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// session infers bytea for a parameter after "b =", and integer[] after "l =".
var session = Session{
	Database: "shop",
	Columns:  func() map[string]uint32 { return nil },
	Infer: func(st syntax.Statement) ([]uint32, error) {
		types := make([]uint32, st.Parameters())
		for i, t := range st.Tokens {
			if t.Index() > 0 && i > 1 {
				types[t.Index()-1] = map[string]uint32{
					"b": value.Bytea,
					"l": value.ArrayOf(value.Int4),
				}[st.Tokens[i-2].Text]
			}
		}
		return types, nil
	},
}

var translations = []struct{ text, want string }{
	{
		`FROM shop.public.t, other.public.t WHERE pg_catalog.now() > a.public.b LIMIT '5'`,
		`FROM t, other.public.t WHERE now() > a.public.b LIMIT 5`,
	},
	{`FROM t TABLESAMPLE SYSTEM (10)`, `FROM t TABLESAMPLE SYSTEM (10 PERCENT)`},
	{`a || b ~ 'x.' || c AND ~d = 1`, `(a || b ~ pg_regex('x.')) || c AND ~d = 1`},
	{`NOT t.a[1]::text OPERATOR(pg_catalog.!~*) f($1)`, `NOT (t.a[1]::text !~* pg_regex(f($1)))`},
	{
		`a LIKE 'x%' AND b NOT ILIKE $1 || '%' OR c LIKE d ESCAPE '!'`,
		`a LIKE 'x%' AND b NOT ILIKE $1 || '%' ESCAPE '\' OR c LIKE d ESCAPE '!'`,
	},
	{`a !~~ 'x\_'`, `(a NOT LIKE 'x\_' ESCAPE '\')`},
	{`a NOT LIKE ALL('{x%}')`, `a !~ ALL(pg_likes(ARRAY['x%']))`},
	{`a NOT SIMILAR TO '#%\' ESCAPE '#'`, `a !~ pg_similar('\%\\')`},
	{
		`CREATE TABLE t (float FLOAT, b float(24), c jsonb, d bytea DEFAULT '\x00')`,
		`CREATE TABLE t (float double precision, b real, c json, d bytea DEFAULT X'00')`,
	},
	{`ALTER TABLE t ADD COLUMN float float`, `ALTER TABLE t ADD COLUMN float double precision`},
	{
		`-a.b::numeric + CAST(CASE WHEN a THEN 1 END AS decimal) + '1.50'::numeric`,
		`-pg_numeric(a.b) + pg_numeric(CASE WHEN a THEN 1 END ) + '1.50'::numeric(3,2)`,
	},
	{`sum(x) FILTER (WHERE y)::numeric::varchar(3)`, `left((pg_numeric(sum(x) FILTER (WHERE y)))::text, 3)`},
	{`'\x00ff'::bytea || bytea 'a\\\001'`, `X'00ff' || X'615c01'`},
	{
		`b = '\x00' AND l = '{1,NULL}' AND s = '{a}' AND s = '\x00'`,
		`b = X'00' AND l = ARRAY['1', NULL]::integer[] AND s = '{a}' AND s = '\x00'::text`,
	},
	{`id=ANY('{1,"a b"}')AND id <> ALL(l)`, `id IN('1', 'a b')AND id <> ALL(coalesce(l, [NULL]))`},
	{`E'\u00e9\\u\ud83d\ude00\u0027' || U&'\00e9\\' || U&"!+01F600" UESCAPE '!'`, `E'é\\u😀\047' || 'é\' || "😀"`},
	{`INSERT INTO reverse (b) VALUES (s::bytea)`, `INSERT INTO reverse (b) VALUES (pg_bytea(s))`},
	{`j->'a'->>0 = 'x'`, `pg_json_get_text(pg_json_get(j,'a'),0) = 'x'`},
	{`j#>'{a}' @> '{"b":1}' AND k = '{"b":1,"a":2}'::jsonb`,
		`pg_jsonb_contains(pg_json_path(j,ARRAY['a']) , '{"b":1}'::json) AND pg_jsonb_key(k) = pg_jsonb_key('{"a": ` +
			`2, "b": 1}'::json)`},
	{
		`date_trunc('hour', timezone('CET', t)), 'P1D'::interval`,
		`pg_date_trunc('hour', timezone(pg_time_zone('CET'), t)), '1 day'::interval`,
	},
	{
		`UPDATE t SET a = b::json, c = d::json RETURNING 1 x, e = f::json y`,
		`UPDATE t SET a = b::json, c = d::json RETURNING 1 x, pg_jsonb_key(e) = pg_jsonb_key(f::json) y`,
	},
	{`FROM unnest(a, b)`, `FROM (SELECT unnest(a) AS "unnest", unnest(b) AS "unnest")`},
	{
		`split_part(s, '/', 2), split_part(s, '', 2), split_part(s, '/', 0)`,
		`split_part(s, '/', 2), pg_split_part(s, '', 2), pg_split_part(s, '/', 0)`,
	},
	{
		`substring(s FROM 2) || substr(s, n, 1) || trim(s)`,
		`substring(s FROM 2) || pg_substring(s, n, 1) || trim(s, ' ')`,
	},
	{`SELECT *, t.*, a, t.a, b c, count(*), a::int, 1::int, a + 1, NULL FROM t`,
		`SELECT *, t.*, a, t.a, b c, count(*) AS "count", a::int AS "a", 1::int AS "int4", a + 1 AS "?column?", ` +
			`NULL AS "?column?" FROM t`},
}

func translated(text string) (string, error) {
	st, err := Translate(syntax.First(text), session)
	return strings.Join(strings.Fields(st.String()), " "), err
}

// TestTimeTravelKeepsNanoseconds: errors name kept times with nanoseconds, and a rounded time may select another
// version.
func TestTimeTravelKeepsNanoseconds(t *testing.T) {
	for _, format := range []string{
		"FROM t AS OF TIMESTAMP %s", "FROM t a AS OF TIMESTAMP %s::timestamptz",
		"FROM t AT (TIMESTAMP => TIMESTAMPTZ %s)",
		"RESTORE TABLE t TO TIMESTAMP %s", "CREATE TABLE u CLONE shop.t TIMESTAMP %s",
		"CREATE TABLE u CLONE t TIMESTAMP AS OF TIMESTAMP %s",
	} {
		text := fmt.Sprintf(format, "'2026-01-02T03:04:05.123456789Z'")
		if got, err := translated(text); err != nil || got != text {
			t.Errorf("got %s, %v; want %s", got, err, text)
		}
	}
}

func TestTranslate(t *testing.T) {
	for _, test := range translations {
		got, err := translated(test.text)
		if err != nil || got != test.want {
			t.Errorf("%s\n got %s, %v\nwant %s", test.text, got, err, test.want)
		}
		if final, err := translated(test.want); err != nil || final != test.want {
			t.Errorf("%s\nis translated again: %s, %v", test.want, final, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		`CREATE TABLE t (a int, b numeric)`:    "without a precision",
		`ALTER TABLE t ALTER b TYPE decimal[]`: "without a precision",
		`'\x0'::bytea`:                         "invalid input syntax",
		`'{1,'::int[]`:                         "malformed array",
		`E'\ud83d'`:                            "invalid Unicode escape",
		`UPDATE t SET a = f('\x00')`:           "bytea or text",
		`CREATE TABLE t (a timestamptz(2))`:    "timestamptz(2)",
		`CREATE TABLE t (a interval(0))`:       "interval(0)",
		`ALTER TABLE t ADD CHECK (a ~ 'b')`:    "in a check",
		`SELECT a FROM t FOR UPDATE`:           "FOR UPDATE",
		`to_char(a, '999')`:                    "template",
		`a::timestamp(2)`:                      "timestamp(2)",
		`SELECT regexp_matches(a, 'b')`:        "only as a condition",
		`a SIMILAR TO b ESCAPE '#'`:            "constant pattern",
	} {
		if _, err := translated(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", text, err, want)
		}
	}
}

func TestPortable(t *testing.T) {
	for text, want := range map[string]string{
		`CAST(a AS DOUBLE) > b::FLOAT`:                 `CAST(a AS double precision) > b::real`,
		`pg_jsonb_compare(pg_json_get(j, 'a'), k) > 0`: `((((j) -> ('a')))::jsonb > (k)::jsonb)`,
		`pg_jsonb_exists(j, 'a')`:                      `jsonb_exists((j)::jsonb, 'a')`,
		`a !~ pg_similar('x') OR b LIKE 'x\'`:          `a NOT SIMILAR TO('x') OR b LIKE 'x\' ESCAPE ''`,
		`if(year(d) > 1, X'00', NULL) = ANY([a[1], b])`: `CASE WHEN extract(year FROM d) > 1 THEN '\x00'::bytea ELSE ` +
			`NULL END = ANY(ARRAY[a[1], b])`,
	} {
		got := Portable(syntax.First(text)).String()
		if strings.ReplaceAll(got, " ", "") != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

// FuzzTranslate checks that no prefix or suffix of a text panics.
func FuzzTranslate(f *testing.F) {
	for _, test := range translations {
		f.Add(test.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		st := syntax.First(text)
		for i := range st.Tokens {
			for _, part := range []syntax.Statement{st.From(i), st.Until(i)} {
				_, _ = Translate(part, session)
				_ = Portable(part)
			}
		}
	})
}
