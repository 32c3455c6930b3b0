package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&AlterTable{}) }

// AlterTable changes the schema, the options or the name of a table as a new version, or renames a view. It replaces no
// segment: columns are read by field id, a column that a segment lacks reads as null, and values of an older type are
// converted.
type AlterTable wire.AlterTable

func (c *AlterTable) kind() changeKind {
	return changeKind{"alter_table", transactional | onFullDisk} // it may shorten a retention, or drop a feed
}

func (c *AlterTable) audit(_ *State, r Result) audit.Entry {
	switch {
	case r.Table == nil && c.RenameTo == "":
		return audit.Entry{Change: "view alter", Object: c.Name, Detail: "comment"}
	case r.Table == nil:
		return audit.Entry{Change: "view alter", Object: c.Name, Detail: "rename to " + c.RenameTo}
	}
	return audit.Entry{Change: "table alter", Object: c.Name, Detail: r.Table.Commit.Detail}
}

// extendsSystemTable reports whether a change adds a column to a system table, as nodes do after an upgrade. No client
// has the privilege for that.
func (s *State) extendsSystemTable(c *AlterTable) bool {
	return s.Protocol() >= 2 && c.Add != nil && naming.IsSystemTable(c.Name)
}

func (c *AlterTable) apply(s *State) (Result, error) {
	a := wire.AlterTable(*c)
	if err := s.checkManages(a.Name); err != nil {
		return Result{}, err
	}
	if a.RenameTo != "" {
		if err := s.CheckCreates(s.caller(), a.RenameTo); err != nil {
			return Result{}, err
		}
	}

	var err error
	v, isView := s.Namespace.View(a.Name)
	switch {
	case countAlterations(a) != 1:
		return Result{}, fault.Errorf(fault.InvalidArgument, "ALTER of table %q has %d changes; want 1",
			a.Name, countAlterations(a))
	case isView && a.RenameTo != "":
		renamed := *v
		renamed.Rules = rights.Redefined(s.caller(), v.Rules)
		s.Namespace, err = s.Namespace.RenameView(&renamed, a.RenameTo)
		return Result{}, err
	case isView && a.Comment != nil:
		s.Namespace = s.Namespace.CommentView(v, *a.Comment)
		return Result{}, nil
	case isView && a.Column.IsComment() && a.Column.Comment != nil:
		s.Namespace, err = s.Namespace.CommentViewColumn(v, a.Column.Name, *a.Column.Comment)
		return Result{}, err
	}

	old, err := s.tableNamed(a.Name)
	if err != nil {
		return Result{}, err
	}
	if err := old.newest.Check(tablekind.OfAlter(a)); err != nil && !s.extendsSystemTable(c) {
		return Result{}, err
	}
	if err := old.checkNoRewrite(a); err != nil {
		return Result{}, err
	}
	t, detail, err := s.alter(old, a)
	if err != nil {
		return Result{}, err
	}
	if a.CancelRewrite {
		s.endRewrite(t)
	}

	if t.name != old.name || t.options.Changes == "" {
		s.TableStore.retireFeed(old)
	}
	entry := Commit{Operation: "alter", Detail: detail, SchemaID: t.lastSchema()}
	if t.name != old.name {
		s.retireNames(old)
		entry = s.underNewName(t, entry)
	}
	return s.commitTo(t, entry), nil
}

// alter returns a table after one change, as an unpublished copy, with a description for its history. It updates the
// table's dependents in s.
func (s *State) alter(old *tableState, a wire.AlterTable) (t *tableState, detail string, err error) {
	t = new(*old)
	if a.RenameTo != "" {
		detail, err = s.renameTable(t, a.RenameTo)
		s.renameTakenIndexes(t)
	} else {
		detail, err = s.alterDefinition(t, a)
	}
	if err != nil {
		return nil, "", err
	}
	if a.IndexesOldRows {
		t.outdateUnindexed()
	}
	if err := old.checkAlter(a, t); err != nil {
		return nil, "", err
	}

	change := &definitionChange{old: old, next: t, cascade: a.Cascade}
	if err := change.updateDependents(s); err != nil {
		return nil, "", err
	}
	if _, err := tablerules.ResolveIndexes(change.columns(), t.options); err != nil { // a new type may not suit a key
		return nil, "", err
	}
	if err := s.syncSequences(t, change.columns()); err != nil {
		return nil, "", err
	}
	t.rules = rights.ForSchema(t.rules, change.schemas(), change.columns())
	return t, strings.Join(append([]string{detail}, change.notes...), "; "), nil
}

// checkAlter rejects a change that the table's rows do not allow. altered is the changed copy of t.
func (t *tableState) checkAlter(a wire.AlterTable, altered *tableState) error {
	next := altered.preview()
	if t.newest.NeedsNewTree(next) {
		if err := checkCopyable(t.newest, "a new sort key or primary key"); err != nil {
			return err
		}
	}
	if err := altered.checkUniqueKeys(); err != nil {
		return err
	}
	if err := t.checkValuesValidated(a); err != nil {
		return err
	}
	return t.checkValidated(next, Version(a.ValidatedAt))
}

// Preview returns a table's definition after a change other than a rename (a.Name is not used), so that a node can
// validate the rows first.
func (s *State) Preview(table string, a wire.AlterTable) (*Snapshot, error) {
	old, err := s.tableNamed(table)
	if err != nil {
		return nil, err
	}
	if err := old.newest.Check(tablekind.OfAlter(a)); err != nil {
		return nil, err
	}
	t := *old
	if _, err := s.alterDefinition(&t, a); err != nil {
		return nil, err
	}
	return t.preview(), nil
}

// preview returns the definition of t, an unpublished copy, without segments.
func (t *tableState) preview() *Snapshot {
	return t.snapshot(Commit{SchemaID: t.lastSchema()})
}

// alterDefinition changes the definition of t, an unpublished copy, and returns a description for its history. It does
// not change s.
func (s *State) alterDefinition(t *tableState, a wire.AlterTable) (string, error) {
	if err := t.checkNamesFromData(a); err != nil {
		return "", err
	}
	if err := s.checkToDouble(t, a.Widen); err != nil {
		return "", err
	}
	switch {
	case a.Options != nil:
		if err := t.alterOptions(a); err != nil {
			return "", err
		}
		return "options", t.checkArchivePolicy(&s.Vaults)
	case a.Comment != nil:
		t.options.Comment = *a.Comment
		return "comment", nil
	case a.RefreshEvery != nil:
		return "refresh interval", t.setRefreshInterval(a)
	case a.Properties != nil:
		t.options.Properties = t.options.Properties.With(a.Properties)
		return "properties", tablerules.CheckProperties(t.options.Properties)
	case a.PartitionBy != nil:
		return "partition key", s.alterPartition(t, a.PartitionBy)
	case a.SortBy != nil:
		return "sort key", t.alterSort(a.SortBy)
	case a.CancelRewrite:
		if t.rewrite == nil {
			t.layout.Since = 0
		}
		return "cancel rewrite", nil
	case a.AddIndex != nil:
		return s.addIndex(t, *a.AddIndex)
	case a.DropIndex != "":
		return "drop index " + a.DropIndex, t.dropIndex(a.DropIndex)
	case a.AlterConstraint != nil && t.uniqueIndex(a.AlterConstraint.Name) >= 0:
		return t.alterUnique(*a.AlterConstraint)
	case a.AddForeignKey != nil:
		return s.addForeignKey(t, *a.AddForeignKey)
	case a.AlterConstraint != nil && t.hasForeignKey(a.AlterConstraint.Name):
		return "alter constraint " + a.AlterConstraint.Name, s.alterForeignKey(t, *a.AlterConstraint)
	case a.ValidateConstraint != "":
		return "validate constraint " + a.ValidateConstraint, t.validateConstraint(a.ValidateConstraint)
	case a.DropConstraint != "":
		return "drop constraint " + a.DropConstraint, t.dropConstraint(a.DropConstraint)
	case a.AlterConstraint != nil:
		return "", t.errNotAlterable(a.AlterConstraint.Name)
	case a.Drop != "":
		if err := t.checkHeldColumn(s.ExpiryTime(), a.Drop, "dropped"); err != nil {
			return "", err
		}
	case a.Widen != nil && a.Widen.Rewrites:
		if err := s.checkRewritesColumn(t, a); err != nil {
			return "", err
		}
	case a.Widen != nil && a.Widen.Refill:
		if err := t.checkHeldColumn(s.ExpiryTime(), a.Widen.Column, "refilled"); err != nil {
			return "", err
		}
	case a.Widen != nil && a.Widen.IsAutomatic:
		if err := cmp.Or(s.checkAutomatic(t, *a.Widen), t.checkHeldType(s.ExpiryTime(), *a.Widen)); err != nil {
			return "", err
		}
	case a.Widen != nil:
		if err := t.checkHeldType(s.ExpiryTime(), *a.Widen); err != nil {
			return "", err
		}
	case a.Field != nil:
		if err := t.checkHeldColumn(s.ExpiryTime(), a.Field.Column, "altered"); err != nil {
			return "", err
		}
	case a.Rename != nil:
		if err := t.checkHeldColumn(s.ExpiryTime(), a.Rename.From, "renamed"); err != nil {
			return "", err
		}
	}
	return t.alterSchema(a)
}

func (c *AlterTable) tableNames() []string {
	if c.RenameTo != "" {
		return []string{c.Name, c.RenameTo}
	}
	return []string{c.Name}
}

func (c *AlterTable) newFields() []schema.Field {
	if c.Add == nil {
		return nil
	}
	return []schema.Field{*c.Add}
}

func (t *tableState) alterOptions(a wire.AlterTable) (err error) {
	if err := t.traits().CheckAlterOptions(t.name, t.options, *a.Options); err != nil {
		return err
	}
	before := t.options.PrimaryKey
	if name := a.Options.PrimaryKeyName; name != "" && name != t.options.PrimaryKeyName {
		if err := t.checkConstraintName(name); err != nil {
			return err
		}
	}
	t.options, err = tablerules.ResolveIndexes(t.newest.Schema, tablerules.MergeOptions(t.options, *a.Options))
	if err != nil {
		return err
	}
	if !slices.Equal(before, t.options.PrimaryKey) {
		if err := t.alterKey(Version(a.ValidatedAt)); err != nil {
			return err
		}
	}
	return t.alterKind()
}

// countAlterations counts the alterations in an ALTER TABLE request.
func countAlterations(a wire.AlterTable) int {
	isSet := []bool{
		a.Add != nil, a.Drop != "", a.Rename != nil, a.Widen != nil, a.Options != nil, a.RenameTo != "",
		a.Column != nil, a.AddCheck != nil, a.DropConstraint != "", a.Comment != nil, a.Properties != nil,
		a.Field != nil, a.RefreshEvery != nil, a.AddIndex != nil, a.DropIndex != "", a.AddForeignKey != nil,
		a.PartitionBy != nil, a.AlterConstraint != nil, a.ValidateConstraint != "", a.SortBy != nil, a.CancelRewrite,
	}
	n := 0
	for _, set := range isSet {
		if set {
			n++
		}
	}
	return n
}

// alterSchema applies an ALTER TABLE column change to t, an unpublished copy, as a new schema. It returns a description
// for the table's history.
func (t *tableState) alterSchema(a wire.AlterTable) (string, error) {
	current := t.newest.Schema
	next := &schema.Schema{ID: current.ID + 1, Fields: slices.Clone(current.Fields)}
	detail, err := t.evolve(next, a)
	if err != nil {
		return "", err
	}
	if err := next.Validate(); err != nil {
		return "", base.Invalid(fmt.Errorf("table %q: %w", t.name, err))
	}
	if err := tablerules.CheckPartitionNames(next, t.partition); err != nil {
		return "", err
	}
	t.schemas = maps.Clone(t.schemas)
	t.schemas[next.ID] = next
	return detail, nil
}

// evolve applies an ALTER TABLE column change to the schema next.
func (t *tableState) evolve(next *schema.Schema, a wire.AlterTable) (string, error) {
	switch {
	case a.Add != nil:
		return t.addColumn(next, *a.Add, a.ValidatedAt != 0)
	case a.Drop != "":
		return t.dropColumn(next, a.Drop)
	case a.Rename != nil:
		return t.renameColumn(next, *a.Rename)
	case a.Column != nil:
		return t.alterColumn(next, *a.Column)
	case a.AddCheck != nil:
		return t.addCheck(next, *a.AddCheck)
	case a.Widen != nil:
		return t.widenColumn(next, *a.Widen)
	case a.Field != nil:
		return t.alterField(next, *a.Field)
	}
	return "", fault.Errorf(fault.InvalidArgument, "ALTER of table %q has no change", t.name)
}

// alterColumn changes a column's default, nullability, comment or position.
func (t *tableState) alterColumn(next *schema.Schema, c wire.AlterColumn) (string, error) {
	i, err := t.columnIndex(next, c.Name)
	if err != nil {
		return "", err
	}

	f := &next.Fields[i]
	if err := sequences.AlterDefault(f, c); err != nil {
		return "", err
	}
	if c.Comment != nil {
		f.Doc = *c.Comment
	}
	if c.Nullable != nil {
		f.Nullable = *c.Nullable
	}
	if f.Nullable && slices.Contains(t.options.PrimaryKey, f.Name) {
		return "", fault.Errorf(fault.InvalidArgument,
			"table %q: column %q must stay NOT NULL: it is in the primary key", t.name, f.Name)
	}
	detail := "alter " + f.Name
	if c.After != nil {
		err = t.moveColumn(next, i, *c.After)
	}
	return detail, err
}

// moveColumn moves the column at position from behind another column, or to the front if after is "".
func (t *tableState) moveColumn(next *schema.Schema, from int, after string) error {
	f := next.Fields[from]
	to := 0
	if after != "" {
		i, err := t.columnIndex(next, after)
		switch {
		case err != nil:
			return err
		case i == from:
			return fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be moved after itself",
				t.name, f.Name)
		case i < from:
			i++
		}
		to = i
	}
	next.Fields = slices.Insert(slices.Delete(next.Fields, from, from+1), to, f)
	return nil
}

// alterField renames or drops a struct field.
func (t *tableState) alterField(next *schema.Schema, a wire.AlterField) (string, error) {
	i, err := t.columnIndex(next, a.Column)
	if err != nil {
		return "", err
	}
	f := &next.Fields[i]
	path := f.Name + "." + strings.Join(a.Path, ".")
	reject := func(reason error) error {
		return fault.Errorf(fault.InvalidArgument, "table %q: field %.300s cannot be altered: %w", t.name, path, reason)
	}

	to, err := schema.AlterField(f.Type, a.Path, a.RenameTo)
	if err != nil {
		return "", reject(err)
	}
	if t.changesPartitions(*f, to) {
		return "", reject(errors.New("the table is partitioned by it"))
	}

	f.Type = to
	t.revalidateChecks(f.Name, next.ID)
	if a.RenameTo == "" {
		return "drop " + path, nil
	}
	return fmt.Sprintf("rename %s to %s", path, a.RenameTo), nil
}

// addColumn appends a column. filled is whether the node has made sure that all existing rows get a value.
func (t *tableState) addColumn(next *schema.Schema, f schema.Field, filled bool) (string, error) {
	if err := tablerules.CheckType(f); err != nil {
		return "", err
	}
	needsValue := !f.Nullable || f.HasDefault()
	if needsValue && !filled && t.newest.Commit.TotalRows > 0 {
		return "", fault.Errorf(fault.InvalidArgument,
			"table %q: column %q must be nullable and have no default, because existing rows have no value for it",
			t.name, f.Name).
			WithHint("to give them a value: ALTER TABLE %s ADD COLUMN %s %s NOT NULL DEFAULT …",
				expr.Col(t.name), expr.Col(f.Name), schema.TypeText(f.Type))
	}
	if IsHiddenField(t.lastField + 1) {
		return "", fault.Errorf(fault.LimitExceeded, "table %q: no field ids are left", t.name)
	}
	t.lastField++
	f.ID = t.lastField
	f.Origin = 0
	next.Fields = append(next.Fields, f)
	return fmt.Sprintf("add %s %s", f.Name, schema.TypeText(f.Type)), nil
}

func (t *tableState) dropColumn(next *schema.Schema, column string) (string, error) {
	i, err := t.columnIndex(next, column)
	if err != nil {
		return "", err
	}
	f := next.Fields[i]
	if use := t.useOf(next, f.ID); use != "" {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be dropped: %s", t.name, f.Name, use)
	}
	if len(next.Fields) == 1 {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be dropped: it is the only column",
			t.name, f.Name).
			WithHint("add another column first; or, to delete all rows too: tarn table drop %s",
				fault.ShellWord(t.name))
	}
	next.Fields = slices.Delete(next.Fields, i, i+1)
	t.options = tablerules.RenameIndexed(t.options, f.Name, "")
	return "drop " + f.Name, nil
}

// useOf returns why a column cannot be dropped, such as its use in the sort key, or "".
func (t *tableState) useOf(s *schema.Schema, id int32) string {
	for _, p := range t.partition {
		if p.FieldID == id {
			return "the table is partitioned by " + p.Text(s)
		}
	}
	for _, k := range t.sort {
		if k.FieldID == id {
			return "the table is sorted by it"
		}
	}

	name := s.Fields[s.ByID(id)].Name
	if slices.Contains(t.options.PrimaryKey, name) {
		return "it is in the primary key"
	}
	if t.options.SequenceBy == name {
		return "it is the sequence column"
	}
	if p := tablerules.PolicyOf(t.options); p != nil && p.By == name {
		return "the storage policy uses it"
	}
	return ""
}

func (t *tableState) renameColumn(next *schema.Schema, r wire.Rename) (string, error) {
	i, err := t.columnIndex(next, r.From)
	if err != nil {
		return "", err
	}
	from := next.Fields[i].Name
	if from == r.To {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q already has that name", t.name, r.To)
	}
	next.Fields[i].Name = r.To
	t.options = tablerules.RenameIndexed(t.options, from, r.To)
	return fmt.Sprintf("rename %s to %s", from, r.To), nil
}

func (t *tableState) columnIndex(s *schema.Schema, name string) (int, error) {
	i := s.Index(name)
	if i < 0 {
		return 0, tablerules.NoColumn(s, fmt.Sprintf("table %q", t.name), name)
	}
	return i, nil
}

// renameTable gives t, a copy of a table, another name. It returns a description for the table's history.
func (s *State) renameTable(t *tableState, to string) (string, error) {
	if err := s.Namespace.CheckNew(to); err != nil {
		return "", err
	}
	s.Namespace = s.Namespace.WithoutTable(t.name).WithTable(to, t.id)

	detail := fmt.Sprintf("rename table %s to %s", t.name, to)
	t.name = to
	return detail, t.alterKind()
}
