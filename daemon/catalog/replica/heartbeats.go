package replica

import (
	"sync"

	"github.com/hashicorp/raft"
)

// heartbeatGate passes the heartbeats of leaders to Raft until it is closed. Raft handles them on
// goroutines of the transport, and does not wait for these when it stops. Without this, one of them
// could write its term to a log that is already closed. It is safe for concurrent use.
type heartbeatGate struct {
	mu     sync.RWMutex // read-locked while Raft handles a heartbeat
	closed bool
}

// wrap wraps Raft's heartbeat handler, so that heartbeats are refused once the replica has closed.
func (h *heartbeatGate) wrap(handle func(raft.RPC)) func(raft.RPC) {
	return func(rpc raft.RPC) {
		h.mu.RLock()
		defer h.mu.RUnlock()
		if h.closed {
			rpc.Respond(nil, raft.ErrRaftShutdown)
			return
		}
		handle(rpc)
	}
}

// close refuses further Raft heartbeats, and waits for those being handled.
func (h *heartbeatGate) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
}
