package catalog

import (
	"cmp"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// Apply returns the catalog state after a command at a Raft log index, and the command's result. It is a pure function,
// so every node gets the same result. A rejected command (Result.Err) changes only the index, the time and the proposal
// ids kept for deduplication.
//
// Only one goroutine at a time may apply commands to states that derive from each other. Readers need no lock.
func (s *State) Apply(cmd Command, index uint64) (*State, Result) {
	now := s.tick(cmd, index)
	if err := now.admitProposal(cmd.Proposal); err != nil {
		return now, Result{Index: index, Err: fault.FromError(err)}
	}
	return now.execute(cmd)
}

// Private returns a copy of s for the uncommitted changes of a transaction. Companion tables follow these changes only
// at the commit, because their ids are not reserved. Replicas are checked at the commit too, because a transaction may
// move their locks last.
func (s *State) Private() *State {
	next := *s
	next.isPrivate = true
	return &next
}

// WithPlacement returns a private state that has the nodes and disks of a newer state, and its placement groups for
// some new stripes. A transaction writes its files to the cluster's current disks, which may have changed since its
// snapshot.
func (s *State) WithPlacement(newer *State, stripes []topology.NewStripe) *State {
	next := s.Private()
	next.Topology = s.Topology.WithPlacement(&newer.Topology, stripes)
	return next
}

// execute returns the state after a catalog command, without advancing Raft index or time. It returns s for a rejection
// or a retry.
func (s *State) execute(cmd Command) (*State, Result) {
	if cmd.Change == nil {
		return s, Result{Index: s.index, Err: fault.Errorf(fault.InvalidArgument, "the catalog command has no change")}
	}
	if err := checkFollowing(s, cmd); err != nil {
		return s, Result{Index: s.index, Err: fault.FromError(err)}
	}
	if r, ok := s.repeatedStatement(cmd.Statement); ok {
		return s, r
	}
	if s.IsFenced(cmd.Statement) {
		return s, Result{Index: s.index, Err: ErrFenced}
	}

	next := *s
	r, err := cmd.Change.apply(&next)
	r.Index = cmp.Or(r.Index, s.index) // a retry has the index of its first entry
	if err != nil {
		r.Err = fault.FromError(err)
		return s, r
	}
	if cmd.has(container) { // each of its commands has passed the steps below, and nothing may reject it any more
		return &next, r
	}
	if err := next.checkReferences(s, cmd.Change); err != nil {
		r.Err = fault.FromError(err)
		return s, r
	}
	if err := updateViews(&next, s, cmd.Change); err != nil {
		r.Err = fault.FromError(err)
		return s, r
	}
	if !s.isPrivate {
		if err := next.finishCommand(s); err != nil {
			r.Err = fault.FromError(err)
			return s, r
		}
	}
	next.summarize()
	if err := next.checkQuotas(s, cmd); err != nil {
		r.Err = fault.FromError(err)
		return s, r
	}

	next.JobAttempts = next.JobAttempts.ForgetDropped(next.hasJob)
	next.rememberStatement(cmd.Statement, r)
	next.recordAudit(cmd.Change, s, r)
	return &next, r
}

// finishCommand applies the rules that concern all commands to the tables that have changed since the state before a
// command.
func (s *State) finishCommand(before *State) error {
	s.unstageOutdated(before)
	changed := s.TableStore.changes.since(before.TableStore.changes)
	s.restartOutdatedRewrites(before, changed)
	if err := checkReplicas(s, before, changed); err != nil {
		return err
	}
	unsynced := *s
	if err := s.syncCompanions(before, changed); err != nil {
		return err
	}
	return updateViews(s, &unsynced, nil) // a view may read a companion
}

// updateViews derives the sources and the inherited rules of all views after a change, which may be nil.
func updateViews(s, before *State, change Change) error {
	s.followSources(before)
	if err := inheritRules(s, before, change); err != nil {
		return err
	}
	return inheritFromFormerInputs(s, before)
}

// tick returns a copy of s advanced to a command's Raft index and time.
func (s *State) tick(cmd Command, index uint64) *State {
	next := *s
	next.index = index
	next.TableStore.changes.index = index
	if !cmd.IsReplayable() {
		next.barrier = index
	}
	next.advance(cmd.Time)
	next.by = audit.Named(cmd.By, s.Topology.NodeName)
	next.forgetProposals()
	next.forgetParts()
	return &next
}

// commitTo adds a version to t, an unpublished copy, and stores t in s. c.Version is a lower bound for its number.
func (s *State) commitTo(t *tableState, c Commit) Result {
	c.Version = cmp.Or(c.Version, 1)
	c.Time = s.time
	c.Clock = s.proposedAt()
	c.Index = s.index
	c.By = audit.Names(s.by)
	c.IsEngineDDL = s.byEngine && (c.Operation == "create" || c.Operation == "alter")
	if len(t.Commits()) > 0 {
		last := t.LastCommit()
		c.Version = max(c.Version, last.Version+1)
		c.TotalRows += last.TotalRows
		c.TotalDeleted += last.TotalDeleted
		c.LastSnapshot = max(c.LastSnapshot, last.LastSnapshot)
		c.LastDerived = max(c.LastDerived, last.LastDerived)
		c.LastPurge = last.LastPurge
		if c.Operation != mvcc.OperationRollback {
			c.LastTruncate = max(c.LastTruncate, last.LastTruncate)
		}
		c.DirectWrite = cmp.Or(c.DirectWrite, last.DirectWrite)
		c.ContinueSnapshot(last)
		if s.Protocol() >= 2 {
			c.Inherited = c.InheritedFrom(t.Commits())
		}
		t.noteRename()
	} else {
		t.created = s.time
	}
	if t.traits().IsRefreshed {
		s.noteInputs(t)
	}
	t.History = t.Append(c)
	s.TableStore.set(t.publish())
	return Result{Table: t.newest, Version: c.Version}
}
