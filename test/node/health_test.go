package node_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestSilentNodes stops two of three nodes at once. Without a leader the catalog still
// has them up, but the health counts neither their disks nor their votes.
func TestSilentNodes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		c.Until("copies on all nodes", func() bool {
			h := c.Nodes[0].Health(t.Context())
			return h.Survives.Disks == 2 && h.Votes.Up == 3
		})
		c.Stop(1)
		if h := c.Nodes[0].Health(t.Context()); h.Survives.Disks > 1 || h.Survives.Nodes > 1 || h.Votes.Up != 2 {
			t.Errorf("a node has stopped: %q with votes %+v; want one more disk and node to spare, and two votes",
				h.Summary, h.Votes)
		}
		c.Stop(2)
		h := c.Nodes[0].Health(t.Context())
		if h.Survives.Disks != 0 || h.Risk[0].Spare != 0 || h.Votes.Up != 1 || h.Level != "danger" {
			t.Errorf("two nodes have stopped: %s, %q, %+v with votes %+v; want danger, no disk to spare, and one vote",
				h.Level, h.Summary, h.Risk, h.Votes)
		}
		c.Until("the metrics to say so", func() bool { return survives(t, c.Nodes[0], "disk") == 0 })
	})
}

// survives scrapes tarn_survives of a kind.
func survives(t *testing.T, n *testnode.Node, kind string) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(n.NewHealthMetrics())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "tarn_survives" && m.GetLabel()[0].GetValue() == kind {
				return m.GetGauge().GetValue()
			}
		}
	}
	t.Fatalf("there is no tarn_survives of %s", kind)
	return 0
}

// TestFullDiskEmptiesTrash expects that a nearly full disk empties its trash early.
func TestFullDiskEmptiesTrash(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	m := r.Engine.Shards.LocalDisks()[0]
	m.SetReserve(0)
	w, err := m.Create("00000001-00000001.seg")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := m.Trash("00000001-00000001.seg", 1); err != nil {
		t.Fatal(err)
	}
	for _, reserve := range []int64{0, 1 << 62} {
		m.SetReserve(reserve)
		r.Engine.Relieve()
		left, err := m.Deleted()
		if want := 1 - int(reserve>>62); len(left) != want || err != nil {
			t.Errorf("with a reserve of %d: %d shards in the trash, %v; want %d", reserve, len(left), err, want)
		}
	}
}
