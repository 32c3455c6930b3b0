package replica

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Transport carries Raft's messages to other nodes. Server addresses are node UUIDs; see
// NewTransport. Raft closes the transport.
type Transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// guardedTransport wraps a Raft transport and enforces when this node may lead and vote.
type guardedTransport struct {
	Transport
	node    string
	acks    leaderAcks
	holds   logHolds
	stalled func() bool // whether the log's disk hangs
	catchUp *catchUp
	inbox   *raftInbox
	fsm     *catalogFSM
	open    context.Context // ends with the catalog

	learners   liveLearners
	heartbeats heartbeatGate
	notices    sync.WaitGroup // the commit notices that are being sent
}

// Consumer returns the channel of incoming Raft requests.
func (l *guardedTransport) Consumer() <-chan raft.RPC { return l.inbox.to }

// SetHeartbeatHandler gives the transport Raft's heartbeat handler, wrapped so that it is not called after the replica
// has closed.
func (l *guardedTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	l.Transport.SetHeartbeatHandler(l.heartbeats.wrap(handle))
}

// LocalAddr returns the node's UUID, whatever address the transport listens on.
func (l *guardedTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(l.node) }

// errStalled stops the heartbeats of a leader whose disk hangs.
var errStalled = errors.New("the catalog's disk hangs: this node steps down as leader")

// AppendEntries sends Raft log entries or a heartbeat. If the log's disk hangs it sends nothing, so that the other
// voters elect another leader.
func (l *guardedTransport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if l.stalled() {
		return errStalled
	}
	probe := l.acks.probe()
	err := l.Transport.AppendEntries(id, at, req, resp)
	isAccepted := err == nil && resp.Success && resp.Term == req.Term
	l.learners.record(string(id), req, isAccepted)
	if !isAccepted {
		return err
	}

	l.acks.record(string(id), leaderAck{req.Term, probe})
	if n := len(req.Entries); n > 0 && req.Entries[n-1].Index >= req.LeaderCommitIndex {
		l.holds.release(id) // it has caught up
	}
	if notice := commitNotice(req); notice != nil {
		l.notices.Go(func() { l.sendWhenCommitted(id, at, notice) })
	}
	return nil
}

// AppendEntriesPipeline disables pipelining, because Raft's pipeline can deadlock: it may continue
// to send after it has stopped reading responses. Then that follower gets no entries for the rest
// of the term, and this node cannot stop. Single requests carry as many entries, and followers
// write them one after the other anyway.
func (l *guardedTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// InstallSnapshot sends a Raft snapshot, unless the log's disk hangs: followers would count it as a heartbeat.
func (l *guardedTransport) InstallSnapshot(
	id raft.ServerID,
	at raft.ServerAddress,
	req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	if l.stalled() {
		return errStalled
	}

	l.holds.set(id, logHold{index: req.LastLogIndex})
	err := l.Transport.InstallSnapshot(id, at, req, resp, data)
	if err != nil || !resp.Success {
		l.holds.release(id)
		return err
	}
	l.holds.set(id, logHold{index: req.LastLogIndex, until: time.Now().Add(replayTime)})
	return nil
}

// leaderAck is a voter's confirmation of Raft leadership for a linearizable read: it has answered a request sent in
// this term after the leadership check numbered probe began. raft.VerifyLeader is not enough, because it also counts
// answers to heartbeats that were sent before the call, which may be arbitrarily old.
type leaderAck struct{ term, probe uint64 }

// leaderAcks holds each Raft voter's newest confirmation of this node's leadership, for linearizable reads.
type leaderAcks struct {
	mu        sync.Mutex
	lastProbe uint64
	byNode    map[string]leaderAck
	news      chan struct{} // closed by the next ack; nil if no goroutine waits
}

// newProbe starts a Raft leadership check for linearizable reads, and returns its number.
func (l *leaderAcks) newProbe() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastProbe++
	return l.lastProbe
}

// probe returns the number of the newest Raft leadership check for linearizable reads.
func (l *leaderAcks) probe() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastProbe
}

func (l *leaderAcks) record(voter string, a leaderAck) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byNode == nil {
		l.byNode = map[string]leaderAck{}
	}
	old := l.byNode[voter]
	isNewer := a.term > old.term || (a.term == old.term && a.probe > old.probe)
	if !isNewer {
		return // responses may arrive out of order
	}

	l.byNode[voter] = a
	if l.news != nil {
		close(l.news)
		l.news = nil
	}
}

// count returns how many Raft voters, including this node, have confirmed its leadership in a's term since a's
// leadership check began. The next confirmation closes the channel.
func (l *leaderAcks) count(self string, voters []string, a leaderAck) (n int, news <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range voters {
		given := l.byNode[v]
		if v == self || (given.term == a.term && given.probe >= a.probe) {
			n++
		}
	}
	if l.news == nil {
		l.news = make(chan struct{})
	}
	return n, l.news
}
