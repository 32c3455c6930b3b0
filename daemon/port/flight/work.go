package flight

import (
	"context"
	"math"

	"golang.org/x/sync/semaphore"
)

// Work tracks the running calls of a node, so that a shutdown can wait for them. It is safe for concurrent use.
type Work struct{ calls *semaphore.Weighted }

// allCalls is the weight that excludes every call.
const allCalls = math.MaxInt64

// NewWork returns a tracker without calls.
func NewWork() *Work { return &Work{semaphore.NewWeighted(allCalls)} }

func (w *Work) begin() { _ = w.calls.Acquire(context.Background(), 1) } // only a context can fail it
func (w *Work) end()   { w.calls.Release(1) }

// Pause blocks new calls until resume is called, and waits for the running calls.
func (w *Work) Pause() (resume func()) {
	_ = w.calls.Acquire(context.Background(), allCalls)
	return func() { w.calls.Release(allCalls) }
}
