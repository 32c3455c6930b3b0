package replica

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/test/kit"
)

// historyOf has a letter for the hash at each index, or "." for none.
func historyOf(letters string) (all hashHistory) {
	for i, letter := range letters {
		if letter != '.' {
			all = all.with(IndexedHash{uint64(i), statehash.Hash(letter)})
		}
	}
	return all
}

func TestOnlyAMajorityOfThreeOrMoreOutvotes(t *testing.T) {
	for _, test := range []struct {
		name, own, others string
		isLearner, want   bool
	}{
		{name: "all agree", own: "a", others: "a a"},
		{name: "two of three", own: "a", others: "b b", want: true},
		{name: "another differs", own: "a", others: "a b"},
		{name: "all differ", own: "a", others: "b c"},
		{name: "one is silent", own: "a", others: "b ."},
		{name: "two voters", own: "a", others: "b"},
		{name: "two of four", own: "a", others: "b b a"},
		{name: "two of five", own: "a", others: "b b . ."},
		{name: "three of five", own: "a", others: "b b b a", want: true},
		{name: "other indexes", own: "a.", others: ".b .b"},
		{name: "no common index", own: "aa", others: "b. .b"},
		{name: "an older index", own: "aa", others: "bb b.", want: true},
		{name: "equal again", own: "ac", others: "bc bc"},
		{name: "a learner and one voter", own: "a", others: "b", isLearner: true},
		{name: "a learner and two voters", own: "a", others: "b b", isLearner: true},
		{name: "a learner and two of three", own: "a", others: "b b a", isLearner: true, want: true},
	} {
		c := hashComparison{own: historyOf(test.own), others: map[string]hashHistory{}, votes: !test.isLearner}
		for i, letters := range strings.Fields(test.others) {
			c.others[fmt.Sprint(i)] = historyOf(letters)
		}
		c.voters = len(c.others)
		if c.votes {
			c.voters++
		}
		_, got := c.outvotedAt()
		kit.WantEqual(t, test.name, got, test.want)
	}
}

// runHashJobs starts the HashJob of each node at a different time. It returns the nodes that were outvoted so far.
func (c *cluster) runHashJobs() (outvoted func() string) {
	ctx, cancel := context.WithCancel(context.Background())
	runner := &job.Runner{Logger: slog.New(slog.DiscardHandler)}
	c.t.Cleanup(runner.Wait)
	c.t.Cleanup(cancel)

	var nodes sync.Map
	for _, m := range c.nodes {
		runner.Start(ctx, m.HashJob(func(context.Context, error) { nodes.Store(m, true) }))
		time.Sleep(1234 * time.Millisecond)
	}
	return func() (names string) {
		for _, m := range c.nodes {
			if _, ok := nodes.Load(m); ok {
				names += m.cfg.Node
			}
		}
		return names
	}
}

// diverge creates a schema on one replica only.
func (m *member) diverge(schema string) {
	m.fsm.applying.Lock()
	defer m.fsm.applying.Unlock()
	now := m.fsm.published.Load()
	cmd := catalog.Command{Change: &catalog.CreateSchema{Name: schema}}
	wrong, _ := now.state.Apply(cmd.ByNode(), now.state.Index())
	m.fsm.publish(wrong, now.applied)
}

// whileBusy commits so often that no two runs of the jobs find the same newest state.
func (c *cluster) whileBusy(d time.Duration) {
	l := newLedger()
	leader := c.leader()
	for range d / (170 * time.Millisecond) {
		l.n = int(leader.View().Index())
		l.propose(c.t, c.t.Context(), leader.Catalog)
		time.Sleep(170 * time.Millisecond)
	}
}

func TestDivergenceIsFoundWithinAMinute(t *testing.T) {
	for _, load := range []string{"idle", "busy"} {
		for _, role := range []string{"leader", "follower"} {
			t.Run(load+" "+role, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, 3)
					pass := map[string]func(time.Duration){"idle": time.Sleep, "busy": c.whileBusy}[load]
					outvoted := c.runHashJobs()
					c.whileBusy(2 * hashInterval)
					kit.WantEqual(t, "outvoted without a divergence", outvoted(), "")

					victim := map[string]*member{"leader": c.leader(), "follower": c.others(c.leader())[0]}[role]
					victim.diverge("ghost")
					pass(time.Minute)
					kit.WantEqual(t, "outvoted", outvoted(), victim.cfg.Node)

					c.stop(victim)
					if _, err := Open(victim.cfg); !strings.Contains(fmt.Sprint(err), "has diverged") {
						t.Errorf("opening it again returns %v; want that it has diverged", err)
					}
				})
			})
		}
	}
}

func TestDivergenceWithoutAMajorityStopsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		outvoted := c.runHashJobs()
		c.whileBusy(time.Second)
		c.nodes[1].diverge("one")
		c.nodes[2].diverge("another")
		c.whileBusy(time.Minute)

		kit.WantEqual(t, "outvoted", outvoted(), "")
		for _, m := range c.nodes {
			mismatches := m.Mismatches()
			if len(mismatches) != 2 || mismatches[0].IsOutvoted || mismatches[1].IsOutvoted {
				t.Errorf("node %s reports %+v; want two mismatches without a majority", m.cfg.Node, mismatches)
			}
		}
	})
}

func TestUncompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		runner := &job.Runner{Logger: slog.New(slog.DiscardHandler)}
		t.Cleanup(runner.Wait)
		stop := map[*member]context.CancelFunc{}
		for _, m := range c.nodes {
			ctx, cancel := context.WithCancel(t.Context())
			stop[m] = cancel
			runner.Start(ctx, m.HashJob(func(context.Context, error) {}))
		}
		const period = 5 * hashInterval
		wantStalled := func(when string, m *member, want bool) {
			t.Helper()
			kit.WantEqual(t, "stalled "+when, m.Uncompared() > 3*hashInterval, want)
		}
		leader := c.leader()
		others := c.others(leader)

		c.whileBusy(period)
		wantStalled("under load", leader, false)
		time.Sleep(period)
		wantStalled("while idle", leader, false)

		stop[others[0]]()
		stop[others[1]]()
		c.whileBusy(period)
		wantStalled("without its job", others[0], true)
		wantStalled("with only old hashes of the voters", leader, true)

		c.stop(others[0])
		c.stop(others[1])
		time.Sleep(period)
		wantStalled("without a leader", leader, false)
	})
}
