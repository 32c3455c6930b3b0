package node_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestStripeShow reads the stripes of a table on every node, also while one is down.
func TestStripeShow(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.CreateNumbers(0)
		c.Until("groups of three copies", func() bool {
			return !slices.ContainsFunc(
				c.Nodes[0].Engine.Catalog.View().Topology.Groups(),
				func(g topology.Group) bool {
					return g.Scheme.Copies() && g.Scheme.Parity != 2
				},
			)
		})
		if err := c.AppendNumbers(0, 0, 100); err != nil {
			t.Fatal(err)
		}
		c.Until("all copies", func() bool { return testnode.IsRepaired(c.Nodes[0].Engine.Catalog.View()) })
		list, err := c.Dial(1).TableStripes(t.Context(), "t")
		if err != nil || len(list) != 1 {
			t.Fatalf("got %+v, %v; want one stripe", list, err)
		}
		st := list[0]
		if st.Scheme != "1+2" || st.Spare != 2 || st.Tier != "hot" || st.Group == 0 {
			t.Errorf("got %+v; want 1+2 on hot with 2 to spare", st)
		}
		if got, want := nodesAndStates(st),
			[]string{"node0 present", "node1 present", "node2 present"}; !slices.Equal(got, want) {
			t.Errorf("got %v; want %v", got, want)
		}
		for _, m := range st.Shards {
			if m.Kind != "copy" || m.Table != "t" || m.Rows != 100 || m.File != st.ID+".seg" || m.Bytes == 0 ||
				m.Segment != st.ID {
				t.Errorf("got shard %+v; want a copy of the 100 rows of t", m)
			}
		}
		gone := (c.Leader() + 1) % 3
		c.Stop(gone)
		at := (gone + 1) % 3
		c.Until("the node to be down", func() bool {
			st, err = c.Dial(at).Stripe(t.Context(), st.ID+".seg")
			return err == nil && st.Spare == 1
		})
		want := []string{"node0 present", "node1 present", "node2 present"}
		want[gone] = strings.Replace(want[gone], "present", "away", 1)
		if got := nodesAndStates(st); !slices.Equal(got, want) {
			t.Errorf("got %v; want %v", got, want)
		}
		s, err := c.Dial(at).Status(t.Context())
		if err != nil || s.Health.Survives.Disks != 1 ||
			!slices.ContainsFunc(s.Health.Problems, func(p wire.Problem) bool { return p.Code == "node_down" }) {
			t.Errorf("got %+v, %v; want a node down and one disk to spare", s.Health, err)
		}
		for _, id := range []string{"bogus", "0000ffff-00000001"} {
			if _, err := c.Dial(at).Stripe(t.Context(), id); !fault.IsCode(err, fault.InvalidArgument) {
				t.Errorf("stripe %s: got %v; want INVALID_ARGUMENT", id, err)
			}
		}
	})
}

func nodesAndStates(st wire.Stripe) (all []string) {
	for _, m := range st.Shards {
		all = append(all, m.Node+" "+m.State)
	}
	slices.Sort(all)
	return all
}
