package node_test

import (
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func wantAgedRows(nodes ...*testnode.Node) {
	for _, n := range nodes {
		n.T.Helper()
		n.Want("SELECT count(DISTINCT p) FROM aged", fmt.Sprint(testnode.AgedRows))
	}
}

// TestUsedNodeBecomesACluster follows "Creating a cluster" in docs/operations/cluster.md, with a lake that has
// been in use.
func TestUsedNodeBecomesACluster(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t}
		single := testnode.Start(t, c.ConfigOf(0))
		single.Age()
		single.Stop()

		c.Form(3)
		wantAgedRows(c.Nodes...)
		c.RestartAll(func(int) {})
		wantAgedRows(c.Nodes...)
	})
}

func TestJoinAnAgedClusterThroughAFollower(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{Keys: keystore.Config{Master: crypt.NewMasterKey()}}}
		c.Form(3)
		leader := c.Leader()
		c.Nodes[leader].Age()

		cfg := c.ConfigOf(3)
		cfg.Join = daemon.Join{Address: c.Nodes[(leader+1)%3].Addr(), Token: c.JoinToken()}
		c.StartWith(3, cfg)
		wantAgedRows(c.Nodes[3])
	})
}

// TestReturnUnderALeaderThatJoinedLater starts a node whose last snapshot does not have the leader.
func TestReturnUnderALeaderThatJoinedLater(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 2)
		c.Nodes[1].CompactLog()
		absent := c.SameAddresses(1)
		c.Stop(1)

		c.Grow(4)
		c.Until("the new node to lead", func() bool {
			leader := c.Nodes[c.Leader()].Engine.Catalog
			_ = leader.TransferLeadership(t.Context(), c.Nodes[3].ID.Node) // fails until it has a vote
			return c.Leader() == 3
		})
		c.Nodes[3].Age()

		c.StartWith(1, absent)
		wantAgedRows(c.Nodes[1])
	})
}

// TestUnknownNodeMayBeTheLeader covers a running node that has missed a join during a partition.
func TestUnknownNodeMayBeTheLeader(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		unknown := auth.Peer{Identity: auth.Identity{Role: auth.Node, Name: uuid.NewString()}}
		n := c.Nodes[2]
		n.WantCode(n.CheckConnection(unknown), fault.Unauthenticated)

		c.Stop(0)
		c.Stop(1)
		kit.Until(t, func() error { return n.CheckConnection(unknown) })
		n.WantCode(n.Guard().Check(unknown), fault.Unauthenticated)
	})
}

// TestRemovedNodeStaysOut expects a node without a leader to tell a removed node from an unknown one.
func TestRemovedNodeStaysOut(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		beforeJoin := c.View(0)
		c.Grow(4)
		asMember := c.View(0)
		id := c.Nodes[3].ID.Node
		c.Stop(3)
		admin := c.Dial(c.Leader())
		testnode.Call(t, admin, wire.ActionEvictNode, wire.NodeName{Node: id})
		kit.Until(t, func() error { return rpc.Do(t.Context(), admin, wire.ActionRemoveNode, wire.NodeName{Node: id}) })
		c.View(2) // waits until the node has applied the removal

		c.Stop(0)
		c.Stop(1)
		n := c.Nodes[2]
		peer := func(id string) auth.Peer { return auth.Peer{Identity: auth.Identity{Role: auth.Node, Name: id}} }
		kit.Until(t, func() error { return n.CheckConnection(peer(uuid.NewString())) })
		n.WantCode(n.CheckConnection(peer(id)), fault.Unauthenticated)

		c.Stop(2)
		known := kit.Must(nodedir.LoadKnownPeers(nil, c.Dirs[2]))
		kit.WantEqual(t, "refused with a snapshot from before the join", known.Refuses(beforeJoin, id), true)
		kit.WantEqual(t, "refused with a snapshot from before the eviction", known.Refuses(asMember, id), true)
	})
}

// TestJoinWithASnapshotOfARetiredAuthority joins a lake whose only snapshots predate a rotation.
func TestJoinWithASnapshotOfARetiredAuthority(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{SnapshotEvery: 4096}}
		c.Form(1)
		first := c.Nodes[0]
		first.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (7)")
		kit.NoError(t, first.Engine.Catalog.EraseBefore(c.View(0).Index()))

		testnode.Call(t, first.Client, wire.ActionRotate, wire.RotateAuthority{})
		newAdmin(c, "root")
		testnode.Call(t, first.Dial(), wire.ActionRotate, wire.RotateAuthority{Finish: true, Force: true})
		kit.WantEqual(t, "an outdated certificate", c.View(0).Trust().NodeIsOutdated(first.Certificate()), false)

		c.Join(1)
		c.Nodes[1].Want("SELECT x FROM t", "7")
	})
}

func TestOldSnapshotKeepsNewerAddresses(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 1)
		old := c.View(0)
		c.Grow(2)
		c.Stop(0)

		known := kit.Must(nodedir.LoadKnownPeers(nil, c.Dirs[0]))
		kit.NoError(t, known.Update(old, false, false))
		kit.WantEqual(t, "the address during a start", known.Address(c.Nodes[1].ID.Node), c.Nodes[1].Addr())

		kit.NoError(t, known.Update(old, true, false))
		kit.WantEqual(t, "the address after a recovery of the old state", known.Address(c.Nodes[1].ID.Node), "")
		kit.WantEqual(t, "IsAheadOf", known.IsAheadOf(old), false)
	})
}

// TestNodesAgeByDefault guards the test values of package tuning, on which all other node tests rely.
func TestNodesAgeByDefault(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := testnode.Start(t, daemon.Config{})
		n.Query("CREATE TABLE t (x INT)")
		for x := range 40 {
			n.Query(fmt.Sprintf("INSERT INTO t VALUES (%d)", x))
		}

		n.Until("manifests", func(view *catalog.State) bool { return view.Manifests().Len() > 0 })
		kit.Await(t, "a compacted log", func() bool {
			_, err := n.Engine.Catalog.Entries(0, 1)
			return err != nil
		})
		kit.Await(t, "thinned versions", func() bool { return len(kit.Must(n.Client.History(t.Context(), "t"))) < 30 })
	})
}
