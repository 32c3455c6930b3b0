package tiering_test

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	. "github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// TestSyncTime: a sound disk says what an fsync takes and keeps nothing of
// that; one whose fsync fails is suspect, and one that is full takes no probe.
func TestSyncTime(t *testing.T) {
	disk, m := newFullable(t, 100_000)
	if took, err := m.SyncTime(); took <= 0 || err != nil {
		t.Errorf("got %v, %v; want some time", took, err)
	}
	left, err := m.Temporary()
	files, err2 := m.Inventory()
	if len(left)+len(files) > 0 || err != nil || err2 != nil {
		t.Errorf("it left %v and %v, %v, %v", left, files, err, err2)
	}
	disk.SetCapacity(100)
	if _, err := m.SyncTime(); !errors.Is(err, ErrDiskFull) || m.Suspect() != nil {
		t.Errorf("a full disk: %v, suspect %v; want ErrDiskFull alone", err, m.Suspect())
	}
	disk.SetCapacity(100_000)
	disk.FailSync(func(path string) error {
		if strings.Contains(path, ProbeName) {
			return syscall.EIO
		}
		return nil
	})
	if _, err := m.SyncTime(); !errors.Is(err, ErrSuspect) || m.Suspect() == nil {
		t.Errorf("an fsync that fails: %v, suspect %v; want a suspect disk", err, m.Suspect())
	}
	if left, err := m.Temporary(); len(left) > 0 || err != nil {
		t.Errorf("it left %v, %v", left, err)
	}
}

func TestSyncTimeWritesBeforeEachSync(t *testing.T) {
	disk, m := newFullable(t, 100_000)
	dirty := false
	disk.Before(func(op crashfs.Op, _ string) error {
		switch op {
		case crashfs.OpWrite:
			dirty = true
		case crashfs.OpSync:
			if !dirty {
				t.Error("the probe timed an fsync that had nothing to write")
			}
			dirty = false
		}
		return nil
	})
	if _, err := m.SyncTime(); err != nil {
		t.Fatal(err)
	}
}
