package cpu

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/internal/retry"
)

const (
	probeInterval = 100 * time.Millisecond
	idleProbes    = 10              // without work, after which the probes pause
	idleInterval  = 5 * time.Second // notices background work, which no request announces
)

// nextRequest is closed by NoteRequest. It is nil until a probe asks for it.
var nextRequest atomic.Pointer[chan struct{}]

// NoteRequest resumes paused probes. It is cheap enough for each read from a client.
func NoteRequest() {
	if c := nextRequest.Load(); c != nil && nextRequest.CompareAndSwap(c, nil) {
		close(*c)
	}
}

// awaitRequest returns a channel that the next call of NoteRequest closes.
func awaitRequest() <-chan struct{} {
	for {
		if c := nextRequest.Load(); c != nil {
			return *c
		}
		nextRequest.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

// Probe calls check ten times a second while the process works, and rarely while it is idle, until ctx ends.
func Probe(ctx context.Context, check func()) {
	for idle := 0; ; idle++ {
		request := awaitRequest()
		if idle >= idleProbes {
			select {
			case <-request:
			case <-time.After(idleInterval):
			case <-ctx.Done():
			}
		}
		if retry.Sleep(ctx, probeInterval) != nil {
			return
		}

		if request != awaitRequest() || activeGoroutines() > 1 {
			idle = 0
		}
		check()
	}
}
