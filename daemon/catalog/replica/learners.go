package replica

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// learnerPatience is how long a sole voter waits for a learner. Later commits do not wait until one has caught up.
const learnerPatience = 5 * time.Second

// liveLearners tracks how much of the leader's log the other servers have stored. A server is live from the request
// with which it catches up, until a request fails or a wait times out. It is safe for concurrent use.
type liveLearners struct {
	mu         sync.Mutex
	stored     map[string]logPosition // by node; the term is the leader's
	hasGivenUp bool                   // a wait has timed out, and no server has caught up since
	news       chan struct{}          // closed by the next change; nil if no goroutine waits
}

// record notes the outcome of a request to a server.
func (l *liveLearners) record(node string, req *raft.AppendEntriesRequest, isAccepted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	index := req.PrevLogEntry + uint64(len(req.Entries)) // 0 for a heartbeat
	old, isLive := l.stored[node]
	switch {
	case !isAccepted:
		delete(l.stored, node)
	case isLive && old.term == req.Term:
		l.stored[node] = logPosition{max(old.index, index), req.Term}
	case index > 0 && index >= req.LeaderCommitIndex:
		if l.stored == nil {
			l.stored = map[string]logPosition{}
		}
		l.stored[node] = logPosition{index, req.Term}
		l.hasGivenUp = false
	}
	l.signal()
}

func (l *liveLearners) signal() {
	if l.news != nil {
		close(l.news)
		l.news = nil
	}
}

// progress returns the highest index that a live one of the nodes has. news is nil if waiting is useless.
func (l *liveLearners) progress(nodes []string, term uint64) (index uint64, isLive bool, news <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hasGivenUp {
		return 0, false, nil
	}

	for _, node := range nodes {
		if at, ok := l.stored[node]; ok && at.term == term {
			index = max(index, at.index)
			isLive = true
		}
	}
	if l.news == nil {
		l.news = make(chan struct{})
	}
	return index, isLive, l.news
}

// await reports whether one of the nodes has stored an entry in time. With waitsForReturn it also waits while none is
// live, because a connection may be back at once.
func (l *liveLearners) await(ctx context.Context, nodes []string, entry logPosition, waitsForReturn bool) bool {
	timeout := time.NewTimer(learnerPatience)
	defer timeout.Stop()
	for {
		index, isLive, news := l.progress(nodes, entry.term)
		if isLive && index >= entry.index {
			return true
		}
		if news == nil || (!isLive && !waitsForReturn) {
			return false
		}
		select {
		case <-news:
		case <-ctx.Done():
			return false
		case <-timeout.C:
			l.giveUp()
			return false
		}
	}
}

func (l *liveLearners) giveUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.stored)
	l.hasGivenUp = true
	l.signal()
}
