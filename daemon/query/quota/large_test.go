package quota

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// TestReserve reserves 600 of 1,000 bytes beside a query that releases nothing.
func TestReserve(t *testing.T) {
	for held, want := range map[int64]time.Duration{400: 0, 500: evictAfter, 1001: maxIdleWait} {
		synctest.Test(t, func(t *testing.T) {
			pool := NewPool(1000, 1)
			other := pool.Open(t.Context(), Config{})
			q := pool.Open(t.Context(), Config{})
			q.TryEnter()
			other.Hold(held)

			began := time.Now()
			err := q.Reserve(t.Context(), 600)
			if time.Since(began) != want || fault.IsCode(err, fault.LimitExceeded) != (held > 1000) {
				t.Errorf("beside %d bytes: %v after %v; want an answer after %v", held, err, time.Since(began), want)
			}
		})
	}
}

func TestReserveIsNotOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewPool(1000, 1)
		other := pool.Open(t.Context(), Config{})
		q := pool.Open(t.Context(), Config{})
		q.TryEnter()
		other.Hold(500)
		ctx, cancel := context.WithCancel(t.Context())
		go q.Reserve(ctx, 600)
		synctest.Wait()
		if other.TryReserve(10) || !other.TryEnter() {
			t.Error("a waiting task must keep its turn, but not its worker")
		}

		cancel()
		synctest.Wait()
		if !other.TryReserve(10) {
			t.Error("a canceled task has kept its turn")
		}
	})
}
