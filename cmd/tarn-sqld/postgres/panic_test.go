package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/internal/contain"
)

func TestPanicEndsOnlyItsSession(t *testing.T) {
	l := servePort(t, dialerOf(startNode(t)), nil)
	other := l.dial(t, "")
	before := contain.Count()
	defer contain.Inject(func(point string) bool { return point == "a PostgreSQL login" })()

	if _, err := pgx.Connect(t.Context(), l.url("sslmode=disable")); err == nil || contain.Count() == before {
		t.Errorf("got %v; want a closed connection and a counted panic", err)
	}
	if _, err := other.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Errorf("the other session: %v", err)
	}
}
