package daemon

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	random "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/tiering"
)

// testCluster is a cluster of nodes in this process.
type testCluster struct {
	t         testing.TB
	sqld      string
	kafka     string                // the nodes' Kafka port; "": none
	disks     int                   // of each node; 0: one of its own
	merge     int64                 // target of merges; 0: the default
	protocols catalog.ProtocolRange // what the nodes' build speaks; zero: this one
	log       *slog.Logger
	dirs      []string
	nodes     []*Node // nil: stopped
	admin     []byte
	vaults    []string // allowed roots; nil: the default

	master          crypt.Master // nil: no encryption
	systemRetention time.Duration
	clock           clock.Config // zero: the machine's clock
}

// newTestCluster starts a cluster of n nodes and waits until all have their votes.
func newTestCluster(t testing.TB, n int) *testCluster {
	t.Helper()
	c := &testCluster{t: t}
	c.form(n)
	return c
}

// newLoadedCluster is newTestCluster with a table of a hundred rows, the batch 0.
func newLoadedCluster(t *testing.T, n int) *testCluster {
	t.Helper()
	c := newTestCluster(t, n)
	c.createTable(0)
	if err := c.append(0, 0, 100); err != nil {
		t.Fatal(err)
	}
	return c
}

// form starts the cluster.
func (c *testCluster) form(n int) {
	c.t.Helper()
	f, err := offline.InitCluster(c.t.Context(), c.master, c.config(0).Dir, c.config(0).Logger)
	if err != nil {
		c.t.Fatal(err)
	}
	c.admin, err = os.ReadFile(f.Admin)
	if err != nil {
		c.t.Fatal(err)
	}
	c.start(0)
	for i := 1; i < n; i++ {
		c.join(i)
	}
	c.until("votes", func() bool { return c.voters() == map[int]int{1: 1, 2: 1, 3: 3, 4: 3, 5: 5}[n] })
	c.until("places", func() bool { return c.spread(n) })
}

// spread reports whether the placement groups of copies are on as many of n nodes as
// possible.
func (c *testCluster) spread(n int) bool {
	view := c.running().engine.Catalog.View()
	for _, g := range view.Topology.Groups() {
		nodes := map[string]bool{}
		for _, s := range g.Slots {
			if d, ok := view.Topology.Disk(s.Disk); ok {
				nodes[d.Node] = true
			}
		}
		if g.Scheme.Copies() && len(nodes) < min(n, 3) {
			return false
		}
	}
	return true
}

func (c *testCluster) config(i int) Config {
	for len(c.dirs) <= i {
		c.dirs = append(c.dirs, filepath.Join(c.t.TempDir(), fmt.Sprintf("node%d", len(c.dirs))))
		c.nodes = append(c.nodes, nil)
	}
	var disks []nodedir.DiskConfig
	for d := range c.disks {
		disks = append(disks, nodedir.DiskConfig{Path: filepath.Join(c.dirs[i], fmt.Sprintf("disk%d", d)), Tier: tiering.Tiers[0]})
	}
	// On a shared address, another test could take the ports while the node is stopped.
	address := fmt.Sprintf("127.%d.%d.%d:0", 1+random.N(250), random.N(256), 1+random.N(250))
	return Config{Dir: c.dirs[i], Disks: disks, MergeTarget: c.merge, SQLD: c.sqld, SystemRetention: c.systemRetention, Name: fmt.Sprintf("node%d", i), Listen: address, Gossip: address, Logger: c.log, Fatal: func(err error) { c.t.Log("fatal:", err) }, Protocols: c.protocols, VaultRoots: c.vaults, Kafka: KafkaConfig{Listen: c.kafka}, Clock: c.clock, Keys: keystore.Config{Master: c.master}}
}

func (c *testCluster) start(i int) { c.startWith(i, c.config(i)) }

func (c *testCluster) startWith(i int, cfg Config) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	n, err := Start(ctx, cfg)
	if err != nil {
		c.t.Fatalf("node %d: %v", i, err)
	}
	c.nodes[i] = n
	c.t.Cleanup(func() { c.stop(i) })
}

func (c *testCluster) stop(i int) {
	if n := c.nodes[i]; n != nil {
		c.nodes[i] = nil
		if err := n.Close(); err != nil {
			c.t.Errorf("closing node %d: %v", i, err)
		}
	}
}

// join starts a new node with a token.
func (c *testCluster) join(i int) {
	c.t.Helper()
	cfg := c.config(i)
	cfg.Join = Join{Address: c.running().Addr(), Token: c.token()}
	c.startWith(i, cfg)
}

func (c *testCluster) token() string {
	c.t.Helper()
	n := c.running()
	text, secret, err := n.engine.Catalog.View().Trust().NewJoinToken(time.Now(), rand.Reader, 1, time.Hour)
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := n.engine.Catalog.Change(c.t.Context(), catalog.Command{Change: (*catalog.CreateJoin)(&secret)}); err != nil {
		c.t.Fatal(err)
	}
	return text
}

// running returns a node that runs.
func (c *testCluster) running() *Node {
	for _, n := range c.nodes {
		if n != nil {
			return n
		}
	}
	c.t.Fatal("no node runs")
	return nil
}

// view returns the catalog of a node with all acknowledged commands, which Catalog.View may lack on a follower.
func (c *testCluster) view(i int) (view *catalog.State) {
	c.t.Helper()
	c.until("a read of the catalog", func() bool {
		var err error
		view, err = c.nodes[i].engine.Catalog.Read(c.t.Context())
		return err == nil
	})
	return view
}

func (c *testCluster) voters() (n int) {
	for _, s := range c.running().engine.Catalog.Servers() {
		if s.Voter {
			n++
		}
	}
	return n
}

// leader returns which node leads. On a busy machine, another node may be elected at any time.
func (c *testCluster) leader() int {
	c.t.Helper()
	at := -1
	c.until("a leader", func() bool {
		for i, n := range c.nodes {
			if n != nil && n.engine.Catalog.Leads() {
				at = i
			}
		}
		return at >= 0
	})
	return at
}

// until waits for a condition and fails after a timeout.
func (c *testCluster) until(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("waited in vain for %s", what)
		}
	}
}

func (c *testCluster) dial(i int) *client.Client {
	c.t.Helper()
	cl, err := client.Dial(c.t.Context(), c.nodes[i].Addr(), client.WithCertificate(c.admin))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

func (c *testCluster) createTable(i int) {
	c.t.Helper()
	_, err := c.dial(i).CreateTable(c.t.Context(), wire.CreateTable{Name: "t", Fields: []schema.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}})
	if err != nil {
		c.t.Fatal(err)
	}
}

// append adds rows through a node.
func (c *testCluster) append(i int, from, rows int64) error {
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}, nil))
	for k := range rows {
		b.Field(0).(*array.Int64Builder).Append(from + k)
	}
	batch := b.NewRecordBatch()
	defer batch.Release()
	_, err := c.dial(i).Append(c.t.Context(), "t", batch)
	return err
}

// sums returns the number of rows and their sum, read from one node.
func (c *testCluster) sums(i int) (rows, sum int64) {
	c.t.Helper()
	rows, sum, err := c.trySums(i)
	if err != nil {
		c.t.Fatal(err)
	}
	return rows, sum
}

func (c *testCluster) trySums(i int) (rows, sum int64, err error) {
	c.t.Helper()
	res, err := c.dial(i).SQL(c.t.Context(), "SELECT count(*), sum(n)::BIGINT FROM t")
	if err != nil {
		return 0, 0, err
	}
	for batch, err := range res.Batches() {
		if err != nil {
			return 0, 0, err
		}
		rows = batch.Column(0).(*array.Int64).Value(0)
		sum = batch.Column(1).(*array.Int64).Value(0)
	}
	return rows, sum, nil
}

func TestClusterForms(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.createTable(1)
	for i := range 3 {
		if err := c.append(i, int64(100*i), 100); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3 {
		if rows, sum := c.sums(i); rows != 300 || sum != 299*300/2 {
			t.Errorf("node %d sees %d rows of sum %d; want 300 of %d", i, rows, sum, 299*300/2)
		}
	}
}

func TestTransactionWhileTheClusterGrows(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 1)
	lake := c.dial(0)
	tx, err := lake.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.join(1)
	c.join(2)
	c.until("places", func() bool { return c.spread(3) })

	for range 2 { // the second statement reads the rows of the first
		result, err := lake.SQL(tx.In(t.Context()), "INSERT INTO t SELECT * FROM t")
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range result.Batches() {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if rows, _ := c.sums(1); rows != 400 {
		t.Errorf("%d rows; want 400", rows)
	}
}

// TestNodeFailure stops the leader. The others continue with all acknowledged rows, and
// the node catches up when it is back.
func TestNodeFailure(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 3)
	gone := c.leader()
	c.stop(gone)
	c.leader()
	left := (gone + 1) % 3
	if err := c.append(left, 100, 100); err != nil {
		t.Fatal(err)
	}
	if rows, sum := c.sums((gone + 2) % 3); rows != 200 || sum != 199*200/2 {
		t.Errorf("%d rows of sum %d; want 200 of %d", rows, sum, 199*200/2)
	}
	c.start(gone)
	if rows, sum := c.sums(gone); rows != 200 || sum != 199*200/2 {
		t.Errorf("the node that is back sees %d rows of sum %d; want 200 of %d", rows, sum, 199*200/2)
	}
}

// TestClusterStartsAgain: all nodes stop, and find each other again.
func TestClusterStartsAgain(t *testing.T) {
	t.Parallel()
	newLoadedCluster(t, 3).restart(func(int) {})
}

// TestExpiredCertificates starts a cluster whose certificates have all expired while it
// was off. Each node issues itself a new one.
func TestExpiredCertificates(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 3)
	state := c.running().engine.Catalog.View().Trust()
	c.restart(func(i int) {
		id, err := nodedir.LoadIdentity(c.dirs[i], "")
		if err != nil {
			t.Fatal(err)
		}
		key, csr, err := credential.NewRequest()
		if err != nil {
			t.Fatal(err)
		}
		chain, err := state.SignNode(time.Now().Add(-auth.NodeLife-time.Hour), csr, id.Node)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := auth.NewCertificate(key, chain)
		if err == nil {
			err = nodedir.WriteCertificate(nil, c.dirs[i], cert)
		}
		if err != nil || time.Now().Before(cert.Leaf.NotAfter) {
			t.Fatalf("node %d has a certificate until %v, %v; want one that is over", i, cert.Leaf.NotAfter, err)
		}
	})
}

// sameAddresses returns the configuration for a restart of a running node with the same
// addresses.
func (c *testCluster) sameAddresses(i int) Config {
	cfg := c.config(i)
	cfg.Listen = c.nodes[i].Addr()
	cfg.Gossip = c.nodes[i].network.gossip.Addr()
	return cfg
}

// restart stops all nodes of a loaded cluster and starts them again; off is called for
// each one in between.
func (c *testCluster) restart(off func(i int)) {
	c.t.Helper()
	c.restartAll(off)
	if rows, sum := c.sums(1); rows != 100 || sum != 99*100/2 {
		c.t.Errorf("%d rows of sum %d; want 100 of %d", rows, sum, 99*100/2)
	}
}

// restartAll is restart for a cluster with any rows.
func (c *testCluster) restartAll(off func(i int)) {
	addrs := make([]Config, len(c.nodes))
	for i := range c.nodes {
		addrs[i] = c.sameAddresses(i)
		c.stop(i)
		off(i)
	}
	done := make(chan int)
	for i, cfg := range addrs {
		go func() {
			c.startWith(i, cfg)
			done <- i
		}()
	}
	for range addrs {
		<-done
	}
}

// TestAddressChanges gives all nodes new addresses, one after the other. They find each
// other through the last known addresses.
func TestAddressChanges(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 3)
	for i := range c.nodes {
		c.stop(i)
		c.start(i) // on another port
	}
	if rows, _ := c.sums(2); rows != 100 {
		t.Errorf("%d rows; want 100", rows)
	}
}

// TestEvictedNode checks that a node that an operator evicts stops, and that the others refuse
// it when it is started again. Its disk comes back with a new node.
func TestEvictedNode(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 3)
	given := (c.leader() + 1) % 3
	name := fmt.Sprintf("node%d", given)
	if err := client.Do(t.Context(), c.dial(c.leader()), wire.ActionEvictNode, wire.NodeName{Node: name}); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("giving up a node that answers: %v; want CONFLICT", err)
	}
	if err := client.Do(t.Context(), c.dial(c.leader()), wire.ActionEvictNode, wire.NodeName{Node: name, Force: true}); err != nil {
		t.Fatal(err)
	}
	n := c.nodes[given]
	c.nodes[given] = nil
	if err := n.Wait(); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("the node stopped with %v; want that it was evicted", err)
	}
	c.until("its replica to be taken away", func() bool { return len(c.running().engine.Catalog.Servers()) == 2 })

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n, err := Start(ctx, c.config(given))
	if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "was evicted") {
		t.Errorf("started again: %v, %v; want that it was evicted", n, err)
	}

	disk := filepath.Join(c.dirs[given], "disks", "0")
	c.dirs[given] = filepath.Join(t.TempDir(), "anew")
	cfg := c.config(given)
	cfg.Disks = []nodedir.DiskConfig{{Path: disk, Tier: tiering.Tiers[0]}}
	cfg.Join = Join{Address: c.running().Addr(), Token: c.token()}
	c.startWith(given, cfg)
	if rows, _ := c.sums(given); rows != 100 {
		t.Errorf("the new node sees %d rows; want 100", rows)
	}
}

// TestEvictedNodeIsLockedOut checks that the certificate of an evicted node opens nothing, also on
// a connection that was open before.
func TestEvictedNodeIsLockedOut(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	at := c.leader()
	given := (at + 1) % 3
	cert, err := os.ReadFile(filepath.Join(c.dirs[given], nodedir.CertificateName))
	if err != nil {
		t.Fatal(err)
	}
	thief, err := client.Dial(t.Context(), c.nodes[at].Addr(), client.WithCertificate(cert))
	if err != nil {
		t.Fatal(err)
	}
	defer thief.Close()
	if _, err := client.Call(t.Context(), thief, wire.ActionNodes, wire.None{}); err != nil {
		t.Fatal(err)
	}

	c.stop(given)
	if err := client.Do(t.Context(), c.dial(at), wire.ActionEvictNode, wire.NodeName{Node: fmt.Sprintf("node%d", given)}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Call(t.Context(), thief, wire.ActionNodes, wire.None{}); !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("on the old connection: got %v; want PERMISSION_DENIED", err)
	}
	again, err := client.Dial(t.Context(), c.nodes[at].Addr(), client.WithCertificate(cert))
	if err == nil {
		defer again.Close()
		_, err = client.Call(t.Context(), again, wire.ActionNodes, wire.None{})
	}
	if !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("on a new connection: got %v; want PERMISSION_DENIED", err)
	}
}

// TestClusterStripes merges segments into stripes with parity over all nodes, and reads
// the rows without any one node.
func TestClusterStripes(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, disks: 2, merge: 4 << 10}
	c.form(3)
	c.createTable(0)
	rows := int64(0)
	for end := time.Now().Add(time.Minute); !c.striped(); {
		if time.Now().After(end) {
			t.Fatal("no stripe with parity has formed")
		}
		if err := c.append(int(rows/100)%3, rows, 100); err != nil {
			t.Fatal(err)
		}
		rows += 100
	}
	for gone := range 3 {
		c.stop(gone)
		at := (gone + 1) % 3
		c.leader()
		var got, sum int64
		c.until("an answer", func() (ok bool) { // the node that was back last may not be reached at once
			var err error
			got, sum, err = c.trySums(at)
			if err != nil && !fault.IsCode(err, fault.Unavailable) {
				t.Fatal(err)
			}
			return err == nil
		})
		if got != rows || sum != rows*(rows-1)/2 {
			t.Errorf("without node %d: %d rows of sum %d; want %d of %d", gone, got, sum, rows, rows*(rows-1)/2)
		}
		c.start(gone)
	}
}

// striped reports whether a stripe with parity has formed.
func (c *testCluster) striped() bool {
	view := c.running().engine.Catalog.View()
	return slices.ContainsFunc(view.Topology.Groups(), func(g catalog.Group) bool {
		stripes, _, _ := view.Topology.GroupLoad(g.ID)
		return !g.Scheme.Copies() && stripes > 0
	})
}
