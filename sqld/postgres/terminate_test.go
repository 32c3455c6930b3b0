package postgres

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
)

// heldConn delivers no responses while hold is locked.
type heldConn struct {
	net.Conn
	hold *sync.Mutex
}

func (c heldConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.hold.Lock()
	defer c.hold.Unlock()
	return n, err
}

// until repeats a query until it has the wanted result.
func until(t *testing.T, c *pgx.Conn, query, want string) {
	t.Helper()
	for got := ""; got != want; {
		var err error
		got, err = ask(t, c, query)
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestTerminateAfterCommit ends a session whose write has committed, before the port has the node's response.
func TestTerminateAfterCommit(t *testing.T) {
	n := startNode(t)
	observer := serveNode(t, n, nil).dial(t, "")
	var hold sync.Mutex
	l := serveNode(t, n, func(cfg *Config) {
		cfg.Dial = func(ctx context.Context, _ string) (*client.Client, error) {
			conn, err := net.Dial("tcp", n.Addr())
			if err != nil {
				return nil, err
			}
			return client.Dial(ctx, n.Addr(), client.WithConnection(heldConn{conn, &hold}))
		}
	})

	const insert = "INSERT INTO t VALUES (1)"
	for _, test := range []struct {
		before, last string
		isSimple     bool
	}{{"", insert, true}, {"", insert, false}, {"BEGIN;" + insert, "COMMIT", true}, {"BEGIN;" + insert, "COMMIT", false}} {
		c := l.dial(t, "").PgConn()
		if _, err := c.Exec(t.Context(), "CREATE OR REPLACE TABLE t (n BIGINT)").ReadAll(); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Exec(t.Context(), insert+"; DELETE FROM t; COMMIT;"+test.before).ReadAll(); err != nil { // caches the plan
			t.Fatal(err)
		}

		hold.Lock()
		ended := make(chan error)
		go func() {
			if test.isSimple {
				ended <- c.Exec(t.Context(), test.last).Close()
			} else {
				ended <- c.ExecParams(t.Context(), test.last, nil, nil, nil, nil).Read().Err
			}
		}()
		until(t, observer, "SELECT count(*) FROM t", "1")
		l.mu.Lock()
		l.sessions[c.PID()].socket.End(fault.Errorf(fault.Canceled, "terminated"))
		l.mu.Unlock()
		hold.Unlock()
		if err := <-ended; codeOf(err) != "" { // a slow machine may close the connection first
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestCopyAbortedAfterEndMarker(t *testing.T) {
	c := startLake(t, nil).dial(t, "")
	rows := io.MultiReader(strings.NewReader("-1\n\\.\n"), iotest.ErrReader(errors.New("aborted")))
	if _, err := c.PgConn().CopyFrom(t.Context(), rows, "COPY orders (id) FROM STDIN"); err == nil {
		t.Error("the COPY succeeded")
	}
	if got, err := ask(t, c, "SELECT count(*) FROM orders WHERE id < 0"); got != "0" {
		t.Errorf("the failed COPY has committed %s rows: %v", got, err)
	}
}
