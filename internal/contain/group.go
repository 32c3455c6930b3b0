package contain

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

const inWorker = "a parallel worker"

// Group is an errgroup.Group in which a panic is the error of its goroutine.
type Group struct{ group *errgroup.Group }

// NewGroup returns a group without a context.
func NewGroup() *Group { return &Group{new(errgroup.Group)} }

// WithContext returns a group, and a context that ends with the first error or when Wait returns.
func WithContext(ctx context.Context) (*Group, context.Context) {
	group, ctx := errgroup.WithContext(ctx)
	return &Group{group}, ctx
}

// SetLimit makes Go wait while n goroutines are running. Call it before Go.
func (g *Group) SetLimit(n int) { g.group.SetLimit(n) }

// Go calls f in a new goroutine.
func (g *Group) Go(f func() error) {
	g.group.Go(func() (err error) {
		defer Recover(inWorker, &err)
		return f()
	})
}

// Wait waits for all goroutines, and returns the first error.
func (g *Group) Wait() error { return g.group.Wait() }

// WaitGroup is a sync.WaitGroup that passes a panic on to the goroutine that waits. The zero value is ready for use.
type WaitGroup struct {
	running sync.WaitGroup
	failure atomic.Pointer[error]
}

// Go calls f in a new goroutine.
func (g *WaitGroup) Go(f func()) {
	g.running.Go(func() {
		defer func() {
			if value := recover(); value != nil {
				err := errorOf(inWorker, value)
				g.failure.Store(&err)
			}
		}()
		f()
	})
}

// Wait waits for all goroutines. It panics if any of them has panicked, because their results are incomplete.
func (g *WaitGroup) Wait() {
	g.running.Wait()
	if err := g.failure.Load(); err != nil {
		panic(*err)
	}
}
