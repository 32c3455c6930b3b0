// Package retry repeats failed operations, with exponential backoff and limits:
//
//	policy := retry.Policy{Attempts: 5, Delay: 100 * time.Millisecond, MaxDelay: time.Second}
//	err := policy.Do(ctx, func() (again bool, err error) {
//		err = send(ctx)
//		return fault.IsCode(err, fault.Unavailable), err
//	})
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Policy limits and spaces the attempts of an operation. The zero Policy retries at once and without limit.
type Policy struct {
	Attempts int           // maximum number of attempts, including the first; 0: unlimited
	Timeout  time.Duration // a failure later than this after the start is final; 0: unlimited
	Delay    time.Duration // delay after the first failure
	MaxDelay time.Duration // the delay doubles after each failure up to this limit; 0: constant delay
	// multiplies each delay by a random factor from 0.5 to 1.5, so that clients do not retry in step
	Jitter bool
}

// Do calls try until it returns again == false, a limit is reached or ctx ends. It returns the error of the last
// attempt.
func (p Policy) Do(ctx context.Context, try func() (again bool, err error)) error {
	start := time.Now()
	for attempt := 1; ; attempt++ {
		again, err := try()
		exhausted := attempt == p.Attempts || (p.Timeout > 0 && time.Since(start) > p.Timeout)
		if !again || exhausted || Sleep(ctx, p.Backoff(attempt)) != nil {
			return err
		}
	}
}

// Backoff returns the delay after a number of consecutive failures, counted from 1.
func (p Policy) Backoff(failures int) time.Duration {
	delay := p.Delay
	for i := 1; i < failures && delay < p.MaxDelay; i++ {
		delay = min(2*delay, p.MaxDelay)
	}
	if p.Jitter && delay > 0 {
		return delay/2 + rand.N(delay)
	}
	return delay
}

// Sleep waits for d or until ctx ends. If ctx has ended, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
