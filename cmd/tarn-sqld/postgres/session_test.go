package postgres

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/wire"
)

// wantAnswer sends a Query message, and compares the rows of its last statement, or else its command tag.
func wantAnswer(t *testing.T, c *pgconn.PgConn, text, want string) {
	t.Helper()
	got := portSession{conn: c}.execute(t.Context(), wire.Statement{SQL: text})
	if answer := cmp.Or(strings.Join(got.rows, ";"), got.tag); answer != want {
		t.Errorf("%s: got %s, %v; want %s", text, answer, got.err, want)
	}
}

func TestSessions(t *testing.T) {
	l := startLake(t, nil)
	t.Run("startup", func(t *testing.T) {
		c := l.dial(t, `TimeZone=Asia/Tokyo&options=-c%20app.x%3Da%5C%20b%20--statement-timeout%3D5s`).PgConn()
		wantAnswer(t, c, "SELECT current_setting('app.x'), current_setting('statement_timeout')", "a b|5s")
		wantAnswer(t, c, "SET TIME ZONE UTC; RESET timezone; SHOW timezone", "Asia/Tokyo")
		wantAnswer(t, c, "SET TIME ZONE 'America/Lima'", "SET")
		if got := c.ParameterStatus("TimeZone"); got != "America/Lima" {
			t.Errorf("the client knows the time zone as %s", got)
		}
		if _, err := pgconn.Connect(t.Context(), l.url("TimeZone=Mars/Olympus")); codeOf(err) != invalidParameter {
			t.Errorf("an unknown time zone: got %v", err)
		}
	})

	t.Run("idle timeout", func(t *testing.T) {
		c := l.dial(t, "idle_in_transaction_session_timeout=1").PgConn()
		wantAnswer(t, c, "BEGIN", "BEGIN")
		if _, err := c.ReceiveMessage(t.Context()); codeOf(err) != "25P03" {
			t.Errorf("got %v", err)
		}
	})

	t.Run("batch", func(t *testing.T) {
		c := l.dial(t, "").PgConn()
		wantAnswer(t, c, "CREATE TABLE b (id BIGINT PRIMARY KEY)", "CREATE TABLE")
		for ids, want := range map[string]string{"1 2": "", "4 8 4": "23505", "16 x": "22P02"} {
			var batch pgconn.Batch
			for id := range strings.FieldsSeq(ids) {
				batch.ExecParams("INSERT INTO b VALUES ($1)", [][]byte{[]byte(id)}, nil, nil, nil)
			}
			if _, err := c.ExecBatch(t.Context(), &batch).ReadAll(); codeOf(err) != want {
				t.Errorf("%s: got %v; want %q", ids, err, want)
			}
		}
		wantAnswer(t, c, "SELECT sum(id) FROM b", "3")
	})
}

// TestQueryAfterError: after an error in the extended protocol, a Query is discarded until the next Sync.
func TestQueryAfterError(t *testing.T) {
	c := startLake(t, nil).dial(t, "").PgConn()
	c.Frontend().Send(&pgproto3.Execute{Portal: "missing"})
	c.Frontend().Send(&pgproto3.Query{String: "SELECT 1"})
	c.Frontend().Send(&pgproto3.Sync{})
	if err := c.Frontend().Flush(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"*pgproto3.ErrorResponse", "*pgproto3.ReadyForQuery"} {
		if m, err := c.ReceiveMessage(t.Context()); err != nil || fmt.Sprintf("%T", m) != want {
			t.Fatalf("got %T, %v; want %s", m, err, want)
		}
	}
}
