package node_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// The nodes of a test of links, by their role before the cut.
const (
	theLeader = iota
	theFollower
	theThird
)

// recoveryTime is how long a cut, and its end, may interrupt the healthy nodes. It is virtual time.
const recoveryTime = 20 * time.Second

// linkCase cuts links, each from the calling role to the called one.
type linkCase struct {
	cuts    [][2]int
	healthy []int
	needed  int // must not be stopped
}

func TestNodeThatCannotCallOut(t *testing.T) {
	testLinks(t, linkCase{
		cuts:    [][2]int{{theFollower, theLeader}, {theFollower, theThird}},
		healthy: []int{theLeader, theThird},
		needed:  theThird,
	})
}

func TestLeaderThatCannotBeCalled(t *testing.T) {
	testLinks(t, linkCase{
		cuts:    [][2]int{{theFollower, theLeader}, {theThird, theLeader}},
		healthy: []int{theFollower, theThird},
		needed:  theThird,
	})
}

func TestCutBetweenLeaderAndFollower(t *testing.T) {
	testLinks(t, linkCase{
		cuts:    [][2]int{{theLeader, theFollower}, {theFollower, theLeader}},
		healthy: []int{theLeader, theThird},
		needed:  theThird,
	})
}

func TestCutBetweenFollowers(t *testing.T) {
	testLinks(t, linkCase{
		cuts:    [][2]int{{theFollower, theThird}, {theThird, theFollower}},
		healthy: []int{theLeader, theFollower, theThird},
		needed:  theLeader,
	})
}

func testLinks(t *testing.T, lc linkCase) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		first := c.Leader()
		nodeOf := func(role int) int { return (first + role) % 3 }
		w := newLinkWorkload(c)
		w.writeOn(0, 1, 2)
		kit.NoError(t, okToStop(c, 0, 1))

		for _, cut := range lc.cuts {
			c.Cut(nodeOf(cut[0]), nodeOf(cut[1]))
		}
		time.Sleep(recoveryTime)
		for _, role := range lc.healthy {
			w.writeOn(nodeOf(role))
			verdict := linkProblems(c, nodeOf(role))
			kit.WantEqual(t, "the verdict", verdict, linkProblems(c, nodeOf(lc.healthy[0])))
			for _, cut := range lc.cuts {
				wantBrokenLink(t, verdict, nodeOf(cut[0]), nodeOf(cut[1]))
			}
			err := okToStop(c, nodeOf(role), nodeOf(lc.needed))
			kit.WantEqual(t, "the refusal to stop", fault.IsCode(err, fault.Conflict), true)
		}
		for role := range 3 {
			if !slices.Contains(lc.healthy, role) {
				kit.NoError(t, okToStop(c, nodeOf(lc.needed), nodeOf(role)))
			}
		}

		c.Heal()
		time.Sleep(recoveryTime)
		w.writeOn(0, 1, 2)
		for node := range 3 {
			kit.WantEqual(t, "the links after the cut", linkProblems(c, node), "")
			kit.NoError(t, okToStop(c, 0, node))
		}
	})
}

// linkWorkload writes to a keyed table and a bucket of each owner.
type linkWorkload struct {
	c       *testnode.Cluster
	tables  []string
	buckets []string
	writes  int
}

func newLinkWorkload(c *testnode.Cluster) *linkWorkload {
	w := &linkWorkload{c: c}
	for node := range c.Nodes {
		w.tables = append(w.tables, createOwnedBy(c, node, "t", func(name string) string {
			c.Nodes[0].Query("CREATE TABLE " + name + " (id BIGINT PRIMARY KEY)")
			return name
		}))
		w.buckets = append(w.buckets, createBucketOf(c, node))
	}
	return w
}

func createBucketOf(c *testnode.Cluster, node int) string {
	return createOwnedBy(c, node, "bucket", func(name string) string {
		options := wire.BucketOptions{Versioning: wire.VersioningEnabled}
		testnode.Call(c.T, c.Nodes[0].Client, wire.ActionCreateBucket, wire.AlterBucket{Name: name, Options: options})
		return name + ".objects"
	})
}

// createOwnedBy calls create with new names until a node owns the returned table, and returns that name.
func createOwnedBy(c *testnode.Cluster, node int, prefix string, create func(name string) (table string)) string {
	for i := 0; ; i++ {
		name := fmt.Sprintf("%s%dx%d", prefix, node, i)
		table := create(name)
		view := c.View(0)
		if owner.OfTable(view, kit.Must(view.Table(table)).ID).Name == fmt.Sprint("node", node) {
			return name
		}
	}
}

// writeOn writes and reads everything through each of the nodes.
func (w *linkWorkload) writeOn(nodes ...int) {
	w.c.T.Helper()
	for _, node := range nodes {
		w.writes++
		n := w.c.Nodes[node]
		for _, table := range w.tables {
			n.Query(fmt.Sprintf("INSERT INTO %s VALUES (%d)", table, w.writes))
			n.Want("SELECT count(DISTINCT id) FROM "+table, fmt.Sprint(w.writes))
		}
		for _, name := range w.buckets {
			b := buckettest.Bucket{T: w.c.T, Client: n.Client, Other: name}
			b.Put(fmt.Sprint(w.writes), "content")
			b.WantContent("1", "content")
		}
	}
}

func linkProblems(c *testnode.Cluster, node int) string {
	var texts []string
	for _, p := range testnode.Call(c.T, c.Nodes[node].Client, wire.ActionStatus, wire.None{}).Health.Problems {
		if p.Code == health.LinkDown {
			texts = append(texts, p.Text)
		}
	}
	return strings.Join(texts, "\n")
}

func wantBrokenLink(t *testing.T, verdict string, from, to int) {
	t.Helper()
	isNamed := slices.ContainsFunc(strings.Split(verdict, "\n"), func(line string) bool {
		targets, isCaller := strings.CutPrefix(line, fmt.Sprintf("node node%d cannot call ", from))
		return isCaller && strings.Contains(targets, fmt.Sprint("node", to))
	})
	if !isNamed {
		t.Errorf("the status does not say that node%d cannot call node%d:\n%s", from, to, verdict)
	}
}

func okToStop(c *testnode.Cluster, asked, node int) error {
	name := wire.NodeName{Node: fmt.Sprint("node", node)}
	return rpc.Do(c.T.Context(), c.Nodes[asked].Client, wire.ActionOKToStop, name)
}

func TestOKToStopCountsStoppedNodes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.Stop(2)
		kit.NoError(t, okToStop(c, 0, 2))
		if err := okToStop(c, 0, 1); !strings.Contains(fmt.Sprint(err), "1 of 3 voters would be up") {
			t.Errorf("got %v; want a refusal to stop a second voter", err)
		}

		c.Start(2)
		c.Until("a spare voter", func() bool { return okToStop(c, 0, 1) == nil })
		kit.WantEqual(t, "the links after a restart", linkProblems(c, 0), "")
	})
}

// TestObjectIsWrittenOnceWithoutItsOwner cuts the link to a bucket's owner, whose connection still looks ready.
func TestObjectIsWrittenOnceWithoutItsOwner(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		bucketOwner := (c.Leader() + theFollower) % 3
		sender := (c.Leader() + theThird) % 3
		b := buckettest.Bucket{T: t, Client: c.Nodes[sender].Client, Other: createBucketOf(c, bucketOwner)}
		b.Put("before", "1")

		c.Cut(sender, bucketOwner)
		create := buckettest.Change(wire.PutObject, "during")
		create.If.Absent = true
		b.Want("", create, "2")
		b.WantContent("during", "2")
	})
}

func TestNodeThatCannotCallOutSendsItsClientsAway(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newBrokerCluster(t, 0)
		leader := c.Leader()
		n := c.Nodes[(leader+1)%3]
		n.Query("CREATE TABLE t (id BIGINT)")
		broker := kafkatest.Dial(t, n)
		kit.Must(broker.TryLogin(testnode.Call(t, n.Client, wire.ActionCreateToken, wire.CreateToken{
			Name: "app", Role: "writer",
		}).Text))

		c.Cut((leader+1)%3, leader)
		_ = broker.Conn.SetDeadline(time.Now().Add(recoveryTime)) // fails only on a closed connection
		_, err := broker.Conn.Read(make([]byte, 1))
		kit.WantEqual(t, "the end of the Kafka connection", err, io.EOF)

		time.Sleep(recoveryTime) // earlier reads wait for the connection to be replaced
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTime)
		defer cancel()
		_, err = n.Engine.Catalog.Read(ctx)
		kit.WantEqual(t, "the read is unavailable", fault.IsCode(err, fault.Unavailable), true)
		kit.NoError(t, ctx.Err())
		c.Heal()
	})
}

func TestLeasesBeginWithTheFinalization(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{Protocols: protocols.ProtocolRange{Oldest: 1, Newest: 1}}}
		c.Form(3)
		leader := c.Leader()
		follower := (leader + 1) % 3
		c.Cut(follower, leader) // to the leader, it now looks like a node that renews no lease
		time.Sleep(recoveryTime)
		kit.WantEqual(t, "readiness", c.View(leader).Topology.NameOwner(fmt.Sprint("node", follower)).Unready,
			topology.Ready)
		c.Heal()
	})
}

func TestClientLeavesASilentNode(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 2)
		lake := testnode.Dial(t, c.Nodes[1].Addr()+","+c.Nodes[0].Addr(), rpc.WithCertificate(c.Admin))
		testnode.RunScript(t, lake, "CREATE TABLE t (id BIGINT)")

		c.CutClients(1)
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTime)
		defer cancel()
		testnode.RunIn(ctx, t, lake, "INSERT INTO t VALUES (1)")
		testnode.WantSQL(t, lake, "SELECT count(*) FROM t", "1")
	})
}
