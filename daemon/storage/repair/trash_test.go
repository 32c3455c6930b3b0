package repair

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/tiering"
)

// TestSlotReturnsDuringCleanup moves a slot back to a disk while its old files go to the
// trash. They must stay at all times, because the node may crash.
func TestSlotReturnsDuringCleanup(t *testing.T) {
	for name, early := range map[string]int{"before": 0, "during": 1} {
		t.Run(name, func(t *testing.T) {
			r := shardstest.New(t, 3, 1)
			at := r.Stripe(r.Group(tiering.Scheme{Data: 1, Parity: 1}, "n1d1", "n2d1"), content(1, 1000))
			r.Apply(move(r, 1, "n3d1", "n2d1"))
			if placed, err := bench(r, "n3").Pass(t.Context(), r.State()); placed != 1 || err != nil {
				t.Fatalf("placed %d, %v; want 1", placed, err)
			}
			moved := r.State()
			r.Apply(move(r, 1, "n1d1", "n2d1"))
			if placed, err := bench(r, "n1").Pass(t.Context(), r.State()); placed != 1 || err != nil {
				t.Fatalf("placed %d, %v; want 1: it is there", placed, err)
			}
			s := reconciler(r, "n1")
			s.Read = func(context.Context) (*catalog.State, error) { return moved, nil }
			asked := 0
			s.View = func() *catalog.State {
				whole(t, r, at.ID, "n1d1")
				asked++
				if asked <= early {
					return moved
				}
				return r.State()
			}
			if _, err := s.Reconcile(t.Context(), r.Store("n1").LocalDisks()...); err != nil {
				t.Fatal(err)
			}
			whole(t, r, at.ID, "n1d1")
		})
	}
}

// TestKeepAfterTrash: a rebuild cannot adopt a file that the sweeper has trashed since it was read.
func TestKeepAfterTrash(t *testing.T) {
	r := shardstest.New(t, 1, 1)
	name := topology.SegmentFile(r.Stripe(r.Group(tiering.Scheme{Data: 1}, "n1d1"), content(1, 10)).ID).String()
	disk := r.Store("n1").LocalDisks()[0]
	for _, garbage := range []bool{false, true} {
		trashed, err := disk.TrashIf([]string{name}, 1, func(string) bool { return garbage })
		if (trashed == 1) != garbage || err != nil {
			t.Fatalf("trashed %v, %v; want %v", trashed, err, garbage)
		}
		if err := disk.Keep(name); tiering.IsNotExist(err) != garbage {
			t.Errorf("garbage %v: Keep returns %v", garbage, err)
		}
	}
	if trashed, err := disk.TrashIf([]string{name}, 2, func(string) bool { return true }); trashed != 0 || err != nil {
		t.Errorf("a second sweep has trashed %v, %v; want nothing", trashed, err)
	}
}

// TestWaitingFileIsTrashed expects that a file on an old disk stays until its stripe is
// complete elsewhere.
func TestWaitingFileIsTrashed(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	at := r.Stripe(r.Group(tiering.Scheme{Data: 1, Parity: 1}, "n1d1", "n2d1"), content(1, 1000))
	r.Apply(setNode("n1", topology.NodeLost))
	r.Apply(move(r, 1, "n3d1", "n2d1"))
	comeBack(r, "n1")
	s := reconciler(r, "n1")
	file := topology.SegmentFile(at.ID)
	if _, err := s.Reconcile(t.Context(), r.Store("n1").LocalDisks()...); err != nil {
		t.Fatal(err)
	}
	s.Sweep(t.Context(), r.State())
	if _, err := r.Content("n1d1", file); err != nil {
		t.Fatalf("while a copy is missing: %v; want it there", err)
	}
	if placed, err := bench(r, "n3").Pass(t.Context(), r.State()); placed != 1 || err != nil {
		t.Fatalf("placed %d, %v; want 1", placed, err)
	}
	r.Apply(setNode("n2", topology.NodeDown))
	s.Sweep(t.Context(), r.State())
	if _, err := r.Content("n1d1", file); err != nil {
		t.Fatalf("while a copy is on a node that is down: %v; want it there", err)
	}
	r.Apply(setNode("n2", topology.NodeUp))
	s.Sweep(t.Context(), r.State())
	if _, err := r.Content("n1d1", file); !tiering.IsNotExist(err) {
		t.Errorf("when all are there: %v; want it gone", err)
	}
}

// TestWaitingFileOfDroppedStripe drops the stripe of a waiting file. The other nodes have
// confirmed that before the file is checked again.
func TestWaitingFileOfDroppedStripe(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	at := r.Stripe(r.Group(tiering.Scheme{Data: 1, Parity: 1}, "n2d1", "n3d1"), content(1, 1000))
	r.Apply(setNode("n2", topology.NodeLost))
	r.Apply(move(r, 1, "n4d1", "n3d1"))
	comeBack(r, "n2")
	s := reconciler(r, "n2")
	file := topology.SegmentFile(at.ID)
	if _, err := s.Reconcile(t.Context(), r.Store("n2").LocalDisks()...); err != nil {
		t.Fatal(err)
	}
	r.Apply(catalog.Command{Change: &catalog.DropTable{Name: "t"}})
	r.Apply(catalog.Command{Change: &catalog.PurgeDropped{}})
	for _, other := range []string{"n3", "n4"} {
		reconciler(r, other).Sweep(t.Context(), r.State())
	}
	if v := r.State().Verdict("n2d1", file); v != topology.Wait {
		t.Fatalf("the catalog says %v; want Wait: it cannot know", v)
	}
	s.Sweep(t.Context(), r.State())
	if _, err := r.Content("n2d1", file); !tiering.IsNotExist(err) {
		t.Errorf("after its stripe: %v; want it gone", err)
	}
}

// TestGarbageInBatches has more garbage than fits into one command of the catalog.
func TestGarbageInBatches(t *testing.T) {
	r := shardstest.New(t, 1, 1)
	group := r.Group(tiering.Scheme{Data: 1}, "n1d1")
	var stripes []topology.NewStripe
	for range 2*maxPerCommand + 1 {
		id := r.NewID("n1")
		stripes = append(stripes, topology.NewStripe{
			Stripe: topology.Stripe{
				ID:    id,
				Group: group,
				Data:  []topology.Shard{{Segment: id, Bytes: 1, Hash: shardstest.Hash(nil)}},
			},
			Placed: []string{"n1d1"},
		})
	}
	r.Apply(r.CommitOf(stripes...))
	r.Apply(catalog.Command{Change: &catalog.DropTable{Name: "t"}})
	r.Apply(catalog.Command{Change: &catalog.PurgeDropped{}})
	s := reconciler(r, "n1")
	var parts []int
	s.Propose = func(_ context.Context, cmd catalog.Command) error {
		parts = append(parts, len(cmd.Change.(*catalog.ForgetShards).Shards))
		return r.Try(cmd)
	}
	s.Sweep(t.Context(), r.State())
	want := []int{maxPerCommand, maxPerCommand, 1}
	if !slices.Equal(parts, want) || len(r.State().Topology.Garbage()) > 0 {
		t.Errorf("commands for %v stripes, %d are left; want %v and none",
			parts, len(r.State().Topology.Garbage()), want)
	}
}

// TestTrashIsOneLogLine moves twenty files to the trash at once, and then one every ten seconds. That
// is one line in the log each minute.
func TestTrashIsOneLogLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 1, 1)
		group := r.Group(tiering.Scheme{Data: 1}, "n1d1")
		for i := range uint64(20) {
			r.Stripe(group, content(i, 10))
		}
		r.Apply(catalog.Command{Change: &catalog.DropTable{Name: "t"}})
		r.Apply(catalog.Command{Change: &catalog.PurgeDropped{}})

		var log bytes.Buffer
		s := reconciler(r, "n1")
		s.Logger = slog.New(slog.NewTextHandler(&log, nil))
		for range 12 {
			s.Sweep(t.Context(), r.State())
			s.trashed.add(1)
			time.Sleep(10 * time.Second)
		}
		text := log.String()
		if strings.Count(text, "\n") != 2 || !strings.Contains(text, "files=20\n") ||
			!strings.Contains(text, "files=6\n") {
			t.Errorf("two minutes are in the log as\n%swant one line for 20 files, and one for 6", text)
		}
	})
}

// TestReconcileDetachedDisk detaches a disk with an uncommitted file after its files were listed.
func TestReconcileDetachedDisk(t *testing.T) {
	r := shardstest.New(t, 1, 1)
	r.Put("n1d1", topology.SegmentFile(r.NewID("n1")), content(1, 10))
	s := reconciler(r, "n1")
	s.Read = func(context.Context) (*catalog.State, error) {
		s.Shards.Remove("n1d1")
		return r.State(), nil
	}
	if missing, err := s.Reconcile(t.Context(), s.Shards.LocalDisks()...); missing != 0 || err != nil {
		t.Errorf("%d shards are missing, %v; want none", missing, err)
	}
}
