package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// catalogFSM is Raft's state machine: one goroutine applies commands, any number of goroutines read.
type catalogFSM struct {
	published atomic.Pointer[publishedState]
	waiters   proposalWaiters
	failStop  *failStop
	protocols catalog.ProtocolRange

	manifests   *Manifests
	spillAfter  int
	received    atomic.Pointer[catalog.State] // keeps the manifests of a snapshot that is being installed
	replayBytes atomic.Int64                  // size of the log entries applied since the last snapshot

	applying sync.Mutex // held around State.Apply, because the states share memory
	decoded  decodedCommands
}

var _ raft.BatchingFSM = (*catalogFSM)(nil)

// publishedState is the catalog state that readers see, with its Raft log position. Each channel is closed when its
// value is replaced.
type publishedState struct {
	state   *catalog.State
	changed chan struct{}
	applied logPosition
	moved   chan struct{}
}

// logPosition identifies a Raft log entry. The term is known only for entries after a snapshot.
type logPosition struct{ index, term uint64 }

func newFSM(p *failStop, cfg Config, manifests *Manifests) *catalogFSM {
	f := &catalogFSM{
		failStop:   p,
		protocols:  cfg.Protocols,
		manifests:  manifests,
		spillAfter: cfg.SpillAfter,
		decoded:    newDecodedCommands(),
	}
	f.published.Store(&publishedState{
		state:   catalog.NewState(),
		changed: make(chan struct{}),
		moved:   make(chan struct{}),
	})
	return f
}

// publish makes a state visible to readers, and then wakes those that wait for it.
func (f *catalogFSM) publish(s *catalog.State, at logPosition) {
	old := f.published.Load()
	next := &publishedState{state: s, changed: old.changed, applied: at, moved: make(chan struct{})}
	if s != old.state {
		next.changed = make(chan struct{})
		defer close(old.changed)
	}
	f.published.Store(next)
	close(old.moved)
}

// await blocks until the applied catalog state satisfies ok, and returns it.
func (f *catalogFSM) await(ctx context.Context, ok func(*publishedState) bool) (*catalog.State, error) {
	for {
		p := f.published.Load()
		if ok(p) {
			return p.state, nil
		}
		select {
		case <-p.moved:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Apply applies one Raft log entry.
func (f *catalogFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies Raft log entries in order. Readers see the resulting catalog state before any of the entries is
// acknowledged.
func (f *catalogFSM) ApplyBatch(logs []*raft.Log) []any {
	f.applying.Lock()
	defer f.applying.Unlock()

	s := f.published.Load().state
	var answers []proposalResult
	for _, l := range logs {
		if l.Type != raft.LogCommand || isBarrier(l.Data) {
			continue
		}
		cmd, err := f.decoded.take(l.Data)
		if err != nil {
			// Skipping the entry would make this replica differ from the others.
			f.failStop.kill(fmt.Errorf("raft log entry %d: %w", l.Index, err))
		}

		var r catalog.Result
		s, r = s.Apply(cmd, l.Index)
		s = s.Spill(f.manifests.Store, f.spillAfter)
		f.replayBytes.Add(int64(len(l.Data)))
		answers = append(answers, proposalResult{cmd.Proposal.ID, r})
	}

	if err := f.protocols.Understands(s); err != nil {
		f.failStop.kill(err)
	}

	last := logs[len(logs)-1]
	f.publish(s, logPosition{last.Index, last.Term})
	f.waiters.answer(answers)
	return make([]any, len(logs)) // not used: see proposalWaiters
}

// dryRun returns the newest catalog state, and the state and result that cmd would give, without changing anything.
func (f *catalogFSM) dryRun(cmd catalog.Command) (now, then *catalog.State, r catalog.Result) {
	f.applying.Lock()
	defer f.applying.Unlock()
	now = f.published.Load().state
	then, r = now.Apply(cmd, now.Index()+1)
	return now, then, r
}

// barrier is the content of an empty Raft log entry. When it is applied, all earlier entries have been applied.
var barrier []byte

func isBarrier(data []byte) bool { return len(data) == 0 }

// Snapshot captures the current catalog state for a Raft snapshot. It costs nothing, because states are immutable.
func (f *catalogFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.replayBytes.Store(0)
	return &fsmSnapshot{f.published.Load().state, f}, nil
}

// Restore replaces the catalog state with a Raft snapshot.
func (f *catalogFSM) Restore(r io.ReadCloser) error {
	defer r.Close()
	s, err := f.read(r)
	if err != nil {
		return err
	}
	f.publish(s, logPosition{index: s.Index()})
	f.waiters.skipTo(s)
	f.received.Store(nil)
	return nil
}

// read decodes a Raft snapshot and checks that this node supports its cluster protocol version.
func (f *catalogFSM) read(r io.Reader) (*catalog.State, error) {
	s, err := catalog.DecodeRoot(r, f.manifests.Store)
	if err != nil {
		return nil, err
	}
	return s, f.protocols.Understands(s)
}

// check validates a Raft snapshot from the leader and fetches its manifests, without installing it.
func (f *catalogFSM) check(r io.Reader) error {
	s, err := f.read(r)
	if err != nil {
		return err
	}
	f.received.Store(s)
	return f.manifests.save(s)
}

// fsmSnapshot is a catalog state that is written to disk as a Raft snapshot, while later commands are applied.
type fsmSnapshot struct {
	state *catalog.State
	fsm   *catalogFSM
}

// Persist writes the Raft snapshot. A failed write only loses this snapshot; a failed fsync, in Close, stops the node.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if own, ok := sink.(*checkedSink); ok {
		own.skipCheck()
	}
	defer runtime.KeepAlive(s.state) // the state pins its manifests until the snapshot does
	if err := errors.Join(s.fsm.manifests.save(s.state), s.state.EncodeRoot(sink)); err != nil {
		_ = sink.Cancel() // the first error matters more
		return err
	}
	if err := sink.Close(); err != nil {
		s.fsm.failStop.kill(fmt.Errorf("raft snapshot: %w", err))
	}
	return nil
}

// Release implements raft.FSMSnapshot. It does nothing, because the garbage collector frees the catalog state.
func (s *fsmSnapshot) Release() {}
