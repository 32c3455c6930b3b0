package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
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
	if err := c.alter(wire.AlterTable{Name: t.target(), RenameTo: t.Name}); err != nil {
		return err
	}
	return c.lake.MovePosition(c.ctx, wire.MovePosition{Table: t.Name, Name: wire.SyncLock, To: c.schema})
}

// refill publishes a later copy. It replaces the rows instead of the table, so that grants, masks, indexes, views and change feeds stay.
func (c *commit) refill(t *table) error {
	if err := c.unlock(t); err != nil {
		return err
	}
	old, err := c.lake.Table(c.ctx, t.Name, noVersion)
	if err != nil {
		return err
	}
	if err := c.exec("TRUNCATE " + quoteTable(t.Name)); err != nil {
		return err
	}
	if err := c.redefine(old, layoutOf(t.Definition)); err != nil {
		return err
	}
	if err := c.exec(fmt.Sprintf("INSERT INTO %s SELECT * FROM %s", quoteTable(t.Name), quoteTable(t.target()))); err != nil {
		return err
	}
	return c.dropCopy(t)
}

// redefine gives an empty table the columns and the key of a layout. Columns with the same name and a compatible type stay.
func (c *commit) redefine(old wire.TableInfo, l layout) error {
	have := old.Schema.Fields
	from := make([]int, len(l.fields))
	for i, want := range l.fields {
		from[i] = slices.IndexFunc(have, func(f schema.Field) bool { return f.Name == want.Name && canBecome(f.Type, want.Type) })
	}
	keepsKey := slices.Equal(old.Options.PrimaryKey, l.keyNames()) && !slices.ContainsFunc(l.key, func(i int) bool { return from[i] < 0 })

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
