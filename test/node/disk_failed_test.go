package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/diskcheck"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// isOpenBelow reports whether this process has a descriptor for dir, or for a file in it.
func isOpenBelow(dir string) bool {
	for _, fd := range kit.Must(filepath.Glob("/proc/self/fd/*")) {
		if path, _ := os.Readlink(fd); strings.HasPrefix(path+"/", dir+"/") {
			return true
		}
	}
	return false
}

// TestFailedDiskIsReleased can be read and unmounted, and only a restart returns it to service.
func TestFailedDiskIsReleased(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.New(t, daemon.Config{})
		r.AddDisks(1)
		r.Config.Disks[0].Tier = "warm" // has no packs, so its readers keep files open
		r.Start()
		makeTable(t, r.Client)
		appendRows(r, 0, 20)
		checkRows(r, 20)

		path := r.Config.Disks[0].Path
		failed := r.Engine.Shards.LocalDisks()[0]
		failed.SetSuspect(errors.New("read-only file system"))
		r.Until("closed files", func(*catalog.State) bool { return !isOpenBelow(path) })
		checkRows(r, 20)
		r.Until("closed files after a read", func(*catalog.State) bool { return !isOpenBelow(path) })

		use := wire.SetDisk{ID: failed.ID(), Change: wire.DiskUse}
		_, addErr := rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, wire.AddDisk{Path: path})
		for _, err := range []error{addErr, rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, use)} {
			if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "restart node") {
				t.Errorf("using a failed disk: %v; want CONFLICT and the restart", err)
			}
		}

		r.Stop()
		r.Start()
		kit.NoError(t, rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, use))
		appendRows(r, 20, 30)
	})
}

// TestLostFilesAreDamage expects a problem that names the disk, while its files cannot be rebuilt.
func TestLostFilesAreDamage(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		makeTable(t, r.Client)
		appendRows(r, 0, 10)
		r.Stop()
		disk := testshard.Mount(t, r.Config.Disks[0].Path)
		testshard.Remove(t, disk, testshard.Names(t, disk)[0])

		r.Start()
		problems := r.Health(t.Context()).Problems
		for _, p := range problems {
			if p.Code == "disk_bad" && p.Disk == disk.ID() {
				return
			}
		}
		t.Errorf("no disk_bad in %+v", problems)
	})
}

func TestDisksOnOneDevice(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.New(t, daemon.Config{DeviceOf: diskcheck.DeviceOf})
		r.AddDisks(3)
		r.Start()
		makeTable(t, r.Client)
		appendRows(r, 0, 10)
		h := r.Health(t.Context())
		if h.Survives.Disks != 0 || !strings.HasPrefix(h.Summary, "not redundant") || h.Level != wire.LevelOK {
			t.Errorf("got %+v; want no disk to spare, and no problem", h)
		}
	})
}
