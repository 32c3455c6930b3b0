package ddl

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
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
// values; see sql.FindTypeUse.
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
	var views []wire.View
	for _, v := range catalog.ViewsDerivedFrom(state, t.Name, f.Name) {
		views = append(views, wire.View{Name: v.Name, Query: v.Query, Columns: v.Columns, Sources: v.Sources})
	}
	use := sql.FindTypeUse(views, t.Name, f, to)
	if use == "" {
		return nil
	}
	return fault.Errorf(fault.SchemaMismatch, "table %q: column %.200q does not become %.80s automatically: "+
		"a view that depends on it %s, and would get other results", t.Name, f.Name, schema.TypeText(to), use).
		WithHint("correct the values, or check the views and change the type: "+
			"tarn table alter %s widen %s TYPE", fault.ShellWord(t.Name), fault.ShellWord(f.Name))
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
