package infer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
)

var tables = map[string]string{"t": "a INTEGER, d DATE, tags DATE[]", "u": "e TIME"}

// probes has the only other valid queries, without SELECT and LIMIT.
var probes = map[string]string{
	"max(d) FROM t": "x DATE", "(SELECT d FROM t)": "x DATE",
	"k FROM (SELECT d + 1 AS k FROM t WHERE a = NULL) q":   "k DATE",
	"WITH q AS (SELECT d + 1 AS k FROM t) SELECT k FROM q": "k DATE",
}

var catalog = Catalog{
	Columns: func(table *syntax.TableRef) (*schema.Schema, error) {
		if table.Name() != "t" {
			return nil, nil
		}
		return &schema.Schema{Fields: []schema.Field{
			{Name: "a", Type: arrow.PrimitiveTypes.Int32}, {Name: "d", Type: arrow.FixedWidthTypes.Date32},
		}}, nil
	},
	Describe: func(query string) (fields []schema.Field, _ error) {
		query = strings.TrimSuffix(strings.TrimPrefix(query, "SELECT "), " LIMIT 0")
		for column := range strings.SplitSeq(probes[query]+tables[strings.TrimPrefix(query, "* FROM ")], ", ") {
			if name, typeName, isColumn := strings.Cut(column, " "); isColumn {
				fields = append(fields, schema.Field{Name: name, Type: kit.Must(schema.ParseType(typeName))})
			}
		}
		return fields, nil
	},
}

func TestParameters(t *testing.T) {
	for statement, want := range map[string]string{
		"INSERT INTO t VALUES (?, ?, ?)":                                     "assigned INTEGER, assigned DATE, -",
		"INSERT INTO t (D) SELECT unnest($1)":                                "assigned DATE[]",
		"INSERT INTO t BY NAME SELECT $1 AS d":                               "assigned DATE",
		"INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET d = $1":          "assigned DATE",
		"INSERT INTO missing VALUES ($1)":                                    "-",
		"UPDATE t SET d = coalesce($1, d) WHERE d <> $1 AND a + $2 > 0":      "assigned DATE, -",
		"UPDATE t SET d = CASE a WHEN $1 THEN $2 END":                        "compared INTEGER, assigned DATE",
		"UPDATE t SET a = $1, d = $1":                                        "conflicting",
		"MERGE INTO t USING u ON e = $1 WHEN MATCHED THEN UPDATE SET d = $2": "compared TIME, assigned DATE",
		"EXPLAIN DELETE FROM t WHERE (a, d) > ($1, $2)":                      "compared INTEGER, compared DATE",
		"FROM t WHERE d = ANY($1) OR $2 = ANY(tags)":                         "compared DATE[], compared DATE",
		"SELECT $1 IN (SELECT d FROM t), $2::TIME, $3 = 5":                   "compared DATE, compared TIME, -",
		"FROM unnest($2), t AS x WHERE x.d = $1":                             "compared DATE, -",
		"FROM t WHERE EXISTS (FROM u WHERE t.d BETWEEN $1 AND e)":            "compared DATE",
		"SELECT max(d) AS last FROM t HAVING last > $1":                      "compared DATE",
		"FROM (SELECT d AS k FROM t WHERE a = $2) q WHERE k = $1":            "compared DATE, compared INTEGER",
		"WITH q AS (SELECT d AS k FROM t) FROM q WHERE k = $1":               "compared DATE",
		"FROM (SELECT d + 1 AS k FROM t WHERE a = $2) q WHERE k = $1":        "compared DATE, compared INTEGER",
		"WITH q AS (SELECT d + 1 AS k FROM t) FROM q WHERE k = $1":           "compared DATE",
		"FROM t x (p, q) JOIN u ON q = $1 ORDER BY e = $2":                   "compared DATE, compared TIME",
		"SELECT * REPLACE (d = $1 AS a) FROM t, range((a = $2)::INT)":        "compared DATE, compared INTEGER",
		"FROM t AS OF VERSION $1 WHERE d = $2":                               "-, compared DATE",
		"SELECT FROM WHERE $1":                                               "-",
	} {
		parameters, err := parametersOf(t.Context(), statement)
		var got []string
		for _, p := range parameters {
			switch {
			case p.Type != nil:
				got = append(got, fmt.Sprint(p.Use, " ", schema.TypeText(p.Type)))
			case p.Use != "":
				got = append(got, string(p.Use))
			default:
				got = append(got, "-")
			}
		}
		if strings.Join(got, ", ") != want || err != nil {
			t.Errorf("%s: got %q, %v; want %s", statement, got, err, want)
		}
	}
}

func parametersOf(ctx context.Context, text string) ([]Parameter, error) {
	st := syntax.First(text)
	return Parameters(ctx, st.Tree(), st.Parameters(), catalog)
}

func TestLimits(t *testing.T) {
	long := "concat(a" + strings.Repeat(", 1", 10_000) + ")"
	if _, err := parametersOf(t.Context(), "FROM t WHERE "+long+" IN (?"+strings.Repeat(", ?", 1000)+")"); err != nil {
		t.Errorf("a long operand is described more than once: %v", err)
	}
	repeated := "WITH q AS (SELECT '" + strings.Repeat("x", 1<<20) + "') FROM t WHERE -a = ?" +
		strings.Repeat(" OR -a = ?", 20)
	if _, err := parametersOf(t.Context(), repeated); !errors.Is(err, fault.LimitExceeded) {
		t.Errorf("long probes: %v", err)
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := parametersOf(canceled, "FROM t WHERE a = ?"); !errors.Is(err, context.Canceled) {
		t.Errorf("after the end of the context: %v", err)
	}
}
