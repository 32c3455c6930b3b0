// Package tarntest gives a test a real node:
//
//	func TestOrders(t *testing.T) {
//		node := tarntest.Start(t)
//		_, err := node.Client.Exec(t.Context(), "CREATE TABLE orders (id BIGINT)")
//		…
//	}
//
// The node runs in the test's process, so it needs Linux, but no installed program. Only SQL that the node's engine
// lacks, such as window functions, needs tarn-sqld: in TARN_SQLD_BIN, or else in PATH.
package tarntest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"testing"

	"github.com/tarnlake/tarn/client"
)

// Node is a node with an empty lake and without logins, on a loopback port.
type Node struct {
	Addr   string         // for client.Dial, or TARN_ADDR
	Client *client.Client // has all rights

	dir    string
	server io.Closer
}

// Start starts a node that ends with the test. Its warnings go to the test's log. Tests with different nodes may run in
// parallel. On other systems than Linux, it skips the test.
func Start(t testing.TB) *Node {
	t.Helper()
	n, err := start(t.Context(), t.Output())
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatalf("starting a Tarn node: %v", err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("stopping the Tarn node: %v", err)
		}
	})
	return n
}

// New is like Start, for TestMain and examples. The caller must close the node. On other systems than Linux, the error
// is errors.ErrUnsupported.
func New() (*Node, error) { return start(context.Background(), io.Discard) }

func start(ctx context.Context, log io.Writer) (_ *Node, err error) {
	n := new(Node)
	n.dir, err = os.MkdirTemp("", "tarntest")
	if err != nil {
		return nil, err
	}
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	n.server, n.Addr, err = startServer(ctx, n.dir, logger)
	if err == nil {
		n.Client, err = client.Dial(ctx, n.Addr, client.WithoutCredentials())
	}
	if err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Close stops the node, and removes its lake.
func (n *Node) Close() (err error) {
	if n.Client != nil {
		n.Client.Close()
	}
	if n.server != nil {
		err = n.server.Close()
	}
	return errors.Join(err, os.RemoveAll(n.dir))
}
