package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// TestInsertRunSharesSegments checks that the rows are buffered, because each INSERT on the node writes a segment.
// Package e2e compares the responses with PostgreSQL's.
func TestInsertRunSharesSegments(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	c := servePort(t, dialerOf(n), nil).dial(t, "").PgConn()
	for i, test := range []struct {
		columns  string
		segments int
	}{
		{"n int, s text", minInsertRun + 1},
		{"n int PRIMARY KEY, s text, at timestamp DEFAULT now()", minInsertRun + 1},
		{"n int, s text, PRIMARY KEY (s, n)", minInsertRun + 1},
		{"id serial PRIMARY KEY, n int, s text", 3*minInsertRun + 1},
	} {
		table := fmt.Sprint("t", i)
		script := []string{fmt.Sprintf("CREATE TABLE %s (%s)", table, test.columns)}
		for row := range 100 {
			script = append(script, fmt.Sprintf("INSERT INTO %s (n, s) VALUES (-%d, 'x'::text)", table, row))
		}
		kit.NoError(t, c.Exec(t.Context(), strings.Join(script, ";")).Close())
		info := kit.Must(n.Client.Resolve(t.Context(), table))
		if info.Rows != 100 || info.Segments > test.segments {
			t.Errorf("%s: %d rows in %d segments; want 100 in %d",
				test.columns, info.Rows, info.Segments, test.segments)
		}
	}
}
