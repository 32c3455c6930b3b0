package repair

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// checkpointed returns a cluster with one stripe, and the sweeper of its first node, which has saved a checkpoint.
func checkpointed(t *testing.T) (*shardstest.TestCluster, *Sweeper, topology.ShardFile) {
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(tiering.Scheme{Data: 1, Parity: 1}, "n1d1", "n2d1"), content(1, 1000))
	s := reconciler(r, "n1")
	s.Checkpoints = recovery.NewCheckpointer(recovery.CheckpointConfig{
		View:      r.State,
		Disks:     r.Store("n1").LocalDisks,
		Manifests: manifest.Offline(nil),
		Logger:    s.Logger,
	})
	if err := s.Checkpoints.Save(); err != nil {
		t.Fatal(err)
	}
	return r, s, topology.SegmentFile(at.ID)
}

func purgeTable(r *shardstest.TestCluster) {
	r.Apply(catalog.Command{Change: &catalog.DropTable{Name: "t"}})
	r.Apply(catalog.Command{Change: &catalog.PurgeDropped{}})
}

// collections are the ways in which the file of the first node becomes garbage, followed by the background work that
// collects it.
func collections(t *testing.T) map[string]func(*shardstest.TestCluster, *Sweeper) {
	return map[string]func(*shardstest.TestCluster, *Sweeper){
		"expired": func(r *shardstest.TestCluster, s *Sweeper) {
			purgeTable(r)
			s.Sweep(t.Context(), r.State())
		},
		"moved": func(r *shardstest.TestCluster, s *Sweeper) {
			r.Apply(move(r, 1, "n3d1", "n2d1"))
			_, _ = bench(r, "n3").Pass(t.Context(), r.State())
			_, _ = s.ReconcileDisk(t.Context(), "n1d1")
		},
	}
}

// TestCheckpointPrecedesCollection expects that a file leaves a disk only when the newest checkpoint there does not
// need it.
func TestCheckpointPrecedesCollection(t *testing.T) {
	for name, collect := range collections(t) {
		r, s, file := checkpointed(t)
		collect(r, s)
		if _, err := r.Content("n1d1", file); !tiering.IsNotExist(err) {
			t.Errorf("%s: %v; want the file gone", name, err)
		}
		newest, err := recovery.NewestOf(nil, r.Store("n1").LocalDisks())
		if err != nil || newest.Verdict("n1d1", file) == topology.Keep {
			t.Errorf("%s: the newest checkpoint needs a file that was collected (%v)", name, err)
		}
	}
}

// TestCollectionWithoutCheckpoint keeps garbage while checkpoints fail, unless a command reclaims space on full disks.
// The old copy of a moved shard needs no command, because a recovery reads the new one.
func TestCollectionWithoutCheckpoint(t *testing.T) {
	for errno, collected := range map[syscall.Errno]bool{syscall.EIO: false, syscall.ENOSPC: true} {
		for name, collect := range collections(t) {
			r, s, file := checkpointed(t)
			r.FS("n1d1").Before(func(_ crashfs.Op, path string) error {
				if strings.HasSuffix(path, "new.tmp") {
					return &fs.PathError{Op: "write", Path: path, Err: errno}
				}
				return nil
			})
			collect(r, s)
			isKept := !collected || name != "moved"
			if _, err := r.Content("n1d1", file); (err == nil) != isKept {
				t.Errorf("%s, %v: after background work: %v; want the file kept: %v", name, errno, err, isKept)
			}
			s.Reclaim(t.Context(), r.State())
			if _, err := r.Content("n1d1", file); tiering.IsNotExist(err) != collected {
				t.Errorf("%s, %v: the file: %v; want it collected: %v", name, errno, err, collected)
			}
		}
	}
}
