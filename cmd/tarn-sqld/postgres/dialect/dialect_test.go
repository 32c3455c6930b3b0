package dialect

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

var columns = map[string]uint32{
	"b": value.Bytea, "l": value.ArrayOf(value.Int4), "doc": value.JSON, "tz": value.TimestampTZ,
	"span": value.Interval, "label": value.Text, "😀": value.Text, "qty": value.Int4,
}

var session = Session{Database: "shop", Columns: func() map[string]uint32 { return columns }, Infer: infer}

// infer gives the parameter in x = $1 or coalesce(x, $1) the type of the last column in x.
func infer(probe syntax.Stmt) ([]value.Parameter, error) {
	types := make([]value.Parameter, CountParameters(probe))
	for x := range syntax.All[syntax.Expr](probe) {
		operands := rewrite.Arguments(x, "coalesce")
		if b, ok := x.(*syntax.Binary); ok && b.Op == "=" {
			operands = []syntax.Expr{b.Left, b.Right}
		}
		if len(operands) != 2 {
			continue
		}
		if p, ok := operands[1].(*syntax.Param); ok && p.Index > 0 {
			for column := range syntax.All[*syntax.ColumnRef](operands[0]) {
				types[p.Index-1].OID = columns[columnKey(column)]
			}
		}
	}
	return types, nil
}

var translations = []struct{ text, want string }{
	{
		`FROM shop.public.t, other.public.t WHERE pg_catalog.now() > a.public.b LIMIT '5'`,
		`FROM t, other.public.t WHERE now() > a.public.b LIMIT 5`,
	},
	{`FROM t TABLESAMPLE SYSTEM (10)`, `FROM t TABLESAMPLE SYSTEM (10 PERCENT)`},
	{`label || label ~ 'x.' || qty AND ~d = 1`, `(label || label ~ pg_regex('x.')) || qty AND ~d = 1`},
	{`NOT t.a[1]::text OPERATOR(pg_catalog.!~*) f($1)`,
		`NOT pg_cast_text(pg_last_dimension(t.a)[1])::text !~* pg_regex(f($1))`},
	{
		`a LIKE 'x%' AND b NOT ILIKE $1 || '%' OR c LIKE d ESCAPE '!'`,
		`a LIKE 'x%' AND b NOT ILIKE $1 || '%' ESCAPE '\' OR c LIKE d ESCAPE '!'`,
	},
	{`a !~~ 'x\_'`, `a NOT LIKE 'x\_' ESCAPE '\'`},
	{`a NOT LIKE ALL('{x%}')`, `a !~ ALL(pg_likes(ARRAY['x%']))`},
	{`SELECT * SIMILAR TO '.*d', t.* LIKE 'a\' FROM t`, `SELECT * SIMILAR TO '.*d', t.* LIKE 'a\' FROM t`},
	{`a NOT SIMILAR TO '#%\' ESCAPE '#'`, `a !~ pg_similar('\%\\')`},
	{
		`CREATE TABLE t (float FLOAT, b float(24), c jsonb, d bytea DEFAULT '\x00')`,
		`CREATE TABLE t (float double precision, b real, c jsonb, d bytea DEFAULT X'00')`,
	},
	{`ALTER TABLE t ADD COLUMN float float`, `ALTER TABLE t ADD COLUMN float double precision`},
	{
		`-a.b::numeric + CAST(CASE WHEN a THEN 1 END AS decimal) + '1.50'::numeric`,
		`-pg_numeric(a.b) + pg_numeric(CASE WHEN a THEN 1 END) + '1.50'::numeric(3, 2)`,
	},
	{`sum(x) FILTER (WHERE y)::numeric::varchar(3)`, `left(pg_text(pg_numeric(pg_sum(x) FILTER (WHERE y)))::text, 3)`},
	{`'\x00ff'::bytea || bytea 'a\\\001'`, `X'00ff' || X'615c01'`},
	{
		`b = '\x00' AND l = '{1,NULL}' AND s = '{a}' AND s = '\x00'`,
		`b = X'00' AND l = ARRAY['1', NULL]::integer[] AND s = '{a}' AND s = '\x00'::text`,
	},
	{`id=ANY('{1,"a b"}')AND id <> ALL(l)`, `id IN ('1', 'a b') AND id <> ALL(coalesce(l, [NULL]))`},
	{`E'\u00e9\\u\ud83d\ude00\u0027' || U&'\00e9\\' || U&"!+01F600" UESCAPE '!'`, `'é\u😀''' || 'é\' || "😀"`},
	{`INSERT INTO reverse (b) VALUES (s::bytea)`, `INSERT INTO reverse (b) VALUES (pg_bytea(s))`},
	{`j->'a'->>0 = 'x'`, `pg_json_get_text(pg_json_get(j, 'a'), 0) = 'x'`},
	{`j#>'{a}' @> '{"b":1}' AND k = '{"b":1,"a":2}'::jsonb`,
		`pg_jsonb_contains(pg_json_path(j, ARRAY['a']), '{"b":1}'::json) AND pg_jsonb_key(k) = pg_jsonb_key('{"a": ` +
			`2, "b": 1}'::json)`},
	{
		`date_trunc('hour', timezone('CET', tz)), 'P1D'::interval`,
		`pg_date_trunc('hour', timezone(pg_time_zone('CET'), tz)), '1 day'::interval`,
	},
	{
		`UPDATE t SET a = b::json, c = d::json RETURNING 1 x, e = f::json y`,
		`UPDATE t SET a = b::json, c = d::json RETURNING 1 x, pg_jsonb_key(e) = pg_jsonb_key(f::json) AS y`,
	},
	{`FROM unnest(l, z)`, `FROM (SELECT unnest(l) AS "unnest", unnest(pg_one_dimension(z)) AS "unnest")`},
	{
		`split_part(s, '/', 2), split_part(s, '', 2), split_part(s, '/', 0)`,
		`split_part(s, '/', 2), pg_split_part(s, '', 2), pg_split_part(s, '/', 0)`,
	},
	{
		`substring(s FROM 2) || substr(s, n, 1) || trim(s)`,
		`substring(s FROM 2) || pg_substring(s, n, 1) || trim(s, ' ')`,
	},
	{`SELECT *, t.*, a, t.a, b c, count(*), qty::int, 1::int, a + 1, NULL FROM t`,
		`SELECT *, t.*, a, t.a, b c, count(*) AS "count", qty::int AS "qty", 1::int AS "int4", ` +
			`a + 1 AS "?column?", NULL AS "?column?" FROM t`},
	{`FROM t, (SELECT count(*)) q`, `FROM t, (SELECT count(*) AS "count") q`},
	{`INSERT INTO t SELECT 1 RETURNING (SELECT max(a))`, `INSERT INTO t SELECT 1 RETURNING (SELECT max(a)) AS "max"`},
	{`SELECT max(COLUMNS('a')), (s).*`, `SELECT max(COLUMNS('a')), (s).*`},
	{`WITH t AS (FROM u) FROM shop.public.t, public.u`, `WITH t AS (FROM u) FROM public.t, u`},
	{`SELECT public.t.a, public.t.* FROM public.t, s.t`, `SELECT public.t.a, public.t.* FROM t, s.t`},
	{`COMMENT ON COLUMN shop.public.t.c IS '{a}'`, `COMMENT ON COLUMN t.c IS '{a}'`},
	{`COPY (SELECT 1::float x) TO 'f' (NULL '\x00')`, `COPY (SELECT 1::double precision AS x) TO 'f' (NULL '\x00')`},
	{`ALTER TABLE t ALTER b SET DEFAULT '\x00'`, `ALTER TABLE t ALTER b SET DEFAULT X'00'`},
	{`ALTER TABLE t ADD CHECK (a = ANY (ARRAY[1, 2]))`, `ALTER TABLE t ADD CHECK (a IN (1, 2))`},
	{`ALTER TABLE t ADD CHECK (a = ANY([1]))`, `ALTER TABLE t ADD CHECK (a = ANY([1]))`},
	{`a::struct(x float), a::float[3], 'r'::"char"`, `a::struct(x float), a::float[3], 'r'::"char"`},
	{
		`SELECT e FROM t, jsonb_array_elements(doc) e, generate_series(1, 2) g`,
		`SELECT e.value AS e FROM t, unnest(pg_jsonb_array_elements(doc)) AS e (value), ` +
			`pg_generate_series(1, 2) g (g)`,
	},
	{`to_char(tz, 'YYYY'), to_char(span, 'HH24')`, `pg_strftime(tz, '%Y', 'YYYY'), pg_to_char(span, 'HH24')`},
	{`tz::text || span, l || 1, l[-1]`,
		`pg_time_text(tz)::text || pg_text(span), pg_array_cat(l, ARRAY[1]), pg_last_dimension(l)[pg_subscript(-1)]`},
	{`json_agg(a ORDER BY c)`, `pg_json_agg(array_agg(a ORDER BY c))`},
	{`FROM cardinality(l)`, `FROM cardinality(pg_one_dimension(l))`},
	{`substring(s FOR 2 FROM -1), "substring"(s, n)`, `pg_substring(s, -1, 2), pg_substring(s, n)`},
	{`1 / extract(second FROM t)`, `pg_divide(1, pg_multiply(extract(microseconds FROM t), 0.000001))`},
	{`avg(a * b) / 1e3, a % 2, a % b`, `pg_divide(pg_avg(pg_multiply(a, b)), 1000.), a % 2, pg_modulo(a, b)`},
	{`floor(extract(epoch FROM t) / 60)`, `floor(pg_divide(pg_epoch_part(t), 60))`},
	{`SELECT extract(year FROM tz) y FROM t WHERE extract(year FROM tz) = 2024`,
		`SELECT pg_fractional(pg_year_part(tz)::bigint) AS y FROM t WHERE pg_year_part(tz) = 2024`},
	{`j ? 'a' AND j ?| '{a}'`, `pg_jsonb_exists(j, 'a') AND pg_jsonb_exists_any(j, ARRAY['a'])`},
	{`doc IN (k), doc || '[1]'`,
		`pg_jsonb_key(doc::json) IN (pg_jsonb_key(k)), pg_jsonb_order(pg_jsonb_concat(doc::json, '[1]'::json))`},
	{`SELECT doc FROM t GROUP BY doc`, `SELECT pg_jsonb(doc) AS doc FROM t GROUP BY pg_jsonb(doc)`},
	{`length(b), length(f(b)), length(s)`, `octet_length(b), octet_length(f(b)), length(s)`},
	{`SELECT x FROM t UNION SELECT '1' AS y`,
		`SELECT pg_unless_type(x, '^[^V]|\]$') AS x FROM t UNION SELECT '1' AS y`},
	{`SELECT x, '1'::json AS j FROM t UNION ALL TABLE u ORDER BY 1`,
		`SELECT pg_unless_type(x, '^JSON$') AS x, '1'::json AS j FROM t UNION ALL SELECT * FROM u ORDER BY 1`},
	{`SELECT * FROM t JOIN u USING (a, b) JOIN v USING (b)`,
		`SELECT b, a, * EXCLUDE (b, a) FROM t JOIN u USING (a, b) JOIN v USING (b)`},
	{`x::date, date_trunc('day', x)`,
		`pg_unless_type(x, '^VARCHAR')::date, date_trunc('day', pg_unless_type(x, '^DATE'))`},
	{`SELECT x AS k, '1'::json AS j FROM t WHERE x = y ORDER BY k`,
		`SELECT x AS k, '1'::json AS j FROM t WHERE pg_unless_type(x, '^JSON$') = pg_unless_type(y, '^JSON$') ` +
			`ORDER BY pg_unless_type(x, '^JSON$')`},
	{`least(f(tz) - tz, span)`, `list_min([pg_elapsed(f(tz), tz), span]::interval[])`},
}

// translated translates a statement, or a list of expressions. It also checks that the original tree does not change.
func translated(text string) (string, error) {
	prefix := ""
	if st := syntax.First(text); (!st.IsQuery() && !st.IsWrite()) || text[0] == '(' {
		prefix = "FROM t ORDER BY "
	}
	tree, err := Parse(syntax.First(prefix + text))
	if err != nil {
		return "", err
	}
	before := syntax.Format(tree)
	result, err := Translate(tree, session)
	if err != nil {
		return "", err
	}
	if rewrite.Is[*syntax.Opaque](tree) || syntax.Format(tree) != before {
		return "", fmt.Errorf("the original is invalid or has changed: %s", syntax.Format(tree))
	}
	return strings.TrimPrefix(syntax.Format(result), prefix), nil
}

// TestProbes checks the number of calls to the node, which is the main cost of a translation.
func TestProbes(t *testing.T) {
	for text, want := range map[string]int{
		`SELECT a - 1 FROM t WHERE id = $1 AND s = 'x' AND tz > now() - 2 * interval '1 day'`: 0,
		`SELECT length(b), greatest(span, span) FROM t WHERE a = c`:                           1,
		`SELECT length(f(a)), least(f(b), 1), f(c) - f(d) FROM t`:                             1,
		`INSERT INTO t VALUES ('2024-05-06 07:08:09+02')`:                                     0,
		`SELECT a FROM t WHERE tz BETWEEN '2024-05-06' AND '2024-05-06T07:08:09.5Z'`:          0,
		`SELECT (sum(a * b) - sum(c)) / avg(d) / 2 FROM t`:                                    0,
		`SELECT upper(a) || '-' || count(*)::text FROM t`:                                     0,
		`SELECT format_type(a, b) || label FROM pg_attribute`:                                 1,
		`SELECT round(avg(a), 2), extract(year FROM tz) FROM t HAVING sum(a) > 0.5`:           0,
		`INSERT INTO t VALUES ('{1}', 'on'), ('{2}', 'off')`:                                  1,
	} {
		calls := 0
		s := session
		s.Columns = func() map[string]uint32 {
			calls++
			return columns
		}
		s.Infer = func(probe syntax.Stmt) ([]value.Parameter, error) {
			calls++
			return infer(probe)
		}
		if _, err := Translate(syntax.First(text).Tree(), s); err != nil || calls != want {
			t.Errorf("%s: %d calls, %v; want %d", text, calls, err, want)
		}
	}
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
		text := fmt.Sprintf(format, "'2026-01-02T03:04:05.123456789+02:00'")
		if got, err := translated(text); err != nil || got != text {
			t.Errorf("got %s, %v; want %s", got, err, text)
		}
	}
}

// TestCostlyDocuments: the port leaves the long jsonb constants to the user's process, and stops between short ones.
func TestCostlyDocuments(t *testing.T) {
	for _, document := range []string{"[1e400]", "[" + strings.Repeat("1,", maxNormalizedBytes) + "1]"} {
		got, err := translated("SELECT '" + document + "'::jsonb AS j")
		if want := "SELECT pg_jsonb('" + document + "'::json) AS j"; err != nil || got != want {
			t.Errorf("got %.60s, %v; want %.60s", got, err, want)
		}
	}

	canceled := session
	canceled.Canceled = func() error { return context.Canceled }
	if _, err := Translate(syntax.First(`SELECT '[1]'::jsonb`).Tree(), canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v; want %v", err, context.Canceled)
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
		`'\x0'::bytea`:                      "invalid input syntax",
		`'{1,'::int[]`:                      "malformed array",
		`E'\ud83d'`:                         "invalid Unicode escape",
		`UPDATE t SET a = f('\x00')`:        "bytea or text",
		`CREATE TABLE t (a timestamptz(2))`: "timestamptz(2)",
		`CREATE TABLE t (a interval(0))`:    "interval(0)",
		`ALTER TABLE t ADD CHECK (a ~ 'b')`: "in a check",
		`SELECT a FROM t FOR UPDATE`:        "FOR UPDATE",
		`a::timestamp(2)`:                   "timestamp(2)",
		`a SIMILAR TO b ESCAPE '#'`:         "constant pattern",
	} {
		if _, err := translated(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", text, err, want)
		}
	}
}

func TestPortable(t *testing.T) {
	for text, want := range map[string]string{
		`CAST(a AS DOUBLE) > b::FLOAT`:                             `CAST(a AS double precision) > b::real`,
		`pg_jsonb_order(pg_json_get(j, 'a')) > pg_jsonb_order(k)`:  `(j -> 'a')::jsonb > k::jsonb`,
		`pg_divide(pg_sum(a), pg_multiply(b + 1, c))`:              `sum(a) / ((b + 1) * c)`,
		`pg_fractional(pg_year_part(d)::bigint) > pg_year_part(d)`: `extract(year FROM d) > date_part('year', d)`,
		`pg_date_part('decade', d)::bigint`:                        `extract(decade FROM d)`,
		`pg_epoch(pg_epoch_part(d))`:                               `extract(epoch FROM d)`,
		`pg_strftime(d, '%Y', 'YYYY') || pg_time_text(d)`:          `to_char(d, 'YYYY') || d`,
		`a / b + a // b`:                                      `a / b::double precision + a / b`,
		`unnest(pg_jsonb_object_keys(j))`:                     `jsonb_object_keys(j::jsonb)`,
		`pg_json_object_agg(array_agg(ROW(k, v) ORDER BY k))`: `json_object_agg(k, v ORDER BY k)`,
		`pg_jsonb_exists(j, 'a')`:                             `jsonb_exists(j::jsonb, 'a')`,
		`a !~ pg_similar('x') OR b LIKE 'x\'`:                 `a NOT SIMILAR TO 'x' OR b LIKE 'x\' ESCAPE ''`,
		`if(year(d) > 1, X'00', NULL) = ANY([a[1], b])`: `CASE WHEN extract(year FROM d) > 1 THEN '\x00'::bytea ELSE ` +
			`NULL END = ANY(ARRAY[a[1], b])`,
	} {
		x, err := syntax.ParseExpr(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := Portable(x); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

// FuzzTranslate checks that the translation of a valid statement is valid.
func FuzzTranslate(f *testing.F) {
	for _, test := range translations {
		f.Add(test.text)
		f.Add("SELECT " + test.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		tree, err := syntax.First(text).ParseAs(syntax.PostgreSQL)
		if err != nil || CountParameters(tree) > wire.MaxParameters {
			return
		}
		_ = Portable(tree)
		tree, err = Translate(tree, session)
		if fault.IsCode(err, fault.Internal) {
			t.Fatal(err)
		}
		if err != nil {
			return
		}
		if _, err := syntax.First(syntax.Format(tree)).ParseAs(syntax.PostgreSQL); err != nil {
			t.Errorf("%s: %v", syntax.Format(tree), err)
		}
	})
}
