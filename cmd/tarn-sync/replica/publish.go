package replica

import (
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

var noVersion expr.At

// publish makes the hidden tables visible in one commit. They must be at the position of the following tables.
func (s *session) publish(ctx context.Context, tables []*table) error {
	err := s.update(ctx, func(c *commit) error {
		for _, t := range tables {
			mayLackCascade := t.Copy.MayLackCascade
			publish := c.rename
			if t.IsPublished {
				publish = c.refill
			}
			if err := publish(t); err != nil {
				return blame(t, err)
			}
			t.SyncTable = objdef.SyncTable{Name: t.Name, Source: t.Source, State: objdef.SyncFollowing}
			t.IsPublished = true
			t.Published = cdc.Table{}
			t.Reassigned = nil
			t.Copy = nil
			c.save(t)
			if mayLackCascade {
				s.fail(c, cascadeError(t))
			}
		}
		return nil
	})
	if err == nil && s.Config.Once {
		s.printf("copied %s into %s", fault.Count(len(tables), "table"), s.schema)
	} else if err == nil {
		s.announceFollowing()
	}
	return err
}

func (s *session) announceFollowing() {
	s.printf("following %s into %s", fault.Count(len(s.in(objdef.SyncFollowing)), "table"), s.schema)
}

// rename publishes the first copy of a table.
func (c *commit) rename(t *table) error {
	info, err := c.lake.AlterTable(c.ctx, wire.AlterTable{Name: t.target(), RenameTo: t.Name})
	if err != nil {
		return err
	}
	t.LakeID = info.ID
	return c.lake.MovePosition(c.ctx, wire.MovePosition{Table: t.Name, Name: naming.SyncLock, To: c.schema})
}

// refill publishes a later copy. It replaces the rows instead of the table, so that grants, masks, indexes, views and
// change feeds stay.
func (c *commit) refill(t *table) error {
	if err := c.unlock(t); err != nil {
		return err
	}
	old, err := c.lake.Table(c.ctx, t.Name, noVersion)
	if err != nil {
		return err
	}
	from := keptColumns(old.Schema.Schema(), t)
	if err := c.checkTags(old, t, from); err != nil {
		return err
	}
	if err := c.checkGrants(old, t); err != nil {
		return err
	}
	if err := c.checkPolicies(old, t); err != nil {
		return err
	}
	if err := c.exec(syntax.NewUtility("TRUNCATE", tableRef(t.Name))); err != nil {
		return err
	}
	if err := c.redefine(old, layoutOf(t.Definition), from); err != nil {
		return err
	}
	copied := syntax.NewQuery(syntax.SelectAll(tableRef(t.target())))
	err = c.exec(&syntax.Insert{Table: tableRef(t.Name), Source: copied})
	if err != nil {
		return err
	}
	return c.dropCopy(t)
}

// keptColumns returns for each new column its index in the published table, or -1 if it is new. If its name may
// have passed to another column, a column with an unrelated type counts as new, so that its views and webhooks stop.
func keptColumns(have *schema.Schema, t *table) (from []int) {
	next := layoutOf(t.Definition)
	isAmbiguous := mayHaveRenames(have, t)
	for i, column := range next.columns {
		at := have.Index(column.Name)
		if hasSameIDs(t.Definition, t.Published) {
			at = layoutOf(t.Published).index(column.ID)
		}
		if at >= 0 && slices.Contains(t.Reassigned, have.Fields[at].Name) {
			at = -1
		}
		if isAmbiguous && at >= 0 && !canBecome(have.Fields[at].Type, next.fields[i].Type) {
			at = -1
		}
		from = append(from, at)
	}
	return from
}

// mayHaveRenames reports whether keptColumns has matched by name although columns may have other names now. After
// "DROP note, CHANGE ssn note BIGINT" in MySQL, the values of ssn would get the tags, grants and policies of note.
func mayHaveRenames(have *schema.Schema, t *table) bool {
	if hasSameIDs(t.Definition, t.Published) {
		return false
	}
	if len(t.Reassigned) > 0 {
		return true
	}
	rest := have.Names()
	for _, column := range t.Definition.Columns {
		switch {
		case len(rest) > 0 && strings.EqualFold(rest[0], column.Name):
			rest = rest[1:]
		case len(rest) > 0 && !column.IsOmitted:
			return true
		}
	}
	return len(rest) > 0
}

// checkTags rejects a copy in which other columns may have the values of a tagged column, because masks would no longer
// apply to them.
func (c *commit) checkTags(old wire.TableInfo, t *table, from []int) error {
	have := old.Schema.Schema()
	if !slices.Contains(from, -1) && !mayHaveRenames(have, t) {
		return nil
	}
	tagged, err := c.listed("column_name", syntax.NewUtility("SHOW TAGS ON", tableRef(t.Name)))
	if err != nil {
		return err
	}
	for _, name := range tagged {
		if !hasSameIDs(t.Definition, t.Published) || !slices.Contains(from, have.Index(name)) {
			refusal := fault.Errorf(fault.InvalidArgument,
				"the new copy has other columns, which may hold the values of the tagged column %q without its masks",
				name).
				WithHint("revoke access to %s, remove the tag, restart tarn sync, and tag the new columns", t.Name)
			return fault.Storable(refusal)
		}
	}
	return nil
}

// checkGrants rejects a copy in which a column may lose its grants, or get those of another column.
func (c *commit) checkGrants(old wire.TableInfo, t *table) error {
	if !mayHaveRenames(old.Schema.Schema(), t) {
		return nil
	}
	granted, err := c.listed("column_name", syntax.NewUtility("SHOW GRANTS ON", tableRef(t.Name)))
	if err != nil || len(granted) == 0 {
		return err
	}
	refusal := fault.Errorf(fault.InvalidArgument,
		"columns of the new copy may have been renamed, so the grants on column %q cannot be kept", granted[0]).
		WithHint("revoke the column privileges on %s, restart tarn sync, and grant them again", t.Name)
	return fault.Storable(refusal)
}

// checkPolicies rejects a copy in which a row policy may test the values of another column.
func (c *commit) checkPolicies(old wire.TableInfo, t *table) error {
	if !mayHaveRenames(old.Schema.Schema(), t) {
		return nil
	}
	policies, err := c.listed("name", syntax.NewUtility("SHOW POLICIES ON", tableRef(t.Name)))
	if err != nil || len(policies) == 0 {
		return err
	}
	refusal := fault.Errorf(fault.InvalidArgument,
		"columns of the new copy may have been renamed, so the policy %q could test other values", policies[0]).
		WithHint("revoke access to %s, drop its policies, restart tarn sync, and create them again", t.Name)
	return fault.Storable(refusal)
}

// listed returns the values of a field in the result of a SHOW statement, without nulls.
func (c *commit) listed(field string, statement syntax.Stmt) (names []string, _ error) {
	result, err := c.lake.SQL(c.ctx, syntax.Format(statement))
	if err != nil {
		return nil, err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		column := batch.Column(batch.Schema().FieldIndices(field)[0])
		for i := range column.Len() {
			if column.IsValid(i) {
				names = append(names, strings.Clone(column.ValueStr(i)))
			}
		}
	}
	return names, nil
}

// redefine gives an empty table the columns and the key of a layout. from is from keptColumns.
func (c *commit) redefine(old wire.TableInfo, l layout, from []int) error {
	have := old.Schema.Fields
	keepsKey := slices.EqualFunc(old.Options.PrimaryKey, l.key, func(name string, i int) bool {
		return from[i] >= 0 && have[from[i]].Name == name && canBecome(have[from[i]].Type, l.fields[i].Type)
	})

	var changes []wire.AlterTable
	if !keepsKey && len(old.Options.PrimaryKey) > 0 {
		changes = append(changes, wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: []string{}}})
		for _, name := range old.Options.PrimaryKey {
			changes = append(changes, wire.AlterTable{Column: &wire.AlterColumn{Name: name, Nullable: new(true)}})
		}
	}
	changes = append(changes, columnChanges(have, l.fields, from)...)
	if !keepsKey && len(l.key) > 0 {
		changes = append(changes, wire.AlterTable{Options: &wire.TableOptions{PrimaryKey: l.keyNames()}})
	}
	return c.alterAll(old.Name, changes)
}

func canBecome(from, to arrow.DataType) bool {
	return arrow.TypeEqual(from, to) || schema.Widens(from, to)
}
