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

func (*Batch) kind() changeKind {
	return changeKind{"batch", container | routine | onFollower} // each commit is checked, too
}

func (*Batch) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *Batch) apply(s *State) (all Result, _ error) {
	for _, cmd := range c.commands() {
		all.Each = append(all.Each, s.executeAlone(cmd))
	}
	return all, nil
}

func (c *Batch) commands() []Command {
	all := make([]Command, len(c.Commits))
	for i := range c.Commits {
		all[i] = Command{By: c.Commits[i].By, Change: &c.Commits[i].Commit}
	}
	return all
}

// executeAlone executes one of several commands of a log entry, with its own callers. It changes s, an unpublished
// copy, unless the command is rejected.
func (s *State) executeAlone(cmd Command) Result {
	s.by = audit.Named(cmd.By, s.Topology.NodeName)
	next, r := s.execute(cmd)
	*s = *next
	return r
}
