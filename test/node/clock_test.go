package node_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestClockJumpExpiresNothing sets the clock ten years ahead. No version expires until the time is confirmed.
func TestClockJumpExpiresNothing(t *testing.T) {
	t.Parallel()
	f := &testnode.FakeClock{}
	r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
	r.AddDisks(1)
	r.Start()
	makeTable(t, r.Client)
	_, err := r.Client.AlterTable(t.Context(), wire.AlterTable{
		Name:    "t",
		Options: &wire.TableOptions{RetainVersions: 1, RetainFor: time.Hour},
	})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 5 {
		appendRows(r, 10*i, 10*i+10)
	}
	versions := func() int {
		t.Helper()
		r.Engine.Expire(t.Context())
		h, err := r.Client.History(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		return len(h)
	}
	all := versions()
	f.Offset.Store(int64(10 * 365 * 24 * time.Hour))
	if got := versions(); got != all || r.ClockReport() == "" {
		t.Errorf("after the jump there are %d versions (%s); want %d", got, r.ClockReport(), all)
	}
	appendRows(r, 50, 60)
	if at := r.Engine.Catalog.View().Time(); time.Until(at).Abs() > 24*time.Hour {
		t.Errorf("the catalog's time is %v", at)
	}
	f.Passed.Store(int64(clock.JumpTimeout + time.Second))
	if got := versions(); got != all+1 || r.ClockReport() != "" {
		t.Errorf("after %v there are %d versions (%s); want %d", clock.JumpTimeout, got, r.ClockReport(), all+1)
	}
	kit.Must(r.Client.SetClock(t.Context()))
	kit.WantEqual(t, "the versions after the confirmation", versions(), 1)
}

// TestClockOfOneNode sets the clock of one node wrong. Only that node reports it, and the
// others keep their time.
func TestClockOfOneNode(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.CreateNumbers(0)
		c.Stop(2)
		cfg := c.ConfigOf(2)
		log := &kit.Buffer{}
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		began := time.Now()
		cfg.Clock = clock.Config{
			Wall:    func() time.Time { return time.Now().Add(2 * time.Hour) },
			Elapsed: func() time.Duration { return time.Since(began) },
		}
		c.StartWith(2, cfg)
		c.Until("the others to see the clock", func() bool {
			nodes, err := rpc.Call(t.Context(), c.Dial(0), wire.ActionNodes, wire.None{})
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
		if err := c.AppendNumbers(2, 0, 10); err != nil {
			t.Fatal(err)
		}
		at := c.View(0).Time()
		// a leader sets the time before it has compared its clock
		wasElected := strings.Contains(log.String(), "node=node2 term=")
		if time.Until(at).Abs() > time.Hour && !wasElected {
			t.Errorf("the catalog's time is %v", at)
		}

		wrong := c.Nodes[2]
		// not at once: the node logs its handover only afterwards, and pauses before the next handover
		var again time.Time
		c.Until("the node to lead, and to find its clock wrong", func() bool {
			if strings.Contains(log.String(), `reason="the clock of this node is wrong"`) {
				return true
			}
			if leader := c.Nodes[c.Leader()]; leader != wrong && time.Now().After(again) {
				again = time.Now().Add(10 * time.Second)
				// an election may intervene
				t.Log("transfer:", leader.Engine.Catalog.TransferLeadership(t.Context(), wrong.ID.Node))
			}
			return false
		})
		c.Until("it to hand that over", func() bool { return c.Leader() != 2 && !wrong.Engine.Catalog.Leads() })
	})
}

// TestTwoNodesAckTwoCopies expects two copies of the first append to a new cluster of two
// nodes.
func TestTwoNodesAckTwoCopies(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 2)
		c.CreateNumbers(0)
		for i := range 4 {
			if err := c.AppendNumbers(i%2, int64(10*i), 10); err != nil {
				t.Fatal(err)
			}
			view := c.Nodes[0].Engine.Catalog.View()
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
	})
}

// TestCatalogClock starts a node with a clock that is a year ahead, and again with the right one. The
// status names the problem, and the command that it names ends it.
func TestCatalogClock(t *testing.T) {
	t.Parallel()
	f := &testnode.FakeClock{}
	f.Offset.Store(int64(365 * 24 * time.Hour))
	r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
	r.AddDisks(1)
	r.Start()
	makeTable(t, r.Client)
	appendRows(r, 0, 10)
	r.Stop()

	f.Offset.Store(0)
	r.Config.Clock = f.Config()
	r.Start()
	appendRows(r, 10, 20)
	f.Passed.Add(int64(time.Hour))
	problems := func() (codes []string) {
		t.Helper()
		s, err := r.Client.Status(t.Context())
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

	at, err := r.Client.SetClock(t.Context())
	if err != nil || at.Catalog.Sub(at.Nodes).Abs() > time.Second {
		t.Errorf("after the command: %+v, %v; want equal times", at, err)
	}
	if got := problems(); slices.Contains(got, health.CatalogClock) {
		t.Errorf("after the command problems are %v", got)
	}
	f.Passed.Add(int64(time.Hour))
	appendRows(r, 20, 30)
	half := at.Catalog.Add(30 * time.Minute).Format(time.RFC3339)
	if got := firstRow(r, "SELECT count(*), sum(x) FROM t AS OF TIMESTAMP '"+half+"'"); got != "[20 190]" {
		t.Errorf("half an hour later there are %s rows; want 20 of sum 190", got)
	}
}
