package daemon

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/health"
)

// fakeClock is a clock with an error and a time that the test sets.
type fakeClock struct{ off, passed atomic.Int64 }

func (f *fakeClock) config() clock.Config {
	began := time.Now()
	elapsed := func() time.Duration { return time.Duration(f.passed.Load()) }
	return clock.Config{
		Wall:    func() time.Time { return began.Add(elapsed() + time.Duration(f.off.Load())) },
		Elapsed: elapsed,
	}
}

// TestClockJumpExpiresNothing sets the clock ten years ahead. No version expires until
// the clock has been stable for a while.
func TestClockJumpExpiresNothing(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(1)
	r.start()
	makeTable(t, r.c)
	if _, err := r.c.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &wire.TableOptions{RetainVersions: 1, RetainFor: time.Hour}}); err != nil {
		t.Fatal(err)
	}
	for i := range 5 {
		r.append(10*i, 10*i+10)
	}
	versions := func() int {
		t.Helper()
		r.node.engine.Expire(t.Context())
		h, err := r.c.History(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		return len(h)
	}
	all := versions()
	f.off.Store(int64(10 * 365 * 24 * time.Hour))
	if got := versions(); got != all || r.node.clockReport() == "" {
		t.Errorf("after the jump there are %d versions (%s); want %d", got, r.node.clockReport(), all)
	}
	r.append(50, 60)
	if at := r.node.engine.Catalog.View().Time(); time.Until(at).Abs() > 24*time.Hour {
		t.Errorf("the catalog's time is %v", at)
	}
	f.passed.Store(int64(clock.JumpTimeout + time.Second))
	if got := versions(); got != 1 || r.node.clockReport() != "" {
		t.Errorf("after %v there are %d versions (%s); want 1", clock.JumpTimeout, got, r.node.clockReport())
	}
}

// TestClockOfOneNode sets the clock of one node wrong. Only that node reports it, and the
// others keep their time.
func TestClockOfOneNode(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.createTable(0)
	c.stop(2)
	cfg := c.config(2)
	log := &lockedBuffer{}
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	began := time.Now()
	cfg.Clock = clock.Config{
		Wall:    func() time.Time { return time.Now().Add(2 * time.Hour) },
		Elapsed: func() time.Duration { return time.Since(began) },
	}
	c.startWith(2, cfg)
	c.until("the others to see the clock", func() bool {
		nodes, err := client.Call(t.Context(), c.dial(0), wire.ActionNodes, wire.None{})
		if err != nil {
			return false
		}
		for _, n := range nodes.Nodes {
			if n.Name == "node2" {
				return strings.Contains(n.Reason, "ahead of the other nodes'")
			}
		}
		return false
	})
	if err := c.append(2, 0, 10); err != nil {
		t.Fatal(err)
	}
	at := c.view(0).Time()
	wasElected := strings.Contains(log.String(), "node=node2 term=") // a leader sets the time before it has compared its clock
	if time.Until(at).Abs() > time.Hour && !wasElected {
		t.Errorf("the catalog's time is %v", at)
	}

	wrong := c.nodes[2]
	var again time.Time // not at once: the node logs its handover only afterwards, and pauses before the next handover
	c.until("the node to lead, and to find its clock wrong", func() bool {
		if strings.Contains(log.String(), `reason="the clock of this node is wrong"`) {
			return true
		}
		if leader := c.nodes[c.leader()]; leader != wrong && time.Now().After(again) {
			again = time.Now().Add(10 * time.Second)
			t.Log("transfer:", leader.engine.Catalog.TransferLeadership(t.Context(), wrong.id.Node)) // an election may intervene
		}
		return false
	})
	c.until("it to hand that over", func() bool { return c.leader() != 2 && !wrong.engine.Catalog.Leads() })
}

// TestTwoNodesAckTwoCopies expects two copies of the first append to a new cluster of two
// nodes.
func TestTwoNodesAckTwoCopies(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	c.createTable(0)
	for i := range 4 {
		if err := c.append(i%2, int64(10*i), 10); err != nil {
			t.Fatal(err)
		}
		view := c.nodes[0].engine.Catalog.View()
		for _, table := range view.Tables() {
			for _, s := range table.Segments() {
				at, _ := view.Topology.Locate(s.ID)
				nodes := map[string]bool{}
				for slot, place := range at.Group.Slots {
					if d, ok := view.Topology.Disk(place.Disk); ok && !at.Missing.Has(slot) {
						nodes[d.Node] = true
					}
				}
				if len(nodes) < 2 {
					t.Errorf("append %d: segment %s is on %d nodes; want 2", i, s.ID, len(nodes))
				}
			}
		}
	}
}

// TestCatalogClock starts a node with a clock that is a year ahead, and again with the right one. The
// status names the problem, and the command that it names ends it.
func TestCatalogClock(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	f.off.Store(int64(365 * 24 * time.Hour))
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(1)
	r.start()
	makeTable(t, r.c)
	r.append(0, 10)
	r.stop()

	f.off.Store(0)
	r.clock = f.config()
	r.start()
	r.append(10, 20)
	f.passed.Add(int64(time.Hour))
	problems := func() (codes []string) {
		t.Helper()
		s, err := r.c.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range s.Health.Problems {
			codes = append(codes, p.Code)
		}
		return codes
	}
	if got := problems(); !slices.Contains(got, health.CatalogClock) {
		t.Errorf("problems are %v; want %s", got, health.CatalogClock)
	}

	at, err := r.c.SetClock(t.Context())
	if err != nil || at.Catalog.Sub(at.Nodes).Abs() > time.Second {
		t.Errorf("after the command: %+v, %v; want equal times", at, err)
	}
	if got := problems(); slices.Contains(got, health.CatalogClock) {
		t.Errorf("after the command problems are %v", got)
	}
	f.passed.Add(int64(time.Hour))
	r.append(20, 30)
	half := at.Catalog.Add(30 * time.Minute).Format(time.RFC3339)
	if got := r.count("SELECT count(*), sum(x) FROM t AS OF TIMESTAMP '" + half + "'"); got != "[20 190]" {
		t.Errorf("half an hour later there are %s rows; want 20 of sum 190", got)
	}
}
