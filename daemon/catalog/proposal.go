package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// Proposal identifies one attempt to change the catalog. Its entry has one effect even if it is in
// the log several times, because a node without an answer sends the same entry to the next leader.
//
// Two limits keep the memory for that small. An entry only counts if its index is at most
// ProposalWindow above After, and the state remembers the proposals of the last ProposalWindow
// indexes. So two valid entries of one proposal are never further apart than the state remembers.
type Proposal struct {
	ID    string `json:"id"`    // unique forever
	After uint64 `json:"after"` // index of an entry that was committed before this one was created
}

// ProposalWindow is how many entries the log may grow by between the creation of an entry and its
// application. Later entries are rejected with ErrLate, and the proposer creates a new one.
const ProposalWindow = 1 << 14

// Results of entries without effect. Compare them by identity. Only Result.Err of State.Apply has
// them.
var (
	ErrAgain = fault.Errorf(fault.Conflict, "the proposal was applied before")
	ErrLate  = fault.Errorf(fault.Conflict, "the proposal reached the log too late")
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

// forgetProposals drops proposals whose entries can no longer count.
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

// A command above MaxCommandBytes, such as the restore of a table with thousands of segments, goes through the log in parts:
//
//	entry 17   part of x        {"commit_segments": …
//	entry 18   part of x        …
//	entry 19   last part of x   … }    now the command is applied

// CommandPart is a part of an encoded command.
type CommandPart struct {
	Of    string `json:"of"` // id of the whole command, unique forever
	Bytes []byte `json:"bytes"`
	Last  bool   `json:"last,omitempty"`
}

const (
	partBytes     = 4 << 20
	maxWholeBytes = 256 << 20
	keepParts     = time.Hour // of a proposer that is gone
)

// Parts returns the commands that have the effect of c together. Propose them in order, each after the result of the one before. The result
// of the last one is that of c.
func (c Command) Parts(of string) (all []Command, err error) {
	whole, err := c.encode(maxWholeBytes)
	if err != nil {
		return nil, err
	}
	for b := range slices.Chunk(whole, partBytes) {
		all = append(all, Command{Part: &CommandPart{Of: of, Bytes: b}})
	}
	all[len(all)-1].Part.Last = true
	return all, nil
}

// parts are those of a command whose last one has not arrived.
type parts struct {
	since time.Time
	bytes [][]byte
}

// forgetParts drops those of proposers that are gone.
func (s *State) forgetParts() {
	for _, id := range s.parts.Keys() {
		if p, _ := s.parts.Get(id); s.time.Sub(p.since) > keepParts {
			edit(&s.parts).Delete(id)
		}
	}
}

// applyPart keeps a part of a command, or applies the command if it is the last one.
func (s *State) applyPart(cmd Command, index uint64) (*State, Result) {
	next := *s
	all := edit(&next.parts)
	p, known := all.Get(cmd.Part.Of)
	if !known {
		p.since = s.time
	}
	p.bytes = append(slices.Clip(p.bytes), cmd.Part.Bytes)
	if !cmd.Part.Last {
		all.Set(cmd.Part.Of, p)
		return &next, Result{Index: index}
	}

	all.Delete(cmd.Part.Of)
	whole, err := decodeCommand(slices.Concat(p.bytes...), maxWholeBytes)
	if err != nil {
		return &next, Result{Index: index, Err: fault.Errorf(fault.Conflict, "a large command took too long: %w", err).WithHint("try again")}
	}
	whole.Time = cmd.Time
	whole.By = cmd.By
	whole.Proposal = Proposal{} // each part has had its own
	return next.Apply(whole, index)
}

// A client that gets no answer to a statement of SQL sends it again, perhaps to another node. So a table
// remembers the ids of the statements that changed it, as those of producers with one batch. A dropped
// table still has them. The state itself remembers those that changed names.

// repeatedStatement returns the result of a command whose statement was applied before.
func (s *State) repeatedStatement(cmd Command) (Result, bool) {
	if id, ok := s.statements.Get(cmd.Statement); ok && (cmd.changesNames() || cmd.Transaction != nil) {
		return s.repeatedNames(cmd, id), true
	}

	name := cmd.statementTable()
	if name == "" {
		return Result{}, false
	}

	var tables []*table
	if id, ok := s.names.Get(name); ok {
		t, _ := s.tables.Get(id)
		tables = append(tables, t)
	}
	if d := s.lastDropped(name); d != nil {
		tables = append(tables, d.table)
	}

	for _, t := range tables {
		if p, ok := t.producers.Get(cmd.Statement); ok {
			return Result{Index: s.index, Table: t.newest, Version: p.version, Duplicate: true}, true
		}
	}
	return Result{}, false
}

// repeatedNames returns the result of a command that has already changed names. renamed is the table that got
// another one.
func (s *State) repeatedNames(cmd Command, renamed TableID) Result {
	r := Result{Index: s.index, Duplicate: true}
	if cmd.AlterTable == nil || renamed == 0 { // it was a view
		return r
	}
	t := s.tableEvenDropped(renamed)
	if t == nil {
		r.Err = fault.Errorf(fault.TableNotFound, "table %q was renamed, and dropped since then", cmd.AlterTable.Name)
		return r
	}
	r.Table = t.newest
	r.Version = t.newest.Version
	return r
}

// rememberStatement notes the statement of a command that was just applied.
func (s *State) rememberStatement(cmd Command) {
	if cmd.Statement != "" && (cmd.changesNames() || cmd.Transaction != nil) {
		var renamed TableID
		if cmd.AlterTable != nil {
			renamed, _ = s.names.Get(cmd.AlterTable.RenameTo)
		}
		s.statements = s.statements.Edit()
		s.statements.Put(cmd.Statement, renamed)
		s.statements.Trim(statementWindow, func(TableID) bool { return false })
		return
	}

	name := cmd.statementTable()
	if name == "" {
		return
	}

	done := CommitSegments{Producers: []wire.BatchID{{Producer: cmd.Statement, Seq: 1}}}
	if id, ok := s.names.Get(name); ok {
		old, _ := s.tables.Get(id)
		t := *old
		t.remember(done, t.newest.Version, s.time)
		s.set(&t)
	} else if d := s.lastDropped(name); d != nil {
		t := *d.table
		t.remember(done, t.newest.Version, s.time)
		edit(&s.dropped).Set(t.id, &droppedTable{&t, d.at, d.by})
	}
}

// statementTable returns the table that the statement of a command changes, or "" if it has none.
func (c Command) statementTable() string {
	switch {
	case c.Statement == "":
	case c.CreateTable != nil:
		return c.CreateTable.Name
	case c.AlterTable != nil:
		return c.AlterTable.Name
	case c.DropTable != nil:
		return c.DropTable.Name
	}
	return ""
}

// Reserve returns a state in which the ids of tables up to id were given out.
func (s *State) Reserve(id TableID) *State {
	next := *s
	next.lastTable = max(s.lastTable, id)
	return &next
}

// HasCommitted reports whether the transaction with an id was committed, as long as the catalog remembers it.
func (s *State) HasCommitted(id string) bool {
	_, ok := s.statements.Get(id)
	return ok && id != ""
}
