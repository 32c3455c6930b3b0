package replica

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// fsm is Raft's state machine: one goroutine applies commands, any number of goroutines read.
type fsm struct {
	now       atomic.Pointer[published]
	waiters   waiters
	failStop  *failStop
	protocols catalog.ProtocolRange

	applying sync.Mutex // see State.Apply
	large    largeEntry
}

var _ raft.BatchingFSM = (*fsm)(nil)

// published is a state and its position in the log. Each channel is closed when its value is
// replaced.
type published struct {
	state   *catalog.State
	changed chan struct{}
	applied position
	moved   chan struct{}
}

// position identifies a Raft log entry. The term is known only for entries after a snapshot.
type position struct{ index, term uint64 }

func newFSM(p *failStop, protocols catalog.ProtocolRange) *fsm {
	f := &fsm{failStop: p, protocols: protocols}
	f.now.Store(&published{catalog.NewState(), make(chan struct{}), position{}, make(chan struct{})})
	f.large.turn = make(chan struct{}, 1)
	return f
}

func (f *fsm) publish(s *catalog.State, at position) {
	old := f.now.Load()
	next := &published{s, old.changed, at, make(chan struct{})}
	if s != old.state {
		next.changed = make(chan struct{})
		defer close(old.changed)
	}
	f.now.Store(next)
	close(old.moved)
}

// await blocks until the applied state satisfies ok, and returns it.
func (f *fsm) await(ctx context.Context, ok func(*published) bool) (*catalog.State, error) {
	for {
		p := f.now.Load()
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
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in order. Readers see the last state before any of the entries is
// acknowledged.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	f.applying.Lock()
	defer f.applying.Unlock()
	s := f.now.Load().state
	var answers []answer
	for _, l := range logs {
		if l.Type != raft.LogCommand || isBarrier(l.Data) {
			continue
		}
		cmd, err := f.large.decode(l.Data)
		if err != nil {
			// Skipping the entry would make this replica differ from the others.
			f.failStop.kill(fmt.Errorf("raft log entry %d: %w", l.Index, err))
		}
		var r catalog.Result
		s, r = s.Apply(cmd, l.Index)
		answers = append(answers, answer{cmd.Proposal.ID, r})
	}

	if err := f.protocols.Understands(s); err != nil {
		f.failStop.kill(err)
	}

	last := logs[len(logs)-1]
	f.publish(s, position{last.Index, last.Term})
	f.waiters.answer(answers)
	return make([]any, len(logs)) // not used: see waiters
}

// largeEntry is a large command that this node proposes. The proposing goroutine decodes it, because decoding in the state
// machine would block all reads. Only one is in flight at a time, to limit memory.
type largeEntry struct {
	turn chan struct{} // semaphore with one slot

	mu    sync.Mutex
	entry []byte
	cmd   catalog.Command
}

// largeBytes is the minimum size of a large entry. It takes about 10 ms to decode.
const largeBytes = 256 << 10

// prepare decodes an entry of this node before it is applied. The caller calls done when that has happened.
func (e *largeEntry) prepare(ctx context.Context, entry []byte) (done func(), err error) {
	if len(entry) < largeBytes {
		return func() {}, nil
	}
	select {
	case e.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	cmd, err := catalog.DecodeCommand(entry)
	if err != nil {
		<-e.turn
		return nil, err
	}
	e.set(entry, cmd)
	return func() {
		e.set(nil, catalog.Command{})
		<-e.turn
	}, nil
}

func (e *largeEntry) set(entry []byte, cmd catalog.Command) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.entry = entry
	e.cmd = cmd
}

// decode returns the command of an entry.
func (e *largeEntry) decode(entry []byte) (catalog.Command, error) {
	e.mu.Lock()
	known := e.entry
	cmd := e.cmd
	e.mu.Unlock()
	if len(known) > 0 && bytes.Equal(known, entry) {
		return cmd, nil
	}
	return catalog.DecodeCommand(entry)
}

// dryRun returns the newest state, and the state and result after cmd, without publishing them.
func (f *fsm) dryRun(cmd catalog.Command) (now, then *catalog.State, r catalog.Result) {
	f.applying.Lock()
	defer f.applying.Unlock()
	now = f.now.Load().state
	then, r = now.Apply(cmd, now.Index()+1)
	return now, then, r
}

// barrier is the content of an entry without a command. When it is applied, all earlier entries
// have been applied.
var barrier []byte

func isBarrier(data []byte) bool { return len(data) == 0 }

// Snapshot returns the current state. It costs nothing, because states are immutable.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	return &snapshot{f.now.Load().state, f.failStop}, nil
}

// Restore replaces the state with a snapshot.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	s, err := f.read(r)
	if err != nil {
		return err
	}
	f.publish(s, position{index: s.Index()})
	f.waiters.skipTo(s)
	return nil
}

// read decodes a snapshot and checks that this node supports its protocol.
func (f *fsm) read(r io.Reader) (*catalog.State, error) {
	s, err := catalog.DecodeState(r)
	if err == nil {
		err = f.protocols.Understands(s)
	}
	return s, err
}

// check validates a Raft snapshot without installing it.
func (f *fsm) check(r io.Reader) error {
	_, err := f.read(r)
	return err
}

// snapshot is a state that is written to disk while later commands are applied.
type snapshot struct {
	state    *catalog.State
	failStop *failStop
}

// Persist writes the state. A failed write only loses this snapshot; a failed fsync, in Close,
// stops the node.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if own, ok := sink.(*checkedSink); ok {
		own.skipCheck()
	}
	if err := s.state.Encode(sink); err != nil {
		_ = sink.Cancel() // the first error matters more
		return err
	}
	if err := sink.Close(); err != nil {
		s.failStop.kill(fmt.Errorf("raft snapshot: %w", err))
	}
	return nil
}

// Release does nothing, because the garbage collector frees the state.
func (s *snapshot) Release() {}
