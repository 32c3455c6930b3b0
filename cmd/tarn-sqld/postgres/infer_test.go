package postgres

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/infer"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// TestInfer checks the parameter types that Describe reports. Where PostgreSQL can infer them, it reports the same
// ones.
func TestInfer(t *testing.T) {
	c := startLake(t, nil).dial(t, "").PgConn()
	for _, test := range []struct{ text, want string }{
		{"DELETE FROM orders WHERE id = $1", "bigint"},
		{"DELETE FROM orders o USING orders p WHERE o.id = ANY($1) AND p.placed < $2", "bigint[], timestamptz"},
		{
			"UPDATE orders SET total = $1, id = id + $2, country = upper($3) WHERE placed IS DISTINCT FROM $4",
			"numeric, bigint, text, timestamptz",
		},
		{
			"UPDATE orders SET (id, placed) = ($1, $2), total = CASE WHEN id = $3 THEN $4 ELSE total END",
			"bigint, timestamptz, bigint, numeric",
		},
		{"WITH old AS (SELECT id FROM orders WHERE total < $1) DELETE FROM orders WHERE id IN (FROM old)", "numeric"},
		{
			"INSERT INTO orders VALUES ($1, $2, $3 * 2, now()), ($4::int, DEFAULT, NULL, $5)",
			"bigint, text, integer, integer, timestamptz",
		},
		{
			"INSERT INTO orders (total, id) SELECT $1, $2 WHERE NOT EXISTS (SELECT 1 FROM orders WHERE id = $3)",
			"numeric, bigint, bigint",
		},
		{
			"INSERT INTO orders (id) VALUES ($1) ON CONFLICT (id) DO UPDATE SET placed = $2, id = excluded.id + $3",
			"bigint, timestamptz, bigint",
		},
		{
			"MERGE INTO orders o USING orders p ON o.id = p.id + $1 " +
				"WHEN MATCHED AND p.total > $2 THEN UPDATE SET placed = $3 " +
				"WHEN NOT MATCHED THEN INSERT (id) VALUES ($4)",
			"bigint, numeric, timestamptz, bigint",
		},
		{"DELETE FROM orders USING (VALUES ($1::bytea, 1), ($2, $3)) s", "bytea, bytea, integer"},
		{
			"DELETE FROM orders WHERE total * 2 + $1 > 0 AND id = -$2 AND (($3) IS NULL OR id = $3)",
			"numeric, bigint, bigint",
		},
		{
			"DELETE FROM orders WHERE ($1, $2) < (placed, id) AND country NOT LIKE ALL($3)",
			"timestamptz, bigint, text[]",
		},
		{"SELECT ARRAY[$1, $2, id], CASE WHEN id > 0 THEN total END * $3 FROM orders", "bigint, bigint, numeric"},
		{"UPDATE orders SET (id, total) = (SELECT id, total FROM orders WHERE placed = $1)", "timestamptz"},
		{"INSERT INTO orders (placed, id) (SELECT DISTINCT $1 p, ($2))", "timestamptz, bigint"},
		{"SELECT '{}'::jsonb ? $1, '{}'::jsonb ?| $2", "text, text[]"},
		{"CREATE TABLE t AS SELECT * FROM orders WHERE id = $1", "bigint"},
		{"DECLARE c CURSOR WITH HOLD FOR SELECT * FROM orders WHERE id = $1", "bigint"},
		{
			"SELECT $1, relname FROM pg_class WHERE ($2 IS NULL OR relname LIKE $2) LIMIT $3 OFFSET $4",
			"text, text, bigint, bigint",
		},
		{"SELECT $1 AT TIME ZONE $2, substr($3, $4), date_trunc($5, now())", "timestamptz, text, text, integer, text"},
		{
			"DELETE FROM orders WHERE ($1 IS NULL OR id = $1) AND placed > now() - $2 AND $3 = $4 AND total = $5",
			"bigint, interval, text, text, numeric",
		},
		{
			"DELETE FROM orders WHERE (placed, id) > ($1, $2) OR (id, total) IN (($3, $4)) OR id IN ($5, 1)",
			"timestamptz, bigint, bigint, numeric, bigint",
		},
		{
			"SELECT id FROM orders WHERE (ARRAY[id], 1) NOT IN ((ARRAY[id], 2), ($1::bigint[], $2::smallint))",
			"bigint[], smallint",
		},
		{
			"DELETE FROM orders WHERE placed BETWEEN $1 AND $2 - INTERVAL '1 day' AND greatest(id, $3) > 0",
			"timestamptz, timestamptz, bigint",
		},
	} {
		described, err := c.Prepare(t.Context(), "", test.text, nil)
		if err != nil {
			t.Errorf("%s: %v", test.text, err)
			continue
		}
		var got []string
		for _, oid := range described.ParamOIDs {
			got = append(got, value.Parameter{OID: oid}.Name())
		}
		if got := strings.Join(got, ", "); got != test.want {
			t.Errorf("%s:\n got %s\nwant %s", test.text, got, test.want)
		}
	}
}

// TestInferMalformed: statements with missing tokens do not cause a panic.
func TestInferMalformed(t *testing.T) {
	const tokens = "WITH x AS ( SELECT $1 ) MERGE INTO orders USING x ON ( id , id ) IN ( ( $1 , " +
		"- $2 ) ) WHEN MATCHED THEN UPDATE SET ( id ) = ( $1 ) ; " +
		"INSERT INTO orders ( id ) VALUES ( $1 * a . b ) ON CONFLICT DO UPDATE SET id = ANY ( $1 ) RETURNING $1 ; " +
		"UPDATE orders SET id = $1 ; $1 - $1"
	for statement := range strings.SplitSeq(tokens, ";") {
		words := strings.Fields(statement)
		for i := range words {
			for _, text := range []string{
				strings.Join(words[:i], " "), strings.Join(words[:i], " ") + " " + strings.Join(words[i+1:], " "),
			} {
				st := syntax.First(text).Tree()
				if w := infer.SplitWrite(st); w != nil {
					st = w.Query()
				}
				if query, ok := st.(*syntax.Query); ok {
					inferCompared(
						query, make([]value.Parameter, 2), func(syntax.Stmt) map[int]arrow.DataType { return nil },
					)
				}
			}
		}
	}
}

// TestProbeSize uses a sum in which each parameter has all earlier ones as its other operand.
func TestProbeSize(t *testing.T) {
	query := syntax.First("SELECT 1" + strings.Repeat(" + $1", 3000)).Tree().(*syntax.Query)
	size := 0
	inferCompared(query, make([]value.Parameter, 1), func(probe syntax.Stmt) map[int]arrow.DataType {
		size = max(size, len(syntax.Format(probe)))
		return nil
	})
	if size == 0 || size > 2*maxSiblingBytes {
		t.Errorf("the largest probe has %d bytes", size)
	}
}
