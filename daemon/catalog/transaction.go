package catalog

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&Transaction{}) }

// Transaction applies several catalog changes atomically.
//
// An open transaction exists only on its node: see replica.Transaction.
type Transaction struct {
	// Names maps each table name in the changes to the table id that the transaction saw, or to 0 if the name was free.
	// If a mapping has changed, the transaction is rejected with fault.Conflict.
	Names map[string]TableID `json:"names,omitempty"`

	// Requirements must hold before the first change. They may refer to tables that the transaction does not change.
	Requirements []SnapshotRequirement `json:"requirements,omitempty"`

	ByEngine bool `json:"by_engine,omitempty"` // it is an Iceberg commit; see Commit.IsEngineDDL

	Restarts wire.Restarts `json:"restarts,omitempty"`

	// Renumbered has the tables that the transaction truncates and whose sequences it restarts, with the version that
	// it has read. Later rows would survive, and the sequences would repeat their values.
	Renumbered map[TableID]Version `json:"renumbered,omitempty"`

	// Replaced has the tables whose rows the transaction has read and then discards, with the version that it has
	// read. A later change of their rows would be lost.
	Replaced map[TableID]Version `json:"replaced,omitzero"`

	// Validations must hold before the first change. They may refer to tables that the transaction does not change.
	Validations []Validation `json:"validations,omitzero"`

	Changes []Command `json:"changes"` // without Proposal, Time and By
}

func (*Transaction) kind() changeKind { return changeKind{"transaction", routine} }

func (c *Transaction) freesSpace() bool {
	return !slices.ContainsFunc(c.Changes, func(cmd Command) bool { return !cmd.AllowedOnFullDisk() })
}

func (*Transaction) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *Transaction) apply(s *State) (Result, error) {
	for _, name := range slices.Sorted(maps.Keys(c.Names)) {
		if s.Namespace.TableID(name) != c.Names[name] {
			return Result{}, fault.Errorf(fault.Conflict,
				"table %q was created, renamed or dropped by another session during the transaction", name)
		}
	}
	if err := c.CheckReplaced(s); err != nil {
		return Result{}, err
	}
	if err := s.TableStore.CheckValidations(c.Validations); err != nil {
		return Result{}, err
	}
	if err := c.CheckSequences(s); err != nil {
		return Result{}, err
	}
	if err := CheckRequirements(s, c.Requirements...); err != nil {
		return Result{}, err
	}

	s.byEngine = c.ByEngine
	defer func() { s.byEngine = false }()
	for _, cmd := range c.Changes {
		if _, isRollback := cmd.Change.(*RollbackTable); !isRollback && !cmd.IsTransactional() {
			return Result{}, fault.Errorf(fault.InvalidArgument, "a transaction cannot contain the command %T",
				cmd.Change)
		}
		before := *s
		r, err := cmd.Change.apply(s)
		if err != nil {
			return r, err
		}
		if _, rows := cmd.Change.(*CommitSegments); rows && r.Duplicate {
			return r, fault.Errorf(fault.Conflict, "a change of the transaction was committed before")
		}
		if err := updateViews(s, &before, cmd.Change); err != nil {
			return r, err
		}
		r.Index = s.index
		s.recordAudit(cmd.Change, &before, r)
	}
	return Result{}, nil
}

// CheckReplaced returns fault.Conflict if the rows of a table in Replaced have changed.
func (c *Transaction) CheckReplaced(s *State) error {
	for _, id := range slices.Sorted(maps.Keys(c.Replaced)) {
		t, exists := s.TableStore.tables.Get(id)
		if exists && t.mayHaveChangedRows(c.Replaced[id]) {
			return fault.Errorf(fault.Conflict, "write conflict in table %q: another session has changed its rows "+
				"since they were read, and dropping or replacing the table or a column would lose that change; "+
				"nothing was committed", t.name).
				WithHint("pause the other writers, and run it again")
		}
	}
	return nil
}

// mayHaveChangedRows reports whether a table version after v may have other rows. An expired version counts as yes.
func (t *tableState) mayHaveChangedRows(v Version) bool {
	return t.mayHaveNewKeys(v) || t.changedRowsAfter(v)
}

// CheckSequences returns fault.Conflict unless Restarts and Renumbered hold.
func (c *Transaction) CheckSequences(s *State) error {
	for table, version := range c.Renumbered {
		if s.TableStore.MayHaveNewKeys(table, version) {
			return fault.Errorf(fault.Conflict,
				"another session has added rows to a table that the transaction truncates and whose ids it restarts").
				WithHint("run the transaction again")
		}
	}
	return s.SequenceStore.CheckRestarts(c.Restarts)
}
