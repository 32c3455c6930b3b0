package replica

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// raftInbox forwards the requests of other nodes to Raft. It rejects requests that would make Raft panic, and vote
// requests while this node catches up. It also keeps stale snapshots from being installed.
type raftInbox struct {
	from    <-chan raft.RPC
	to      chan raft.RPC
	catchUp *catchUp
	end     <-chan struct{}
}

func newRaftInbox(from <-chan raft.RPC, f *catchUp, end <-chan struct{}) *raftInbox {
	return &raftInbox{from: from, to: make(chan raft.RPC), catchUp: f, end: end}
}

// run filters and forwards requests until b.end is closed. applied returns Raft's applied index.
func (b *raftInbox) run(applied func() uint64) {
	for {
		select {
		case rpc := <-b.from:
			if err := checkSnapshot(rpc.Command); err != nil {
				go refuse(rpc, err)
				continue
			}
			if no := noVote(rpc.Command); no != nil && b.catchUp.active.Load() {
				rpc.Respond(no, nil)
				continue
			}
			if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
				rpc = b.skipIfStale(rpc, func() bool { return req.LastLogIndex < applied() })
			}
			select {
			case b.to <- rpc:
			case <-b.end:
				return
			}
		case <-b.end:
			return
		}
	}
}

var errStaleSnapshot = errors.New("the snapshot is not needed, because this replica has applied newer entries")

// skipIfStale returns an InstallSnapshot request that succeeds without effect if its snapshot is stale. Raft would
// install it, and take the catalog back in time. Such a request is a delayed one, or comes from the goroutine that
// replicated to this node before it was removed and added again.
func (b *raftInbox) skipIfStale(rpc raft.RPC, isStale func() bool) raft.RPC {
	answers := make(chan raft.RPCResponse, 1)
	go func() {
		select {
		case answer := <-answers:
			resp, ok := answer.Response.(*raft.InstallSnapshotResponse)
			if ok && errors.Is(answer.Error, errStaleSnapshot) {
				resp.Success = true // otherwise the leader would send it again
				answer.Error = nil
			}
			rpc.RespChan <- answer
		case <-b.end:
		}
	}()
	return raft.RPC{Command: rpc.Command, Reader: snapshotReader{rpc.Reader, isStale}, RespChan: answers}
}

// snapshotReader discards a stale snapshot. Raft reads it on the goroutine that advances the applied index, so that
// index cannot change between the check and the installation.
type snapshotReader struct {
	stream  io.Reader
	isStale func() bool
}

func (r snapshotReader) Read(p []byte) (int, error) {
	if !r.isStale() {
		return r.stream.Read(p)
	}
	if _, err := io.Copy(io.Discard, r.stream); err != nil {
		return 0, err
	}
	return 0, errStaleSnapshot
}

// checkSnapshot rejects a Raft InstallSnapshot request with an old format or an undecodable membership configuration.
func checkSnapshot(command any) error {
	req, ok := command.(*raft.InstallSnapshotRequest)
	if !ok {
		return nil
	}
	if req.SnapshotVersion < raft.SnapshotVersionMax {
		return fmt.Errorf("the Raft snapshot has format version %d; this build reads %d",
			req.SnapshotVersion, raft.SnapshotVersionMax)
	}
	return checkConfiguration(req.Configuration)
}

// refuse answers a Raft request with an error, after draining its snapshot bytes from the stream.
func refuse(rpc raft.RPC, why error) {
	if rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // after an error the stream is closed anyway
	}
	rpc.Respond(nil, fmt.Errorf("%w: %w", errInvalidEntry, why))
}
