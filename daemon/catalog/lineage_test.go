package catalog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

func TestRecoveredState(t *testing.T) {
	s := NewState()
	s, _ = s.Apply(Command{Change: &RegisterNode{Node: "a", Name: "a"}}, 1)
	s, _ = s.Apply(Command{Change: &RegisterNode{Node: "b", Name: "b"}}, 2)
	s, _ = s.Apply(Command{Change: &OpenEpoch{Node: "a"}}, 3)
	s, _ = s.Apply(Command{Change: &OpenEpoch{Node: "a"}}, 4) // closes epoch 1
	next := s.Recovered("a", "x", time.Unix(100, 0), 0)
	var b bytes.Buffer
	if err := next.Encode(&b); err != nil {
		t.Fatal(err)
	}
	next, err := DecodeState(&b)
	if err != nil {
		t.Fatal(err)
	}
	if next.Index() != 5 || next.Lineage() != "1-x" || s.Lineage() != "0" || next.Epochs.Of("a") != 0 {
		t.Errorf("index %d, lineage %s after %s, open epoch %d; want 5, 1-x after 0, none",
			next.Index(), next.Lineage(), s.Lineage(), next.Epochs.Of("a"))
	}
	if n, _ := next.Topology.Node("b"); n.State != topology.NodeDown {
		t.Errorf("the other node is %s; want down", n.State)
	}
	wanted := map[Epoch]topology.Verdict{1: topology.Trash, 2: topology.Wait, 3: topology.Wait, 1 << 16: topology.Wait}
	for epoch, want := range wanted {
		if got := next.Verdict("d", topology.SegmentFile(base.NewSegmentID(epoch, 7))); got != want {
			t.Errorf("a file of epoch %d: %v; want %v", epoch, got, want)
		}
	}
	_, r := next.Apply(Command{Change: &OpenEpoch{Node: "a"}}, 6)
	if r.Epoch <= 2+1<<16 {
		t.Errorf("the next epoch is %d; want one that the lost branch cannot have given out", r.Epoch)
	}
	again := next.Recovered("a", "y", time.Unix(200, 0), 0)
	if again.Recovery().Number != 2 || !NewerLineage(again.Lineage(), next.Lineage()) ||
		SameLineage(again.Lineage(), next.Lineage()) {
		t.Errorf("a second recovery has lineage %s after %s", again.Lineage(), next.Lineage())
	}
}

// TestNothingGoesFromTheWrongPlaceAfterARecovery: a slot may have moved without
// this catalog knowing, so a member on another disk stays until all are found.
func TestNothingGoesFromTheWrongPlaceAfterARecovery(t *testing.T) {
	s := NewState()
	apply := func(cmd Command) {
		t.Helper()
		var r Result
		s, r = s.Apply(cmd.ByNode(), s.Index()+1)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	apply(Command{Change: &RegisterNode{
		Node:  "a",
		Name:  "a",
		Disks: []topology.DiskFacts{{ID: "d1", Tier: "hot"}, {ID: "d2", Tier: "hot"}, {ID: "d3", Tier: "hot"}},
	}})
	apply(Command{Change: &OpenEpoch{Node: "a"}})
	apply(Command{Change: &SetGroup{
		ID:     1,
		Tier:   "hot",
		Scheme: tiering.Scheme{Data: 1, Parity: 1},
		Disks:  []string{"d1", "d2"},
	}})
	apply(Command{Change: &CreateTable{CreateTable: wire.CreateTable{
		Name:   "t",
		Fields: []schema.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}},
	}}})
	id := base.NewSegmentID(1, 1)
	apply(Command{Change: &CommitSegments{
		Txn:      "x",
		Epoch:    1,
		Table:    1,
		SchemaID: 1,
		Segments: []Segment{{ID: id, SchemaID: 1, Rows: 1, Bytes: 1, Hash: "h"}},
		Stripes: []topology.NewStripe{{
			Stripe: topology.Stripe{ID: id, Group: 1, Data: []topology.Shard{{Segment: id, Bytes: 1, Hash: "h"}}},
			Placed: []string{"d1", "d2"},
		}},
	}})
	if got := s.Verdict("d3", topology.SegmentFile(id)); got != topology.Trash {
		t.Errorf("without a recovery: %v; want %v", got, topology.Trash)
	}
	s = s.Recovered("a", "x", time.Unix(1, 0), 0)
	apply(Command{Change: &MissShards{[]topology.ShardAt{{Stripe: id, Slot: 0, Disk: "d1"}}}})
	if got := s.Verdict("d3", topology.SegmentFile(id)); got != topology.Wait {
		t.Errorf("while a member is missing: %v; want %v", got, topology.Wait)
	}
	apply(Command{Change: &PlaceShards{[]topology.ShardAt{{Stripe: id, Slot: 0, Disk: "d1"}}}})
	if got := s.Verdict("d3", topology.SegmentFile(id)); got != topology.Wait {
		t.Errorf("when all are there, as far as nodes have looked: %v; want %v", got, topology.Wait)
	}
	apply(Command{Time: time.Unix(1, 0).Add(24 * time.Hour), Change: &OpenEpoch{Node: "a"}})
	if got := s.Verdict("d3", topology.SegmentFile(id)); got != topology.Trash {
		t.Errorf("when all are there: %v; want %v", got, topology.Trash)
	}
}

// TestRecoveredAfterManyProposals: what a recovery makes of a catalog that remembers as
// many proposals as it may can be read again.
func TestRecoveredAfterManyProposals(t *testing.T) {
	s := NewState()
	for i := range uint64(ProposalWindow + 1) {
		s, _ = s.Apply(proposed(Command{Change: &ReadmitShards{}}, fmt.Sprint(i), i), i+1)
	}
	next := s.Recovered("a", "x", time.Unix(100, 0), 0)
	if got := reencoded(t, next); got.Index() != next.Index() || got.Lineage() != next.Lineage() {
		t.Errorf("got index %d of %s; want %d of %s", got.Index(), got.Lineage(), next.Index(), next.Lineage())
	}
}

// TestLongHistoriesAreRead: a table keeps all schemas that it ever had, however many.
func TestLongHistoriesAreRead(t *testing.T) {
	w, _, table := ready(t)
	for i := range 4 {
		w.must(Command{Change: &AlterTable{
			Name: table.Name,
			Add: &schema.Field{
				Name:     fmt.Sprint("c", i),
				Type:     arrow.PrimitiveTypes.Int64,
				Nullable: true,
				Doc:      strings.Repeat("x", 5<<20),
			},
		}})
	}
	if got, err := reencoded(t, w.s).Table(table.Name); err != nil || got.Schema.ID != 5 {
		t.Errorf("got %v, %v; want schema 5", got, err)
	}
}
