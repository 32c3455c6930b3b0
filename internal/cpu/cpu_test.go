package cpu

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestLimitLatency overloads the cores until threads are added, and expects their removal after the overload.
func TestLimitLatency(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	group.Go(func() { LimitLatency(ctx) })

	var calm atomic.Bool
	defer calm.Store(true)
	for range 10 * Count() {
		group.Go(func() {
			for !calm.Load() {
			}
		})
	}

	awaitThreads(t, Count()+spareThreads)
	calm.Store(true)
	awaitThreads(t, Count())
}

func awaitThreads(t *testing.T, want int) {
	t.Helper()
	for range 6000 {
		if runtime.GOMAXPROCS(0) == want {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("GOMAXPROCS is %d; want %d", runtime.GOMAXPROCS(0), want)
}
