package lease

import (
	"sync"
	"time"
)

// Clock measures grace periods. It omits outages, during which readers make no progress. The zero value is ready, and
// safe for concurrent use.
type Clock struct {
	mu           sync.Mutex
	omitted      time.Duration
	omittedUntil time.Time
}

// Now returns the current time, less all outages.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(-c.omitted)
}

// OmitSince records an outage from a real time until now. Overlapping outages count once.
func (c *Clock) OmitSince(start time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.omitted += min(now.Sub(start), now.Sub(c.omittedUntil))
	c.omittedUntil = now
}
