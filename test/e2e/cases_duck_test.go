package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
)

// TestStatementsInDuckDB checks that parameters, time zones, nanoseconds and has_token keep their meaning in a join, and that
// their filters reach the nodes.
func TestStatementsInDuckDB(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	n.Tarn("table", "create", "t", "--text", "s", "--schema",
		"id int64, g int64, s string, b timestamp[us, Europe/Berlin], n timestamp[ns, UTC], l list<int64>, m list<int64>")
	n.Tarn("query", `INSERT INTO t SELECT i, i % 10, if(i = 1, 'a\xb: Fragile', if(i = 2, 'a_b', 'x')),
		TIMESTAMPTZ '2023-12-31 23:30:00Z' - INTERVAL (i) DAY, ('2024-01-01 00:00:00.00000000' || i % 2 || 'Z')::TIMESTAMPTZ_NS, [i], [i // 10 * 10 + 1]
		FROM range(20) r(i)`)
	c := n.Dial()

	const join = " FROM t a JOIN t b USING (id), range(1) " // only DuckDB has range
	for _, test := range []struct {
		zone, statement string
		values          []any
		want, pushed    string
	}{
		{"", "SELECT year(a.b)" + join + "WHERE id = 0", nil, "[[2023]]", ""},
		{"Europe/Berlin", "SELECT year(a.b)" + join + "WHERE id = 0", nil, "[[2024]]", ""},
		{"Europe/Berlin", "SELECT id" + join + "WHERE a.b >= '2024-01-01'", nil, "[[0]]", "1 of 20 rows"},
		{"America/New_York", "SELECT id" + join + "WHERE a.b = '2023-12-31 18:30:00'", nil, "[[0]]", "1 of 20 rows"},
		{"", "SELECT ($1 AT TIME ZONE 'Asia/Tokyo')::VARCHAR", []any{time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)}, `[["2024-01-01 09:00:00"]]`, ""},
		{"", "SELECT id" + join + "WHERE a.s = $1", []any{"a_b"}, "[[2]]", "1 of 20 rows"},
		{"", "SELECT id" + join + "WHERE id = ?", []any{1.4}, "[]", ""},
		{"", "SELECT count(DISTINCT a.n), max(year(a.n))" + join, nil, "[[2 2024]]", ""},
		{"", "SELECT id" + join + "WHERE a.n > '2024-01-01 00:00:00Z' AND a.g = 1 AND a.n < now() ORDER BY 1", nil, "[[1] [11]]", "2 of 20 rows"},
		{"", "SELECT id" + join + "WHERE has_token(a.s, 'FRAGILE')", nil, "[[1]]", "with has_token(s, 'FRAGILE')"},
		{"", "SELECT id" + join + `WHERE a.s LIKE 'a\_b%'`, nil, "[[1]]", "1 of 20 rows"},
		{"", "SELECT id" + join + "WHERE a.l = a.m AND b.g = 1 ORDER BY 1", nil, "[[1] [11]]", "2 of 20 rows"},
	} {
		ask := func(statement string) string {
			r, err := c.SQL(client.WithTimeZone(t.Context(), test.zone), statement, test.values...)
			if err != nil {
				return err.Error()
			}
			rows := []cells{}
			for b, err := range r.Batches() {
				if err != nil {
					return err.Error()
				}
				rows = appendRows(rows, b)
			}
			return fmt.Sprint(rows)
		}
		if got := ask(test.statement); got != test.want {
			t.Errorf("%s in %q: got %s; want %s", test.statement, test.zone, got, test.want)
		}
		if plan := ask("EXPLAIN " + test.statement); !strings.Contains(plan, test.pushed) {
			t.Errorf("%s in %q: the plan lacks %q:\n%s", test.statement, test.zone, test.pushed, plan)
		}
	}

	got, err := c.Schema(t.Context(), wire.Statement{SQL: "SELECT a.b, b.b, a.n AS B" + join, TimeZone: "Asia/Tokyo"})
	if err != nil {
		t.Fatal(err)
	}
	want := arrow.NewSchema([]arrow.Field{
		{Name: "b", Type: &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "Asia/Tokyo"}, Nullable: true},
		{Name: "b_2", Type: &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "Asia/Tokyo"}, Nullable: true},
		{Name: "B_3", Type: &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: "Asia/Tokyo"}, Nullable: true},
	}, nil)
	if !got.Equal(want) {
		t.Errorf("got %s; want %s", got, want)
	}
}
