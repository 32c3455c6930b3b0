package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A foreign key is stored with its own table, and names the referenced table and columns. It is a dependent of that
// table, so it follows renames. See docs/internals/sql.md#constraints.

// addForeignKey adds a foreign key to t, an unpublished copy, and returns a description for its history.
func (s *State) addForeignKey(t *tableState, k wire.ForeignKey) (string, error) {
	k.EnforcedSince = 0
	name, err := s.recordForeignKey(t, k)
	if err == nil && s.EnforcesConstraints() && !k.NotEnforced && !t.followsSource() {
		err = s.enforceForeignKey(t, t.editForeignKey(name))
	}
	return "add constraint " + name, err
}

// recordForeignKey is addForeignKey without a change of the key's enforcement. It returns the key's name.
func (s *State) recordForeignKey(t *tableState, k wire.ForeignKey) (string, error) {
	if len(t.options.ForeignKeys) >= maxKeysPerTable {
		return "", fault.Errorf(fault.LimitExceeded, "table %q has %d foreign keys, which is the limit",
			t.name, maxKeysPerTable)
	}
	for _, action := range []wire.ReferentialAction{k.OnDelete, k.OnUpdate} {
		if action != "" && !slices.Contains(wire.ReferentialActions, action) {
			return "", fault.Errorf(fault.InvalidArgument, "unknown referential action %.80q", action)
		}
	}
	parent, err := s.referencedTable(t, k.Table)
	if err != nil {
		return "", err
	}
	k.Columns, err = t.keyColumns("foreign key", k.Columns)
	if err != nil {
		return "", err
	}
	k.Referenced, err = parent.referencedKey(k)
	if err != nil {
		return "", err
	}

	if k.Name == "" {
		k.Name = t.defaultKeyName(k.Columns, "fkey", t.hasConstraint)
	}
	if err := t.checkConstraintName(k.Name); err != nil {
		return "", err
	}
	t.options.ForeignKeys = append(slices.Clip(t.options.ForeignKeys), k)
	return k.Name, nil
}

func (t *tableState) hasForeignKey(name string) bool {
	return slices.ContainsFunc(t.options.ForeignKeys, func(k wire.ForeignKey) bool { return k.Name == name })
}

// editForeignKey returns an existing foreign key of t, an unpublished copy, so that the caller can change it.
func (t *tableState) editForeignKey(name string) *wire.ForeignKey {
	keys := slices.Clone(t.options.ForeignKeys)
	t.options.ForeignKeys = keys
	return &keys[slices.IndexFunc(keys, func(k wire.ForeignKey) bool { return k.Name == name })]
}

// enforceForeignKey starts to enforce k, a key of t. checkReferences makes sure that a node has checked the rows.
func (s *State) enforceForeignKey(t *tableState, k *wire.ForeignKey) error {
	parent, err := s.referencedTable(t, k.Table)
	if err != nil {
		return err
	}
	k.NotEnforced = false
	k.EnforcedSince = t.lastSchema()
	return s.checkEnforceable(t.preview(), parent.preview(), *k)
}

// alterForeignKey applies ALTER CONSTRAINT to a foreign key of t, an unpublished copy.
func (s *State) alterForeignKey(t *tableState, a wire.AlterConstraint) error {
	k := t.editForeignKey(a.Name)
	if a.Enforced {
		k.NotValid = false
		return s.enforceForeignKey(t, k)
	}
	k.NotEnforced = true
	k.EnforcedSince = 0
	return nil
}

// validateConstraint applies VALIDATE CONSTRAINT to t, an unpublished copy. Check constraints are always valid.
func (t *tableState) validateConstraint(name string) error {
	if slices.ContainsFunc(t.options.Checks, func(c wire.Check) bool { return c.Name == name }) {
		return nil
	}
	if !t.hasForeignKey(name) {
		return fault.Errorf(fault.InvalidArgument, "table %q has no foreign key or check constraint %q", t.name, name).
			WithState(fault.UndefinedObject).
			WithHint("SHOW CREATE TABLE %s", expr.Col(t.name))
	}
	k := t.editForeignKey(name)
	if !isEnforced(*k) {
		return fault.Errorf(fault.InvalidArgument, "constraint %q cannot be validated: it is NOT ENFORCED", name).
			WithState(fault.NotInPrerequisiteState).
			WithHint("ALTER TABLE %s ALTER CONSTRAINT %s ENFORCED", naming.SQLName(t.name), expr.Col(name))
	}
	k.NotValid = false
	return nil
}

// checkEnforceable rejects an enforced foreign key that no node could check.
func (s *State) checkEnforceable(child, parent *Snapshot, k wire.ForeignKey) error {
	problem := cmp.Or(s.rowsProblem(child), s.rowsProblem(parent), keyProblem(child, parent, k))
	if problem == "" {
		return nil
	}
	isHidden := func(t *Snapshot) bool {
		return s.Namespace.TableID(t.Name) == t.ID && s.AccessTo(s.caller(), t.Name).LacksGrant()
	}
	if isHidden(child) || isHidden(parent) {
		return fault.Errorf(fault.Unsupported, "the change needs a foreign key to be NOT ENFORCED").
			WithHint("ask an administrator, who sees all foreign keys")
	}
	hint := fmt.Sprintf("declare it NOT ENFORCED; for an existing key: ALTER TABLE %s ALTER CONSTRAINT %s NOT ENFORCED",
		naming.SQLName(child.Name), expr.Col(k.Name))
	if name := unenforcedKey(parent, k); name != "" {
		hint = fmt.Sprintf("enforce that key first: ALTER TABLE %s ALTER CONSTRAINT %s ENFORCED; or %s",
			naming.SQLName(parent.Name), expr.Col(name), hint)
	}
	return fault.Errorf(fault.Unsupported, "foreign key %q of table %q cannot be enforced: %s",
		k.Name, child.Name, problem).
		WithHint("%s", hint)
}

// rowsProblem returns why the rows of a table cannot be checked, or "". t may be a preview.
func (s *State) rowsProblem(t *Snapshot) string {
	policy := tablerules.PolicyOf(t.Options)
	stored, exists := s.TableStore.tables.Get(t.ID)
	switch {
	case t.Kind != wire.KindTable && t.Kind != wire.KindTemporary:
		return fmt.Sprintf("%q is a %s", t.Name, t.Kind)
	case exists && stored.positions.Contains(naming.SyncLock):
		return fmt.Sprintf("table %q is a replica", t.Name)
	case policy != nil && policy.Vaults != nil, exists && stored.newest.Totals().Archived > 0:
		return fmt.Sprintf("table %q archives its rows", t.Name)
	}
	return ""
}

// keyProblem returns why the columns of a foreign key cannot be compared, or "".
func keyProblem(child, parent *Snapshot, k wire.ForeignKey) string {
	if name := unenforcedKey(parent, k); name != "" {
		return fmt.Sprintf("it needs the key %q of table %q to be enforced", name, parent.Name)
	}
	for i, name := range k.Columns {
		own := fieldNamed(child, name).Type
		referenced := fieldNamed(parent, k.Referenced[i]).Type
		if !haveSameKeys(own, referenced) {
			return fmt.Sprintf("column %q has the type %s, and the referenced column has %s",
				name, schema.TypeText(own), schema.TypeText(referenced))
		}
	}
	return ""
}

// unenforcedKey returns the name of the parent's key to which k refers, unless that key is enforced.
func unenforcedKey(parent *Snapshot, k wire.ForeignKey) string {
	declared := wire.TableInfo{Name: parent.Name, Options: parent.Options}
	enforced := declared
	enforced.Options.Indexes = parent.Options.UniqueKeys()
	if enforced.KeyOn(k.Referenced) != "" {
		return ""
	}
	return declared.KeyOn(k.Referenced)
}

// haveSameKeys reports whether equal values of two types have the same index key.
func haveSameKeys(a, b arrow.DataType) bool {
	isInteger := func(t arrow.DataType) bool { return arrow.IsInteger(t.ID()) && t.ID() != arrow.UINT64 }
	x, isDecimal := a.(*arrow.Decimal128Type)
	if y, areDecimals := b.(*arrow.Decimal128Type); isDecimal && areDecimals {
		return x.Scale == y.Scale
	}
	return arrow.TypeEqual(a, b) || (isInteger(a) && isInteger(b))
}

func fieldNamed(t *Snapshot, name string) schema.Field { return t.Schema.Fields[t.Schema.Index(name)] }

// referencedTable returns the table to which a new foreign key of t refers. The key can block changes of that table, so
// the caller must be allowed to alter it, and no service may depend on making such changes.
func (s *State) referencedTable(t *tableState, name string) (parent *tableState, err error) {
	parent = t
	if name != t.name {
		if naming.TemporarySchema(name) != naming.TemporarySchema(t.name) {
			return nil, fault.Errorf(fault.InvalidArgument,
				"a foreign key cannot connect a temporary and a permanent table").
				WithState(fault.InvalidDefinition)
		}
		if err := s.checkManages(name); err != nil {
			return nil, err
		}
		parent, err = s.tableNamed(name)
		if err != nil {
			return nil, err
		}
	}

	isOrdinary := parent.kind == wire.KindTable || parent.kind == wire.KindTemporary
	if !isOrdinary || parent.positions.Contains(naming.SyncLock) {
		return nil, fault.Errorf(fault.Unsupported,
			"a foreign key cannot refer to %q, because it is not an ordinary table", name).
			WithState(fault.WrongObjectType)
	}
	return parent, nil
}

// referencedKey returns the columns of t to which a new foreign key refers.
func (t *tableState) referencedKey(k wire.ForeignKey) (columns []string, err error) {
	columns = t.options.PrimaryKey
	if k.Referenced != nil {
		columns, err = t.keyColumns("referenced key", k.Referenced)
		if err != nil {
			return nil, err
		}
	}
	if !t.hasKeyOn(columns) || len(columns) != len(k.Columns) {
		return nil, fault.Errorf(fault.InvalidArgument,
			"table %q has no primary key or unique constraint that matches the foreign key (%s)",
			t.name, strings.Join(k.Columns, ", ")).
			WithState(fault.InvalidForeignKey).
			WithHint("SHOW CREATE TABLE %s", expr.Col(t.name))
	}
	return columns, nil
}

func (t *tableState) hasKeyOn(columns []string) bool { return t.keyInfo().KeyOn(columns) != "" }

// revalidateForeignKeys adds the foreign keys of an undropped or restored table again, because they have not followed
// the changes of other tables. It returns the names of those that are no longer valid. An enforced key becomes NOT
// VALID, because its parent may have lost rows, unless the parent is among the tables that return with t.
func (s *State) revalidateForeignKeys(t *tableState, together []TableID) (lost []string) {
	keys := t.options.ForeignKeys
	t.options.ForeignKeys = nil
	for _, k := range keys {
		if k.Table == t.newest.Name {
			k.Table = t.name
		}
		if _, err := s.recordForeignKey(t, k); err != nil {
			lost = append(lost, k.Name)
			continue
		}
		if !isEnforced(k) {
			continue
		}

		kept := t.editForeignKey(k.Name)
		hasSameParent := k.Table == t.name || slices.Contains(together, s.Namespace.TableID(k.Table))
		kept.NotValid = k.NotValid || (!hasSameParent && t.newest.Commit.TotalRows > 0)
		if s.enforceForeignKey(t, kept) != nil {
			kept.NotEnforced = true
			kept.EnforcedSince = 0
		}
	}
	return lost
}

// revalidateRestoredKeys drops the foreign keys of restored tables whose referenced table or key is missing. Such a key
// would block changes of any later table with that name.
func (s *State) revalidateRestoredKeys(restored []TableID) {
	for _, id := range restored {
		current, _ := s.TableStore.tables.Get(id)
		t := new(*current)
		lost := s.revalidateForeignKeys(t, restored)
		if lost != nil || slices.ContainsFunc(current.options.ForeignKeys, isEnforced) {
			s.TableStore.set(t.publish())
		}
	}
}

// invalidateForeignKeys marks the keys whose parents a purge erases as NOT VALID.
func (s *State) invalidateForeignKeys(orphans []wire.PurgeOrphans) {
	for _, o := range orphans {
		if current, exists := s.findTable(o.Table); exists && current.hasForeignKey(o.Constraint) {
			t := new(*current)
			t.editForeignKey(o.Constraint).NotValid = true
			s.TableStore.set(t.publish())
		}
	}
}

// IsReferencedOnlyBy reports whether foreign keys refer to a table, and all of them belong to the named tables.
func (ts *TableStore) IsReferencedOnlyBy(table string, names []string) bool {
	isReferenced := false
	for child := range ts.ForeignKeysTo(table) {
		if !slices.Contains(names, child.Name) {
			return false
		}
		isReferenced = true
	}
	return isReferenced
}

// ForeignKeysTo yields the foreign keys that refer to a table, with their own tables. It visits only the tables that
// have foreign keys.
func (ts *TableStore) ForeignKeysTo(table string) iter.Seq2[*Snapshot, wire.ForeignKey] {
	return func(yield func(*Snapshot, wire.ForeignKey) bool) {
		for id := range ts.referencing.Scan {
			child, _ := ts.tables.Get(id)
			for _, k := range child.options.ForeignKeys {
				if k.Table == table && !yield(child.newest, k) {
					return
				}
			}
		}
	}
}

// dependentForeignKeys finds the foreign keys that refer to a changed table. Such a key stops by being dropped.
func dependentForeignKeys(s *State, c *definitionChange) (found []dependent) {
	for child, k := range s.TableStore.ForeignKeysTo(c.old.name) {
		endsAnyway := child.ID == c.old.id && (c.next == nil || c.isReplacement() || !c.next.hasConstraint(k.Name))
		if endsAnyway {
			continue
		}
		d := dependent{
			name:      fmt.Sprintf("foreign key %q of table %q", k.Name, child.Name),
			isVisible: s.AccessTo(s.caller(), child.Name).IsVisible(),
			removal:   fmt.Sprintf("ALTER TABLE %s DROP CONSTRAINT %s", child.Name, expr.Col(k.Name)),
			stop:      func() { c.redirect(s, child.ID, k.Name, nil) },
		}
		switch referenced := tablerules.RenameEach(k.Referenced, c.newName); {
		case c.next == nil:
			d.problem = "the referenced table is dropped"
		case c.isReplacement():
			d.problem = "the referenced table is replaced"
			d.stop = nil
		case !c.next.hasKeyOn(referenced):
			d.problem = "the referenced key is dropped"
		case c.next.name != k.Table || !slices.Equal(referenced, k.Referenced):
			d.follow = func() { c.redirect(s, child.ID, k.Name, referenced) }
		}
		found = append(found, d)
	}
	return found
}

// newName returns the name of a column after the change, or "" if there is no such column.
func (c *definitionChange) newName(column string) string {
	columns := c.old.newest.Schema
	i := columns.Index(column)
	if i < 0 {
		return ""
	}
	if _, after := c.column(columns.Fields[i].ID); after != nil {
		return after.Name
	}
	return ""
}

// redirect makes a foreign key refer to columns of the changed table. If they are nil, it drops the key.
func (c *definitionChange) redirect(s *State, child TableID, name string, referenced []string) {
	t := c.next
	if child != c.old.id {
		current, _ := s.TableStore.tables.Get(child)
		t = new(*current)
	}

	isNamed := func(k wire.ForeignKey) bool { return k.Name == name }
	keys := slices.Clone(t.options.ForeignKeys)
	if referenced == nil {
		keys = base.Omit(keys, isNamed)
	} else {
		k := &keys[slices.IndexFunc(keys, isNamed)]
		k.Table = c.next.name
		k.Referenced = referenced
	}
	t.options.ForeignKeys = keys
	if t != c.next {
		s.TableStore.set(t.publish())
	}
}

// RowEffect is what a write may do to the existing rows of a table.
type RowEffect struct {
	Deletes bool
	Updates []string // columns

	// Truncated has all tables of a TRUNCATE, which runs no actions.
	Truncated []string
}

// Changes reports whether the write may update a column to which a key refers.
func (e RowEffect) Changes(k wire.ForeignKey) bool {
	return slices.ContainsFunc(k.Referenced, func(column string) bool { return slices.Contains(e.Updates, column) })
}

// MayTrigger reports whether a write could trigger an action that changes the rows of another table, or
// ON UPDATE RESTRICT, which also refuses a key that moves to another row.
func (ts *TableStore) MayTrigger(t *Snapshot, effect RowEffect) bool {
	for _, k := range ts.ForeignKeysTo(t.Name) {
		hasUpdateAction := k.OnUpdate.ChangesRows() || (k.OnUpdate != "" && isEnforced(k))
		if (effect.Deletes && k.OnDelete.ChangesRows()) || (effect.Changes(k) && hasUpdateAction) {
			return true
		}
	}
	return false
}

// CheckActions refuses a write that could trigger the action of an unenforced foreign key, because Tarn would not run
// that action. It reads no rows, so each row of a referencing table counts. The error names only tables that who sees.
func (s *State) CheckActions(who rights.Subject, t *Snapshot, effect RowEffect) error {
	for child, k := range s.TableStore.ForeignKeysTo(t.Name) {
		switch {
		case isEnforced(k), child.Commit.TotalRows == 0, slices.Contains(effect.Truncated, child.Name):
		case (effect.Deletes || effect.Truncated != nil) && k.OnDelete.ChangesRows():
			return s.actionRefusal(who, child, k, "ON DELETE "+string(k.OnDelete))
		case k.OnUpdate.ChangesRows() && effect.Changes(k):
			return s.actionRefusal(who, child, k, "ON UPDATE "+string(k.OnUpdate))
		}
	}
	return nil
}

func (s *State) actionRefusal(who rights.Subject, child *Snapshot, k wire.ForeignKey, action string) error {
	const format = "the change could trigger %s through %s, which is not enforced and runs no actions"
	if !s.AccessTo(who, child.Name).IsVisible() {
		return fault.Errorf(fault.Unsupported, format, action, "a foreign key").
			WithHint("ask an administrator, who sees all foreign keys")
	}
	key := fmt.Sprintf("foreign key %q of table %q", k.Name, child.Name)
	err := fault.Errorf(fault.Unsupported, format, action, key)
	if !s.EnforcesConstraints() {
		return err.WithHint("empty that table first, or run tarn cluster finalize and then enforce the key")
	}
	return err.WithHint("empty that table first, or run ALTER TABLE %s ALTER CONSTRAINT %s ENFORCED",
		child.Name, expr.Col(k.Name))
}
