// Package cpu keeps a server responsive while its cores are overloaded.
//
// Go's scheduler has no priorities. With one thread per core, a goroutine that a request wakes up waits 10 ms for each
// goroutine that computes, and waits again at each step of the request. With more threads than cores, a thread is
// usually free, and the kernel's scheduler prefers it, because it has slept.
// docs/internals/scans.md#memory-and-overload describes the design.
package cpu

import (
	"context"
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/tarnlake/tarn/internal/retry"
)

const (
	maxQueueTime = 30 * time.Millisecond // in the scheduler's run queue
	spareThreads = 8
	calmProbes   = 30

	// active beside the computing goroutines of one query: the probe, the network and the garbage collector
	backgroundGoroutines = 3
)

var cores = runtime.GOMAXPROCS(0)

// Count returns the number of cores that the process could use at its start, which is the useful parallelism for
// computations. It honours the GOMAXPROCS variable and cgroup limits.
func Count() int { return cores }

// Idle returns how many of the cores no goroutine of this process needs right now. Background work that asks before
// each short step leaves the cores to requests.
func Idle() int { return max(0, cores-activeGoroutines()) }

// activeGoroutines returns the number of goroutines that are running or wait for a thread.
func activeGoroutines() int {
	active := []metrics.Sample{
		{Name: "/sched/goroutines/running:goroutines"},
		{Name: "/sched/goroutines/runnable:goroutines"},
	}
	metrics.Read(active)
	return int(active[0].Value.Uint64() + active[1].Value.Uint64())
}

// LimitLatency raises GOMAXPROCS above Count whenever goroutines wait long for a thread, until ctx ends. It lowers
// GOMAXPROCS again after the overload, because spare threads cost up to a fifth of the throughput.
func LimitLatency(ctx context.Context) {
	Probe(ctx, func() {
		raised := make(chan struct{})
		late := time.AfterFunc(maxQueueTime, func() { // a timer's goroutine bypasses the run queue
			runtime.GOMAXPROCS(cores + spareThreads)
			close(raised)
		})
		runtime.Gosched()
		if !late.Stop() {
			<-raised
			waitUntilCalm(ctx)
			runtime.GOMAXPROCS(cores)
		}
	})
}

// waitUntilCalm returns when no goroutine has needed a spare thread for calmProbes probes, or when ctx ends.
func waitUntilCalm(ctx context.Context) {
	for calm := 0; calm < calmProbes && retry.Sleep(ctx, probeInterval) == nil; calm++ {
		if activeGoroutines() > cores+backgroundGoroutines {
			calm = 0
		}
	}
}
