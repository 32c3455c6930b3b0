package replica

import (
	"context"

	"github.com/hashicorp/raft"
)

// The Raft library sends the commit index only with the next entry, or after commitTimeout. But proposals and
// linearizable reads on a follower wait for that index. So the leader sends it at once, as etcd does:
//
//	entries 6 and 7, commit index 5    from Raft
//	no entries, commit index 7         the notice, when the leader has applied entry 7
//
// Raft could have sent the same request, so a notice may be lost, late or reordered.

// commitNotice returns the request that commits the entries of req on a follower, or nil if req needs none.
func commitNotice(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if len(req.Entries) == 0 {
		return nil
	}
	last := req.Entries[len(req.Entries)-1]
	if last.Index <= req.LeaderCommitIndex {
		return nil
	}
	return &raft.AppendEntriesRequest{
		RPCHeader:         req.RPCHeader,
		Term:              req.Term,
		PrevLogEntry:      last.Index,
		PrevLogTerm:       last.Term,
		LeaderCommitIndex: last.Index,
	}
}

// sendWhenCommitted sends a notice once its entries are committed in its term. In a later term, they may have been
// overwritten.
func (l *guardedTransport) sendWhenCommitted(
	id raft.ServerID, at raft.ServerAddress, notice *raft.AppendEntriesRequest,
) {
	ctx, cancel := context.WithTimeout(l.open, 2*commitTimeout)
	defer cancel()
	_, err := l.fsm.await(ctx, func(p *publishedState) bool {
		return p.applied.index >= notice.LeaderCommitIndex && p.applied.term == notice.Term
	})
	if err != nil {
		return
	}
	// A failure does no harm, because Raft repeats the commit index after commitTimeout.
	_ = l.AppendEntries(id, at, notice, new(raft.AppendEntriesResponse))
}
