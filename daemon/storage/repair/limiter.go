package repair

import (
	"context"
	"sync"
	"time"
)

// Limiter limits a rate in bytes per second. It is safe for concurrent use.
type Limiter struct {
	rate  float64
	now   func() time.Time
	sleep func(ctx context.Context, d time.Duration) error

	mu   sync.Mutex
	free time.Time // when the next bytes may pass
}

// NewLimiter returns a limiter. bytesPerSecond must be above 0. now is its clock, and
// sleep blocks for a duration or returns why its context has ended.
func NewLimiter(bytesPerSecond int64, now func() time.Time, sleep func(context.Context, time.Duration) error) *Limiter {
	return &Limiter{rate: float64(bytesPerSecond), now: now, sleep: sleep}
}

// limiterSlack is how much idle time a rate limiter may make up for in a burst.
const limiterSlack = time.Second

// Wait blocks until the limit admits bytes, or ctx ends.
func (l *Limiter) Wait(ctx context.Context, bytes int64) error {
	if ahead := l.reserve(bytes); ahead > 0 {
		return l.sleep(ctx, ahead)
	}
	return ctx.Err()
}

// reserve reserves bytes from the rate limit, and returns how long the caller must wait before transferring them.
func (l *Limiter) reserve(bytes int64) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	start := latest(l.free, now.Add(-limiterSlack))
	cost := time.Duration(float64(bytes) / l.rate * float64(time.Second))
	l.free = start.Add(cost)
	return l.free.Sub(now)
}
