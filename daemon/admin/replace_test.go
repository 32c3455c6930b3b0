package admin

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// TestPairDisks expects a replacement of the same tier for each disk, by size, and an
// error if one is missing.
func TestPairDisks(t *testing.T) {
	s := catalog.NewState()
	index := uint64(0)
	register := func(node string, disks ...topology.DiskFacts) {
		index++
		next, r := s.Apply(catalog.Command{Change: &catalog.RegisterNode{Node: node, Name: node, Disks: disks}}, index)
		s = next
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	register(
		"old",
		topology.DiskFacts{ID: "a", Tier: "hot", Bytes: 10},
		topology.DiskFacts{ID: "b", Tier: "hot", Bytes: 30},
		topology.DiskFacts{ID: "c", Tier: "hot", Bytes: 20},
	)
	register("new", topology.DiskFacts{
		ID:    "x",
		Tier:  "hot",
		Bytes: 40,
	}, topology.DiskFacts{ID: "y", Tier: "hot", Bytes: 50})
	register("cold", topology.DiskFacts{ID: "z", Tier: "cold", Bytes: 40})
	node := func(id string) *topology.Node { n, _ := s.Topology.Node(id); return n }
	pairs, err := pairDisks(s, node("old"), node("new"))
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, p := range pairs {
		got += p.Disk + p.By.ID + " "
	}
	if want := "by cx ay "; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
	if _, err := pairDisks(s, node("old"), node("cold")); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("got %v for a node without hot disks; want CONFLICT", err)
	}
}
