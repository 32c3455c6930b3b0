package catalog

import (
	"cmp"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// A client that gets no answer to a DDL statement retries it, perhaps on another node. So each table, even a dropped table,
// remembers the ids of the statements that changed it, stored as producers with one batch. The state remembers the statements
// that changed the namespace, and transactions.

// repeatedStatement returns the result for a retried DDL statement that was already applied, and false for any other command.
func (s *State) repeatedStatement(cmd Command) (Result, bool) {
	if id, ok := s.statements.Get(cmd.Statement); ok && cmd.has(namespaceStatement) {
		return s.repeatedNames(cmd, id), true
	}

	name := cmd.statementTable()
	if name == "" {
		return Result{}, false
	}

	var tables []*table
	if id, ok := s.Namespace.tables.Get(name); ok {
		t, _ := s.TableStore.tables.Get(id)
		tables = append(tables, t)
	}
	if d := s.TableStore.lastDropped(name); d != nil {
		tables = append(tables, d.table)
	}

	for _, t := range tables {
		if p, ok := t.producers.Get(cmd.Statement); ok {
			return Result{Index: s.index, Table: t.newest, Version: p.version, Duplicate: true}, true
		}
	}
	return Result{}, false
}

// repeatedNames returns the result for a retried rename, view or schema statement, or transaction. renamed is the renamed table, or 0.
func (s *State) repeatedNames(cmd Command, renamed TableID) Result {
	r := Result{Index: s.index, Duplicate: true}
	alter, ok := cmd.Change.(*AlterTable)
	if !ok || renamed == 0 { // no table was altered
		return r
	}
	t := s.TableStore.tableEvenDropped(renamed)
	if t == nil {
		r.Err = fault.Errorf(fault.TableNotFound, "table %q was renamed, and dropped since then", alter.Name)
		return r
	}
	r.Table = t.newest
	r.Version = t.newest.Version
	return r
}

// rememberStatement records the id of a DDL statement that was just applied, so that a retry has no second effect.
func (s *State) rememberStatement(cmd Command) {
	if cmd.Statement != "" && cmd.has(namespaceStatement) {
		var renamed TableID
		if alter, ok := cmd.Change.(*AlterTable); ok {
			renamed, _ = s.Namespace.tables.Get(cmp.Or(alter.RenameTo, alter.Name))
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

	done := &CommitSegments{Producers: []wire.BatchID{{Producer: cmd.Statement, Seq: 1}}}
	if id, ok := s.Namespace.tables.Get(name); ok {
		old, _ := s.TableStore.tables.Get(id)
		t := *old
		t.remember(done, t.newest.Version, s.time)
		s.TableStore.set(&t)
	} else if d := s.TableStore.lastDropped(name); d != nil {
		t := *d.table
		t.remember(done, t.newest.Version, s.time)
		edit(&s.TableStore.dropped).Set(t.id, &droppedTable{&t, d.at, d.by})
	}
}

// HasCommitted reports whether the transaction with an id was committed, as long as the catalog remembers it.
func (s *State) HasCommitted(id string) bool {
	_, ok := s.statements.Get(id)
	return ok && id != ""
}

// statementTable returns the table that the command's DDL statement changes, or "".
func (c Command) statementTable() string {
	names := c.TableNames()
	if c.Statement == "" || len(names) == 0 {
		return ""
	}
	return names[0]
}
