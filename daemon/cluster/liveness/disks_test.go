package liveness

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// diskCluster has a detector, disks, and a catalog that applies its decisions.
type diskCluster struct {
	*DiskDetector
	now     time.Duration
	disks   []DiskSign
	keep    string // why no disk may become lost
	log     []string
	pending []PendingLoss // of the last round
}

func newDiskCluster(n int) *diskCluster {
	s := &diskCluster{DiskDetector: NewDiskDetector(DiskConfig{}), now: time.Hour}
	for i := range n {
		s.disks = append(s.disks, DiskSign{Disk: fmt.Sprint("d", i), Epoch: 1})
	}
	return s
}

// pass has d pass, with a round each ten seconds.
func (s *diskCluster) pass(d time.Duration) {
	for end := s.now + d; s.now < end; {
		s.now += 10 * time.Second
		var lost string
		lost, s.pending = s.Round(s.now, slices.Clone(s.disks), func(string) string { return s.keep })
		if lost != "" {
			s.log = append(s.log, fmt.Sprintf("%v %s", s.now-time.Hour, lost))
			s.disks[slices.IndexFunc(s.disks, func(d DiskSign) bool { return d.Disk == lost })].Down = false
		}
	}
}

func (s *diskCluster) want(t *testing.T, log ...string) {
	t.Helper()
	if !slices.Equal(s.log, log) {
		t.Errorf("lost: %q; want %q", s.log, log)
	}
}

func (s *diskCluster) wantHeld(t *testing.T, disk, why string) {
	t.Helper()
	i := slices.IndexFunc(s.pending, func(f PendingLoss) bool { return f.Disk == disk })
	if i < 0 || !strings.Contains(s.pending[i].Held, why) {
		t.Errorf("pending losses are %+v; want %s to be held back because %q", s.pending, disk, why)
	}
}

func TestDiskStaysDown(t *testing.T) {
	s := newDiskCluster(8)
	s.pass(time.Minute)
	s.disks[3].Down = true
	s.pass(5 * time.Minute)
	if want := []PendingLoss{{Disk: "d3", In: 10*time.Minute + 10*time.Second}}; !slices.Equal(s.pending, want) {
		t.Errorf("pending losses are %+v; want %+v", s.pending, want)
	}
	s.pass(time.Hour)
	s.want(t, "16m10s d3")
}

// The time until a disk is lost begins anew if the disk was back for a moment, if its node or the
// leader has restarted, and if the leader was suspended. A clock that goes back stands still.
func TestDiskTimeBeginsAnew(t *testing.T) {
	for name, happens := range map[string]func(*diskCluster){
		"back":     func(s *diskCluster) { s.disks[1].Down = false; s.pass(10 * time.Second); s.disks[1].Down = true },
		"restart":  func(s *diskCluster) { s.disks[1].Epoch = 2 },
		"asleep":   func(s *diskCluster) { s.now += 10 * time.Minute },
		"election": func(s *diskCluster) { s.DiskDetector = NewDiskDetector(DiskConfig{}) },
		"clock":    func(s *diskCluster) { s.now -= 10 * time.Minute },
	} {
		s := newDiskCluster(4)
		s.disks[1].Down = true
		s.pass(14 * time.Minute)
		happens(s)
		s.pass(10 * time.Minute)
		if len(s.log) > 0 {
			t.Errorf("%s: lost: %q; want none yet", name, s.log)
		}
		s.pass(10 * time.Minute)
		if len(s.log) != 1 {
			t.Errorf("%s: lost: %q; want one", name, s.log)
		}
	}
}

// A controller with twelve disks fails: no more become lost at once than the
// share, and it is said why.
func TestManyDisksGo(t *testing.T) {
	s := newDiskCluster(40)
	for i := range 12 {
		s.disks[i].Down = true
	}
	s.pass(25 * time.Minute)
	s.want(t, "15m10s d0", "16m10s d1")
	s.wantHeld(t, "d10", "2 of the disks were lost within 15m0s")
	s.pass(10 * time.Minute)
	if len(s.log) != 4 {
		t.Errorf("lost: %q; want two more", s.log)
	}
}

// What must be kept is kept for as long as that is so.
func TestDiskIsKept(t *testing.T) {
	s := newDiskCluster(4)
	s.disks[1].Down, s.disks[2].Down = true, true
	s.keep = "rows would go with it"
	s.pass(time.Hour)
	s.want(t)
	s.wantHeld(t, "d2", "rows would go with it")
	s.keep = ""
	s.pass(time.Minute)
	if len(s.log) != 1 {
		t.Errorf("lost: %q; want one", s.log)
	}
}
