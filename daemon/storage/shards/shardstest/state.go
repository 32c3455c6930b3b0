package shardstest

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// StateWith returns a state with one disk and a table of these segments.
func StateWith(t testing.TB, disk string, segments ...catalog.Segment) *catalog.State {
	commit := &catalog.CommitSegments{Txn: "t", Epoch: 1, Table: 1, SchemaID: 1, Segments: segments}
	for _, seg := range segments {
		data := []topology.Shard{{Segment: seg.ID, Bytes: seg.Bytes, Hash: seg.Hash}}
		stripe := topology.Stripe{ID: seg.ID, Group: 1, Data: data}
		commit.Stripes = append(commit.Stripes, topology.NewStripe{Stripe: stripe, Placed: []string{disk}})
	}

	commands := []catalog.Command{
		{Change: &catalog.RegisterNode{
			Node:  "n",
			Name:  "n",
			Disks: []topology.DiskFacts{{ID: disk, Tier: "hot", Bytes: 1}},
		}},
		{Change: &catalog.SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{disk}}},
		{Change: &catalog.OpenEpoch{Node: "n"}},
		{Change: &catalog.CreateTable{CreateTable: wire.CreateTable{
			Name:   "t",
			Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
		}}},
		{Change: commit},
	}

	s := catalog.NewState()
	for i, cmd := range commands {
		var r catalog.Result
		s, r = s.Apply(cmd.ByNode(), uint64(i+1))
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	return s
}
