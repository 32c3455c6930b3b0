package cluster

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// TestReplacedNode loses a machine, and puts a new one in its place under the
// same name and address.
func TestReplacedNode(t *testing.T) {
	t.Parallel()
	kit.Long(t)
	c := newCluster(t, 4)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(20)

	gone := c.without(c.leader())[0]
	old := c.nodeInfo(gone.Name)
	gone.Kill()
	w.more(20)
	for _, dir := range append(gone.Disks, gone.Dir) {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	cl := c.dial()
	if err := rpc.Do(t.Context(), cl, wire.ActionEvictNode, wire.NodeName{Node: old.ID}); err != nil {
		t.Fatal(err)
	}
	c.Join(gone)
	w.more(20)
	c.untilEmpty(old.ID)
	if err := rpc.Do(t.Context(), cl, wire.ActionRemoveNode, wire.NodeName{Node: old.ID}); err != nil {
		t.Fatal(err)
	}
	if now := c.nodeInfo(gone.Name); now.ID == old.ID {
		t.Errorf("the new node %s has the old one's id", now.ID)
	}
	w.more(5)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(gone, "log")
}

func (c *cluster) nodeInfo(name string) (info wire.Node) {
	c.t.Helper()
	nodes, err := rpc.Call(c.t.Context(), c.dial(), wire.ActionNodes, wire.None{})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, n := range nodes.Nodes {
		if n.Name == name {
			info = n
		}
	}
	return info
}

// untilEmpty waits until the disks of a node have no slots of placement
// groups any more.
func (c *cluster) untilEmpty(node string) {
	c.t.Helper()
	cl, name := c.dial(), node
	nodes, err := rpc.Call(c.t.Context(), cl, wire.ActionNodes, wire.None{})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, n := range nodes.Nodes {
		if n.ID == node {
			name = n.Name
		}
	}
	c.until("an empty node", func(ctx context.Context) bool {
		disks, err := rpc.Call(ctx, cl, wire.ActionDisks, wire.None{})
		for _, d := range disks.Disks {
			if d.Node == name && (d.State == "lost" || d.State == "draining") && d.Slots > 0 {
				return false
			}
		}
		return err == nil
	})
}

// TestAddAndDrain adds a node and drains another one, which is then removed,
// while rows are appended and read.
func TestAddAndDrain(t *testing.T) {
	t.Parallel()
	kit.Long(t)
	c := newCluster(t, 3)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(20)

	c.Add()
	w.more(20)
	leaves := c.leader()
	id := c.nodeInfo(leaves.Name).ID
	stays := c.without(leaves)
	cl := c.dialAt(stays[0].Addr + "," + stays[1].Addr)
	if err := rpc.Do(t.Context(), cl, wire.ActionDrainNode, wire.NodeName{Node: id}); err != nil {
		t.Fatal(err)
	}
	c.untilEmpty(id)
	w.more(20)
	leaves.Kill()
	if err := rpc.Do(t.Context(), cl, wire.ActionRemoveNode, wire.NodeName{Node: id}); err != nil {
		t.Fatal(err)
	}
	w.more(20)

	w.halt()
	w.check()
	c.verify(stays[2], "log")
}

// TestGrowsFromOne writes to a node that is alone in its cluster, adds two
// more, and loses the first one with all that it had, once the cluster says
// that it can.
func TestGrowsFromOne(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	w := newWorkload(c, "log")
	for range 10 {
		if err := w.append(c.dial(), patience); err != nil {
			t.Fatal(err)
		}
	}
	c.Add()
	c.Add()
	c.AwaitVoters()
	c.untilRedundant()
	first := c.Nodes[0]
	first.Kill()
	for _, dir := range append(first.Disks, first.Dir) {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.append(c.dial(), patience); err != nil {
		t.Fatal(err)
	}
	w.check()
}

// untilRedundant waits until the cluster says that a node may be lost.
func (c *cluster) untilRedundant() {
	c.t.Helper()
	cl, says := c.dial(), ""
	c.t.Cleanup(func() { c.t.Logf("the cluster said last: %s", says) })
	c.until("redundancy", func(ctx context.Context) bool {
		s, err := cl.Status(ctx)
		says = s.Redundancy
		return err == nil && s.Health.Survives.Nodes > 0 && !strings.Contains(says, "moved or rebuilt")
	})
}
