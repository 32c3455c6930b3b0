package retry

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestDo(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		policy   Policy
		deadline time.Duration
		want     []int // seconds at which attempts start; the sixth is final
	}{
		"no delay":    {Policy{}, time.Hour, []int{0, 0, 0, 0, 0, 0}},
		"attempts":    {Policy{Attempts: 3, Delay: s}, time.Hour, []int{0, 1, 2}},
		"exponential": {Policy{Delay: s, MaxDelay: 5 * s}, time.Hour, []int{0, 1, 3, 7, 12, 17}},
		"timeout":     {Policy{Timeout: 3 * s, Delay: 2 * s}, time.Hour, []int{0, 2, 4}},
		"canceled":    {Policy{Delay: 2 * s}, 3 * s, []int{0, 2}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			start := time.Now()
			var got []int
			err := c.policy.Do(ctx, func() (bool, error) {
				got = append(got, int(time.Since(start)/s))
				return len(got) < 6, fmt.Errorf("%d", len(got))
			})
			if !slices.Equal(got, c.want) || err.Error() != fmt.Sprint(len(c.want)) || time.Since(start) > c.deadline {
				t.Errorf("%s: attempts at %v, error of attempt %v; want %v and the last error", name, got, err, c.want)
			}
		})
	}
}

func TestJitter(t *testing.T) {
	p := Policy{Delay: time.Millisecond, MaxDelay: time.Second, Jitter: true}
	var delays []time.Duration
	for range 1000 {
		delays = append(delays, p.Backoff(1000))
	}
	low, high := slices.Min(delays), slices.Max(delays)
	if low < time.Second/2 || high >= 3*time.Second/2 || high-low < time.Second/2 {
		t.Errorf("delays from %v to %v; want 0.5 to 1.5 s", low, high)
	}
}
