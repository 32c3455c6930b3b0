// Package diskcheck judges whether a disk is slow, and whether it is likely to lose synced data in a power failure.
//
// Durability cannot be tested, so the node logs two indications for each disk: the type of its write cache and its
// fsync latency.
package diskcheck

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// A slow disk delays all writes that include it. A disk is slow if its fsync takes SlowTimes
// the median of comparable disks, and at least slowLeast, in every check for slowFor.
const (
	SlowTimes = 5
	slowLeast = 50 * time.Millisecond
	slowFor   = time.Minute
)

// Latencies records since when each local disk has been slow. The zero value is ready for use. It is safe for
// concurrent use.
type Latencies struct {
	mu   sync.Mutex
	slow map[string]time.Time
}

// Evaluate returns why a disk is slow, or nil. took is the disk's fsync latency; others has the latencies of comparable
// disks.
func (p *Latencies) Evaluate(now time.Time, disk string, took time.Duration, others []time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(others) < 2 || took < slowLeast || took < SlowTimes*median(others) {
		delete(p.slow, disk)
		return nil
	}

	if p.slow == nil {
		p.slow = map[string]time.Time{}
	}

	if _, slow := p.slow[disk]; !slow {
		p.slow[disk] = now
	}

	if now.Sub(p.slow[disk]) < slowFor {
		return nil
	}

	return fmt.Errorf("the disk is slow: an fsync takes %v, but %v on comparable disks",
		took.Round(time.Millisecond), median(others).Round(100*time.Microsecond))
}

func median(all []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(all))[len(all)/2]
}
