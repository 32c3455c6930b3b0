package replica

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestInboxKeepsPanicsOut: a snapshot that raft would panic at is answered with an
// error, and what comes behind it goes on.
func TestInboxKeepsPanicsOut(t *testing.T) {
	from := make(chan raft.RPC)
	end := make(chan struct{})
	defer close(end)
	b := newRaftInbox(from, &catchUp{}, end)
	go b.run(func() uint64 { return 0 })
	for name, req := range map[string]*raft.InstallSnapshotRequest{
		"garbage":     {SnapshotVersion: raft.SnapshotVersionMax, Configuration: []byte{0xc1}},
		"old version": {SnapshotVersion: 0, Peers: []byte{0xc1}},
	} {
		answer := make(chan raft.RPCResponse, 1)
		body := bytes.NewReader(make([]byte, 100))
		from <- raft.RPC{Command: req, Reader: body, RespChan: answer}
		if r := <-answer; !errors.Is(r.Error, errInvalidEntry) || body.Len() > 0 {
			t.Errorf("%s: got %v, with %d bytes left in the stream; want a refusal and none", name, r.Error, body.Len())
		}
	}
	good := &raft.InstallSnapshotRequest{
		SnapshotVersion: raft.SnapshotVersionMax,
		Configuration:   raft.EncodeConfiguration(raft.Configuration{}),
	}
	for _, command := range []any{good, &raft.AppendEntriesRequest{}} {
		from <- raft.RPC{Command: command}
		if rpc := <-b.to; rpc.Command != command {
			t.Errorf("got %v", rpc.Command)
		}
	}
}

// TestCommandsAreRead: one that cannot be applied does not get into the log, where it
// would end the node at each start.
func TestCommandsAreRead(t *testing.T) {
	s := checksummedLog{&memStore{InmemStore: raft.NewInmemStore()}}
	for name, data := range map[string][]byte{
		"short":    []byte("garbage"),
		"not JSON": catalog.SealCommand([]byte("{")),
		"unknown":  catalog.SealCommand([]byte(`{"x":1}`)),
	} {
		if err := s.StoreLog(&raft.Log{Index: 1, Type: raft.LogCommand, Data: data}); !errors.Is(err, errInvalidEntry) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
