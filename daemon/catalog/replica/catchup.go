package replica

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// An empty replica may belong to a voter whose damaged catalog was removed. Entries that it once
// confirmed are missing from its log. With its vote, a node without these entries could be elected,
// and acknowledged commits would be lost. So an empty replica neither votes nor stands for election
// until it has caught up.

// keyCatchUp is the stable store key that marks a replica which started empty, and must not vote until it has caught up
// with the leader. It is part of the disk format.
var keyCatchUp = []byte("tarn.catching_up")

// catchUp records whether this replica started empty and must not vote yet, because it has not caught up with the Raft
// leader.
type catchUp struct {
	active atomic.Bool
	store  raft.StableStore
}

// read loads from Raft's stable store whether this replica is still catching up with the leader.
func (c *catchUp) read(from raft.StableStore) error {
	c.store = from
	mark, err := from.Get(keyCatchUp)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil
	}
	c.active.Store(len(mark) > 0)
	return err
}

// end records durably that the replica has caught up with the Raft leader, so that it may vote.
func (c *catchUp) end() error {
	if !c.active.Load() {
		return nil
	}
	if err := c.store.Set(keyCatchUp, nil); err != nil {
		return err
	}
	c.active.Store(false)
	return nil
}

// errCatchUp stops this node from requesting Raft votes until it has caught up with the leader.
var errCatchUp = errors.New("this node started with an empty catalog and is still catching up: it cannot lead")

// RequestVote requests a Raft vote, unless this node started empty and is still catching up.
func (l *guardedTransport) RequestVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if l.catchUp.active.Load() {
		return errCatchUp
	}
	return l.Transport.RequestVote(id, at, req, resp)
}

// RequestPreVote asks whether a Raft election could succeed, unless this node started empty and is still catching up.
func (l *guardedTransport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if l.catchUp.active.Load() {
		return errCatchUp
	}
	return l.Transport.RequestPreVote(id, at, req, resp)
}

// noVote returns a negative response to a Raft vote or pre-vote request, or nil for other requests.
func noVote(command any) any {
	switch command.(type) {
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	}
	return nil
}
