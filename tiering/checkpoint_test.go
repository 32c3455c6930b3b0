package tiering_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	. "github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

func putCheckpoint(m *Disk, n int) error {
	return m.PutCheckpoint(fmt.Sprintf("%04d", n), fmt.Appendf(nil, "state %d", n))
}

// TestCheckpointsOutliveCrashes cuts the power before every operation of the
// second and third checkpoint: the newest that was acknowledged, or a newer
// one, is whole, and never fewer than one is there.
func TestCheckpointsOutliveCrashes(t *testing.T) {
	for cut := 0; ; cut++ {
		disk := crashfs.New()
		m := format(t, disk)
		if err := putCheckpoint(m, 1); err != nil {
			t.Fatal(err)
		}
		disk.CutAt(cut)
		done := 1
		for n := 2; n <= 4 && putCheckpoint(m, n) == nil; n++ {
			done = n
		}
		after := disk.Reboot(rand.New(rand.NewPCG(uint64(cut), 1)))
		m, err := Mount(after, "/m", cluster)
		if err != nil {
			t.Fatal(err)
		}
		all, err := m.Checkpoints()
		if err != nil || len(all) == 0 {
			t.Fatalf("cut %d: %v, %v; want checkpoints", cut, all, err)
		}
		if newest := filepath.Base(all[0]); newest < fmt.Sprintf("%04d.ckpt", done) {
			t.Errorf("cut %d: the newest is %s; want %04d or newer", cut, newest, done)
		}
		for _, path := range all {
			f, err := after.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(io.NewSectionReader(f, 0, 100))
			if want := "state " + filepath.Base(path)[3:4]; err != nil || string(b) != want {
				t.Errorf("cut %d: %s holds %q, %v; want %q", cut, path, b, err, want)
			}
		}
		if done == 4 {
			if len(all) != CheckpointKeep {
				t.Errorf("%d are kept; want %d", len(all), CheckpointKeep)
			}
			return
		}
	}
}

// TestCheckpointsAreSecret: they hold the key of the cluster's authority.
func TestCheckpointsAreSecret(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "m")
	if err := Format(OSFS{}, dir, cluster, "m1"); err != nil {
		t.Fatal(err)
	}
	m, err := Mount(OSFS{}, dir, cluster)
	if err != nil {
		t.Fatal(err)
	}
	if err := putCheckpoint(m, 1); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]os.FileMode{"catalog": 0o700, "catalog/0001.ckpt": 0o600} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: mode %v, %v; want %v", name, info.Mode().Perm(), err, want)
		}
	}
}

func TestCheckpointThatFailsLeavesNothing(t *testing.T) {
	disk := crashfs.New()
	m := format(t, disk)
	disk.SetCapacity(1 << 16)
	if err := m.PutCheckpoint("a", make([]byte, 1<<17)); !errors.Is(err, ErrDiskFull) {
		t.Errorf("got %v; want %v", err, ErrDiskFull)
	}
	entries, err := disk.ReadDir("/m/catalog")
	if err != nil || len(entries) != 0 {
		t.Errorf("%v, %v is left; want nothing", entries, err)
	}
	if m.Suspect() != nil {
		t.Errorf("a full disk is suspect: %v", m.Suspect())
	}
	disk.FailSync(func(string) error { return errors.New("no sync") })
	if err := putCheckpoint(m, 1); !errors.Is(err, ErrSuspect) || m.Suspect() == nil {
		t.Errorf("after a failed sync: %v; want that the disk is suspect", err)
	}
}
