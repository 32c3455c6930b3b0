package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A unique key is a UNIQUE constraint or a unique index that is enforced. It begins with a schema of its own, like a
// check (see constraint.go), and commits name the version in which they have looked for its values, as for a primary
// key (see primary_key.go).

// EnforcesConstraints reports whether new UNIQUE constraints and foreign keys are enforced. Protocol 1 only records
// them.
func (s *State) EnforcesConstraints() bool { return s.Protocol() >= 2 }

// FollowsSource reports whether a name is that of a replica or a materialized view, whose new unique indexes are only
// recorded.
func (s *State) FollowsSource(name string) bool {
	t, err := s.tableNamed(name)
	return err == nil && t.followsSource()
}

func (t *tableState) followsSource() bool {
	return t.positions.Contains(naming.SyncLock) || t.traits().IsRefreshed
}

// AsDeclared returns a table's options with NotEnforced set wherever it holds, also in the constraints of protocol 1.
// A table that is created with them enforces the same constraints.
func (s *State) AsDeclared(o wire.TableOptions) wire.TableOptions {
	if !s.EnforcesConstraints() { // the field cannot be stored yet
		return o
	}
	o.Indexes = slices.Clone(o.Indexes)
	for n, i := range o.Indexes {
		o.Indexes[n].NotEnforced = i.IsUnique && i.EnforcedSince == 0
	}
	o.ForeignKeys = slices.Clone(o.ForeignKeys)
	for n, k := range o.ForeignKeys {
		o.ForeignKeys[n].NotEnforced = k.EnforcedSince == 0
	}
	return o
}

// schemaForConstraint returns the id of the schema from which a new constraint of t, an unpublished copy, holds. An
// existing table gets a new schema with the same columns.
func (t *tableState) schemaForConstraint() int {
	if t.newest == nil {
		return t.lastSchema()
	}
	return t.repeatSchema()
}

// repeatSchema gives t, an unpublished copy, a new schema with the same columns, and returns its id.
func (t *tableState) repeatSchema() int {
	last := t.lastSchema()
	t.schemas = maps.Clone(t.schemas)
	t.schemas[last+1] = &schema.Schema{ID: last + 1, Fields: slices.Clone(t.schemas[last].Fields)}
	return last + 1
}

// uniqueIndex returns the position of a UNIQUE constraint or unique index among the table's indexes, or -1.
func (t *tableState) uniqueIndex(name string) int {
	return slices.IndexFunc(t.options.Indexes, func(i wire.Index) bool { return i.IsUnique && i.Name == name })
}

// alterUnique starts or stops the enforcement of a unique index of t, an unpublished copy. checkReferences keeps it
// enforced for an enforced foreign key.
func (t *tableState) alterUnique(a wire.AlterConstraint) (string, error) {
	t.options.Indexes = slices.Clone(t.options.Indexes)
	i := &t.options.Indexes[t.uniqueIndex(a.Name)]
	i.NotEnforced = !a.Enforced
	if !a.Enforced {
		i.EnforcedSince = 0
		return "stop enforcing " + a.Name, nil
	}
	if i.EnforcedSince == 0 {
		i.EnforcedSince = t.schemaForConstraint()
	}
	return "enforce " + a.Name, t.checkUniqueKeys()
}

// errNotAlterable returns the error for an ALTER CONSTRAINT that names neither a unique index nor a foreign key.
func (t *tableState) errNotAlterable(name string) error {
	if t.hasConstraint(name) {
		return fault.Errorf(fault.Unsupported, "table %q: constraint %q is always enforced", t.name, name).
			WithState(fault.WrongObjectType).
			WithHint("only UNIQUE and FOREIGN KEY can be NOT ENFORCED")
	}
	return fault.Errorf(fault.InvalidArgument, "table %q has no constraint or unique index %q", t.name, name).
		WithState(fault.UndefinedObject).
		WithHint("SHOW CREATE TABLE %s", naming.SQLName(t.name))
}

// checkUniqueKeys rejects a definition in which a unique key cannot be checked.
func (t *tableState) checkUniqueKeys() error {
	for _, i := range t.options.UniqueKeys() {
		reason := t.whyUnenforceable(i)
		if reason == "" {
			continue
		}
		err := fault.Errorf(fault.Unsupported, "table %q: %q must be NOT ENFORCED, because %s", t.name, i.Name, reason)
		if t.newest != nil && i.EnforcedSince <= t.newest.Schema.ID {
			return err.WithHint("first run ALTER TABLE %s ALTER CONSTRAINT %s NOT ENFORCED",
				naming.SQLName(t.name), expr.Col(i.Name))
		}
		return err.WithHint("declare it with NOT ENFORCED at its end, which accepts duplicates")
	}
	return nil
}

// whyUnenforceable returns why the table cannot enforce a unique index, or "".
func (t *tableState) whyUnenforceable(i wire.Index) string {
	policy := tablekind.ParsePolicy(t.options.StoragePolicy)
	switch {
	case i.Deferral.IsDeferred:
		return "uniqueness is checked after each statement, and cannot be deferred"
	case t.options.Topic.Format != "":
		return "a topic cannot check its records for uniqueness"
	case t.followsSource():
		return "the table must take all rows of its source"
	case t.kind != wire.KindTable && t.kind != wire.KindTemporary:
		return "only an ordinary table checks uniqueness"
	case policy != nil && policy.Vaults != nil:
		return "archived rows cannot be checked for uniqueness"
	}

	columns := t.schemas[t.lastSchema()]
	for _, name := range i.Columns() {
		if f := columns.Fields[columns.Index(name)]; !index.Bounded(f.Type) {
			return fmt.Sprintf("the type %s of column %q has no order in storage", schema.TypeText(f.Type), name)
		}
	}
	return ""
}
