package cluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/netns"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// patience is how long something may take that has to come. The machine may
// be slow: nothing is concluded from how long it took.
const patience = 2 * time.Minute

// cluster is a cluster of real processes.
type cluster struct {
	*testproc.Cluster
	t     testing.TB
	dir   string
	admin []byte // certificate
	disks int    // of each new node
	small string // size of each disk; empty: a plain directory
	merge string // size of merged segments; empty: the default
	cache string // size of the result cache; empty: none

	program string // of each new node; empty: this build

	postgres   bool // each node has a PostgreSQL port
	allPorts   bool // and also ports for Kafka and S3; needs namespaces
	production bool // nodes have the production tuning
}

var clusters atomic.Int32

// smallMerges has the few rows of a test become stripes.
const smallMerges = "16KiB"

// newCluster forms a cluster of n nodes, with one disk each, and waits until
// they have the votes that they are to have.
func newCluster(t testing.TB, n int) *cluster { return newClusterOf(t, n, 1) }

func newClusterOf(t testing.TB, n, disks int) *cluster {
	t.Helper()
	c := &cluster{t: t, disks: disks, merge: smallMerges}
	c.form(n)
	return c
}

func (c *cluster) form(n int) {
	c.t.Helper()
	name := fmt.Sprintf("%s-%d", runPrefix, clusters.Add(1))
	c.dir = filepath.Join(os.TempDir(), name)
	if err := os.Mkdir(c.dir, 0o755); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { sweep(name) })

	c.Cluster = testproc.NewCluster(c.t, c.configure)
	if netns.Available() {
		c.Network = netns.New(c.t, name)
	}
	c.t.Cleanup(func() {
		if c.t.Failed() || os.Getenv("TARN_KEEP_LOGS") != "" {
			c.keepLogs()
		}
	})
	c.Grow(n)
	c.admin = kit.Must(os.ReadFile(c.Cert))
}

// configure gives a new node its flags, and directories that sweep finds.
func (c *cluster) configure(n *testproc.Node) {
	n.Production = c.production
	n.Flags = append(n.Flags, "--vault-roots", os.TempDir(), "--result-cache", cmp.Or(c.cache, "0"))
	if c.merge != "" {
		n.Flags = append(n.Flags, "--merge-target", c.merge)
	}
	if c.postgres {
		n.Flags = append(n.Flags, "--postgres", n.IP+":5432")
	}
	if c.allPorts {
		cert := filepath.Join(n.TempDir, "kafka.crt")
		key := filepath.Join(n.TempDir, "kafka.key")
		kit.WriteCertificate(c.t, 1, cert, key)
		n.Flags = append(n.Flags,
			"--kafka", n.IP+agedlake.KafkaPort, "--kafka-cert", cert, "--kafka-key", key,
			"--s3", n.IP+agedlake.S3Port, "--s3-plain-http", "on")
	}
	n.Program = cmp.Or(c.program, n.Program)
	n.Flags = append(n.Flags, "--sqld", sqldBeside(n.Program))

	n.Dir = filepath.Join(c.dir, n.Name)
	for d := range c.disks {
		n.Disks = append(n.Disks, fmt.Sprint(n.Dir, "-disk", d))
	}
	if c.small != "" {
		mountDisks(n, c.small)
	}
}

// sqldBeside returns the tarn-sqld that belongs to a tarn.
func sqldBeside(program string) string {
	if program == testproc.Tarn {
		return testproc.SQLD
	}
	return program + "-sqld"
}

// keepLogs copies the nodes' logs to where they survive the cluster.
func (c *cluster) keepLogs() (at string) {
	at = filepath.Join(os.TempDir(), "tarn-cluster-logs", strings.ReplaceAll(c.t.Name(), "/", "_"))
	_ = os.MkdirAll(at, 0o755)
	for _, n := range c.Nodes {
		_ = os.WriteFile(filepath.Join(at, n.Name+".log"), []byte(n.Log()), 0o644)
		c.t.Logf("last warnings of %s:\n%s", n.Name, lastWarnings(n.Log()))
	}
	c.t.Logf("the nodes' logs are in %s", at)
	return at
}

// lastWarnings returns the last warnings and errors in a log, because CI keeps only the test output.
func lastWarnings(log string) string {
	lines := slices.DeleteFunc(strings.Split(log, "\n"), func(line string) bool {
		return (!strings.Contains(line, "level=WARN") && !strings.Contains(line, "level=ERROR")) ||
			strings.Contains(line, "msg=refused")
	})
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}

// addrs is where clients go: all nodes that run, these first.
func (c *cluster) addrs(first ...*testproc.Node) string {
	return testproc.Addrs(append(first, c.Running()...)...)
}

// dial returns a client that knows all nodes which run.
func (c *cluster) dial(first ...*testproc.Node) *rpc.Client {
	c.t.Helper()
	return c.dialAt(c.addrs(first...))
}

// dialAt returns a client of these addresses.
func (c *cluster) dialAt(addrs string) *rpc.Client {
	c.t.Helper()
	lake := c.For(c.t)
	lake.Addr = addrs
	return lake.Dial()
}

// until waits for something that will come.
func (c *cluster) until(what string, done func(context.Context) bool) {
	c.t.Helper()
	kit.Await(c.t, what, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
		defer cancel()
		return done(ctx)
	})
}

// leader returns the node that leads, as a node that is up sees it.
func (c *cluster) leader() (leader *testproc.Node) {
	c.t.Helper()
	cl := c.dial()
	defer cl.Close()
	c.until("a leader", func(ctx context.Context) bool {
		leader = c.leaderAt(ctx, cl)
		return leader != nil
	})
	return leader
}

func (c *cluster) leaderAt(ctx context.Context, cl *rpc.Client) *testproc.Node {
	nodes, err := rpc.Call(ctx, cl, wire.ActionNodes, wire.None{})
	if err != nil {
		return nil
	}
	for _, n := range nodes.Nodes {
		if n.Vote == "leader" {
			return c.named(n.Name)
		}
	}
	return nil
}

func (c *cluster) named(name string) *testproc.Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// without returns all nodes but these.
func (c *cluster) without(those ...*testproc.Node) (rest []*testproc.Node) {
	for _, n := range c.Nodes {
		keep := true
		for _, gone := range those {
			keep = keep && n != gone
		}
		if keep {
			rest = append(rest, n)
		}
	}
	return rest
}

func (c *cluster) index(n *testproc.Node) int {
	for i, m := range c.Nodes {
		if m == n {
			return i
		}
	}
	return -1
}

// untilWhole waits until no disk that counts lacks anything.
func (c *cluster) untilWhole() {
	c.t.Helper()
	cl := c.dial()
	defer cl.Close()
	c.until("repair", func(ctx context.Context) bool {
		disks, err := rpc.Call(ctx, cl, wire.ActionDisks, wire.None{})
		for _, d := range disks.Disks {
			if d.Missing > 0 {
				return false
			}
		}
		return err == nil
	})
}

// wantParity waits for a stripe with parity in a table: what the test has done
// to disks and nodes was done to such.
func (c *cluster) wantParity(table string) {
	c.t.Helper()
	cl := c.dial()
	c.until("a stripe with parity", func(ctx context.Context) bool {
		all, err := cl.TableStripes(ctx, table)
		return err == nil &&
			slices.ContainsFunc(all, func(s wire.Stripe) bool { return !strings.HasPrefix(s.Scheme, "1+") })
	})
}

// verify has every copy of every row read back through one node, and waits
// until all of them are whole: disks that were away are asked again only after
// a while.
func (c *cluster) verify(n *testproc.Node, table string) {
	c.t.Helper()
	cl := c.dialAt(n.Addr)
	kit.Until(c.t, func() error {
		report, err := cl.VerifySegments(c.t.Context(), wire.VerifySegments{Table: table})
		if err != nil {
			return err
		}
		if report.Checked == 0 || len(report.Problems) > 0 {
			return fmt.Errorf("not all copies are whole: %+v", report)
		}
		return nil
	})
}
