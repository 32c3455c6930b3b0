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

	// Renumbered is what protocol 1 has in place of Validations: no rows may have been added to these tables after
	// these versions.
	Renumbered map[TableID]Version `json:"renumbered,omitempty"`

	// Validations must hold before the first change. They may refer to tables that the transaction does not change.
	Validations []Validation `json:"validations,omitzero"`

	// HasResult means that the first change is what a client has asked for, so the command returns its result.
	HasResult bool `json:"has_result,omitzero"`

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
	var result Result
	for i, cmd := range c.Changes {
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
		if i == 0 && c.HasResult {
			result = r
		}
	}
	return result, nil
}

// CheckSequences returns fault.Conflict unless Restarts and Renumbered hold.
func (c *Transaction) CheckSequences(s *State) error {
	for table, version := range c.Renumbered {
		if s.TableStore.MayHaveNewKeys(table, version) {
			return fault.Errorf(fault.Conflict,
				"another session has added rows to a table that the transaction replaces").
				WithHint("run the transaction again")
		}
	}
	return s.SequenceStore.CheckRestarts(c.Restarts)
}
