package liveness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// DiskConfig has the timeouts and rate limit for declaring disks lost (DiskDetector). Zeros mean the defaults.
type DiskConfig struct {
	LostAfter time.Duration // until a disk that is down is lost; default 15 minutes

	// At most Share percent of all disks, or one disk, become lost within Window. Defaults: 5
	// percent and 15 minutes. If more disks fail at once, the cause is usually a controller, a
	// cable or a mount.
	Share  int
	Window time.Duration
}

func (c DiskConfig) withDefaults() DiskConfig {
	c.LostAfter = cmp.Or(c.LostAfter, 15*time.Minute)
	c.Share = cmp.Or(c.Share, 5)
	c.Window = cmp.Or(c.Window, 15*time.Minute)
	return c
}

// After a pause of maxPause the disk failure detector restarts its timeouts, because its node may have been suspended.
// An eviction that was postponed or had no effect is tried again after retryAfter.
const (
	maxPause   = time.Minute
	retryAfter = time.Minute
)

// DiskSign is a disk's observed state in one run of the disk failure detector.
type DiskSign struct {
	Disk  string
	Epoch catalog.Epoch // its node's epoch; a new epoch restarts the timeout, because an operator may be at work
	Down  bool          // its node is up without it; false for lost disks
}

// PendingLoss describes a disk that is down and will be declared lost.
type PendingLoss struct {
	Disk string
	In   time.Duration // time until the disk is lost, unless it returns
	Held string        // why the loss is postponed after the timeout; for display
}

// DiskDetector declares a disk lost if it stays down while its node is up. It has no clock or I/O, and runs on the Raft
// leader. It is not safe for concurrent use.
type DiskDetector struct {
	cfg   DiskConfig
	last  time.Duration // time of the last round; -1 before the first
	disks map[string]*diskRecord
	lost  allowance
	next  time.Duration // earliest time for the next lost disk
}

// diskRecord tracks how long a disk has been down since its node last started, and why its eviction was postponed.
type diskRecord struct {
	epoch catalog.Epoch
	down  span
	again time.Duration // earliest time for the next evaluation
	held  string        // why it was not lost at the last evaluation
}

// NewDiskDetector returns a disk failure detector without any observations.
func NewDiskDetector(cfg DiskConfig) *DiskDetector {
	return &DiskDetector{cfg: cfg.withDefaults(), last: -1}
}

// Round runs the disk failure detector on the observed states of all disks, including lost disks, at a monotonic time.
// It returns the disk to declare lost now, or "", and the pending evictions of all down disks. keep returns why a disk
// must not become lost, or "". Because keep uses the catalog, only one disk becomes lost at a time; the next disk waits
// until the catalog shows the change.
func (j *DiskDetector) Round(
	now time.Duration, disks []DiskSign, keep func(disk string) string,
) (lost string, pending []PendingLoss) {
	if j.last < 0 || now-j.last > maxPause {
		j.disks = nil
	}

	j.last = max(now, j.last)
	j.observe(disks)
	limit := max(1, len(disks)*j.cfg.Share/100)
	for _, d := range j.down(disks) {
		rec := j.disks[d]
		left := j.cfg.LostAfter - (j.last - rec.down.from)
		if left <= 0 && j.last >= max(rec.again, j.next) {
			rec.again = j.last + retryAfter
			rec.held = j.held(d, limit, keep)
			if rec.held == "" {
				j.lost.spend(j.last)
				lost = d
				j.next = rec.again
			}
		}
		pending = append(pending, PendingLoss{Disk: d, In: max(left, 0), Held: rec.held})
	}

	return lost, pending
}

func (j *DiskDetector) observe(disks []DiskSign) {
	before := j.disks
	j.disks = make(map[string]*diskRecord, len(disks))
	for _, d := range disks {
		rec := before[d.Disk]
		if rec == nil || rec.epoch != d.Epoch || rec.down.is != d.Down {
			rec = &diskRecord{epoch: d.Epoch}
		}
		rec.down.note(d.Down, j.last)
		j.disks[d.Disk] = rec
	}
}

// down returns the disks that are down, ordered by downtime, longest first.
func (j *DiskDetector) down(disks []DiskSign) (all []string) {
	for _, d := range disks {
		if d.Down {
			all = append(all, d.Disk)
		}
	}
	slices.SortFunc(all, func(a, b string) int {
		return cmp.Or(cmp.Compare(j.disks[a].down.from, j.disks[b].down.from), cmp.Compare(a, b))
	})
	return all
}

// held returns why a disk that is down may not be declared lost yet, or "".
func (j *DiskDetector) held(disk string, limit int, keep func(disk string) string) string {
	if j.lost.spent(j.last-j.cfg.Window) >= limit {
		return fmt.Sprintf(
			"already %d of the disks were lost within %v: simultaneous failures usually have a common cause",
			limit, j.cfg.Window)
	}
	return keep(disk)
}
