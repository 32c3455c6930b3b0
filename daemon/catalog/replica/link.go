package replica

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// Transport carries Raft's messages to other nodes. Server addresses are node UUIDs; see
// NewTransport. Raft closes the transport.
type Transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// link wraps a Raft transport and enforces when this node may lead and vote.
type link struct {
	Transport
	node    string
	acks    acks
	stalled func() bool // whether the log's disk hangs
	catchUp *catchUp
	inbox   *inbox
	fsm     *fsm
	open    context.Context // ends with the catalog

	heartbeats heartbeats
}

// Consumer returns the channel of incoming Raft requests.
func (l *link) Consumer() <-chan raft.RPC { return l.inbox.to }

// SetHeartbeatHandler gives the transport Raft's heartbeat handler, wrapped so that it is not called after the replica
// has closed.
func (l *link) SetHeartbeatHandler(handle func(raft.RPC)) {
	l.Transport.SetHeartbeatHandler(l.heartbeats.wrap(handle))
}

// LocalAddr returns the node's UUID, whatever address the transport listens on.
func (l *link) LocalAddr() raft.ServerAddress { return raft.ServerAddress(l.node) }

// errStalled stops the heartbeats of a leader whose disk hangs.
var errStalled = errors.New("the catalog's disk hangs: this node steps down as leader")

// AppendEntries sends Raft log entries or a heartbeat. If the log's disk hangs it sends nothing, so that the other
// voters elect another leader.
func (l *link) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if l.stalled() {
		return errStalled
	}
	probe := l.acks.probe()
	err := l.Transport.AppendEntries(id, at, req, resp)
	if err != nil || !resp.Success || resp.Term != req.Term {
		return err
	}

	l.acks.record(string(id), ack{req.Term, probe})
	if notice := commitNotice(req); notice != nil {
		go l.sendWhenCommitted(id, at, notice)
	}
	return nil
}

// AppendEntriesPipeline disables pipelining, because Raft's pipeline can deadlock: it may continue
// to send after it has stopped reading responses. Then that follower gets no entries for the rest
// of the term, and this node cannot stop. Single requests carry as many entries, and followers
// write them one after the other anyway.
func (l *link) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// InstallSnapshot sends a Raft snapshot, unless the log's disk hangs: followers would count it as a heartbeat.
func (l *link) InstallSnapshot(
	id raft.ServerID,
	at raft.ServerAddress,
	req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	if l.stalled() {
		return errStalled
	}
	return l.Transport.InstallSnapshot(id, at, req, resp, data)
}

// ack is a voter's confirmation of Raft leadership for a linearizable read: it has answered a request sent in this term
// after the leadership check numbered probe began. raft.VerifyLeader is not enough, because it also counts answers to
// heartbeats that were sent before the call, which may be arbitrarily old.
type ack struct{ term, probe uint64 }

// acks holds each Raft voter's newest confirmation of this node's leadership, for linearizable reads.
type acks struct {
	mu        sync.Mutex
	lastProbe uint64
	of        map[string]ack
	news      chan struct{} // closed by the next ack; nil if no goroutine waits
}

// newProbe starts a Raft leadership check for linearizable reads, and returns its number.
func (p *acks) newProbe() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastProbe++
	return p.lastProbe
}

// probe returns the number of the newest Raft leadership check for linearizable reads.
func (p *acks) probe() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastProbe
}

func (p *acks) record(voter string, a ack) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of == nil {
		p.of = map[string]ack{}
	}
	if old := p.of[voter]; cmp.Or(cmp.Compare(old.term, a.term), cmp.Compare(old.probe, a.probe)) >= 0 {
		return // responses may arrive out of order
	}
	p.of[voter] = a
	if p.news != nil {
		close(p.news)
		p.news = nil
	}
}

// count returns how many Raft voters, including this node, have confirmed its leadership in a's term since a's
// leadership check began. The next confirmation closes the channel.
func (p *acks) count(self string, voters []string, a ack) (n int, news <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, v := range voters {
		given := p.of[v]
		if v == self || (given.term == a.term && given.probe >= a.probe) {
			n++
		}
	}
	if p.news == nil {
		p.news = make(chan struct{})
	}
	return n, p.news
}
