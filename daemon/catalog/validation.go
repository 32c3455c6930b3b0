package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Validation says that a node has compared a write with a version of a table, and has found no conflict. The catalog
// knows no rows, so it rejects the write after any later change of a kind that matters. The node then compares the
// write with the newer versions, and proposes it again. See docs/internals/writes.md#read-sets.
type Validation struct {
	Table   TableID         `json:"table"`
	Version Version         `json:"version"`
	Against mvcc.RowChanges `json:"against"`

	// IsOfForeignKeys is set if the comparison was the check of the table's foreign keys; see checkReferences.
	IsOfForeignKeys bool `json:"is_of_foreign_keys,omitzero"`
}

// CheckValidations returns fault.Conflict if a table has changed since its validation.
func (ts *TableStore) CheckValidations(validations []Validation) error {
	for _, v := range validations {
		t, exists := ts.tables.Get(v.Table)
		if !exists {
			return fault.Errorf(fault.Conflict, "table id %d was dropped or replaced concurrently", v.Table).
				WithHint("try again")
		}
		if mvcc.MayHaveChanged(t.Commits(), v.Version, v.Against) {
			return fault.Errorf(fault.Conflict, "write conflict in table %q: its rows were changed concurrently",
				t.name).
				WithHint("try again")
		}
	}
	return nil
}
