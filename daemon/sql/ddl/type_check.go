package ddl

import (
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
)

// checkDependentsAcceptType rejects a new column type that would break a mask or a view.
func (s *Tables) checkDependentsAcceptType(ctx context.Context, sess session.Session, req wire.AlterTable) error {
	if err := s.checkMaskAcceptsType(ctx, req); err != nil {
		return err
	}
	if err := s.checkViewsKeepResults(ctx, req); err != nil {
		return err
	}
	return s.checkViewsAcceptType(ctx, sess, req)
}

// checkViewsKeepResults rejects a step of schema evolution after which a view may compute other results from the same
// values; see sql.ValueTrace and sql.EnclosingTrace.
func (s *Tables) checkViewsKeepResults(ctx context.Context, req wire.AlterTable) error {
	if req.Widen == nil || !req.Widen.IsAutomatic {
		return nil
	}
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	t, err := access.Resolve(ctx, state, req.Name, expr.At{}, access.Alter)
	if err != nil || t.Schema.Index(req.Widen.Column) < 0 {
		return nil // the catalog reports it
	}
	to, err := schema.ParseType(req.Widen.Type)
	if err != nil {
		return nil // likewise
	}

	f := t.Schema.Fields[t.Schema.Index(req.Widen.Column)]
	views := catalog.ViewsDerivedFrom(state, t.Name, f.Name)
	refuse := func(path string, to arrow.DataType, use string) error {
		return fault.Errorf(fault.SchemaMismatch, "table %q: column %.200q does not become %.80s automatically: "+
			"a view that depends on it %s, and would get other results", t.Name, path, schema.TypeText(to), use).
			WithHint("correct the values, or check the views and change the type: "+
				"tarn table alter %s widen %s TYPE", fault.ShellWord(t.Name), fault.ShellWord(f.Name))
	}
	for _, c := range schema.TypeChanges("", f.Type, to) {
		if changesResults(views, f.Name, c) {
			return refuse(f.Name+c.Path, c.To, "divides or prints its values")
		}
	}
	if usesEnclosingValues(views, f, to) {
		return refuse(f.Name, to, "uses whole structs, lists or rows")
	}
	return nil
}

// namesOfColumn returns a column's name, and those that it has in the queries of views from before a rename.
func namesOfColumn(views []catalog.BoundView, column string) []string {
	names := []string{column}
	for _, v := range views {
		for _, source := range v.Sources {
			for _, read := range source.Columns {
				if read.Current == column {
					names = append(names, read.Name)
				}
			}
		}
	}
	return names
}

// usesEnclosingValues reports whether a view may notice a column's new type in a value around the change.
func usesEnclosingValues(views []catalog.BoundView, f schema.Field, to arrow.DataType) bool {
	trace := sql.TraceEnclosing(namesOfColumn(views, f.Name), f.Type, to)
	for known := -1; known < trace.Len(); {
		known = trace.Len()
		for _, v := range views {
			trace.Follow(v.Query, v.Columns)
		}
	}
	return slices.ContainsFunc(views, func(v catalog.BoundView) bool { return trace.IsUsed(v.Query) })
}

// changesResults reports whether a view may notice a change within a column. The change's path begins below the column.
func changesResults(views []catalog.BoundView, column string, c schema.TypeChange) bool {
	if c.From == nil || c.To == nil || schema.Widens(c.From, c.To) {
		return false
	}
	if schema.IsJSON(c.To) || c.To.ID() == arrow.STRING { // the catalog or the binder decides
		return false
	}

	trace := sql.ValueTrace{}
	path := strings.ReplaceAll(c.Path, "[]", "")
	if path == "" {
		trace.Add(namesOfColumn(views, column)...)
	}
	for path != "" { // each suffix, because the field's name may have dots
		_, path, _ = strings.Cut(path, ".")
		trace.Add(path)
	}
	for _, v := range views {
		trace.Add(v.Columns...)
	}
	for known := -1; known < len(trace); {
		known = len(trace)
		for _, v := range views {
			trace.Follow(v.Query)
		}
	}
	return slices.ContainsFunc(views, func(v catalog.BoundView) bool {
		return trace.IsPrinted(v.Query) || (arrow.IsInteger(c.From.ID()) && trace.IsDivided(v.Query))
	})
}

// CheckEvolution is a typed.TypeCheck. It tries the change as the table's owner, because a producer may not alter it.
func (s *Tables) CheckEvolution(producer context.Context, t *catalog.Snapshot, req *wire.AlterTable) error {
	ctx, cancel := context.WithCancel(context.Background()) // without the producer's session and rights
	defer cancel()
	defer context.AfterFunc(producer, cancel)()

	owner, role := rights.OwnerOf(t.Rules)
	ctx = s.planner.AsJob(ctx, "topic", owner, role)
	sess := session.Default(ctx)
	refuse := func(reason string) error {
		return fault.Errorf(fault.SchemaMismatch, "table %q: column %.200q does not become %.80s automatically: %s",
			t.Name, req.Widen.Column, req.Widen.Type, reason)
	}

	err := s.checkDependentsAcceptType(ctx, sess, *req)
	if err != nil && fault.FromError(err).State == fault.DependentObjects {
		return refuse("a view or mask that depends on it would fail")
	}
	if err != nil {
		return err
	}

	if !s.engine.Catalog.View().NeedsValueCheck(t.Name, *req) {
		return nil
	}
	rows := &validation{s, map[catalog.SegmentID]bool{}}
	err = rows.run(ctx, sess, req)
	if fault.IsCode(err, fault.InvalidArgument) { // it quotes the value
		return refuse("a stored value would be rounded")
	}
	return err
}
