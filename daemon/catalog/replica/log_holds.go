package replica

import (
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft keeps a fixed number of old entries. If more are committed while a follower installs a snapshot, the follower
// needs another snapshot, and so on for as long as the load lasts. So the leader keeps the entries after a snapshot
// that it sends, as etcd does.

// replayTime is how long the entries are kept after the follower has installed the snapshot. It is not extended, so
// that a follower which is too slow cannot fill the leader's disk.
const replayTime = time.Minute

// logHold keeps the Raft log entries from an index on.
type logHold struct {
	index uint64
	until time.Time // zero while the snapshot is being sent
}

// logHolds has the holds of the followers that catch up from a snapshot. It is safe for concurrent use.
type logHolds struct {
	mu         sync.Mutex
	byFollower map[raft.ServerID]logHold
}

func (h *logHolds) set(follower raft.ServerID, hold logHold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byFollower == nil {
		h.byFollower = map[raft.ServerID]logHold{}
	}
	h.byFollower[follower] = hold
}

func (h *logHolds) release(follower raft.ServerID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.byFollower, follower)
}

// lastDeletable returns the highest index up to last that no hold keeps.
func (h *logHolds) lastDeletable(last uint64) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.byFollower, func(_ raft.ServerID, hold logHold) bool {
		return !hold.until.IsZero() && time.Now().After(hold.until)
	})
	for _, hold := range h.byFollower {
		last = min(last, hold.index-1)
	}
	return last
}

// heldLog is the log as Raft uses it. A purge bypasses it, because its entries must go.
type heldLog struct {
	raft.LogStore
	holds *logHolds
}

// DeleteRange deletes the entries from first to last, but compacts the log only up to the holds.
func (l heldLog) DeleteRange(first, last uint64) error {
	newest, err := l.LastIndex()
	if err != nil {
		return err
	}
	if isCompaction := last < newest; isCompaction { // otherwise a new leader replaces the end of the log
		last = l.holds.lastDeletable(last)
	}
	return l.LogStore.DeleteRange(first, last)
}
