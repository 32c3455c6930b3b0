package replica

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// notStale wants a read to fail, or to have what was acknowledged before it.
func notStale(t *testing.T, m *member, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if s, err := m.Read(ctx); err == nil && s.Epochs.Of(name) == 0 {
		t.Errorf("a stale read: node %s shows state %d without %s, which was acknowledged before",
			m.cfg.Node, s.Index(), name)
	}
}

// TestALeaderThatHangsIsNotBelieved: the log of a leader hangs, and with it all
// by which raft would notice that others do not hear it any more. So it goes on
// to say that it leads while the others have chosen another and go on without it.
func TestALeaderThatHangsIsNotBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLedger()
		old := c.leader()
		rest := c.others(old)
		hang := make(chan struct{})
		old.mem.stall(hang)
		var under sync.WaitGroup
		under.Go(func() { l.propose(t, t.Context(), old.Catalog) })
		synctest.Wait() // its log hangs
		c.net.bothWays(true, []*member{old}, rest)
		name, ok := l.propose(t, t.Context(), c.leader(rest...).Catalog)
		if !ok {
			t.Fatalf("%s was not done by the majority", name)
		}
		if !old.Leads() {
			t.Fatal("the old leader knows already that it does not lead: there is nothing to be seen here")
		}
		notStale(t, old, name)
		old.mem.stall(nil)
		close(hang)
		c.net.mend()
		under.Wait()
		c.same()
		l.check(t, old.View())
	})
}

// TestANewLeaderCatchesUp: what the last leader has acknowledged is in the log of
// the next one, which does not know yet that it was agreed on, and cannot find out
// as long as its own log hangs.
func TestANewLeaderCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLedger()
		old := c.leader()
		rest := c.others(old)
		name := ""
		for heard := true; heard; {
			c.net.mend()
			ok := false
			name, ok = l.propose(t, t.Context(), old.Catalog)
			if !ok {
				t.Fatalf("%s was not done", name)
			}
			c.net.bothWays(true, []*member{old}, rest) // before the others hear of the commit, but for bad luck
			synctest.Wait()                            // an entry that has arrived is in the log before that hangs
			heard = slices.ContainsFunc(rest, func(m *member) bool { return m.View().Epochs.Of(name) != 0 })
		}
		hang := make(chan struct{})
		for _, m := range rest {
			m.mem.stall(hang)
		}
		notStale(t, c.leader(rest...), name)
		for _, m := range rest {
			m.mem.stall(nil)
		}
		close(hang)
		c.net.mend()
		c.same()
		l.check(t, old.View())
	})
}

// TestANodeThatStaysBehindSaysSo: it hears the leader, which no entry comes from.
// Whoever asks it to read is told in the end, and can ask another node.
func TestANodeThatStaysBehindSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLedger()
		leader := c.leader()
		behind := c.others(leader)[0]
		c.net.starve(behind.cfg.Node)
		if name, ok := l.propose(t, t.Context(), leader.Catalog); !ok {
			t.Fatalf("%s was not done", name)
		}
		_, err := behind.Read(t.Context())
		if !fault.IsCode(err, fault.Unavailable) || !strings.Contains(err.Error(), "behind") {
			t.Errorf("got %v; want UNAVAILABLE, for it is behind", err)
		}
		c.net.starve("")
		if _, err := behind.Read(t.Context()); err != nil {
			t.Error(err)
		}
		c.same()
	})
}

// TestReadAloneAfterRemoval: the last other server acknowledges a command and is removed. The leader must not read
// alone before it has applied the removal.
func TestReadAloneAfterRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		leader := c.leader()
		other := c.others(leader)[0]
		c.ready(leader)
		before := leader.fsm.published.Load()
		propose(t, other.Catalog, createTable("t"))
		c.must(leader.Remove(t.Context(), other.cfg.Node))
		synctest.Wait()
		after := leader.fsm.published.Load()

		leader.fsm.publish(before.state, before.applied) // as if the state machine lagged
		if leader.readAlone() != nil {
			t.Error("a stale read before the removal was applied")
		}
		leader.fsm.publish(after.state, after.applied)
		if leader.readAlone() != after.state {
			t.Error("the fast path is not used after the removal was applied")
		}
	})
}
