package testnode

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// Cluster is a set of nodes with TLS and logins, which are named node0, node1 and so on.
type Cluster struct {
	T      testing.TB
	Config daemon.Config // of all nodes, without directories and addresses
	Disks  int           // of each node; 0: one in its directory

	Configure func(i int, cfg *daemon.Config) // changes each result of ConfigOf; may be nil

	Nodes []*Node  // nil: stopped
	Dirs  []string // of the nodes
	Admin []byte   // the administrator's certificate and key, as PEM
}

// NewCluster starts a cluster with the default configuration; see Form.
func NewCluster(t testing.TB, size int) *Cluster {
	t.Helper()
	c := &Cluster{T: t}
	c.Form(size)
	return c
}

// StartSecured returns the node of a new cluster of one, which has logins. By default it allows vaults in the test's
// temporary directories.
func StartSecured(t testing.TB, cfg daemon.Config) *Node {
	t.Helper()
	if cfg.VaultRoots == nil {
		cfg.VaultRoots = []string{filepath.Dir(t.TempDir())}
	}
	c := &Cluster{T: t, Config: cfg}
	c.Form(1)
	return c.Nodes[0]
}

// Form creates the cluster with its first node, and grows it to size nodes.
func (c *Cluster) Form(size int) {
	c.T.Helper()
	quiet := slog.New(slog.DiscardHandler)
	files, err := offline.InitCluster(c.T.Context(), c.Config.Keys.Master, c.ConfigOf(0).Dir, quiet)
	kit.NoError(c.T, err)
	c.Admin = kit.Must(os.ReadFile(files.Admin))
	c.Start(0)
	c.Grow(size)
}

// Grow joins nodes until there are size, and waits until they have their votes and their share of new data.
func (c *Cluster) Grow(size int) {
	c.T.Helper()
	for i := len(c.Nodes); i < size; i++ {
		c.Join(i)
	}
	voters := min(size-1+size%2, 5) // always odd
	c.Until("the voters", func() bool { return c.Voters() == voters })
	c.Until("the placement groups", func() bool { return c.IsSpread(size) })
}

// IsSpread reports whether the placement groups of copies are on as many of size nodes as possible.
func (c *Cluster) IsSpread(size int) bool {
	view := c.Running().Engine.Catalog.View()
	for _, group := range view.Topology.Groups() {
		nodes := map[string]bool{}
		for _, slot := range group.Slots {
			if disk, ok := view.Topology.Disk(slot.Disk); ok {
				nodes[disk.Node] = true
			}
		}
		if group.Scheme.Copies() && len(nodes) < min(size, 3) {
			return false
		}
	}
	return true
}

// ConfigOf returns the configuration of node i, with new addresses.
func (c *Cluster) ConfigOf(i int) daemon.Config {
	for len(c.Dirs) <= i {
		c.Dirs = append(c.Dirs, filepath.Join(c.T.TempDir(), fmt.Sprint("node", len(c.Dirs))))
		c.Nodes = append(c.Nodes, nil)
	}

	cfg := c.Config
	cfg.Dir = c.Dirs[i]
	cfg.Name = fmt.Sprint("node", i)
	cfg.Listen = kit.Loopback() + ":0"
	cfg.Gossip = cfg.Listen
	for disk := range c.Disks {
		path := filepath.Join(cfg.Dir, fmt.Sprint("disk", disk))
		cfg.Disks = append(cfg.Disks, nodedir.DiskConfig{Path: path, Tier: "hot"})
	}
	if c.Configure != nil {
		c.Configure(i, &cfg)
	}
	return cfg
}

// SameAddresses returns the configuration for a restart of the running node i with its present addresses.
func (c *Cluster) SameAddresses(i int) daemon.Config {
	cfg := c.ConfigOf(i)
	cfg.Listen = c.Nodes[i].Addr()
	cfg.Gossip = c.Nodes[i].GossipAddr()
	return cfg
}

// Start starts node i with new addresses.
func (c *Cluster) Start(i int) {
	c.T.Helper()
	c.StartWith(i, c.ConfigOf(i))
}

// StartWith starts node i with a configuration that is derived from ConfigOf.
func (c *Cluster) StartWith(i int, cfg daemon.Config) {
	c.T.Helper()
	kit.NoError(c.T, c.tryStart(i, cfg))
}

func (c *Cluster) tryStart(i int, cfg daemon.Config) (err error) {
	n := New(c.T, cfg)
	n.cluster = c
	if err := n.TryStart(); err != nil {
		return fmt.Errorf("node %d: %w", i, err)
	}
	c.Nodes[i] = n
	c.T.Cleanup(func() { c.Stop(i) })
	n.Client, err = TryDial(c.T, n.Addr(), rpc.WithCertificate(c.Admin))
	return err
}

// Stop stops node i if it runs.
func (c *Cluster) Stop(i int) {
	n := c.Nodes[i]
	if n == nil {
		return
	}
	c.Nodes[i] = nil
	if err := n.Close(); err != nil {
		c.T.Errorf("closing node %d: %v", i, err)
	}
}

// RestartAll stops all nodes, and then starts them with the same addresses. It calls stopped after each stop.
func (c *Cluster) RestartAll(stopped func(i int)) {
	c.T.Helper()
	configs := make([]daemon.Config, len(c.Nodes))
	for i := range c.Nodes {
		configs[i] = c.SameAddresses(i)
		c.Stop(i)
		stopped(i)
	}
	c.StartAll(configs)
}

// StartAll starts a node for each configuration at the same time.
func (c *Cluster) StartAll(configs []daemon.Config) {
	c.T.Helper()
	errs := make([]error, len(configs))
	var starting sync.WaitGroup // a start waits for a majority
	for i, cfg := range configs {
		starting.Go(func() { errs[i] = c.tryStart(i, cfg) })
	}
	starting.Wait()
	kit.NoError(c.T, errors.Join(errs...))
}

// Join starts node i as a new node.
func (c *Cluster) Join(i int) {
	c.T.Helper()
	cfg := c.ConfigOf(i)
	cfg.Join = daemon.Join{Address: c.Running().Addr(), Token: c.JoinToken()}
	c.StartWith(i, cfg)
}

// JoinToken returns a token for one join.
func (c *Cluster) JoinToken() string {
	c.T.Helper()
	replica := c.Running().Engine.Catalog
	text, secret, err := replica.View().Trust().NewJoinToken(time.Now(), rand.Reader, 1, time.Hour)
	kit.NoError(c.T, err)
	_, err = replica.Change(c.T.Context(), catalog.Command{Change: (*catalog.CreateJoin)(&secret)})
	kit.NoError(c.T, err)
	return text
}

// Running returns the first node that runs.
func (c *Cluster) Running() *Node {
	c.T.Helper()
	i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n != nil })
	if i < 0 {
		c.T.Fatal("no node runs")
	}
	return c.Nodes[i]
}

// Leader waits for a leader, and returns its number. In real time, another node may be elected at any moment.
func (c *Cluster) Leader() (i int) {
	c.T.Helper()
	c.Until("a leader", func() bool {
		i = slices.IndexFunc(c.Nodes, func(n *Node) bool { return n != nil && n.Engine.Catalog.Leads() })
		return i >= 0
	})
	return i
}

// Voters returns the number of voters.
func (c *Cluster) Voters() (count int) {
	for _, server := range c.Running().Engine.Catalog.Servers() {
		if server.Voter {
			count++
		}
	}
	return count
}

// View returns the catalog of node i with all acknowledged commands, which Catalog.View may lack on a follower.
func (c *Cluster) View(i int) (view *catalog.State) {
	c.T.Helper()
	kit.Until(c.T, func() (err error) {
		view, err = c.Nodes[i].Engine.Catalog.Read(c.T.Context())
		return err
	})
	return view
}

// Until waits for a condition.
func (c *Cluster) Until(event string, done func() bool) {
	c.T.Helper()
	kit.Await(c.T, event, done)
}

// Dial returns a new client of node i, with all rights.
func (c *Cluster) Dial(i int) *rpc.Client {
	c.T.Helper()
	return c.Nodes[i].Dial()
}

// DialAs calls Node.DialAs of node i.
func (c *Cluster) DialAs(i int, tokenName, role string) *rpc.Client {
	c.T.Helper()
	return c.Nodes[i].DialAs(tokenName, role)
}
