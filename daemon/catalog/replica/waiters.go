package replica

import (
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// proposalWaiters delivers the results of Raft proposals to the goroutines that wait for them. Results come from the
// local replica when it applies the entry, so a lost response from the leader does not matter.
type proposalWaiters struct {
	mu         sync.Mutex
	byProposal map[string][]*proposalWaiter // the key is the proposal id
}

// proposalWaiter waits for the result of one Raft proposal.
type proposalWaiter struct {
	proposal catalog.Proposal
	done     chan struct{} // closed when result is set
	result   catalog.Result
}

// proposalResult is a Raft proposal's id and result.
type proposalResult struct {
	id     string
	result catalog.Result
}

// add registers a waiter for a Raft proposal's result. The caller must remove it afterwards.
func (w *proposalWaiters) add(p catalog.Proposal) *proposalWaiter {
	one := &proposalWaiter{proposal: p, done: make(chan struct{})}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byProposal == nil {
		w.byProposal = map[string][]*proposalWaiter{}
	}
	w.byProposal[p.ID] = append(w.byProposal[p.ID], one)
	return one
}

func (w *proposalWaiters) remove(one *proposalWaiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	id := one.proposal.ID
	left := slices.DeleteFunc(w.byProposal[id], func(other *proposalWaiter) bool { return other == one })
	w.byProposal[id] = left
	if len(left) == 0 {
		delete(w.byProposal, id)
	}
}

func (w *proposalWaiters) answer(answers []proposalResult) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range answers {
		w.resolve(a.id, a.result)
	}
}

// resolve delivers a Raft proposal's result to all goroutines that wait for it.
func (w *proposalWaiters) resolve(id string, r catalog.Result) {
	for _, one := range w.byProposal[id] {
		one.result = r
		close(one.done)
	}
	delete(w.byProposal, id)
}

// skipTo fails the pending proposals whose results will never come, because a Raft snapshot with the state s has
// replaced their entries.
func (w *proposalWaiters) skipTo(s *catalog.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, those := range w.byProposal {
		if s.Decided(those[0].proposal) {
			w.resolve(id, catalog.Result{Index: s.Index(), Err: catalog.ErrAgain})
		}
	}
}
