package cluster

import (
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/netns"
)

// TestIsolation unplugs the node that leads, and plugs it in again.
func TestIsolation(t *testing.T) {
	t.Parallel()
	kit.Long(t) // TestHistories has the same fault
	netns.Require(t)
	c := newCluster(t, 3)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(20)

	leader := c.leader()
	c.Network.Isolate(c.index(leader))
	w.more(20)
	c.Network.Rejoin(c.index(leader))
	w.more(20)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(leader, "log")
}

// TestSplit cuts the leader and another node from the other three; clients
// still reach all five.
func TestSplit(t *testing.T) {
	t.Parallel()
	kit.Long(t)
	netns.Require(t)
	c := newCluster(t, 5)
	w := newWorkload(c, "log")
	w.run(5, 5)
	w.more(20)

	few := []int{c.index(c.leader())}
	few = append(few, (few[0]+1)%5)
	var many []int
	for i := range c.Nodes {
		if i != few[0] && i != few[1] {
			many = append(many, i)
		}
	}
	c.Network.Split(few, many)
	w.more(20)
	c.Network.Heal()
	w.more(20)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(c.Nodes[few[0]], "log")
}

// TestOneWay drops what the leader sends to the others, and then what they
// send to it; what goes the other way arrives.
func TestOneWay(t *testing.T) {
	t.Parallel()
	kit.Long(t)
	netns.Require(t)
	c := newCluster(t, 3)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(20)

	mute := c.leader()
	for _, n := range c.without(mute) {
		c.Network.Cut(c.index(mute), c.index(n))
	}
	w.more(20)
	c.Network.Heal()
	w.more(5)

	deaf := c.leader()
	for _, n := range c.without(deaf) {
		c.Network.Cut(c.index(n), c.index(deaf))
	}
	w.more(20)
	c.Network.Heal()
	w.more(5)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(c.Nodes[0], "log")
}
