package replica

import (
	"context"
	"sync"
)

// readIndexBatcher lets concurrent linearizable reads share one read index request. A read never joins a request that
// has started, because that may miss the caller's last write. For example, A starts a request; B and C arrive and share
// the next request.
type readIndexBatcher struct {
	ask func() (uint64, error)

	mu     sync.Mutex
	next   *readIndexRequest // nil if no call waits
	active bool              // run is running
}

// readIndexRequest is one shared read index request and its result.
type readIndexRequest struct {
	done  chan struct{} // closed when index and err are set
	index uint64
	err   error
}

// wait returns the result of the next shared read index request, or ctx's error.
func (r *readIndexBatcher) wait(ctx context.Context) (uint64, error) {
	one := r.join()
	select {
	case <-one.done:
		return one.index, one.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

func (r *readIndexBatcher) join() *readIndexRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = &readIndexRequest{done: make(chan struct{})}
	}
	if !r.active {
		r.active = true
		go r.run()
	}
	return r.next
}

// take returns the next shared read index request to run, or nil if no call is waiting.
func (r *readIndexBatcher) take() *readIndexRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.next
	r.next = nil
	r.active = one != nil
	return one
}

func (r *readIndexBatcher) run() {
	for one := r.take(); one != nil; one = r.take() {
		one.index, one.err = r.ask()
		close(one.done)
	}
}
