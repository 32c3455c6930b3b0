package replica

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// directTransport hands heartbeats to Raft on the goroutine of the caller, as a network transport
// does.
type directTransport struct {
	Transport
	heartbeat func(raft.RPC)
}

func (d *directTransport) SetHeartbeatHandler(handle func(raft.RPC)) { d.heartbeat = handle }

// slowTerms tells when a term is being written, and writes it when it may.
type slowTerms struct {
	logBackend
	slow           atomic.Bool
	started, write chan struct{}
}

func (s *slowTerms) Set(key, value []byte) error {
	if s.slow.Load() {
		s.started <- struct{}{}
		<-s.write
	}
	return s.logBackend.Set(key, value)
}

// TestCloseWaitsForHeartbeats: a heartbeat writes the term of a new leader while the catalog closes.
func TestCloseWaitsForHeartbeats(t *testing.T) {
	_, memory := raft.NewInmemTransport("n1")
	transport := &directTransport{Transport: memory}
	terms := &slowTerms{started: make(chan struct{}), write: make(chan struct{})}
	cfg := testConfig(t.TempDir())
	cfg.Transport = transport
	cfg.wrap = func(b logBackend) logBackend { terms.logBackend = b; return terms }
	cfg.Fatal = func(err error) { t.Errorf("the heartbeat ended the node: %v", err) }
	c := openCatalog(t, cfg)

	terms.slow.Store(true)
	newLeader := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte("n2")},
		Term:      99,
	}
	answers := make(chan raft.RPCResponse, 1)
	go transport.heartbeat(raft.RPC{Command: newLeader, RespChan: answers})
	<-terms.started
	closed := make(chan error)
	go func() { closed <- c.Close() }()
	select {
	case <-closed:
		t.Error("the catalog closed while a heartbeat was writing")
	case <-time.After(100 * time.Millisecond):
	}
	close(terms.write)
	<-answers
	if err := <-closed; err != nil {
		t.Error(err)
	}

	go transport.heartbeat(raft.RPC{Command: newLeader, RespChan: answers})
	if late := <-answers; late.Error == nil {
		t.Error("a heartbeat after the end was accepted")
	}
}

// TestReadAfterClose: Raft's metrics goroutine may read the log after a shutdown.
func TestReadAfterClose(t *testing.T) {
	cfg := testConfig(t.TempDir())
	cfg.Fatal = func(err error) { t.Fatalf("the read stopped the node: %v", err) }
	c := openCatalog(t, cfg)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.store.FirstIndex(); err == nil {
		t.Error("a closed log is readable")
	}
}
