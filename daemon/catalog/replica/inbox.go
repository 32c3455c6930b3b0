package replica

import (
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// raftInbox forwards the requests of other nodes to Raft. It rejects requests that would make Raft
// panic, and vote requests while this node catches up.
type raftInbox struct {
	from    <-chan raft.RPC
	to      chan raft.RPC
	catchUp *catchUp
	end     <-chan struct{}
}

// newRaftInbox starts filtering and forwarding incoming Raft requests, until end is closed.
func newRaftInbox(from <-chan raft.RPC, f *catchUp, end <-chan struct{}) *raftInbox {
	b := &raftInbox{from: from, to: make(chan raft.RPC), catchUp: f, end: end}
	go b.run()
	return b
}

func (b *raftInbox) run() {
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
