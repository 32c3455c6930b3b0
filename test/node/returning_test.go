package node_test

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

// TestReturningTooMuch: a statement whose answer needs more memory than the node has for it changes nothing.
func TestReturningTooMuch(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT, note VARCHAR)")
	rows(t, c, "INSERT INTO t VALUES (1, '"+strings.Repeat("x", 500_000)+"')")
	for range 7 {
		rows(t, c, "INSERT INTO t SELECT id + 1, note FROM t")
	}
	_, err := c.SQL(t.Context(), "DELETE FROM t RETURNING *")
	if !fault.IsCode(err, fault.LimitExceeded) || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("DELETE of 64 MB: %v; want LIMIT_EXCEEDED", err)
	}
	wantRows(t, c, "SELECT count(*) FROM t", "128")
	if got := rows(t, c, "DELETE FROM t RETURNING id"); len(got) != 128 {
		t.Errorf("DELETE returns %d rows; want 128", len(got))
	}
}
