package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

var noVersion expr.At

// publish makes the hidden tables visible in one commit. They must be at the position of the following tables.
func (s *session) publish(ctx context.Context, tables []*table) error {
	err := s.update(ctx, func(c *commit) error {
		for _, t := range tables {
			publish := c.rename
			if t.IsPublished {
				publish = c.refill
			}
			if err := publish(t); err != nil {
				return blame(t, err)
			}
			t.SyncTable = wire.SyncTable{Name: t.Name, Source: t.Source, State: wire.SyncFollowing}
			t.IsPublished = true
			t.Published = cdc.Table{}
			t.Copy = nil
			c.save(t)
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
	s.printf("following %s into %s", fault.Count(len(s.in(wire.SyncFollowing)), "table"), s.schema)
}

// rename publishes the first copy of a table.
func (c *commit) rename(t *table) error {
	info, err := c.lake.AlterTable(c.ctx, wire.AlterTable{Name: t.target(), RenameTo: t.Name})
	if err != nil {
		return err
	}
	t.LakeID = info.ID
	return c.lake.MovePosition(c.ctx, wire.MovePosition{Table: t.Name, Name: wire.SyncLock, To: c.schema})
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
	if err := c.exec("TRUNCATE " + quoteTable(t.Name)); err != nil {
		return err
	}
	if err := c.redefine(old, layoutOf(t.Definition), from); err != nil {
		return err
	}
	err = c.exec(fmt.Sprintf("INSERT INTO %s SELECT * FROM %s", quoteTable(t.Name), quoteTable(t.target())))
	if err != nil {
		return err
	}
	return c.dropCopy(t)
}

// keptColumns returns for each new column its index in the published table, or -1 if it is new.
func keptColumns(have *schema.Schema, t *table) (from []int) {
	for _, column := range layoutOf(t.Definition).columns {
		at := have.Index(column.Name)
		if hasSameIDs(t.Definition, t.Published) {
			at = layoutOf(t.Published).index(column.ID)
		}
		from = append(from, at)
	}
	return from
}

// checkTags rejects new columns that may have the values of a tagged column, because masks would no longer apply to
// them.
func (c *commit) checkTags(old wire.TableInfo, t *table, from []int) error {
	if !slices.Contains(from, -1) {
		return nil
	}
	result, err := c.lake.SQL(c.ctx, "SHOW TAGS ON "+quoteTable(t.Name))
	if err != nil {
		return err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return err
		}
		for i := range int(batch.NumRows()) {
			name := batch.Column(batch.Schema().FieldIndices("column_name")[0]).ValueStr(i)
			if !hasSameIDs(t.Definition, t.Published) || !slices.Contains(from, old.Schema.Schema().Index(name)) {
				return fault.Errorf(fault.InvalidArgument,
					"the new copy has new columns, which may hold the values of the tagged column %q without its masks",
					name).
					WithHint("revoke access to %s, remove the tag, restart tarn sync, and tag the new columns", t.Name)
			}
		}
	}
	return nil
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
