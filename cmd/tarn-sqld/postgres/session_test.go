package postgres

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit/testnode"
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

// TestParameterContext checks that a parameter gets the precision and the dimensions of its column, whether or not the
// client declares its type. Scripts cannot send such parameters.
func TestParameterContext(t *testing.T) {
	const at = "2024-01-01 01:02:03.0000009"
	c := startLake(t, nil).dial(t, "").PgConn()
	wantAnswer(t, c, "CREATE TABLE p (us timestamp, ns timestamp_ns, flat text[], deep text[][])", "CREATE TABLE")
	wantAnswer(t, c, fmt.Sprintf("INSERT INTO p (us, ns) VALUES ('%s', '%[1]s')", at), "1")

	for _, test := range []struct {
		text       string
		oid        uint32
		sent, want string
	}{
		{"SELECT 1 FROM p WHERE us = $1", value.Timestamp, at, "SELECT 1"},
		{"SELECT 1 FROM p WHERE us = ANY($1)", value.ArrayOf(value.Timestamp), "{" + at + "}", "SELECT 1"},
		{"SELECT 1 FROM p WHERE ns = $1", value.Timestamp, at, "SELECT 1"},
		{"SELECT 1 FROM p WHERE us = $1 AND ns = $1", value.Timestamp, at, "SELECT 1"},
		{"SELECT 1 FROM p WHERE us = $1 AND ns = $1", value.Text, at, "SELECT 1"},
		{"SELECT 1 FROM p WHERE us = ANY($1)", value.TextArray, "{" + at + "}", "SELECT 1"},
		{"UPDATE p SET us = $1, ns = $1 WHERE us = $1", value.Timestamp, at, "UPDATE 1"},
		{"UPDATE p SET ns = $1 WHERE us = $1 AND ns = $1", value.Text, at, "UPDATE 1"},
		{"INSERT INTO p (flat) VALUES ($1)", value.TextArray, `{"1 2" x}`, "22P02"},
		{"INSERT INTO p (flat) VALUES ($1)", value.TextArray, "{{},{}}", "22P02"},
		{"INSERT INTO p (deep) VALUES ($1)", value.TextArray, "{{a},{b}}", "INSERT 0 1"},
	} {
		for _, oid := range []uint32{0, test.oid} {
			r := c.ExecParams(t.Context(), test.text, [][]byte{[]byte(test.sent)}, []uint32{oid}, nil, nil).Read()
			if got := cmp.Or(codeOf(r.Err), r.CommandTag.String()); got != test.want {
				t.Errorf("%s with %s of type %d: got %s, %v; want %s", test.text, test.sent, oid, got, r.Err, test.want)
			}
		}
	}
}

// TestPortalMemory opens portals whose tokens take half of the session's limit, and whose syntax trees exceed it.
func TestPortalMemory(t *testing.T) {
	const columns = 1000
	c := startLake(t, func(c *Config) { c.Memory = budget.New(3 * freeHeld) }).dial(t, "").PgConn()
	c.Frontend().Send(&pgproto3.Parse{Query: "SELECT 1" + strings.Repeat(",1", columns)})
	for i := range freeHeld / 2 / (2 * columns * tokenBytes) {
		c.Frontend().Send(&pgproto3.Bind{DestinationPortal: fmt.Sprint(i)})
	}
	c.Frontend().Send(&pgproto3.Sync{})
	if err := c.Frontend().Flush(); err != nil {
		t.Fatal(err)
	}
	for {
		m, err := c.ReceiveMessage(t.Context())
		if e, ok := m.(*pgproto3.ErrorResponse); ok && e.Code == limitExceeded {
			return
		}
		if _, isReady := m.(*pgproto3.ReadyForQuery); isReady || err != nil {
			t.Fatalf("got %T, %v; want code %s", m, err, limitExceeded)
		}
	}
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

// TestFailedProbe checks that a statement does not run with guessed types after a crash of tarn-sqld.
func TestFailedProbe(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{SQLD: "/bin/false"})
	n.RunAll("CREATE TABLE p (us TIMESTAMP)")
	c := servePort(t, dialerOf(n), nil).dial(t, "").PgConn()
	sent := [][]byte{[]byte("2024-01-01 01:02:03.0000009")}
	r := c.ExecParams(t.Context(), "SELECT 1 FROM p WHERE us = $1", sent, nil, nil, nil).Read()
	if codeOf(r.Err) != "XX000" {
		t.Errorf("got %s, %v; want the crash", r.CommandTag, r.Err)
	}
}
