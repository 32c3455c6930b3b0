package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// The catalog cannot read rows, so nodes verify constraints, and the catalog orders their commits. Each new constraint
// creates a schema, and rows satisfy the constraints of the schema in which they were written:
//
//	version 7   append       schema 1
//	version 8   add check    schema 2; the node has validated version 7, and no rows were added since
//	version 9   append       schema 1: rejected, because the writer has not seen the check
//	version 9   append       schema 2
//
// A rollback to version 7 is rejected for the same reason.

// checkValidated rejects an ALTER TABLE whose new constraints were not validated against all rows. next is the altered
// table.
func (t *tableState) checkValidated(next *Snapshot, at Version) error {
	added := next.ConstraintsAfter(t.newest.Schema.ID)
	if added.IsEmpty() || t.newest.Commit.TotalRows == 0 || !t.mayHaveNewKeys(at) {
		return nil
	}
	name, _ := added.First()
	return fault.Errorf(fault.Conflict, "write conflict in table %q: rows were added concurrently with %s",
		t.name, name).
		WithHint("try again; if the conflict persists, pause the table's writers")
}

// checkWriter rejects new rows whose writer has not seen all of the table's constraints.
func (t *tableState) checkWriter(c *CommitSegments) error {
	if len(c.Segments) == 0 || c.Operation == mvcc.OperationMerge {
		return nil
	}
	seen := cmp.Or(c.ValidatedIn, c.SchemaID)
	if t.schemas[seen] == nil {
		return fault.Errorf(fault.SchemaMismatch, "table %q has no schema %d", t.name, seen)
	}
	if len(t.options.PrimaryKey) > 0 && seen < t.keyedSince {
		return fault.Errorf(fault.Conflict, "table %q was altered concurrently: it has a new primary key", t.name).
			WithHint("try again")
	}
	if f := t.retypedAfter(seen); f != nil {
		return fault.Errorf(fault.Conflict, "table %q was altered concurrently: column %q has a new type",
			t.name, f.Name).
			WithHint("try again")
	}
	added := t.newest.ConstraintsAfter(seen)
	if added.IsEmpty() {
		return nil
	}
	name, _ := added.First()
	return fault.Errorf(fault.Conflict, "table %q was altered concurrently: it now has %s", t.name, name).
		WithHint("try again")
}

// checkRollbackConstraints rejects a rollback to a version whose rows may violate a constraint.
func (t *tableState) checkRollbackConstraints(to *Snapshot) error {
	added := t.newest.ConstraintsAfter(to.Schema.ID)
	if added.IsEmpty() || to.Commit.TotalRows == 0 {
		return nil
	}
	name, removal := added.First()
	return fault.Errorf(fault.InvalidArgument, "table %q cannot be rolled back to version %d, which is older than %s",
		t.name, to.Version, name).
		WithHint("first run ALTER TABLE %s %s, or clone the version: tarn table clone %s NEW --at %d",
			expr.Col(t.name), removal, fault.ShellWord(t.name), to.Version)
}

// CheckComplete returns fault.InvalidArgument for a version in the middle of a transaction.
func (ts *TableStore) CheckComplete(at *Snapshot) error {
	if t, ok := ts.tables.Get(at.ID); ok && at.Version < t.newest.Version {
		return t.checkComplete(at)
	}
	return nil
}

// checkComplete rejects a version in the middle of a transaction as the source of a rollback, clone or query. A
// transaction commits its DDL before its rows, so the version may violate its own constraints, or lack the rows of a
// writer's position.
func (t *tableState) checkComplete(at *Snapshot) error {
	commits := t.Commits()
	last, isRetained := mvcc.FindVersion(commits, at.Version)
	if !isRetained { // only a legal hold keeps it, so the next version in the history is unrelated
		return nil
	}
	for last+1 < len(commits) && commits[last+1].IsAtomicWith(commits[last]) {
		last++
	}
	hasMoved := slices.ContainsFunc(t.positions.Values(), func(p storedPosition) bool {
		return p.Retain == 0 && p.Index == at.Commit.Index
	})
	if commits[last].Version == at.Version || (at.Commit.TotalRows == 0 && !hasMoved) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "version %d of table %q has only a part of a transaction's changes",
		at.Version, t.name).
		WithHint("use version %d, which has all of them, or a version before the transaction", commits[last].Version)
}

// addCheck adds a check constraint that holds from schema s on.
func (t *tableState) addCheck(s *schema.Schema, c wire.Check) (string, error) {
	c, err := tablerules.ResolveCheck(s, c)
	if err != nil {
		return "", err
	}
	c.Since = s.ID
	c.Name = cmp.Or(c.Name, t.defaultCheckName(c))
	if err := t.checkConstraintName(c.Name); err != nil {
		return "", err
	}
	t.options.Checks = append(slices.Clip(t.options.Checks), c)
	return "add constraint " + c.Name, nil
}

// defaultCheckName generates a name for a check constraint, as PostgreSQL does: orders_price_check, or orders_check1.
func (t *tableState) defaultCheckName(c wire.Check) string {
	_, stem := wire.SplitName(t.name)
	columns := tablerules.CheckedColumns(c)
	if len(columns) == 1 && len(stem)+len(columns[0]) < schema.MaxNameBytes-len("__check9999") {
		stem += "_" + columns[0]
	}
	taken := map[string]bool{}
	for _, name := range tablerules.ConstraintNames(t.name, t.options) {
		taken[name] = true
	}
	name := stem + "_check"
	for n := 1; taken[name]; n++ {
		name = fmt.Sprintf("%s_check%d", stem, n)
	}
	return name
}

func (t *tableState) checkConstraintName(name string) error {
	if t.hasConstraint(name) {
		return fault.Errorf(fault.InvalidArgument, "table %q already has a constraint %q", t.name, name)
	}
	return base.CheckText("constraint name", name, 2*schema.MaxNameBytes)
}

func (t *tableState) hasConstraint(name string) bool {
	return slices.Contains(tablerules.ConstraintNames(t.name, t.options), name)
}

// dropConstraint removes a constraint. The columns of a primary key stay NOT NULL.
func (t *tableState) dropConstraint(name string) error {
	o := &t.options
	names := tablerules.ConstraintNames(t.name, *o)
	i := slices.Index(names, name)
	if i < 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q has no constraint %q%s",
			t.name, name, fault.DidYouMean(name, names)).
			WithState(fault.UndefinedObject).
			WithHint("SHOW CREATE TABLE %s", expr.Col(t.name))
	}
	if isPrimaryKey := len(o.PrimaryKey) > 0 && i == len(names)-1; isPrimaryKey {
		return t.alterOptions(wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: []string{}}})
	}

	o.Checks = base.Omit(o.Checks, func(c wire.Check) bool { return c.Name == name })
	o.Indexes = base.Omit(o.Indexes, func(i wire.Index) bool { return i.Name == name && i.IsConstraint })
	o.ForeignKeys = base.Omit(o.ForeignKeys, func(k wire.ForeignKey) bool { return k.Name == name })
	return nil
}

// revalidateChecks marks the check constraints on a column as new in a schema, because its new type may change their
// results.
func (t *tableState) revalidateChecks(column string, schemaID int) {
	t.options.Checks = slices.Clone(t.options.Checks)
	for i, c := range t.options.Checks {
		if slices.Contains(tablerules.CheckedColumns(c), column) {
			t.options.Checks[i].Since = schemaID
		}
	}
}
