package catalog

import (
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// Proposal identifies one attempt to change the catalog. Its entry takes effect once even if it is in the log several times,
// because a node without an answer sends the same entry to the next leader.
//
// Two limits keep the memory for that small. An entry only counts if its index is at most ProposalWindow above After, and the
// state remembers the proposals of the last ProposalWindow indexes. So two valid entries of one proposal are never further
// apart than the state remembers.
type Proposal struct {
	ID    string `json:"id"`    // unique forever
	After uint64 `json:"after"` // index of an entry that was committed before the proposal was created
}

// ProposalWindow is how many entries the log may grow by before a proposal is applied. A later proposal is rejected with
// ErrLate, and the proposer retries with a new id.
const ProposalWindow = 1 << 14

// Errors for log entries that had no effect. Compare them by identity. They occur only in Result.Err of State.Apply.
var (
	ErrAgain = fault.Errorf(fault.Conflict, "the catalog proposal was already applied")
	ErrLate  = fault.Errorf(fault.Conflict, "the catalog proposal expired before it reached the Raft log")
)

// CheckProposal rejects an invalid proposal id.
func CheckProposal(p Proposal) error {
	return CheckText("proposal id", p.ID, MaxIDBytes)
}

// admitProposal records a proposal before its command is applied, so that a rejected command is not
// applied later either. Commands without a proposal are not protected.
func (s *State) admitProposal(p Proposal) error {
	if p == (Proposal{}) {
		return nil
	}
	if err := CheckProposal(p); err != nil {
		return err
	}
	if p.After >= s.index {
		return fault.Errorf(fault.InvalidArgument, "proposal %q at index %d of the log claims to be created after index %d", p.ID, s.index, p.After)
	}
	if s.index-p.After > ProposalWindow {
		return ErrLate
	}
	if _, ok := s.Proposals.Get(p.ID); ok && !failpoint.On(failpoint.ApplyTwice) {
		return ErrAgain
	}

	s.Proposals = s.Proposals.Edit()
	s.Proposals.Put(p.ID, s.index)
	return nil
}

// forgetProposals drops the proposals that are older than ProposalWindow.
func (s *State) forgetProposals() {
	inWindow := func(at uint64) bool { return s.index-at < ProposalWindow }
	if at, ok := s.Proposals.Oldest(); ok && !inWindow(at) {
		s.Proposals = s.Proposals.Edit()
		s.Proposals.Trim(0, inWindow)
	}
}

// Decided reports whether no further entry of the proposal can have an effect: one was applied, or
// it is too late.
func (s *State) Decided(p Proposal) bool {
	_, applied := s.Proposals.Get(p.ID)
	return applied || s.index >= p.After+ProposalWindow
}
