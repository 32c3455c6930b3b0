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

// keyCatchUp is set in a store until it has caught up. It is part of the disk format.
var keyCatchUp = []byte("tarn.catching_up")

// catchUp records whether this replica is still catching up.
type catchUp struct {
	active atomic.Bool
	store  raft.StableStore
}

// read loads the catching-up flag from the store.
func (f *catchUp) read(from raft.StableStore) error {
	f.store = from
	mark, err := from.Get(keyCatchUp)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil
	}
	f.active.Store(len(mark) > 0)
	return err
}

// end clears the catching-up flag when the replica has caught up.
func (f *catchUp) end() error {
	if !f.active.Load() {
		return nil
	}
	if err := f.store.Set(keyCatchUp, nil); err != nil {
		return err
	}
	f.active.Store(false)
	return nil
}

// errCatchUp is the error for a vote request of this node while it catches up.
var errCatchUp = errors.New("this node started with an empty catalog and is still catching up: it cannot lead")

// RequestVote requests a vote, unless this node is catching up.
func (l *link) RequestVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if l.catchUp.active.Load() {
		return errCatchUp
	}
	return l.Transport.RequestVote(id, at, req, resp)
}

// RequestPreVote asks whether an election could succeed, unless this node is catching up.
func (l *link) RequestPreVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if l.catchUp.active.Load() {
		return errCatchUp
	}
	return l.Transport.RequestPreVote(id, at, req, resp)
}

// noVote returns a negative response to a vote request, or nil for other commands.
func noVote(command any) any {
	switch command.(type) {
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	}
	return nil
}
