package replica

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// alterTable follows a cdc.Alter event.
func (s *session) alterTable(c *commit, t *table, definition cdc.Table) error {
	definition = withMatchingScales(t.Definition, definition, hasSameID) // the event keeps the column ids
	definition, err := s.choose(definition, excludedByID(t.Definition))
	if err != nil {
		return cdc.Recopy(t.Source, "%w", err) // the next plan stops the table
	}
	old := layoutOf(t.Definition)
	next := layoutOf(definition)
	if !slices.Equal(definition.Key, t.Definition.Key) {
		return cdc.Recopy(t.Source, "its key has changed")
	}
	from := make([]int, len(next.fields))
	for i, column := range next.columns {
		from[i] = old.index(column.ID)
		if from[i] >= 0 && !canBecome(old.fields[from[i]].Type, next.fields[i].Type) {
			return cdc.Recopy(t.Source, "column %q has changed", column.Name)
		}
	}

	if slices.Contains(from, -1) { // a new column
		s.warn(definition)
	}
	t.Definition = definition
	c.save(t)
	if err := c.alterAll(t.target(), columnChanges(old.fields, next.fields, from)); err != nil {
		return err
	}
	for i, column := range next.columns {
		if from[i] < 0 && column.Fill != nil {
			if err := s.fill(c, t, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// fill gives all rows the value that the source's rows have in a new field of its layout.
func (s *session) fill(c *commit, t *table, field int) error {
	column := layoutOf(t.Definition).only([]int{field})
	row := make(cdc.Row, len(t.Definition.Columns))
	row[column.cells[0]] = column.columns[0].Fill
	meter := newScaleMeter(column)
	meter.observe(row)
	if err := c.raiseScales(t, meter); err != nil {
		return err
	}

	value, err := s.convert(t, layoutOf(t.Definition).only([]int{field}), []cdc.Row{row})
	if err != nil {
		return err
	}
	set := &syntax.Assignment{Column: syntax.NewPath(column.fields[0].Name), Value: &syntax.Param{Index: 1}}
	return c.exec(&syntax.Update{Table: tableRef(t.target()), Set: []*syntax.Assignment{set}}, value.Column(0))
}

// columnChanges returns the steps from one list of columns to another. from has for each wanted column its index in
// have, or -1 if it is new. New columns are nullable. Unless canBecome allows all new types, the caller must replace
// the rows.
func columnChanges(have, want []schema.Field, from []int) (changes []wire.AlterTable) {
	var adds, drops, renames []wire.AlterTable
	names := (&schema.Schema{Fields: have}).Names()
	wanted := &schema.Schema{Fields: want}
	var order []string // of the columns before they are moved
	for i, f := range have {
		at := slices.Index(from, i)
		if (at < 0 || want[at].Name != f.Name) && wanted.Index(f.Name) >= 0 {
			// the name is needed, or changes only its case
			names[i] = fmt.Sprintf("_tarn_sync_%d", i)
			changes = append(changes, wire.AlterTable{Rename: &wire.Rename{From: f.Name, To: names[i]}})
		}
		if at < 0 {
			drops = append(drops, wire.AlterTable{Drop: names[i]})
			continue
		}
		order = append(order, want[at].Name)
		if names[i] != want[at].Name {
			renames = append(renames, wire.AlterTable{Rename: &wire.Rename{From: names[i], To: want[at].Name}})
		}
		if !arrow.TypeEqual(f.Type, want[at].Type) {
			renames = append(renames, wire.AlterTable{Widen: &wire.Widen{
				Column: want[at].Name,
				Type:   schema.TypeText(want[at].Type),
				Refill: !canBecome(f.Type, want[at].Type),
			}})
		}
	}
	for i, f := range want {
		if from[i] < 0 {
			f.Nullable = true
			order = append(order, f.Name)
			adds = append(adds, wire.AlterTable{Add: &f})
		}
	}
	return slices.Concat(changes, renames, adds, drops, moves(order, wanted.Names()))
}

// moves returns the steps from one order of columns to another.
func moves(have, want []string) (changes []wire.AlterTable) {
	after := ""
	for i, name := range want {
		if at := slices.Index(have, name); at != i {
			have = slices.Insert(slices.Delete(have, at, at+1), i, name)
			changes = append(changes, wire.AlterTable{Column: &wire.AlterColumn{Name: name, After: new(after)}})
		}
		after = name
	}
	return changes
}

func (c *commit) alterAll(name string, changes []wire.AlterTable) error {
	for _, change := range changes {
		change.Name = name
		if _, err := c.lake.AlterTable(c.ctx, change); err != nil {
			return err
		}
	}
	return nil
}
