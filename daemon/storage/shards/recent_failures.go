package shards

import (
	"errors"
	"sync"
	"time"

	"github.com/tarnlake/tarn/tiering"
)

// A disk that has failed or delayed a writer is avoided for avoidFor, as long as there
// are alternatives, because the catalog takes longer to notice the problem. The time
// doubles with each further failure, up to maxAvoid, unless the disk is merely full.
const (
	avoidFor = 10 * time.Second
	maxAvoid = 2 * time.Minute
)

// recentFailures records the disks with recent write failures. It is safe for concurrent use. The zero value is empty.
type recentFailures struct {
	mu    sync.Mutex
	disks map[string]recentFailure
	now   func() time.Time // nil: time.Now
}

// recentFailure records how long new segments avoid a disk after a failed write.
type recentFailure struct {
	until    time.Time
	duration time.Duration
	isFull   bool // the disk works, but has no space outside its reserve
}

func (r *recentFailures) time() time.Time {
	if r.now == nil {
		return time.Now()
	}
	return r.now()
}

// recordFailure records a failed write to a disk. It ignores errors that are not the disk's fault.
func (r *recentFailures) recordFailure(disk string, err error) {
	if NoFilesLeft(err) {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.disks == nil {
		r.disks = map[string]recentFailure{}
	}

	now := r.time()
	spell := avoidFor
	isFull := errors.Is(err, tiering.ErrDiskFull)
	if before, noted := r.disks[disk]; noted {
		switch {
		case before.isFull:
		case !now.After(before.until):
			return // it counts once
		case !isFull && now.Before(before.until.Add(before.duration)):
			spell = min(2*before.duration, maxAvoid)
		}
	}
	r.disks[disk] = recentFailure{now.Add(spell), spell, isFull}
}

// has reports whether a write to a disk has failed recently.
func (r *recentFailures) has(disk string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	noted, ok := r.disks[disk]
	return ok && !r.time().After(noted.until)
}

// isFull reports whether the last failure of a disk was only a lack of space.
func (r *recentFailures) isFull(disk string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.disks[disk].isFull
}

// forgetFull ends the avoidance of a disk that was only full.
func (r *recentFailures) forgetFull(disk string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.disks[disk].isFull {
		delete(r.disks, disk)
	}
}
