package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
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
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		got, err := ask(t, c, query)
		if got == want {
			return
		}
		if err != nil || time.Now().After(end) {
			t.Fatalf("%s = %q, %v; want %q", query, got, err, want)
		}
	}
}

// TestTerminateAfterCommit ends a session whose write has committed, before the port has the node's response.
func TestTerminateAfterCommit(t *testing.T) {
	n := startNode(t)
	observer := servePort(t, dialerOf(n), nil).dial(t, "")
	var hold sync.Mutex
	l := servePort(t, dialerOf(n), func(cfg *Config) {
		cfg.Dial = func(ctx context.Context, _ string) (*rpc.Client, error) {
			conn, err := net.Dial("tcp", n.Addr())
			if err != nil {
				return nil, err
			}
			return rpc.Dial(ctx, n.Addr(), rpc.WithConnection(heldConn{conn, &hold}))
		}
	})

	const insert = "INSERT INTO t VALUES (1)"
	for _, test := range []struct {
		before, last string
		isSimple     bool
	}{
		{"", insert, true}, {"", insert, false}, {"BEGIN;" + insert, "COMMIT", true},
		{"BEGIN;" + insert, "COMMIT", false},
	} {
		c := l.dial(t, "").PgConn()
		if _, err := c.Exec(t.Context(), "CREATE OR REPLACE TABLE t (n BIGINT)").ReadAll(); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Exec(t.Context(), insert+"; DELETE FROM t; COMMIT;"+test.before).ReadAll(); err != nil {
			// caches the plan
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

func TestKillStalledCopy(t *testing.T) {
	l := startLake(t, nil)
	operator := l.dial(t, "")
	victim := l.dial(t, "").PgConn()
	rows, sender := io.Pipe()
	copied := make(chan error)
	go func() {
		_, err := victim.CopyFrom(t.Context(), rows, "COPY orders (id) FROM STDIN")
		copied <- err
	}()
	fmt.Fprintln(sender, -1)

	const listed = " FROM system.queries WHERE query = 'COPY orders FROM STDIN'"
	until(t, operator, "SELECT count(*)"+listed, "1")
	id, _ := ask(t, operator, "SELECT id"+listed)
	if _, err := ask(t, operator, "KILL QUERY '"+id+"'"); err != nil {
		t.Fatal(err)
	}
	until(t, operator, "SELECT count(*)"+listed, "0")
	sender.Close()
	if err := <-copied; codeOf(err) != "57014" {
		t.Errorf("the killed COPY ended with %v", err)
	}
	until(t, operator, "SELECT count(*) FROM orders WHERE id < 0", "0")
}
