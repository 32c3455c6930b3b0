package sql

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// generated returns the queries of a DML statement, with all assigned values as the computed values.
func generated(c *Change) (queries []*syntax.Query) {
	valuesOf := func(set []Assignment) (values []syntax.Expr) {
		for _, a := range set {
			values = append(values, a.Value)
		}
		return values
	}

	switch {
	case c.Modify != nil:
		queries = append(queries, c.Modify.Query(valuesOf(c.Modify.Set)))
	case c.Merge != nil:
		var values [][]syntax.Expr
		for _, when := range c.Merge.Clauses {
			values = append(values, append(valuesOf(when.Set), when.Values...))
		}
		queries = append(queries, c.Merge.Query(values))
	case c.Insert.Rows == nil:
		queries = append(queries, c.Insert.SourceQuery())
	default:
		for _, row := range c.Insert.Rows {
			queries = append(queries, c.Insert.ValuesQuery(row))
		}
	}
	if c.Insert != nil && c.Insert.Conflict != nil {
		queries = append(queries, c.Insert.ConflictQuery(valuesOf(c.Insert.Conflict.Set)))
	}
	if c.Returning != nil {
		queries = append(queries, c.Returning.Query([]string{"a", "b"}))
	}
	return queries
}

func script(queries []*syntax.Query) (text string) {
	for _, q := range queries {
		text += syntax.Format(q) + "; "
	}
	return text
}

func TestGeneratedQueries(t *testing.T) {
	for text, want := range map[string]string{
		"delete from t":                          `SELECT "t"."tarn.rowid" FROM "@target table" AS "t"`,
		"TRUNCATE ONLY t RESTART IDENTITY":       `FROM "@target table" AS "t"`,
		"DELETE FROM t WHERE a OR/* ) */b -- x":  `AS "t" WHERE a OR/* ) */b`,
		"DELETE FROM t WHERE a = 'x' -- y\n 'z'": "WHERE a = 'xz'",
		"DELETE FROM s.t WHERE s.t.a = 1 + 2;":   `WHERE t.a = 1 + 2`,
		"WITH x(a) AS (SELECT 1), y AS (SELECT 2) DELETE FROM t o USING x, y WHERE o.limit": `y AS (SELECT 2) SELECT ` +
			`DISTINCT ON ("o"."tarn.rowid") "o"."tarn.rowid" FROM "@target table" AS "o", x, y WHERE o.limit`,

		"UPDATE t SET s = {'a': 5, 'b': 6}, l = [x for x in l if x > 1] WHERE l @> [1]": `{'a': 5, 'b': ` +
			`6} AS "tarn.0", [x for x in l if x > 1] AS "tarn.1" FROM`,
		`UPDATE t SET a = E'\' WHERE', b = $$, FROM$$`: `E'\' WHERE' AS "tarn.0", ` +
			`$$, FROM$$ AS "tarn.1" FROM`,
		"UPDATE t SET a = b IS DISTINCT FROM c, offset = t.from FROM u": `b IS DISTINCT FROM c AS ` +
			`"tarn.0", t.from AS "tarn.1" FROM "@target table" AS "t", u`,
		"UPDATE t SET (a, b) = ROW(f(1, 2), 3), (c) = (SELECT sum(x) OVER () FROM u)": `f(1, 2) AS "tarn.0", ` +
			`3 AS "tarn.1", (SELECT sum(x) OVER () FROM u) AS "tarn.2"`,

		"INSERT INTO t ((VALUES (1, [2, 3]), (4, 5)))": "VALUES (1, [2, 3]); " +
			"VALUES (4, 5)",
		"INSERT INTO t (VALUES (1), (2) LIMIT 1)":   "(VALUES (1), (2) LIMIT 1)",
		"INSERT INTO t VALUES (1) UNION VALUES (2)": "VALUES (1) UNION VALUES (2)",
		"WITH x AS (FROM u) INSERT INTO t (a) WITH y AS (FROM x) VALUES (1)": "WITH x AS (FROM u) SELECT * FROM " +
			"(WITH y AS (FROM x) VALUES (1))",
		"INSERT OVERWRITE TABLE t SELECT 1 AS returning RETURNING *, a + 1 c": `SELECT 1 AS returning; ` +
			`SELECT "t"."a", "t"."b", a + 1 c FROM "@returned rows" AS "t"`,
		"INSERT INTO t FROM u JOIN v ON conflict = b " +
			"ON CONFLICT (a) DO UPDATE SET b = Excluded.b WHERE t.b < 5": `FROM u JOIN v ON conflict = b; ` +
			`SELECT "t"."tarn.row", "excluded.b" AS "tarn.0" FROM "@returned rows" AS "t" WHERE t.b < 5`,

		"MERGE INTO t USING u ON CASE WHEN t.a THEN true END " +
			"WHEN MATCHED AND CASE WHEN u.a THEN u.end END THEN UPDATE SET a = CASE WHEN u.a THEN 1 END " +
			"WHEN MATCHED THEN DO NOTHING": `CASE WHEN CASE WHEN u.a THEN u.end END ` +
			`THEN struct_pack(clause := 0, "tarn.0" := CASE WHEN u.a THEN 1 END) WHEN true THEN struct_pack(clause ` +
			`:= -1) END`,
		"MERGE INTO t USING (VALUES (1)) s(a) USING (a) WHEN NOT MATCHED THEN INSERT VALUES (a)": `FROM (VALUES ` +
			`(1)) s(a))`,
		"MERGE INTO t USING t AS OF VERSION 2 o ON true WHEN MATCHED THEN DELETE": `FROM t AS OF ` +
			`VERSION 2 o), "tarn.matched" AS MATERIALIZED (SELECT "o".`,
		"MERGE INTO t USING s.u AT (VERSION => 2) ON true WHEN MATCHED THEN DELETE": `FROM s.u AT ` +
			`(VERSION => 2)), "tarn.matched" AS MATERIALIZED (SELECT "u".`,
	} {
		c, err := parseChange(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if got := script(generated(c)); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

// TestRefusedClauses: no clause is ignored, and none gets the meaning that it would have in a SELECT.
func TestRefusedClauses(t *testing.T) {
	for text, want := range map[string]string{
		"INSERT OVERWRITE t PARTITION (a = 1) SELECT 1":                    "PARTITION is not supported",
		"INSERT OVERWRITE t VALUES (1) ON CONFLICT DO NOTHING":             "with ON CONFLICT",
		"INSERT INTO t VALUES (nextval('s') + 1)":                          "nextval in this position",
		"INSERT INTO t (a) DEFAULT VALUES":                                 "syntax error",
		"INSERT INTO t BY NAME BY POSITION SELECT 1":                       "syntax error",
		"INSERT INTO t VALUES (1) ON CONFLICT (a) WHERE b DO NOTHING":      "WHERE is not supported",
		"INSERT INTO t VALUES (unnest([1, 2]))":                            "UNNEST is not allowed",
		"WITH d AS (DELETE FROM u RETURNING *) INSERT INTO t VALUES (1)":   "DELETE in WITH is not supported",
		"DELETE FROM t WHERE CURRENT OF c":                                 "CURRENT OF is not supported",
		"DELETE FROM t WHERE a, b":                                         "syntax error",
		"DELETE FROM t WHERE a = 1 OFFSET 1":                               "OFFSET is not allowed",
		"DELETE FROM t RETURNING DISTINCT a":                               "syntax error",
		"DELETE FROM t RETURNING a FROM u":                                 "syntax error",
		"DELETE FROM t RETURNING row_number() OVER ()":                     "window functions are not allowed",
		"UPDATE t SET a = SELECT 1":                                        "syntax error",
		"UPDATE t SET a = 1 + WHERE b":                                     `syntax error at "WHERE"`,
		"UPDATE t SET a = COLUMNS('a')":                                    "COLUMNS is not allowed",
		"UPDATE t SET a = t.*":                                             "* is not allowed",
		"UPDATE t SET st.a = 1":                                            "field or element in SET is not supported",
		"UPDATE t SET l[1] = 1":                                            "field or element in SET is not supported",
		"UPDATE t SET a = [sum(b) OVER () FOR x IN l]":                     "window functions are not allowed",
		"MERGE INTO t USING u ON a WHEN MATCHED THEN UPDATE BY NAME SET *": "syntax error",
	} {
		_, err := parseChange(text)
		if err == nil || !strings.Contains(err.Error(), want) || fault.IsCode(err, fault.Internal) {
			t.Errorf("%s\n got %v\nwant %q", text, err, want)
		}
	}
}

func TestConstant(t *testing.T) {
	now := time.Date(2024, 5, 6, 23, 30, 0, 5000, time.FixedZone("", -2*3600))
	for text, want := range map[string]string{
		"(- 1.50)":                     "number -1.50 0 ",
		"'it''s'":                      "string it's 0 ",
		"X'41'":                        "bytes 41 0 ",
		"NULL::INT":                    "null  0 INT",
		"True":                         "bool true 0 ",
		"$7::TIMESTAMP WITH TIME ZONE": "  7 TIMESTAMP with time zone",
		"date '2024-05-06'":            "string 2024-05-06 0 date",
		"now()":                        "string 2024-05-06 23:30:00.000005-02:00 0 TIMESTAMPTZ",
		"CURRENT_DATE":                 "string 2024-05-06 0 DATE",
		"now":                          "",
		"t.current_date":               "",
		"TRY_CAST('x' AS INT)":         "",
		"~1":                           "",
		"-$1":                          "",
		"1 + 1":                        "",
		"(1) + (2)":                    "",
		"CAST(1 AS INT) + f(1)":        "",
		`"null"`:                       "",
		"a::INT":                       "",
	} {
		x, err := syntax.ParseExpr(text)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if c, ok := ConstantOf(x, now); ok {
			got = fmt.Sprintf("%s %s %d %s", c.Literal.Kind, c.Literal.Text, c.Parameter, c.Cast)
		}
		if got != want {
			t.Errorf("%s: got %q; want %q", text, got, want)
		}
	}
}

// TestTreeIsNotChanged: all executions of a prepared statement share its tree.
func TestTreeIsNotChanged(t *testing.T) {
	for text, want := range map[string]string{
		"UPDATE s.t SET a = s.t.a.upper(), b = now()":                             "t.a.upper() AS",
		"DELETE FROM s.t USING unnest(s.t.l) RETURNING s.t.*":                     `unnest(t.l); SELECT "t"."a"`,
		"INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = excluded.a.abs()": `"excluded.a".abs()`,
		"MERGE INTO t USING s.u ON s.u.a = 1 WHEN MATCHED THEN DELETE":            "ON u.a = 1",
	} {
		c, err := parseChange(text)
		if err != nil {
			t.Fatal(err)
		}

		queries := generated(c)
		FreezeTime(queries[0], time.Time{})
		if got := script(queries); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
		if got := syntax.Format(c.tree); got != text {
			t.Errorf("%s has become %s", text, got)
		}
	}
}

func TestFreezeTime(t *testing.T) {
	now := time.Date(2024, 5, 6, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"SELECT current_date, today(), today":          "SELECT @, @, today",
		"SELECT [today() FOR x IN (SELECT today())]":   "SELECT [@ FOR x IN (SELECT @)]",
		"SELECT current_date.age(today())":             "SELECT (@).age(@)",
		`SELECT t.current_date, "current_date"`:        `SELECT t.current_date, "current_date"`,
		"SELECT * EXCLUDE (current_date) FROM today()": "SELECT * EXCLUDE (current_date) FROM today()",
	} {
		frozen := syntax.Format(FreezeTime(syntax.First(text).Tree(), now))
		if got := strings.ReplaceAll(frozen, "CAST('2024-05-06' AS DATE)", "@"); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}
