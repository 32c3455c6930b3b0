package daemon

import (
	"context"
	"runtime"
	"runtime/debug"
	rt "runtime/metrics"
	"time"
)

const (
	idleInterval = 10 * time.Second
	idleBytes    = 8 << 20  // a process that allocates less in an interval is idle
	releaseBytes = 64 << 20 // allocations that are worth a collection
)

// ReleaseIdleMemory returns free memory to the operating system whenever the process has become idle, until ctx ends.
// The runtime alone would keep several times the live heap; see gcPercent. Like LimitMemory, it applies to the whole
// process.
func ReleaseIdleMemory(ctx context.Context) {
	allocated := []rt.Sample{{Name: "/gc/heap/allocs:bytes"}}
	var atTick, atRelease uint64
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(idleInterval):
		}

		rt.Read(allocated)
		now := allocated[0].Value.Uint64()
		if now-atTick < idleBytes && now-atRelease > releaseBytes {
			runtime.GC() // a sync.Pool is empty only after two collections
			debug.FreeOSMemory()
			atRelease = now
		}
		atTick = now
	}
}
