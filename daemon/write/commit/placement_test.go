package commit

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
)

// overtakenBy returns a proposer that commits a change just before its first proposal.
func overtakenBy(g *Committer, change catalog.Change) func(context.Context, catalog.Command) (catalog.Result, error) {
	return func(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
		if change != nil {
			kit.Must(g.Catalog.Change(ctx, catalog.Command{Change: change}))
			change = nil
		}
		return g.Catalog.Propose(ctx, cmd)
	}
}

func TestGroupGrowsDuringProposal(t *testing.T) {
	for _, isTransaction := range []bool{false, true} {
		g, node := newCommitter(t)
		w, draft := writeOneRow(g, node)
		written := draft.Stripes[0]
		cmd := draft.Command()
		if isTransaction {
			cmd = catalog.Command{Change: &catalog.Transaction{Changes: []catalog.Command{cmd}}}
		}

		node.AddDisks("e")
		g.propose = overtakenBy(g, &catalog.SetGroup{
			ID:      1,
			IfIndex: g.Catalog.View().Topology.Groups()[0].Index,
			Tier:    "hot",
			Scheme:  tiering.Scheme{Data: 1, Parity: 1},
			Disks:   []string{"d", "e"},
		})
		kit.Must(w.Propose(g.ctx, cmd))
		kit.Must(g.Segments.Shards.OpenOn(g.ctx, "e", topology.SegmentFile(written.ID), written.Data[0].Bytes)).Close()
	}
}

func TestParityGroupChangesDuringProposal(t *testing.T) {
	scheme := tiering.Scheme{Data: 2, Parity: 2}
	disks := []string{"d", "e", "f", "g"}
	for _, isRemoved := range []bool{false, true} {
		g, node := newCommitter(t)
		node.AddDisks("e", "f", "g", "h")
		group := catalog.SetGroup{ID: 2, Tier: "hot", Scheme: scheme, Disks: disks}
		group.IfIndex = kit.Must(g.Catalog.Change(g.ctx, catalog.Command{Change: &group})).Index
		group.Disks = []string{"d", "e", "f", "h"}
		var change catalog.Change = &group
		if isRemoved {
			change = &catalog.RemoveGroup{ID: 2, IfIndex: group.IfIndex}
		}

		draft := g.NewDraft(node.Table("t"), "append")
		st := topology.NewStripe{Stripe: topology.Stripe{Group: 2}, Placed: disks}
		for range 2 {
			id := kit.Must(g.Segments.NewID())
			seg := catalog.Segment{ID: id, SchemaID: draft.SchemaID, Rows: 1, Bytes: 100, Hash: "00"}
			draft.Segments = append(draft.Segments, seg)
			st.Data = append(st.Data, topology.Shard{Segment: id, Bytes: 100, Hash: "00"})
			st.Parity = append(st.Parity, topology.Shard{Bytes: 100, Hash: "00"})
		}
		st.ID = st.Data[0].Segment
		draft.Stripes = []topology.NewStripe{st}

		g.propose = overtakenBy(g, change)
		kit.Must(g.Propose(g.ctx, draft.Command()))
		if at, _ := g.Catalog.View().Topology.Locate(st.ID); at.Missing != 0 || at.Group.Slots[3].Disk != "g" {
			t.Errorf("the stripe is at %+v; want all shards on the disks %v", at, disks)
		}
	}
}
