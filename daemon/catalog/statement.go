package catalog

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/tuning"
)

// A client that gets no answer to a DDL statement or a COMMIT repeats it, perhaps on another node. So the state
// remembers the ids of the newest commands; see Command.Statement. Statements that write rows are remembered by their
// tables, as producers.

// statementWindow is the number of remembered DDL statements and transactions.
const statementWindow = 10_000

// statementOutcome is the result of a DDL statement or transaction. Its JSON is part of the disk format.
type statementOutcome struct {
	Table   TableID   `json:"table,omitempty"` // 0: the result has no table
	Version Version   `json:"version,omitempty"`
	Time    time.Time `json:"time,omitzero"`
}

// repeatedStatement returns the result of an applied DDL statement or transaction, and false for any other id.
func (s *State) repeatedStatement(id string) (Result, bool) {
	first, ok := s.statements.Get(id)
	if !ok {
		return Result{}, false
	}

	r := Result{Index: s.index, Version: first.Version, Duplicate: true}
	if t := s.TableStore.tableEvenDropped(first.Table); t != nil {
		r.Table = t.newest
	} else if first.Table != 0 {
		r.Err = fault.Errorf(fault.OutcomeUnknown, "the statement was committed, but its table has been dropped since")
	}
	return r, true
}

// rememberStatement records the result of a command that was just applied, so that a retry has no second effect.
func (s *State) rememberStatement(id string, r Result) {
	if id == "" {
		return
	}
	done := statementOutcome{Version: r.Version, Time: s.time}
	if r.Table != nil {
		done.Table = r.Table.ID
	}

	collections.Edit(&s.statements)
	s.statements.Put(id, done)
	s.statements.Trim(tuning.Window(statementWindow), func(oldest statementOutcome) bool {
		if s.statementsEvictedAt.Before(oldest.Time) {
			s.statementsEvictedAt = oldest.Time
		}
		return false
	})
}

// HasCommitted reports whether the transaction with an id was committed, as long as the catalog remembers it. Only a
// Fence can tell that it was not.
func (s *State) HasCommitted(id string) bool {
	_, ok := s.statements.Get(id)
	return ok
}

// Affected returns the row count that a statement has committed to a table, or 0 if none was recorded.
func (ts *TableStore) Affected(id TableID, statement string) int64 {
	t, ok := ts.tables.Get(id)
	if !ok {
		return 0
	}
	p, _ := t.producers.Get(statement)
	return p.affected
}
