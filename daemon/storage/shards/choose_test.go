package shards

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
)

// TestDownDiskKeepsTheQuorum has a placement group on one node, while the disk of the other node is down.
func TestDownDiskKeepsTheQuorum(t *testing.T) {
	view := catalog.NewState()
	for i, cmd := range []catalog.Command{
		{Change: &catalog.RegisterNode{
			Node:  "a",
			Name:  "a",
			Disks: []topology.DiskFacts{{ID: "a1", Tier: "hot", Bytes: 1}, {ID: "a2", Tier: "hot", Bytes: 1}},
		}},
		{Change: &catalog.RegisterNode{
			Node:  "b",
			Name:  "b",
			Disks: []topology.DiskFacts{{ID: "b1", Tier: "hot", Bytes: 1}},
		}},
		{Change: &catalog.SetGroup{
			ID:     1,
			Tier:   "hot",
			Scheme: tiering.Scheme{Data: 1, Parity: 1},
			Disks:  []string{"a1", "a2"},
		}},
		{Change: &catalog.SetDiskState{Disk: "b1", State: topology.DiskDown}},
	} {
		var r catalog.Result
		view, r = view.Apply(cmd.ByNode(), uint64(i+1))
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	isUp := func(d *topology.Disk) bool { return d.State == topology.DiskUp }
	kit.WantEqual(t, "CanIngest", CanIngest(view, isUp), false)
}
