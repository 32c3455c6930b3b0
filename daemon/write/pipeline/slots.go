package pipeline

import (
	"context"
	"time"
)

// On a saturated node, a round of one commit for each busy table takes some time T, in whatever order they run. If all
// run at once, each takes T: a request waits T/2 for its table's running commit, and then T for its own. If the tables
// take turns, and a group stays open until its turn, the request still waits T/2, but its own commit is short.
const (
	// maxRunningCommits is large enough for the commits to share their disk flushes and Raft entries. If each takes
	// 15 ms, it allows 2,000 a second.
	maxRunningCommits = 32

	// maxSlotTime is the time after which a commit no longer counts, because it may be waiting for a lock or a lease.
	maxSlotTime = 250 * time.Millisecond
)

// commitSlots is a semaphore for the running commits of a Pipeline. Tables get their slots in the order of arrival.
type commitSlots chan struct{}

func newCommitSlots() commitSlots { return make(commitSlots, maxRunningCommits) }

// acquire waits for a slot, which is held until release is called, or for maxSlotTime. The error is that of ctx.
func (s commitSlots) acquire(ctx context.Context) (release func(), _ error) {
	select {
	case s <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	free := func() { <-s }
	expiry := time.AfterFunc(maxSlotTime, free)
	return func() {
		if expiry.Stop() {
			free()
		}
	}, nil
}
