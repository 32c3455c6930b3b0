package shards_test

import (
	"errors"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
)

// movedMeanwhile writes a segment to the first two of three disks, and gives its group
// others then.
func movedMeanwhile(t *testing.T, disks ...string) (r *shardstest.TestCluster, st topology.NewStripe, b []byte) {
	t.Helper()
	r = shardstest.New(t, 3, 1)
	b = content(1, 1<<20+7)
	id := r.Group(copies(2), "n1d1", "n2d1")
	st, err := write(r, "n1", r.NewID("n1"), b)
	if err != nil {
		t.Fatal(err)
	}
	r.Apply(catalog.Command{Change: &catalog.SetGroup{
		ID:      id,
		IfIndex: r.State().Topology.Groups()[0].Index,
		Tier:    "hot",
		Scheme:  copies(2),
		Disks:   disks,
	}})
	return r, st, b
}

// TestComplete: while a load goes on its group gets other disks. What was written
// before is copied to them, and the commit takes it.
func TestComplete(t *testing.T) {
	r, st, b := movedMeanwhile(t, "n1d1", "n3d1")
	if err := r.Try(r.CommitOf(st)); !fault.IsCode(err, fault.Unavailable) {
		t.Fatalf("a commit of a segment on one of its two disks: %v; want %s", err, fault.Unavailable)
	}
	whole, err := r.Store("n1").Complete(t.Context(), r.State(), st)
	if err != nil {
		t.Fatal(err)
	}
	r.Apply(r.CommitOf(whole))
	r.Reboot("n3", nil) // what was acknowledged was synced
	if got := has(t, r, topology.SegmentFile(st.ID), b, three...); got != "n1d1 n3d1" {
		t.Errorf("the segment is on %q; want it on the disks of its group alone", got)
	}
	if again, err := r.Store("n1").Complete(
		t.Context(), r.State(), whole,
	); err != nil || &again.Placed[0] != &whole.Placed[0] {
		t.Errorf("a whole one is placed as %v, %v; want it as it is", again.Placed, err)
	}
}

// TestCompleteFails: a copy that cannot be made changes nothing, and one of bytes that
// were read wrongly is not left there.
func TestCompleteFails(t *testing.T) {
	for _, mishap := range []string{"away", "garbled"} {
		r, st, b := movedMeanwhile(t, "n3d1", "n2d1")
		if mishap == "away" {
			r.Down("n3d1")
		} else {
			r.Flip("n1d1", topology.SegmentFile(st.ID), 4711)
		}
		got, err := r.Store("n1").Complete(t.Context(), r.State(), st)
		if mishap == "garbled" && !errors.Is(err, tiering.ErrCorrupt) {
			t.Errorf("%s: %v; want %v", mishap, err, tiering.ErrCorrupt)
		}
		if err := r.Try(r.CommitOf(got)); !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("%s: the commit: %v; want %s", mishap, err, fault.Unavailable)
		}
		if on := has(t, r, topology.SegmentFile(st.ID), b, "n3d1"); on != "" {
			t.Errorf("%s: it is on %s", mishap, on)
		}
	}
}

// TestCompleteAfterSecondNodeJoins has both copies on the first node, while one slot is moving to the second.
func TestCompleteAfterSecondNodeJoins(t *testing.T) {
	r := shardstest.New(t, 2, 2)
	setSecondNode := func(state topology.DiskState) {
		r.Apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n2d1", State: state}})
		r.Apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n2d2", State: state}})
	}
	setSecondNode(topology.DiskLost)
	id := r.Group(copies(2), "n1d1", "n1d2")
	r.Apply(r.CommitOf(kit.Must(write(r, "n1", r.NewID("n1"), content(1, 100))))) // keeps the slot moving
	st := kit.Must(write(r, "n1", r.NewID("n1"), content(2, 100)))

	setSecondNode(topology.DiskUp)
	r.Apply(catalog.Command{Change: &catalog.SetGroup{
		ID:      id,
		IfIndex: r.State().Topology.Groups()[0].Index,
		Tier:    "hot",
		Scheme:  copies(2),
		Disks:   []string{"n1d1", "n2d1"},
	}})
	r.Apply(r.CommitOf(kit.Must(r.Store("n1").Complete(t.Context(), r.State(), st))))
}
