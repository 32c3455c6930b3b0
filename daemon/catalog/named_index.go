package catalog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
)

// Limits for the indexes and the foreign keys of a table. Each segment file repeats the indexes.
const (
	maxKeysPerTable = 200
	maxKeyColumns   = 32 // as in PostgreSQL
)

// addKeys validates and completes the indexes and foreign keys of t, a new table.
func (s *State) addKeys(t *tableState) error {
	requested := t.options
	t.options.Indexes = nil
	t.options.ForeignKeys = nil
	for _, i := range requested.Indexes {
		if _, err := s.addIndex(t, i); err != nil {
			return err
		}
	}
	for _, k := range requested.ForeignKeys {
		if _, err := s.addForeignKey(t, k); err != nil {
			return err
		}
	}
	return nil
}

// addIndex adds an index or a UNIQUE constraint to t, an unpublished copy, and returns a description for its history.
func (s *State) addIndex(t *tableState, i wire.Index) (string, error) {
	return t.addIndex(i, s.takenIndexNames(t), s.EnforcesConstraints())
}

// addIndex is State.addIndex, with a test for the names in use. Unless mayEnforce is set, uniqueness is only recorded.
func (t *tableState) addIndex(i wire.Index, isTaken func(string) bool, mayEnforce bool) (string, error) {
	if len(t.options.Indexes) >= maxKeysPerTable {
		return "", fault.Errorf(fault.LimitExceeded, "table %q has %d indexes, which is the limit",
			t.name, maxKeysPerTable)
	}
	columns, err := t.keyColumns("index", i.Columns())
	if err != nil {
		return "", err
	}
	i.IsUnique = i.IsUnique || i.IsConstraint
	i.Keys = slices.Clone(i.Keys)
	for n, key := range i.Keys {
		if key.Class != "" && !slices.Contains(wire.OperatorClasses, key.Class) {
			return "", fault.Errorf(fault.InvalidArgument, "operator class %.80q does not exist", key.Class)
		}
		i.Keys[n].Column = columns[n]
	}

	if i.Name == "" {
		i.Name = t.defaultIndexName(i, isTaken)
	}
	if isTaken(i.Name) {
		return "", fault.Errorf(fault.TableExists, "relation %q already exists", i.Name).
			WithHint("the indexes, tables and views of a schema need different names")
	}
	if err := t.checkConstraintName(i.Name); err != nil {
		return "", err
	}

	i.EnforcedSince = 0
	if mayEnforce && i.IsUnique && !i.NotEnforced && !t.followsSource() {
		i.EnforcedSince = t.schemaForConstraint()
	}
	t.options.Indexes = append(slices.Clip(t.options.Indexes), i)
	return "add index " + i.Name, t.checkUniqueKeys()
}

// keyColumns returns the columns of an index or foreign key as the table spells them. kind names the key in errors.
func (t *tableState) keyColumns(kind string, names []string) ([]string, error) {
	if len(names) == 0 || len(names) > maxKeyColumns {
		return nil, fault.Errorf(fault.InvalidArgument, "the %s has %d columns; want 1 to %d",
			kind, len(names), maxKeyColumns)
	}
	return tablerules.IndexedColumns(t.schemas[t.lastSchema()], kind, names)
}

// takenIndexNames returns a test for the names that a new index of t, an unpublished copy, cannot have. As in
// PostgreSQL, these are the names of all relations in its schema.
func (s *State) takenIndexNames(t *tableState) func(string) bool {
	isTakenByOthers := s.namesBeside(t)
	return func(name string) bool {
		return isTakenByOthers(name) || slices.Contains(t.keyInfo().IndexNames(), name)
	}
}

// namesBeside is takenIndexNames without the indexes of t.
func (s *State) namesBeside(t *tableState) func(string) bool {
	schemaName, own := wire.SplitName(t.name)
	m := s.currentSummary()
	isOther := func(other *tableState) bool { return other.id != t.id }
	return func(name string) bool {
		isIndex := slices.ContainsFunc(m.linkedTables(indexNameLink, indexKey(t.name, name)), isOther)
		return name == own || isIndex || s.Namespace.IsTaken(naming.JoinName(schemaName, name))
	}
}

// indexKey identifies the name of an index within the schema of a table. The name of a schema has no dot.
func indexKey(table, index string) string {
	schemaName, _ := wire.SplitName(table)
	return schemaName + "." + index
}

// HasIndexName reports whether a new index of a table cannot have a name, because it is in use.
func (s *State) HasIndexName(table TableID, name string) bool {
	t, exists := s.TableStore.tables.Get(table)
	return exists && s.takenIndexNames(t)(name)
}

// keyInfo returns the part of the table's description that has its keys.
func (t *tableState) keyInfo() wire.TableInfo {
	return wire.TableInfo{Name: t.name, Options: t.options}
}

func (t *tableState) defaultIndexName(i wire.Index, isTaken func(string) bool) string {
	if i.IsConstraint {
		return t.defaultKeyName(i.Columns(), "key", isTaken)
	}
	return t.defaultKeyName(i.Columns(), "idx", isTaken)
}

// defaultKeyName generates a name as PostgreSQL does, such as orders_code_key or orders_code_key1. Migrations rely on
// these names to drop what they have created without one.
func (t *tableState) defaultKeyName(columns []string, label string, isTaken func(string) bool) string {
	_, table := wire.SplitName(t.name)
	joined := strings.Join(columns, "_")
	name := shortenedName(table, joined, label)
	for n := 1; isTaken(name); n++ {
		name = shortenedName(table, joined, label+strconv.Itoa(n))
	}
	return name
}

// shortenedName joins three parts. It shortens the longer of the first two until the name is valid in PostgreSQL.
func shortenedName(table, columns, label string) string {
	const maxBytes = 63
	for len(table)+len(columns)+len(label)+len("__") > maxBytes {
		if len(table) > len(columns) {
			table = table[:len(table)-1]
		} else {
			columns = columns[:len(columns)-1]
		}
	}
	return strings.ToValidUTF8(table+"_"+columns+"_"+label, "")
}

// renameTakenIndexes gives default names to the indexes of t whose names are in use. t is an unpublished table that
// enters a schema, for example as a clone.
func (s *State) renameTakenIndexes(t *tableState) {
	if name := t.options.PrimaryKeyName; name != "" && s.namesBeside(t)(name) {
		t.options.PrimaryKeyName = ""
	}

	indexes := t.options.Indexes
	if len(indexes) == 0 {
		return
	}
	t.options.Indexes = nil
	isTaken := s.takenIndexNames(t)
	for _, i := range indexes {
		if isTaken(i.Name) {
			i.Name = t.defaultIndexName(i, isTaken)
		}
		t.options.Indexes = append(t.options.Indexes, i)
	}
}

// renameRestoredIndexes calls renameTakenIndexes for the restored tables with names that are repeated.
func (s *State) renameRestoredIndexes(restored []TableID) {
	uses := map[string]int{}
	for _, t := range s.TableStore.tables.Scan {
		for _, name := range t.qualifiedIndexNames() {
			uses[name]++
		}
	}

	isTaken := func(name string) bool { return uses[name] > 1 || s.Namespace.IsTaken(name) }
	for _, id := range restored {
		t, _ := s.TableStore.tables.Get(id)
		if slices.ContainsFunc(t.qualifiedIndexNames(), isTaken) {
			t = new(*t)
			s.summarize()
			s.renameTakenIndexes(t)
			s.TableStore.set(t.publish())
		}
	}
}

func (t *tableState) qualifiedIndexNames() []string {
	schemaName, _ := wire.SplitName(t.name)
	return tablerules.RenameEach(t.keyInfo().IndexNames(), func(name string) string {
		return naming.JoinName(schemaName, name)
	})
}

// dropIndex removes an index that is not a constraint.
func (t *tableState) dropIndex(name string) error {
	isNamed := func(i wire.Index) bool { return i.Name == name && !i.IsConstraint }
	switch {
	case slices.ContainsFunc(t.options.Indexes, isNamed):
		t.options.Indexes = base.Omit(t.options.Indexes, isNamed)
		return nil
	case t.hasConstraint(name):
		return fault.Errorf(fault.InvalidArgument,
			"index %q cannot be dropped, because a constraint of table %q requires it", name, t.name).
			WithState(fault.DependentObjects).
			WithHint("ALTER TABLE %s DROP CONSTRAINT %s", expr.Col(t.name), expr.Col(name))
	}
	return fault.Errorf(fault.InvalidArgument, "table %q has no index %q", t.name, name).
		WithState(fault.UndefinedObject)
}
