package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/longlock"
)

// catalogFSM is Raft's state machine: one goroutine applies commands, any number of goroutines read.
type catalogFSM struct {
	node      string
	dir       string
	published atomic.Pointer[publishedState]
	waiters   proposalWaiters
	failStop  *failStop
	protocols protocols.ProtocolRange

	manifests   *Manifests
	spillAfter  int
	received    atomic.Pointer[catalog.State] // keeps the manifests of a snapshot that is being installed
	replayBytes atomic.Int64                  // size of the log entries applied since the last snapshot

	applying longlock.Mutex  // held around State.Apply, because the states share memory
	pending  []*pendingEntry // in the order of the log; guarded by applying
	decoded  decodedCommands

	sampler  hashSampler
	holdBack func(index uint64) // see Catalog.holdBack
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
		node:       cfg.Node,
		dir:        cfg.Dir,
		failStop:   p,
		protocols:  cfg.Protocols,
		manifests:  manifests,
		spillAfter: cfg.SpillAfter,
		decoded:    newDecodedCommands(),
		holdBack:   func(uint64) {},
	}
	if !cfg.solo {
		f.sampler.wake = job.NewSignal()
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
	last := logs[len(logs)-1]
	f.holdBack(last.Index)

	f.applying.Lock()
	defer f.applying.Unlock()

	s := f.published.Load().state
	var answers []proposalResult
	for _, l := range logs {
		dryRun := f.takePending(l)
		if l.Type != raft.LogCommand || isBarrier(l.Data) {
			continue
		}
		next, results, err := f.applyEntry(s, l, dryRun)
		if err != nil {
			// Skipping the entry would make this replica differ from the others.
			failure := &ApplyError{Index: l.Index, Cause: err}
			f.failStop.kill(fmt.Errorf("%w; %s", failure, failure.Advice()))
		}
		if err := f.adoptProtocol(s, next); err != nil {
			f.failStop.kill(err)
		}
		s = next
		f.sampler.observe(l, s)
		f.replayBytes.Add(int64(len(l.Data)))
		answers = append(answers, results...)
	}

	f.publish(s, logPosition{last.Index, last.Term})
	f.waiters.answer(answers)
	return make([]any, len(logs)) // not used: see proposalWaiters
}

// adoptProtocol must succeed before a state is published or gets the next command. If the state's protocol has risen,
// it checks that this build supports the protocol, and creates its marker.
func (f *catalogFSM) adoptProtocol(before, next *catalog.State) error {
	p := next.Protocol()
	if p <= before.Protocol() {
		return nil
	}
	if err := f.protocols.Understands("the catalog", p); err != nil {
		return err
	}
	if f.dir == "" { // a Volume has no files that an older build could open
		return nil
	}
	return markProtocol(f.dir, p)
}

// applyEntry returns the state after a committed entry, and the results of its proposals. dryRun may be nil.
func (f *catalogFSM) applyEntry(
	s *catalog.State, l *raft.Log, dryRun *pendingEntry,
) (next *catalog.State, _ []proposalResult, err error) {
	defer contain.Recover("a catalog command", &err)
	cmd, err := f.decoded.take(l.Data)
	if err != nil {
		return nil, nil, err
	}

	var r catalog.Result
	if dryRun != nil && dryRun.hasRunOn(s, l.Index) {
		next = dryRun.after
		r = dryRun.result
	} else {
		next, r, err = applyContained(f.node, s, cmd, l.Index)
		if err != nil {
			return nil, nil, fmt.Errorf("command %s: %w", cmd.Name(), err)
		}
	}
	return f.spillAfterCommand(next, cmd), appendResults(nil, cmd, r), nil
}

// ApplyError means that a log entry is intact, but that this build cannot apply it.
type ApplyError struct {
	Index uint64
	Cause error
}

// Error names the entry and the cause.
func (e *ApplyError) Error() string {
	cause, _, _ := strings.Cut(e.Cause.Error(), "\n") // without its hint
	return fmt.Sprintf("raft log entry %d cannot be applied: %s", e.Index, cause)
}

// Advice returns the operator's next steps.
func (e *ApplyError) Advice() string {
	return fmt.Sprintf("start a version of Tarn that can apply it; if the other nodes run: tarn recover --rejoin "+
		"--dir DIR; to discard this entry and all later ones: tarn recover --before-entry %d --dir DIR", e.Index)
}

// dryRun returns the newest catalog state, and the state and result that cmd would give, without changing anything.
func (f *catalogFSM) dryRun(cmd catalog.Command) (now, then *catalog.State, r catalog.Result) {
	f.applying.Lock()
	defer f.applying.Unlock()
	now = f.published.Load().state
	then, r = f.applyUncommitted(now, cmd)
	return now, then, r
}

// applyUncommitted applies a command that is not in the log, so a panic only rejects it. The caller holds f.applying.
func (f *catalogFSM) applyUncommitted(s *catalog.State, cmd catalog.Command) (*catalog.State, catalog.Result) {
	next, r, err := applyContained(f.node, s, cmd, s.Index()+1)
	if err != nil {
		return s, catalog.Result{Index: s.Index(), Err: fault.FromError(err)}
	}
	return next, r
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
	if err := f.adoptProtocol(f.published.Load().state, s); err != nil {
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
	return s, f.protocols.Understands("the catalog", s.Protocol())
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
	err := contain.Call("a catalog snapshot", func() error {
		return errors.Join(s.fsm.manifests.save(s.state), s.state.EncodeRoot(sink))
	})
	if err != nil {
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
