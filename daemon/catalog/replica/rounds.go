package replica

import (
	"context"
	"sync"
)

// rounds lets concurrent linearizable reads share one read index request. A read never joins a request that has
// started, because that may miss the caller's last write. For example, A starts a request; B and C arrive and share the
// next request.
type rounds struct {
	ask func() (uint64, error)

	mu     sync.Mutex
	next   *round // nil if no call waits
	active bool   // run is running
}

// round is one shared read index request and its result.
type round struct {
	done  chan struct{} // closed when index and err are set
	index uint64
	err   error
}

// wait returns the result of the next shared read index request, or ctx's error.
func (r *rounds) wait(ctx context.Context) (uint64, error) {
	one := r.join()
	select {
	case <-one.done:
		return one.index, one.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

func (r *rounds) join() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
	}
	if !r.active {
		r.active = true
		go r.run()
	}
	return r.next
}

// take returns the next shared read index request to run, or nil if no call is waiting.
func (r *rounds) take() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.next
	r.next = nil
	r.active = one != nil
	return one
}

func (r *rounds) run() {
	for one := r.take(); one != nil; one = r.take() {
		one.index, one.err = r.ask()
		close(one.done)
	}
}
