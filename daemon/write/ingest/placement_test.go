package ingest

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// addDisks gives the node of newLoneIngester further disks.
func addDisks(t *testing.T, g *Ingester, ids ...string) {
	for _, id := range ids {
		fs := crashfs.New()
		kit.NoError(t, tiering.Format(fs, "/m", "c", id))
		g.Shards.Add(kit.Must(tiering.Mount(fs, "/m", "c")))
	}
	node := &catalog.RegisterNode{Node: "n", Name: "n"}
	for _, disk := range g.Shards.LocalDisks() {
		node.Disks = append(node.Disks, catalog.DiskFacts{ID: disk.ID(), Tier: "hot", Bytes: 1 << 40})
	}
	kit.Must(g.Catalog.Change(t.Context(), catalog.Command{Change: node}))
}

// overtakenBy returns a proposer that commits a change just before its first proposal.
func overtakenBy(g *Ingester, change catalog.Change) proposer {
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
		gr, table := newKeyedTable(t)
		g := gr.g
		draft := kit.Must(g.Draft(g.ctx, table, keyedRows(table, 5, 9), nil, tiering.ForData))
		draft.Operation = "append"
		written := draft.Stripes[0]
		cmd := catalog.Command{Change: draft}
		if isTransaction {
			cmd = catalog.Command{Change: &catalog.Transaction{Changes: []catalog.Command{cmd}}}
		}

		addDisks(t, g, "e")
		r, _, err := g.offer(g.ctx, "", cmd, overtakenBy(g, &catalog.SetGroup{
			ID:      1,
			IfIndex: g.Catalog.View().Topology.Groups()[0].Index,
			Tier:    "hot",
			Scheme:  tiering.Scheme{Data: 1, Parity: 1},
			Disks:   []string{"d", "e"},
		}))
		if err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
		kit.Must(g.Shards.OpenOn(g.ctx, "e", catalog.SegmentFile(written.ID), written.Data[0].Bytes)).Close()
	}
}

func TestParityGroupChangesDuringProposal(t *testing.T) {
	scheme := tiering.Scheme{Data: 2, Parity: 2}
	disks := []string{"d", "e", "f", "g"}
	for _, isRemoved := range []bool{false, true} {
		g := newLoneIngester(t)
		addDisks(t, g, "e", "f", "g", "h")
		group := catalog.SetGroup{ID: 2, Tier: "hot", Scheme: scheme, Disks: disks}
		group.IfIndex = kit.Must(g.Catalog.Change(g.ctx, catalog.Command{Change: &group})).Index
		group.Disks = []string{"d", "e", "f", "h"}
		var change catalog.Change = &group
		if isRemoved {
			change = &catalog.RemoveGroup{ID: 2, IfIndex: group.IfIndex}
		}

		draft := g.newDraft(kit.Must(g.Catalog.View().Table("t")))
		draft.Operation = "append"
		st := catalog.NewStripe{Stripe: catalog.Stripe{Group: 2}, Placed: disks}
		for range 2 {
			id := kit.Must(g.Segments.NewID())
			seg := catalog.Segment{ID: id, SchemaID: draft.SchemaID, Rows: 1, Bytes: 100, Hash: "00"}
			draft.Segments = append(draft.Segments, seg)
			st.Data = append(st.Data, catalog.Shard{Segment: id, Bytes: 100, Hash: "00"})
			st.Parity = append(st.Parity, catalog.Shard{Bytes: 100, Hash: "00"})
		}
		st.ID = st.Data[0].Segment
		draft.Stripes = []catalog.NewStripe{st}

		r, _, err := g.offer(g.ctx, "", catalog.Command{Change: draft}, overtakenBy(g, change))
		if err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
		if at, _ := g.Catalog.View().Topology.Locate(st.ID); at.Missing != 0 || at.Group.Slots[3].Disk != "g" {
			t.Errorf("the stripe is at %+v; want all shards on the disks %v", at, disks)
		}
	}
}
