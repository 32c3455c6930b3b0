package testnode

import (
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/cluster/clock"
)

// FakeClock is a clock with an error and a time that the test sets.
type FakeClock struct{ Offset, Passed atomic.Int64 }

// Config returns the value for daemon.Config.Clock. The clock stands still until the test moves it.
func (f *FakeClock) Config() clock.Config {
	began := time.Now()
	elapsed := func() time.Duration { return time.Duration(f.Passed.Load()) }
	return clock.Config{
		Wall:    func() time.Time { return began.Add(elapsed() + time.Duration(f.Offset.Load())) },
		Elapsed: elapsed,
	}
}
