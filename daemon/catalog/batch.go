package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&Batch{}) }

// Batch applies CommitSegments of different tables in one Raft log entry. Unlike in a Transaction, each succeeds or
// fails alone; see Result.Each.
type Batch struct {
	Commits []BatchedCommit `json:"commits"`
}

// BatchedCommit is a commit with its Command.By.
type BatchedCommit struct {
	Commit CommitSegments `json:"commit"`
	By     []audit.Caller `json:"by,omitempty"`
}

func (*Batch) kind() changeKind { return changeKind{"batch", routine | onFollower} } // each commit is checked, too

func (*Batch) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *Batch) apply(s *State) (all Result, _ error) {
	for _, one := range c.Commits {
		s.by = audit.Named(one.By, s.Topology.nodeName)
		next, r := s.execute(Command{Change: &one.Commit})
		*s = *next
		all.Each = append(all.Each, r)
	}
	return all, nil
}
