package repair

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/tiering"
)

// comeBack starts an evicted node with its disk.
func comeBack(r *shardstest.TestCluster, node string) {
	r.Apply(catalog.Command{Change: &catalog.RegisterNode{
		Node:    node,
		Name:    node,
		Address: node + ":1",
		Disks:   []topology.DiskFacts{{ID: node + "d1", Tier: "hot", Bytes: 1 << 40}},
	}})
	r.Apply(catalog.Command{Change: &catalog.OpenEpoch{Node: node}})
}

// reconciler returns a Sweeper for the disks of a node.
func reconciler(r *shardstest.TestCluster, node string) *Sweeper {
	b := bench(r, node)
	return &Sweeper{
		Shards: r.Store(node), Logger: b.Logger, Propose: b.Propose, Forget: func(...catalog.SegmentID) {},
		Read: func(context.Context) (*catalog.State, error) { return r.State(), nil }, View: r.State,
	}
}

// TestEvictedDisksReturn evicts all nodes with a copy, or too many with shards of a
// stripe, so that nothing can be rebuilt. When the first node returns, its shards are
// kept and found.
func TestEvictedDisksReturn(t *testing.T) {
	for _, c := range []struct {
		name   string
		scheme tiering.Scheme
		slots  []string // before
		lost   []string // nodes
		then   []string // slots after
		rows   [][]byte
	}{
		{
			"copies", tiering.Scheme{Data: 1, Parity: 1}, []string{"n1d1", "n2d1"}, []string{"n1", "n2"},
			[]string{"n3d1", "n4d1"}, contents()[:1],
		},
		{
			"parity", tiering.Scheme{Data: 2, Parity: 2}, []string{"n1d1", "n2d1", "n3d1", "n4d1"},
			[]string{"n1", "n2", "n3"}, []string{"n5d1", "n6d1", "n7d1", "n4d1"}, contents()[:2],
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := shardstest.New(t, 7, 1)
			at := r.Stripe(r.Group(c.scheme, c.slots...), c.rows...)
			for _, node := range c.lost {
				r.Apply(setNode(node, topology.NodeLost))
			}
			r.Apply(move(r, 1, c.then...))
			rebuilt := bench(r, c.then[0][:2])
			if placed, err := rebuilt.Pass(t.Context(), r.State()); placed != 0 || err != nil {
				t.Fatalf("placed %d, %v; want none: there is nothing to rebuild it from", placed, err)
			}
			if at, _ := r.State().Topology.Locate(at.ID); len(at.Quarantined) == 0 {
				t.Fatal("want it set aside")
			}
			comeBack(r, "n1")
			if _, err := reconciler(r, "n1").Reconcile(t.Context(), r.Store("n1").LocalDisks()...); err != nil {
				t.Fatal(err)
			}
			if placed, err := rebuilt.Pass(t.Context(), r.State()); placed != 1 || err != nil {
				t.Fatalf("placed %d, %v; want 1, from the disk that is back", placed, err)
			}
			now, _ := r.State().Topology.Locate(at.ID)
			if now.Missing.Has(0) {
				t.Fatal("the catalog misses what was placed")
			}
			got, err := r.Content(c.then[0], topology.SegmentFile(at.ID))
			if err != nil || shardstest.Hash(got) != at.Data[0].Hash {
				t.Errorf("got hash %s, %v; want %s", shardstest.Hash(got), err, at.Data[0].Hash)
			}
		})
	}
}

// TestEvictedDiskHelps evicts a disk while two others are down. When it returns, its
// shard is used instead of those.
func TestEvictedDiskHelps(t *testing.T) {
	r := shardstest.New(t, 5, 1)
	at := r.Stripe(r.Group(tiering.Scheme{Data: 2, Parity: 2}, "n1d1", "n2d1", "n3d1", "n4d1"), contents()[:2]...)
	r.Apply(setNode("n1", topology.NodeLost))
	r.Apply(move(r, 1, "n5d1", "n2d1", "n3d1", "n4d1"))
	r.Down("n2d1", "n3d1")
	r.Apply(setNode("n2", topology.NodeDown))
	r.Apply(setNode("n3", topology.NodeDown))
	if placed, err := bench(r, "n5").Pass(t.Context(), r.State()); placed != 0 || err != nil {
		t.Fatalf("placed %d, %v; want none: one shard is there", placed, err)
	}
	comeBack(r, "n1")
	if _, err := reconciler(r, "n1").Reconcile(t.Context(), r.Store("n1").LocalDisks()...); err != nil {
		t.Fatal(err)
	}
	if placed, err := bench(r, "n5").Pass(t.Context(), r.State()); placed != 1 || err != nil {
		t.Fatalf("placed %d, %v; want 1, from the disk that is back", placed, err)
	}
	whole(t, r, at.ID, "n5d1")
}

// TestTheLastCopyIsDamaged evicts two of three copies and damages the third. The copy of
// a returning node replaces it.
func TestTheLastCopyIsDamaged(t *testing.T) {
	r := shardstest.New(t, 5, 1)
	at := r.Stripe(r.Group(tiering.Scheme{Data: 1, Parity: 2}, "n1d1", "n2d1", "n3d1"), content(1, 1000))
	r.Flip("n1d1", topology.SegmentFile(at.ID), 77)
	r.Apply(setNode("n2", topology.NodeLost))
	r.Apply(setNode("n3", topology.NodeLost))
	r.Apply(move(r, 1, "n1d1", "n4d1", "n5d1"))
	if placed, err := bench(r, "n4").Pass(t.Context(), r.State()); placed != 0 || err != nil {
		t.Fatalf("placed %d, %v; want none: the copy that is left is wrong", placed, err)
	}
	comeBack(r, "n2")
	if _, err := reconciler(r, "n2").Reconcile(t.Context(), r.Store("n2").LocalDisks()...); err != nil {
		t.Fatal(err)
	}
	if placed, err := bench(r, "n4").Pass(t.Context(), r.State()); placed != 1 || err != nil {
		t.Fatalf("placed %d, %v; want 1, from the disk that is back", placed, err)
	}
	got, err := r.Content("n4d1", topology.SegmentFile(at.ID))
	if err != nil || shardstest.Hash(got) != at.Data[0].Hash {
		t.Errorf("got hash %s, %v; want %s", shardstest.Hash(got), err, at.Data[0].Hash)
	}
}

// TestWrongBytesAreNotFound expects that a file with the right name and size but the
// wrong hash is not used.
func TestWrongBytesAreNotFound(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	at := r.Stripe(r.Group(tiering.Scheme{Data: 1, Parity: 1}, "n1d1", "n2d1"), content(1, 1000))
	r.Flip("n1d1", topology.SegmentFile(at.ID), 77)
	r.Apply(setNode("n1", topology.NodeLost))
	r.Apply(setNode("n2", topology.NodeLost))
	r.Apply(move(r, 1, "n3d1", "n4d1"))
	comeBack(r, "n1")
	if placed, err := bench(r, "n3").Pass(t.Context(), r.State()); placed != 0 || err != nil {
		t.Errorf("placed %d, %v; want none", placed, err)
	}
}

// TestDamageWhileANodeIsAway expects that a damaged shard is kept while its stripe can
// lose no other one, because most of its bytes are needed.
func TestDamageWhileANodeIsAway(t *testing.T) {
	for _, scrubbed := range []bool{false, true} {
		r := shardstest.New(t, 3, 2)
		rebuilder := bench(r, "n1")
		at := r.Stripe(r.Group(four2, "n1d1", "n1d2", "n2d1", "n2d2", "n3d1", "n3d2"), contents()...)
		r.Flip("n1d1", topology.SegmentFile(at.Data[0].Segment), 77)
		damaged := topology.ShardAt{Stripe: at.ID, Slot: 0, Disk: "n1d1"}
		missing := func() bool { now, _ := r.State().Topology.Locate(at.ID); return now.Missing.Has(0) }

		r.Apply(setNode("n3", topology.NodeDown))
		reported := scrubbed && reconciler(r, "n1").Damaged(t.Context(), damaged, tiering.ErrCorrupt)
		if reported || rebuilder.ReportDamaged(t.Context(), r.State(), damaged) ||
			rebuilder.RetryDamaged(t.Context(), r.State()) || missing() {
			t.Error("it is missing now, and with it the segments of the node that is away")
		}
		comeBack(r, "n3")
		if scrubbed {
			reported = reconciler(r, "n1").Damaged(t.Context(), damaged, tiering.ErrCorrupt)
		} else {
			reported = rebuilder.RetryDamaged(t.Context(), r.State())
		}
		if !reported || !missing() {
			t.Errorf("scrubbed %v: it is not rebuilt though all others are there", scrubbed)
		}
	}
}
