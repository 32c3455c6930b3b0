package replica

// Progress is a replica's position in the Raft log.
type Progress struct {
	Term      uint64 // newest term that this node knows
	Last      uint64 // index of the newest entry in its log
	Committed uint64 // index of the newest entry that it knows to be committed
	Applied   uint64 // index of the newest entry in its View
}

// Progress returns this replica's position in the Raft log.
func (c *Catalog) Progress() Progress {
	return Progress{
		Term:      c.raft.CurrentTerm(),
		Last:      c.raft.LastIndex(),
		Committed: c.raft.CommitIndex(),
		Applied:   c.raft.AppliedIndex(),
	}
}
