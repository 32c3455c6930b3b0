package shards

import (
	"sync"
	"time"
)

// A disk that has failed or delayed a writer is avoided for avoidFor, as long as there
// are alternatives, because the catalog takes longer to notice the problem. The time
// doubles with each further failure, up to maxAvoid.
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
}

func (t *recentFailures) time() time.Time {
	if t.now == nil {
		return time.Now()
	}
	return t.now()
}

// note records a failed write to a disk. It ignores errors that are not the disk's fault.
func (t *recentFailures) note(disk string, err error) {
	if NoFilesLeft(err) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.disks == nil {
		t.disks = map[string]recentFailure{}
	}
	now := t.time()
	spell := avoidFor
	if before, noted := t.disks[disk]; noted {
		switch {
		case !now.After(before.until):
			return // it counts once
		case now.Before(before.until.Add(before.duration)):
			spell = min(2*before.duration, maxAvoid)
		}
	}
	t.disks[disk] = recentFailure{now.Add(spell), spell}
}

// has reports whether a write to a disk has failed recently.
func (t *recentFailures) has(disk string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	noted, ok := t.disks[disk]
	return ok && !t.time().After(noted.until)
}
