package rpc_test

import (
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// mute is a connection to a node that loses the answers: what the node sends after hush never arrives.
type mute struct {
	listener net.Listener
	node     string

	mu    sync.Mutex
	quiet bool
	conns []net.Conn
}

func newMute(t *testing.T, node string) *mute {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &mute{listener: l, node: node}
	t.Cleanup(m.die)
	go m.serve()
	return m
}

func (m *mute) serve() {
	for {
		from, err := m.listener.Accept()
		if err != nil {
			return
		}
		to, err := net.Dial("tcp", m.node)
		if err != nil {
			from.Close()
			return
		}
		m.mu.Lock()
		m.conns = append(m.conns, from, to)
		m.mu.Unlock()
		go func() { _, _ = io.Copy(to, from) }()
		go func() { _, _ = io.Copy(m.unlessQuiet(from), to) }()
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func (m *mute) unlessQuiet(w io.Writer) io.Writer {
	return writerFunc(func(p []byte) (int, error) {
		m.mu.Lock()
		quiet := m.quiet
		m.mu.Unlock()
		if quiet {
			return len(p), nil
		}
		return w.Write(p)
	})
}

func (m *mute) hush() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.quiet = true
}

// die ends all connections, like the end of the node's machine.
func (m *mute) die() {
	m.listener.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.conns {
		c.Close()
	}
}

// lostAnswer sends a statement whose answer is lost after its commit, and returns the error of the client.
// done is called until the statement has its effect.
func lostAnswer(t *testing.T, c *rpc.Client, m *mute, statement string, done func() bool) error {
	t.Helper()
	m.hush()
	answer := make(chan error, 1)
	go func() {
		_, err := c.SQL(t.Context(), statement)
		answer <- err
	}()
	for !done() {
		if len(answer) > 0 {
			t.Fatalf("%s: answered before its effect: %v", statement, <-answer)
		}
	}
	m.die()
	return <-answer
}

// TestStatementOutlivesItsNode: a client that loses its node after the commit of a statement sends it to the
// next one, and it has its effect once. Without another node the client says that the outcome is unknown.
func TestStatementOutlivesItsNode(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir(), "127.0.0.1:0")
	direct := dial(t, n.Addr())
	createLog(t, direct)
	if _, err := direct.SQL(t.Context(), "INSERT INTO log VALUES (1), (2), (3)"); err != nil {
		t.Fatal(err)
	}

	rows := 3
	for _, statement := range []string{
		"INSERT INTO log VALUES (%d), (-%[1]d)", "INSERT INTO log SELECT id + %d FROM log WHERE id IN (1, 2)",
	} {
		m := newMute(t, n.Addr())
		c := dial(t, m.listener.Addr().String()+","+n.Addr())
		want := fmt.Sprintf("%d of %[1]d", rows+2)
		err := lostAnswer(t, c, m, fmt.Sprintf(statement, 10*rows), func() bool { return counts(t, direct) == want })
		if err != nil {
			t.Errorf("%s: %v", statement, err)
		}
		if got := counts(t, direct); got != want {
			t.Fatalf("%s: distinct ids and rows %s; want %s", statement, got, want)
		}
		rows += 2
	}

	m := newMute(t, n.Addr())
	c, err := rpc.Dial(t.Context(), m.listener.Addr().String(), rpc.WithDialTimeout(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	want := fmt.Sprintf("%d of %[1]d", rows+1)
	err = lostAnswer(t, c, m, "INSERT INTO log VALUES (-1)", func() bool { return counts(t, direct) == want })
	if !fault.IsCode(err, fault.OutcomeUnknown) {
		t.Errorf("without another node: got %v; want OUTCOME_UNKNOWN", err)
	}
}
