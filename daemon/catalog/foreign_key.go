package catalog

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
)

// A foreign key is stored with its own table, and names the referenced table and columns. It is a dependent of that
// table, so it follows renames. See docs/internals/sql.md#unenforced-constraints.

// addForeignKey adds a foreign key to t, an unpublished copy, and returns a description for its history.
func (s *State) addForeignKey(t *tableState, k wire.ForeignKey) (string, error) {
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
	return "add constraint " + k.Name, nil
}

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
// the changes of other tables. It returns the names of those that are no longer valid.
func (s *State) revalidateForeignKeys(t *tableState) (lost []string) {
	keys := t.options.ForeignKeys
	t.options.ForeignKeys = nil
	for _, k := range keys {
		if k.Table == t.newest.Name {
			k.Table = t.name
		}
		if _, err := s.addForeignKey(t, k); err != nil {
			lost = append(lost, k.Name)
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
		if lost := s.revalidateForeignKeys(t); lost != nil {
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
}

// CheckActions refuses a write that could trigger the action of a foreign key, because Tarn would not run that action.
// It reads no rows, so each row of a referencing table counts. The error names only tables that who sees.
func (s *State) CheckActions(who rights.Subject, t *Snapshot, effect RowEffect) error {
	isUpdated := func(column string) bool { return slices.Contains(effect.Updates, column) }
	for child, k := range s.TableStore.ForeignKeysTo(t.Name) {
		switch {
		case child.Commit.TotalRows == 0:
		case effect.Deletes && k.OnDelete.ChangesRows():
			return s.actionRefusal(who, child, k, "ON DELETE "+string(k.OnDelete))
		case k.OnUpdate.ChangesRows() && slices.ContainsFunc(k.Referenced, isUpdated):
			return s.actionRefusal(who, child, k, "ON UPDATE "+string(k.OnUpdate))
		}
	}
	return nil
}

// CheckTruncate is like CheckActions, for TRUNCATE. CASCADE would empty all tables that refer to t, directly or not.
func (s *State) CheckTruncate(who rights.Subject, t *Snapshot, cascade bool) error {
	emptied := []string{t.Name}
	for i := 0; i < len(emptied); i++ {
		for child, k := range s.TableStore.ForeignKeysTo(emptied[i]) {
			switch hasRows := child.Commit.TotalRows > 0; {
			case slices.Contains(emptied, child.Name):
			case cascade && hasRows:
				return s.actionRefusal(who, child, k, "TRUNCATE … CASCADE")
			case cascade:
				emptied = append(emptied, child.Name)
			case hasRows && k.OnDelete.ChangesRows():
				return s.actionRefusal(who, child, k, "ON DELETE "+string(k.OnDelete))
			}
		}
	}
	return nil
}

func (s *State) actionRefusal(who rights.Subject, child *Snapshot, k wire.ForeignKey, action string) error {
	const format = "the change could trigger %s through %s, and Tarn does not run such actions"
	if !s.AccessTo(who, child.Name).IsVisible() {
		return fault.Errorf(fault.Unsupported, format, action, "a foreign key").
			WithHint("ask an administrator, who sees all foreign keys")
	}
	return fault.Errorf(
		fault.Unsupported, format, action, fmt.Sprintf("foreign key %q of table %q", k.Name, child.Name),
	).
		WithHint("empty that table first, or change its rows yourself after ALTER TABLE %s DROP CONSTRAINT %s",
			child.Name, expr.Col(k.Name))
}
