package load

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
)

// expectedColumns returns source.ColumnOptions.Expected for the table.
func (l *Loader) expectedColumns() map[string]bool {
	o := l.opts
	if o.AllowMissingColumns || o.Mode == wire.ModeUpsert || o.Mode == wire.ModeDelete {
		return nil
	}
	isLenient := o.Create || o.Evolve || o.WarnsOfMissingColumns
	expected := map[string]bool{}
	for _, f := range l.want.Fields {
		if !f.HasDefault() {
			expected[f.Name] = !isLenient
		}
	}
	for _, name := range l.table.AddedColumns {
		if expected[name] {
			expected[name] = false
		}
	}
	return expected
}

// typeEmptyColumns gives the columns that have had no value the types that a new table would get from the files. If the
// node refuses one, its values are loaded as text.
func (l *Loader) typeEmptyColumns(ctx context.Context, paths []string) error {
	o := l.opts
	o.Files = paths
	isUnspooled := func(path string) bool { return readOnce(path) && o.Source.Spooled[path] == nil }
	hasNothingToDo := len(l.table.EmptyColumns) == 0 || o.Mode == wire.ModeDelete || o.Source.Table != nil
	if hasNothingToDo || slices.ContainsFunc(o.Files, isUnspooled) {
		return nil
	}

	columns := &o.Source.Columns
	hasOtherValues := columns.Constants != nil || source.PathParts(o.Roots, o.Files[0]) != nil
	if columns.Select == nil && !hasOtherValues { // the others need no inference
		columns.Select = l.table.EmptyColumns
	}
	if columns.Rename == nil { // for files without a header
		columns.Rename = map[string]string{}
		for i, f := range l.want.Fields {
			name := fmt.Sprintf("column%d", i+1)
			if slices.Contains(l.table.EmptyColumns, f.Name) && l.want.Index(name) < 0 {
				columns.Rename[name] = f.Name
			}
		}
	}
	fit, err := inferSchema(ctx, o.Files, o.Roots, o.Source, nil)
	if err != nil { // the files lack these columns, or the load will report the error
		return ctx.Err()
	}
	if o.Evolve {
		o.survey(ctx, fit.plan.SeeFile, o.Files...)
	}

	for _, f := range fit.schema().Fields {
		i := l.want.Index(f.Name)
		if i < 0 || !slices.Contains(l.table.EmptyColumns, l.want.Fields[i].Name) || f.Type.ID() == arrow.STRING {
			continue
		}
		f.Name = l.want.Fields[i].Name
		refusals := source.Refusals{}
		change := source.ColumnChange{Field: f, From: l.want.Fields[i].Type, NamesAreData: true}
		_, err := l.apply(ctx, o.Files[0], change, refusals)
		if len(refusals) > 0 {
			err = refusals[f.Name][0]
		}
		if err != nil {
			l.warn("column %q has had no value, but stays VARCHAR: %s", f.Name, fault.FromError(err).Message)
		}
	}
	l.warnOfText(fit.samples, func(name string) bool { return slices.Contains(l.table.EmptyColumns, name) })
	return ctx.Err()
}

// warnOfText reports why some new columns have become text, once for each.
func (l *Loader) warnOfText(samples []fileSample, isNew func(column string) bool) {
	isReported := map[int]bool{}
	for _, s := range samples {
		for _, c := range s.columns {
			i := l.want.Index(c.Name)
			isText := i >= 0 && l.want.Fields[i].Type.ID() == arrow.STRING
			if c.Warning == "" || !isText || isReported[i] || !isNew(c.Name) {
				continue
			}
			isReported[i] = true
			l.warn("%s", c.Warning)
		}
	}
}
