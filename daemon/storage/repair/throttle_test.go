package repair

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
)

// TestThrottleBeyondBurst checks the time of a large transfer, and that a wait lasts until its context ends.
func TestThrottleBeyondBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := rate.NewLimiter(100, 100)
		began := time.Now()
		err := Throttle(t.Context(), limiter, 5050)
		if want := 49500 * time.Millisecond; err != nil || time.Since(began) != want {
			t.Errorf("5,050 bytes at 100 a second have waited %v: %v; want %v", time.Since(began), err, want)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		if err := Throttle(ctx, limiter, 1<<60); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v; want the error of the context", err)
		}
	})
}
