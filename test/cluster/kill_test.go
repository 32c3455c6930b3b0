package cluster

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestKills kills one node, the one that leads, and all, while rows are
// appended and read.
func TestKills(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, 2)
	w := newWorkload(c, "log")
	w.fillStripe()
	w.run(3, 2)
	w.more(20)

	leader := c.leader()
	follower := c.without(leader)[0]
	follower.Kill()
	w.more(20)
	testproc.Restart(follower)

	leader = c.leader()
	leader.Kill()
	w.more(20)
	testproc.Restart(leader)

	for _, n := range c.Nodes {
		n.Kill()
	}
	testproc.Restart(c.Nodes...)
	w.more(20)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(c.Nodes[1], "log")
}

// TestKillsAgainAndAgain kills nodes at moments of no choice, one after
// another, two of five at a time.
func TestKillsAgainAndAgain(t *testing.T) {
	t.Parallel()
	kit.Long(t)
	c := newCluster(t, 5)
	w := newWorkload(c, "log")
	w.fillStripe()
	w.run(4, 2)
	for round := range 10 {
		a, b := c.Nodes[round%5], c.Nodes[(round*2+1)%5]
		a.Kill()
		w.more(5)
		if b != a {
			b.Kill()
			w.more(5)
			testproc.Restart(a, b)
		} else {
			testproc.Restart(a)
		}
		w.more(5)
	}
	w.halt()
	c.untilWhole()
	w.check()
	c.verify(c.Nodes[0], "log")
}

// TestFrozenLeader stops the process of the leader as a machine that hangs
// would: others take over, and when it goes on it has nothing to say.
func TestFrozenLeader(t *testing.T) {
	t.Parallel()
	kit.Long(t) // TestHistories has the same fault
	c := newCluster(t, 3)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(20)

	leader := c.leader()
	others := c.without(leader)
	cl := c.dialAt(others[0].Addr + "," + others[1].Addr)
	begin := time.Now()
	leader.Signal(syscall.SIGSTOP)
	c.until("another leader", func(ctx context.Context) bool {
		next := c.leaderAt(ctx, cl)
		return next != nil && next != leader
	})
	t.Logf("another leader after %v", time.Since(begin).Round(time.Millisecond))
	w.more(20)
	leader.Signal(syscall.SIGCONT)
	w.more(20)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(leader, "log")
}
