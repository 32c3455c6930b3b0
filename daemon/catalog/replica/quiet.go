package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft sends each follower an empty request every 5 to 10 ms, so that followers learn of a commit
// soon. While nothing is written, these requests say the same again and again, and cost a leader a
// tenth of a core. So a request that tells a follower nothing new waits until there is news, or for
// maxQuiet. It is then sent as it is: a request that was not sent must not count as answered.
//
// Heartbeats do not wait.

// maxQuiet is the longest delay for a redundant AppendEntries request. It is shorter than all Raft timeouts.
const maxQuiet = 250 * time.Millisecond

// quiet delays AppendEntries requests that tell a follower nothing new. It is safe for concurrent use; nil delays nothing.
type quiet struct {
	fsm *fsm
	end <-chan struct{} // closed with the catalog

	mu      sync.Mutex
	known   map[raft.ServerID]news // what each follower has confirmed
	logged  uint64                 // index of the newest entry that is being written
	written chan struct{}          // closed by the next write; nil if no request waits
}

// news is the content of an AppendEntries request without entries: term, last index and commit index.
type news struct{ term, last, committed uint64 }

func newsIn(req *raft.AppendEntriesRequest) news {
	return news{req.Term, req.PrevLogEntry, req.LeaderCommitIndex}
}

// isHeartbeat reports whether an AppendEntries request is only a heartbeat.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0
}

// delay blocks a redundant AppendEntries request until the next log write, or for maxQuiet.
func (q *quiet) delay(to raft.ServerID, req *raft.AppendEntriesRequest) {
	if q == nil || len(req.Entries) > 0 || isHeartbeat(req) {
		return
	}
	applied := q.fsm.now.Load()
	written, same := q.nothingNew(to, req)
	if !same || applied.applied.index > req.LeaderCommitIndex {
		return
	}

	timeout := time.NewTimer(maxQuiet)
	defer timeout.Stop()
	select {
	case <-applied.moved:
	case <-written:
	case <-timeout.C:
	case <-q.end:
	}
}

// nothingNew reports whether an AppendEntries request is redundant: the follower has confirmed its term, last index and commit index, and
// the log has no newer entry. The next log write closes the channel.
func (q *quiet) nothingNew(to raft.ServerID, req *raft.AppendEntriesRequest) (written <-chan struct{}, same bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.known[to] != newsIn(req) || q.logged > req.PrevLogEntry {
		return nil, false
	}
	if q.written == nil {
		q.written = make(chan struct{})
	}
	return q.written, true
}

// answered records a follower's AppendEntries response, so that redundant requests can be delayed. A failure ends the delay:
// the follower may have restarted.
func (q *quiet) answered(by raft.ServerID, req *raft.AppendEntriesRequest, ok bool) {
	if q == nil || isHeartbeat(req) && ok {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.known == nil {
		q.known = map[raft.ServerID]news{}
	}
	if !ok || len(req.Entries) > 0 {
		delete(q.known, by)
		return
	}
	q.known[by] = newsIn(req)
}

// writes releases all delayed AppendEntries requests, because Raft log entries up to last are being written.
func (q *quiet) writes(last uint64) {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.logged = last
	if q.written != nil {
		close(q.written)
		q.written = nil
	}
}
