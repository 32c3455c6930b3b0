package node_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/capacity"
)

// ownedBy returns what a node owns according to another node: "tables" (and so buckets), "topics", both or "".
func ownedBy(c *testnode.Cluster, observer, node int) string {
	view := c.View(observer)
	n := view.Topology.NameOwner(fmt.Sprint("node", node))
	var owned []string
	for table := range catalog.TableID(200) {
		if c.Nodes[observer].Engine.Ingester().Forwarder().RemoteOwner(table) == n.ID {
			owned = []string{"tables"}
		}
	}
	if slices.Contains(owner.Brokers(view), n) {
		owned = append(owned, "topics")
	}
	return strings.Join(owned, " ")
}

func newBrokerCluster(t *testing.T, logReserve int64) *testnode.Cluster {
	cfg := daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}, LogReserve: logReserve}
	c := &testnode.Cluster{T: t, Config: cfg}
	c.Form(3)
	return c
}

// listingHookFS calls a function before it lists a directory of shards.
type listingHookFS struct {
	capacity.FS
	hook func()
}

func (f listingHookFS) ReadDir(path string) ([]fs.DirEntry, error) {
	if strings.Contains(path, "/data/") {
		f.hook()
	}
	return f.FS.ReadDir(path)
}

// startSlowly starts node i, and calls meanwhile when the node has opened its epoch, but has not listed its disks.
func startSlowly(c *testnode.Cluster, i int, cfg daemon.Config, meanwhile func()) {
	observer := c.Running().Engine.Catalog
	lastEpoch := observer.View().Epochs.Last()
	hasEpoch := func() bool { return observer.View().Epochs.Last() > lastEpoch }
	resume := make(chan struct{})
	cfg.StallAfter = time.Hour
	cfg.FS = func(string) tiering.FS {
		return listingHookFS{hook: func() {
			time.Sleep(time.Millisecond) // for the observer to catch up
			if hasEpoch() {
				<-resume
			}
		}}
	}

	var starting sync.WaitGroup
	starting.Go(func() { c.StartWith(i, cfg) })
	defer starting.Wait()
	defer close(resume)
	c.Until("the new epoch", hasEpoch)
	meanwhile()
}

func TestOnlyReadyNodesOwn(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newBrokerCluster(t, 0)
		b := buckettest.Create(t, c.Dial(0), wire.BucketOptions{})
		c.Stop(2)
		kit.WantEqual(t, "a stopped node owns", ownedBy(c, 0, 2), "")
		b.Put("a", "during a stop")

		joining := c.ConfigOf(3)
		joining.Join = daemon.Join{Address: c.Nodes[0].Addr(), Token: c.JoinToken()}
		for i, cfg := range []daemon.Config{c.ConfigOf(2), joining} {
			node := 2 + i
			startSlowly(c, node, cfg, func() {
				time.Sleep(5 * time.Second) // it answers many pings
				kit.WantEqual(t, "a starting node owns", ownedBy(c, 0, node), "")
				b.Put("a", "during a start")

				address := c.View(0).Topology.NameOwner(cfg.Name).Kafka
				conn := kit.Must(testnode.DialContext(t.Context(), "tcp", address))
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(time.Second)) // fails if it is closed already
				if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
					t.Error("the Kafka port of a starting node keeps its client waiting")
				}
			})
			kit.WantEqual(t, "a ready node owns", ownedBy(c, 0, node), "tables topics")
		}
	})
}

// TestBucketOfUnreachableOwner writes before the leader has noticed the failure.
func TestBucketOfUnreachableOwner(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newBrokerCluster(t, 0)
		buckettest.Create(t, c.Dial(0), wire.BucketOptions{})
		view := c.View(0)
		table := kit.Must(view.Table(naming.BucketTable(buckettest.Name)))
		owner := slices.IndexFunc(c.Nodes, func(n *testnode.Node) bool {
			return (&stream.Lake{Node: n.ID.Node}).Owns(view, table.ID)
		})
		other := (owner + 1) % 3
		if c.Leader() == owner {
			kit.NoError(t, c.Nodes[owner].Engine.Catalog.TransferLeadership(t.Context(), ""))
		}

		c.Nodes[owner].StopGRPC()
		buckettest.Bucket{T: t, Client: c.Dial(other)}.Put("a", "committed by the sender")
		c.Until("the silent node to own nothing", func() bool { return ownedBy(c, other, owner) == "" })
	})
}

func TestFullLeaderHandsOver(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newBrokerCluster(t, 0)
		c.CreateNumbers(0)
		full := c.Leader()
		other := (full + 1) % 3
		testdisk.Fill(t, c.Dirs[full], 100)
		_, err := c.Nodes[other].Engine.Catalog.Change(t.Context(), catalog.Command{Change: &catalog.ReserveTable{}})
		if !fault.IsCode(err, fault.DiskFull) || !strings.Contains(err.Error(), fmt.Sprint("node node", full)) {
			t.Errorf("got %v; want DISK_FULL with the name of node %d", err, full)
		}

		c.Until("a handover", func() bool { return c.Leader() != full })
		kit.NoError(t, c.AppendNumbers(other, 0, 10))
		c.Until("the full node to own nothing", func() bool { return ownedBy(c, other, full) == "" })
		testdisk.Free(t, c.Dirs[full])
		c.Until("the node to own its share", func() bool { return ownedBy(c, other, full) == "tables topics" })
	})
}

// TestEquallyFullNodesKeepTheirRoles has all logs in their reserve. Topics still need a broker for their consumers.
func TestEquallyFullNodesKeepTheirRoles(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newBrokerCluster(t, 1<<60)
		c.Until("all nodes to be full", func() bool {
			return !slices.ContainsFunc(c.View(0).Topology.Nodes(), (*topology.Node).IsReady)
		})
		term := c.Nodes[0].Engine.Catalog.Progress().Term
		time.Sleep(5 * time.Second)
		kit.WantEqual(t, "the term", c.Nodes[0].Engine.Catalog.Progress().Term, term)
		kit.WantEqual(t, "a full node owns", ownedBy(c, 0, 1), "tables topics")
	})
}

// TestLogsAreErasedInTurn gives the turn to a node that has stopped. The others wait until it is down.
func TestLogsAreErasedInTurn(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		r := c.Nodes[0]
		r.RunAll("CREATE TABLE t (id TEXT); INSERT INTO t VALUES ('ana'), ('bob')")
		stopped := c.Nodes[2].ID.Node
		c.Stop(2)
		r.Commit(&catalog.SetLogErasure{Node: stopped, IsRunning: true})
		second := catalog.Command{Change: &catalog.SetLogErasure{Node: r.ID.Node, IsRunning: true}}
		r.WantCode(r.Engine.Must(t.Context(), second), fault.Conflict)

		testnode.Call(t, r.Client, wire.ActionPurge, wire.Purge{Table: "t", Column: "id", Values: []string{"ana"}})
		purge := func() *purges.Purge { return c.View(0).Purges()[0] }
		c.Until("the last stage", func() bool {
			p := purge()
			if p.Stage == purges.Draining { // the stopped node has no readers
				drained := &catalog.NotePurge{ID: p.ID, Index: p.Index, Kind: purges.NodeStep, Step: stopped}
				_ = r.Engine.Must(t.Context(), catalog.Command{Change: drained}) // the stage may have ended
			}
			return p.Stage == purges.Cleaning
		})
		c.Until("an erased log", func() bool { return !purge().IsOpen(purges.NodeStep, r.ID.Node) })
		if n, _ := c.View(0).Topology.Node(stopped); n.State == topology.NodeUp {
			t.Error("a node has erased its log during the turn of another node")
		}

		c.Start(2)
		untilPurge(r, 1, wire.PurgeDone)
	})
}

// TestWritesDuringJoins grows a cluster from one node to four, which changes every placement group.
func TestWritesDuringJoins(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Disks: 2}
		c.Form(1)
		first := c.Nodes[0]
		first.RunAll("CREATE TABLE t (id INT); INSERT INTO t VALUES (0)")
		for node := 1; node < 4; node++ {
			tx := kit.Must(first.Client.Begin(t.Context()))
			testnode.RunIn(tx.In(t.Context()), t, first.Client, "INSERT INTO t VALUES (1)")
			c.Join(node)
			first.Query("INSERT INTO t VALUES (1)")
			c.Grow(node + 1)
			kit.NoError(t, tx.Commit(t.Context()))
		}
		first.Want("SELECT sum(id) FROM t", "6")
	})
}
