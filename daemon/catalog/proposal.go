package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// Proposal identifies one attempt to change the catalog. It takes effect once even if it is in the Raft log several
// times, which happens when a node without an answer sends the same entry to the next leader.
//
// The memory for this deduplication is bounded: an entry counts only if its index is at most ProposalWindow above
// After, and the state remembers the proposals of the last ProposalWindow indexes. A SharedEntry has several.
type Proposal struct {
	ID    string `json:"id"`    // unique forever
	After uint64 `json:"after"` // index of an entry that was committed before the proposal was created
}

// ProposalWindow is how many entries the Raft log may grow by before a proposal is applied. A later proposal is
// rejected with ErrLate, and the proposer retries with a new id.
const ProposalWindow = 1 << 14

// Errors for Raft log entries that had no effect: duplicates and expired proposals. Compare them with ==. They occur
// only in Result.Err.
var (
	ErrAgain = fault.Errorf(fault.Conflict, "the catalog proposal was already applied")
	ErrLate  = fault.Errorf(fault.Conflict, "the catalog proposal expired before it reached the Raft log")
)

// CheckProposal rejects a Raft proposal whose deduplication id is empty or too long.
func CheckProposal(p Proposal) error {
	return base.CheckText("proposal id", p.ID, base.MaxIDBytes)
}

// admitProposal deduplicates Raft log entries: it rejects a repeated or expired proposal, and records a new proposal's
// id. So even a rejected command is not applied later. Commands without a proposal id are not checked.
func (s *State) admitProposal(p Proposal) error {
	if p == (Proposal{}) {
		return nil
	}
	if err := CheckProposal(p); err != nil {
		return err
	}
	if p.After >= s.index {
		return fault.Errorf(fault.InvalidArgument,
			"proposal %q at index %d of the log claims to be created after index %d", p.ID, s.index, p.After)
	}
	if s.index-p.After > ProposalWindow {
		return ErrLate
	}
	if _, ok := s.Proposals.Get(p.ID); ok && !failpoint.On(failpoint.ApplyTwice) {
		return ErrAgain
	}

	collections.Edit(&s.Proposals)
	s.Proposals.Put(p.ID, s.index)
	return nil
}

// forgetProposals drops the deduplication ids of proposals that are more than ProposalWindow Raft log entries old.
func (s *State) forgetProposals() {
	inWindow := func(at uint64) bool { return s.index-at < ProposalWindow }
	if at, ok := s.Proposals.Oldest(); ok && !inWindow(at) {
		collections.Edit(&s.Proposals)
		s.Proposals.Trim(0, inWindow)
	}
}

// Decided reports whether a proposal's outcome is final: its Raft log entry was applied, or would now be rejected as
// expired.
func (s *State) Decided(p Proposal) bool {
	_, applied := s.Proposals.Get(p.ID)
	return applied || s.index >= p.After+ProposalWindow
}
