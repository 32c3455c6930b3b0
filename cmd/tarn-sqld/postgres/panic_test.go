package postgres

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/test/kit"
)

func TestPanicEndsOnlyItsSession(t *testing.T) {
	l := servePort(t, dialerOf(startNode(t)), nil)
	other := l.dial(t, "")
	before := contain.Count()
	defer contain.Inject(func(point string) bool { return point == "a PostgreSQL login" })()

	if _, err := pgx.Connect(t.Context(), l.url("sslmode=disable")); err == nil {
		t.Fatal("the session has survived its panic")
	}
	// The connection closes while the stack unwinds, which is before the panic is counted.
	kit.Until(t, func() error {
		if contain.Count() == before {
			return errors.New("the panic is not counted")
		}
		return nil
	})
	if _, err := other.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Errorf("the other session: %v", err)
	}
}
