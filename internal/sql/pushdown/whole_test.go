package pushdown

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// textOf resolves a statement over the tables lines, orders and parts, which have the columns k and v.
func textOf(statement string) *Text {
	return Resolve(syntax.First(statement).Tree(), func(name string) (wire.TableInfo, bool) {
		rows := map[string]int64{"lines": 5_000_000, "orders": 1_000_000, "parts": 100}[name]
		fields := []schema.Field{
			{Name: "k", Type: arrow.PrimitiveTypes.Int64},
			{Name: "v", Type: arrow.PrimitiveTypes.Int64},
		}
		return wire.TableInfo{Name: name, Rows: rows, Schema: wire.SchemaInfo{Fields: fields}}, rows > 0
	})
}

func scanNoRows(_ context.Context, q *expr.Query) (*arrow.Schema, batches, error) {
	var fields []arrow.Field
	for _, item := range q.Select {
		fields = append(fields, arrow.Field{Name: item.Name, Type: arrow.PrimitiveTypes.Int64})
	}
	return arrow.NewSchema(fields, nil), func(func(arrow.RecordBatch, error) bool) {}, nil
}

func plan(statement string) ([]*expr.Query, error) {
	p := &Planner{Scan: scanNoRows, Now: time.Unix(1, 0)}
	return p.Whole(context.Background(), textOf(statement))
}

func TestWhole(t *testing.T) {
	for statement, want := range map[string]string{
		"SELECT p.v, sum(l.v) FROM parts p JOIN lines l ON p.k = l.k GROUP BY 1": "SELECT p.v[k], " +
			"sum(v) FROM lines WHERE (k) IN p GROUP BY p.v[k]",
		"SELECT a.v FROM lines l, parts a, parts b WHERE l.k = a.k AND a.v = b.k": "SELECT a.v[k] FROM lines " +
			"WHERE (k) IN a",
		"SELECT n FROM (SELECT k, count(*) n FROM lines GROUP BY k) WHERE n > 1 LIMIT 3": "SELECT count(*) FROM " +
			"lines GROUP BY k HAVING count(*) > 1 LIMIT 3",
		"WITH l AS (SELECT v + 1 AS w FROM lines WHERE k > 0) SELECT max(w) FROM l": "SELECT max(v + 1) FROM " +
			"lines WHERE k > 0",
		"SELECT count(*) FROM lines JOIN orders USING (k)": "orders has more than " +
			"300000 rows, the limit of a small side",
		"SELECT count(*) FROM lines, parts":   errShape.Error(),
		"SELECT k, sum(v) OVER () FROM lines": ErrNeedsDuckDB.Error(),
	} {
		queries, err := plan(statement)
		got := fmt.Sprint(err)
		if err == nil {
			got = sql.Format(queries[0])
		}
		if got != want {
			t.Errorf("%s\n got %s\nwant %s", statement, got, want)
		}
	}
}

// TestPlansAreBounded plans short statements whose expressions grow exponentially.
func TestPlansAreBounded(t *testing.T) {
	doubled := "SELECT k FROM lines GROUP BY k"
	chain := "SELECT p60.k FROM lines p0"
	for i := 1; i <= 60; i++ {
		doubled = "SELECT k + k AS k FROM (" + doubled + ")"
		chain += fmt.Sprintf(" LEFT JOIN parts p%d ON p%[1]d.k = p%d.k AND p%[1]d.v = p%[2]d.v", i, i-1)
	}
	wide := "coalesce(" + strings.Repeat("k, ", 900) + "k) AS k"
	for _, statement := range []string{
		doubled, chain, "SELECT " + wide + " FROM (SELECT " + wide + " FROM lines LIMIT 5)",
	} {
		if _, err := plan(statement); err == nil {
			t.Errorf("%.80s… is planned", statement)
		}
	}
}

// FuzzWhole checks that no text makes the planner panic. It sees all statements that the engine's parser has refused.
func FuzzWhole(f *testing.F) {
	f.Add("WITH a AS (SELECT * FROM lines) SELECT DISTINCT p.*, a.k FROM a LEFT JOIN parts p (x, " +
		"y) ON x = k ORDER BY 1 LIMIT 2")
	f.Add("SELECT k, count(*) FROM lines l WHERE NOT EXISTS (SELECT 1 FROM parts WHERE k = l.v) AND v IN (SELECT k " +
		"FROM parts) GROUP BY ALL")
	f.Add("SELECT * FROM (SELECT k FROM lines WHERE v > (SELECT max(v) FROM parts)) JOIN parts USING (k)")
	f.Fuzz(func(_ *testing.T, statement string) {
		if _, err := sql.ParseStatement(wire.Statement{SQL: statement}); err == nil {
			_, _ = plan(statement)
			runEdited(textOf(statement))
		}
	})
}
