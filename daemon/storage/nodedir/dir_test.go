package nodedir

import (
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// TestDiskIsLocked expects that only one node can lock a disk, and that it can do so
// twice.
func TestDiskIsLocked(t *testing.T) {
	dir := t.TempDir()
	one := &Dir{stallAfter: time.Minute} // otherwise work on the directory outlives the test
	other := &Dir{stallAfter: time.Minute}
	for range 2 {
		if err := one.lockDisk(dir); err != nil {
			t.Fatal(err)
		}
	}
	if err := other.lockDisk(dir); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("the disk of another: %v; want CONFLICT", err)
	}
	for _, l := range one.locks {
		l.Close()
	}
	if err := other.lockDisk(dir); err != nil {
		t.Errorf("once it is free: %v", err)
	}
	for _, l := range other.locks {
		l.Close()
	}
}

// TestSharing finds disks that share a file system with something else.
func TestSharing(t *testing.T) {
	devices := map[string]uint64{
		"/":              1,
		"/lake":          1,
		"/lake/disks/0":  1,
		"/mnt/unmounted": 1,
		"/mnt/a":         2,
		"/mnt/b":         3,
		"/mnt/b/again":   3,
	}
	device := func(dir string) (uint64, bool) { at, ok := devices[dir]; return at, ok }
	for _, c := range []struct {
		own   string
		disks []string
		want  []sharedDevice
	}{
		{"/lake", []string{"/lake/disks/0"}, nil},
		{"/lake", []string{"/mnt/a", "/mnt/b", "/mnt/gone"}, nil},
		{"/lake", []string{"/mnt/a", "/mnt/unmounted"}, []sharedDevice{{"/mnt/unmounted", "/"}}},
		{"/lake", []string{"/lake/disks/0", "/mnt/unmounted"}, nil}, // a trial: all on one device
		{
			"/lake", []string{"/lake/disks/0", "/mnt/a", "/mnt/unmounted"},
			[]sharedDevice{{"/mnt/unmounted", "/lake/disks/0"}},
		},
		{"/mnt/a/lake", []string{"/mnt/unmounted"}, []sharedDevice{{"/mnt/unmounted", "/"}}},
		{"/lake", []string{"/mnt/b", "/mnt/b/again"}, []sharedDevice{{"/mnt/b/again", "/mnt/b"}}},
	} {
		if got := findShared(c.own, c.disks, device); !slices.Equal(got, c.want) {
			t.Errorf("%v: got %v; want %v", c.disks, got, c.want)
		}
	}
}
