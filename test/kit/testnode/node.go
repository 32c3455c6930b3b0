// Package testnode runs nodes in the process of a test:
//
//	n := testnode.Start(t, daemon.Config{})
//	testnode.RunScript(t, n.Client, "CREATE TABLE t (x INT); INSERT INTO t VALUES (7)")
//	n.Stop()
//	n.Start()
//	testnode.WantSQL(t, n.Client, "SELECT x FROM t", "7")
//
// [NewCluster] starts nodes with logins, and [Virtual] runs a test in virtual time. The end of the test stops its
// nodes, and prints the end of their logs if it has failed. Helpers fail the test instead of returning an error, unless
// their name begins with Try. Nodes and clusters must not be started or stopped concurrently with other calls.
//
// Importing the package selects the test values of package tuning, except for benchmarks and with
// TARN_TUNING=production.
package testnode

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/test/kit"
)

func init() {
	isBenchmark := slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") })
	if isBenchmark {
		daemon.LimitMemory(daemon.DefaultMemoryLimit)
		return
	}
	if os.Getenv("TARN_TUNING") != "production" {
		tuning.UseTestValues()
	}
	daemon.LimitMemory(5 * daemon.DefaultMemoryLimit) // dozens of nodes share the heap
}

// Node is a node that a test can stop and start again.
type Node struct {
	*daemon.Node // of the last start
	daemon.Components

	T      testing.TB
	Config daemon.Config // for the next start
	Client *rpc.Client   // has all rights; each start replaces it

	cluster *Cluster // nil: the node has no logins
	log     kit.Buffer
}

// New returns a node that has not started. Its directory, address and logger have defaults.
func New(t testing.TB, cfg daemon.Config) *Node {
	n := &Node{T: t}
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	cfg.Listen = cmp.Or(cfg.Listen, "127.0.0.1:0")
	cfg.Gossip = cmp.Or(cfg.Gossip, "127.0.0.1:0")
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.NewTextHandler(&n.log, nil)))
	if cfg.Fatal == nil {
		cfg.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
	}
	if cfg.DeviceOf == nil {
		cfg.DeviceOf = deviceOfDisk
	}
	if network := virtualNetwork.Load(); network != nil {
		cfg.Sockets = network.Host(cfg.Listen)
		cfg.Users = kit.Must(private.ParseUsers("all")) // only a real socket has an owner
	}
	n.Config = cfg

	t.Cleanup(func() {
		if log := n.Log(); t.Failed() && log != "" {
			t.Logf("the log of %s ends with:\n%s", cmp.Or(cfg.Name, "the node"), log[max(0, len(log)-3000):])
		}
	})
	return n
}

// Start returns a running node without logins; see New.
func Start(t testing.TB, cfg daemon.Config) *Node {
	t.Helper()
	n := New(t, cfg)
	n.Start()
	return n
}

// Start starts the node, and returns when it is ready.
func (n *Node) Start() {
	n.T.Helper()
	kit.NoError(n.T, n.TryStart())
	n.Client = n.Dial()
}

// TryStart starts the node without connecting to it.
func (n *Node) TryStart() error {
	ctx, cancel := context.WithTimeout(n.T.Context(), kit.Patience)
	defer cancel()
	node, err := daemon.Start(ctx, n.Config)
	if err != nil {
		return err
	}
	n.T.Cleanup(func() {
		node.Close()
		checkSnapshotHash(n.T, node.Components().Engine.Catalog.View())
	})
	n.Node = node
	n.Components = node.Components()
	return nil
}

// Stop shuts the node down.
func (n *Node) Stop() {
	n.T.Helper()
	kit.NoError(n.T, n.Close())
}

// Log returns the log of all runs, unless the configuration has its own logger.
func (n *Node) Log() string { return n.log.String() }

// AddDisks adds hot disks for the next start.
func (n *Node) AddDisks(count int) {
	for i := range count {
		path := filepath.Join(n.T.TempDir(), fmt.Sprint("disk", i))
		n.Config.Disks = append(n.Config.Disks, nodedir.DiskConfig{Path: path, Tier: "hot"})
	}
}

// Dial returns a new client with all rights.
func (n *Node) Dial(options ...rpc.Option) *rpc.Client {
	n.T.Helper()
	if n.cluster != nil {
		options = append(options, rpc.WithCertificate(n.cluster.Admin))
	}
	return Dial(n.T, n.Addr(), options...)
}

// DialAs creates an access token for a role or user, and returns a client that has it. The node must be in a cluster.
func (n *Node) DialAs(tokenName, role string) *rpc.Client {
	n.T.Helper()
	admin := n.Dial()
	token := Call(n.T, admin, wire.ActionCreateToken, wire.CreateToken{Name: tokenName, Role: role})
	return Dial(n.T, n.Addr(), rpc.WithToken(token.Text, kit.Must(admin.Authorities(n.T.Context()))))
}

// Until waits for a condition on the node's catalog.
func (n *Node) Until(event string, done func(*catalog.State) bool) {
	n.T.Helper()
	kit.Await(n.T, event, func() bool { return done(n.Engine.Catalog.View()) })
}

// Dial returns a client that the end of the test closes.
func Dial(t testing.TB, address string, options ...rpc.Option) *rpc.Client {
	t.Helper()
	c, err := TryDial(t, address, options...)
	kit.NoError(t, err)
	return c
}

// TryDial is Dial for a connection that may be refused.
func TryDial(t testing.TB, address string, options ...rpc.Option) (*rpc.Client, error) {
	c, err := rpc.Dial(t.Context(), address, append(options, rpc.WithDialer(DialContext))...)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { c.Close() })
	return c, nil
}

// deviceOfDisk makes each disk a device. That of the log is unknown, so the node keeps no journal.
func deviceOfDisk(dir string) string {
	if dir == nodedir.RaftDir(filepath.Dir(dir)) {
		return ""
	}
	return dir
}
