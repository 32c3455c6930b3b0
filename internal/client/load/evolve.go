package load

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// evolveAll evolves an existing table for all files, if Options.Evolve is set.
func (l *Loader) evolveAll(ctx context.Context) error {
	if !l.opts.Evolve || l.created != nil {
		return nil
	}
	for _, path := range l.opts.Files {
		if err := l.evolve(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

// evolve alters the table so that a file's first rows fit: it adds missing columns and widens column types. After a
// concurrent schema change it starts over with the new schema.
func (l *Loader) evolve(ctx context.Context, path string) error {
	if readOnce(path) {
		return fault.Errorf(fault.Unsupported, "%s can be read only once, but --evolve must read its first rows twice",
			path).
			WithHint("save the input to a file first, or alter the table: tarn table alter %s --help",
				fault.ShellWord(l.opts.Table))
	}
	opts := l.opts.Source
	var fit *schemaUnion
	for {
		found, err := readMisfits(ctx, path, l.opts.Roots, opts, l.want)
		if err != nil || len(found) == 0 {
			return err
		}
		if fit == nil {
			fit, err = inferSchema(ctx, []string{path}, l.opts.Roots, opts, nil)
			if err != nil {
				return err
			}
		}
		if err := fit.checkNames(path, l.want); err != nil {
			return err
		}
		changes := fit.changes(l.want, found)
		if len(changes) == 0 { // the load itself will report the mismatch
			return nil
		}
		if err := l.change(ctx, path, changes); err != nil {
			return err
		}
	}
}

// checkNames rejects a file whose guessed header shares no name with the table, because that row may be data.
func (f *schemaUnion) checkNames(path string, table *schema.Schema) error {
	known := func(field schema.Field) bool { return table.Index(field.Name) >= 0 }
	if !f.byLook || slices.ContainsFunc(f.fields, known) {
		return nil
	}
	return fault.Errorf(fault.SchemaMismatch,
		"%s: cannot tell whether the first row is a header or data: %s; the table has none of these columns",
		path, strings.Join(f.schema().Names(), ", ")).
		WithHint("specify --header or --header=false")
}

// changes returns the ALTER TABLE steps that a table needs to hold the input files: missing columns first and, once
// none is missing, wider types for columns whose values do not fit.
func (f *schemaUnion) changes(table *schema.Schema, found misfits) (list []wire.AlterTable) {
	for _, field := range f.fields {
		if table.Index(field.Name) < 0 && !f.unnamed() {
			list = append(list, wire.AlterTable{Add: &schema.Field{
				Name:     field.Name,
				Type:     storable(field.Type),
				Nullable: true,
			}})
		}
	}
	if len(list) > 0 {
		return list
	}
	for i, field := range f.fields {
		at := table.Index(field.Name)
		if f.unnamed() {
			at = i // such files are matched by position
		}
		if at < 0 || at >= len(table.Fields) || f.from[i] == "" || !found.has(table.Fields[at].Name) {
			continue
		}
		if t := widerType(table.Fields[at].Type, field.Type); t != nil {
			list = append(list, wire.AlterTable{Widen: &wire.Widen{
				Column: table.Fields[at].Name,
				Type:   schema.TypeText(t),
				Exact:  true,
			}})
		}
	}
	return list
}

// widerType returns a type that holds the values of both a table column and a file column. It returns nil if no such
// type exists or no change is needed.
func widerType(column, file arrow.DataType) arrow.DataType {
	t := schema.Union(column, file)
	if t == nil || schema.Dimensions(column) > 0 {
		return nil
	}
	t = storable(t)
	if arrow.TypeEqual(t, column) {
		return nil
	}
	if schema.Converts(column, t) == schema.NoValues { // decimals to float64
		t = arrow.BinaryTypes.String
	}
	if schema.Converts(column, t) == schema.NoValues || schema.BecomesText(column, t, losesSpelling) {
		return nil
	}
	return t
}

// losesSpelling reports whether converting a type to string may give different text than the source file had: 1.1 for
// 1.10, or true for True.
func losesSpelling(t arrow.DataType) bool { return !arrow.IsInteger(t.ID()) && t.ID() != arrow.DATE32 }

// change applies ALTER TABLE steps to the target table, in order. It stops without an error at a concurrent schema
// change.
func (l *Loader) change(ctx context.Context, path string, changes []wire.AlterTable) error {
	for _, a := range changes {
		a.Name = l.opts.Table
		info, err := l.tables.AlterTable(ctx, a)
		if fault.IsCode(err, fault.InvalidArgument) && a.Widen != nil && a.Widen.Type != "VARCHAR" {
			// stored values may not fit a float64
			a.Widen.Type = "VARCHAR"
			info, err = l.tables.AlterTable(ctx, a)
		}
		if err != nil {
			return l.changedMeanwhile(
				ctx,
				fault.Errorf(fault.FromError(err).Code, "%s: %w", path, err).WithHint("%s", fault.FromError(err).Hint),
			)
		}
		l.want = info.Schema.Schema()
		l.result.Evolved = append(l.result.Evolved, changeText(a))
		l.notice("%s: %s, for %s", info.Name, changeText(a), path)
	}
	return nil
}

// changedMeanwhile handles a failed ALTER TABLE: if another client has changed the schema, it reloads the schema and
// returns nil. Otherwise it returns err.
func (l *Loader) changedMeanwhile(ctx context.Context, err error) error {
	info, failed := l.tables.Table(ctx, l.opts.Table, expr.At{})
	if failed != nil || info.Schema.ID == l.want.ID {
		return err
	}
	l.want = info.Schema.Schema()
	return nil
}

func changeText(a wire.AlterTable) string {
	if a.Add != nil {
		return fmt.Sprintf("new column %s %s", a.Add.Name, schema.TypeText(a.Add.Type))
	}
	return fmt.Sprintf("column %s is %s now", a.Widen.Column, a.Widen.Type)
}
