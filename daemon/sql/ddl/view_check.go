package ddl

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/barrier"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// BindView sets the sources and the columns of a new view. It rejects a view whose query fails, or that would read
// itself.
func (s *Tables) BindView(
	ctx context.Context, sess session.Session, v *objdef.CreateView, source wire.Statement,
) (err error) {
	if err := access.Authorize(ctx, v.Name, access.Alter); err != nil {
		return err
	}
	if v.Security.MayRunAsOwner() {
		v.Query, err = s.pinInstants(ctx, sess, v.Query, source.TimeZone)
		if err != nil {
			return err
		}
	}
	v.Sources, err = s.sourcesOf(ctx, v.Query)
	if err != nil {
		return err
	}
	output, err := s.outputOf(
		ctx, sess, &wire.View{Name: v.Name, Columns: v.Columns, Query: v.Query}, source.ExactDecimals,
	)
	if err != nil {
		return err
	}
	v.Output = output.Names()

	sources, err := s.sourcesOf(ctx, v.Query) // tarn-sqld has read its own catalog state
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(sources, v.Sources) {
		return planner.SourceChanged(v.Name)
	}
	if err := s.checkReplaceView(ctx, sess, v, output); err != nil {
		return err
	}
	return s.CheckRoom(ctx, v.Name, catalog.ViewBytes(v.Query, v.Sources, v.Output))
}

// pinInstants calls barrier.PinInstants with the types that DuckDB infers.
func (s *Tables) pinInstants(ctx context.Context, sess session.Session, query, timeZone string) (string, error) {
	zone, err := schema.LoadZone(timeZone)
	if err != nil {
		return "", err
	}
	return barrier.PinInstants(query, zone, func(probe string) (bool, error) {
		request := wire.Statement{SQL: probe, Postgres: &wire.PostgresSession{Probe: wire.ProbeParameters}}
		found, err := s.planner.InDuckDB(transport.Forwarded{Statement: request}, nil, sql.Lacks("a view")).
			Schema(ctx, sess)
		if err != nil {
			return false, err
		}
		parameters, err := flight.DeserializeSchema(found, memory.DefaultAllocator)
		if err != nil || parameters.NumFields() == 0 {
			return false, err
		}
		t, isTimestamp := parameters.Field(0).Type.(*arrow.TimestampType)
		return isTimestamp && t.TimeZone != "", nil
	})
}

func (s *Tables) sourcesOf(ctx context.Context, query string) (wire.ViewSources, error) {
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	sources, err := sql.BindView(query, access.SourceFinder(ctx, state))
	if err != nil {
		return nil, err
	}
	catalog.IdentifySources(state, sources)
	return sources, nil
}

// outputOf returns the names and types of a view's columns.
func (s *Tables) outputOf(
	ctx context.Context, sess session.Session, v *wire.View, exactDecimals bool,
) (*schema.Schema, error) {
	found, err := s.planner.ViewSchema(ctx, sess, v, exactDecimals)
	if err != nil {
		return nil, err
	}
	columns, err := flight.DeserializeSchema(found, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	output := &schema.Schema{}
	for _, f := range columns.Fields() {
		output.Fields = append(output.Fields, schema.Field{Name: f.Name, Type: f.Type})
	}
	return output, nil
}

// errTrialEnded rolls back the trial of a change.
var errTrialEnded = errors.New("the trial has ended")

// checkViewsAcceptType rejects a new column type with which the query of a view would no longer be valid.
func (s *Tables) checkViewsAcceptType(ctx context.Context, sess session.Session, req wire.AlterTable) error {
	if req.Cascade || (req.Widen == nil && req.Field == nil) {
		return nil
	}
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	return s.checkViewsAccept(ctx, sess, state, typeChange{
		relation: req.Name,
		columns:  []string{retypedColumn(ctx, state, req)},
		alter:    req,
	})
}

// CheckReplace is checkViewsAcceptType for a new table or materialized view, which may replace another.
func (s *Tables) CheckReplace(ctx context.Context, sess session.Session, req wire.CreateTable) error {
	if !req.Replace {
		return nil
	}
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	old, err := access.Resolve(ctx, state, req.Name, expr.At{}, access.Describe)
	if err != nil {
		return nil // nothing is replaced, or the catalog rejects it
	}
	return s.checkViewsAccept(ctx, sess, state, typeChange{
		relation:    req.Name,
		columns:     retypedColumns(old.Schema.Fields, req.Fields),
		replacement: &catalog.CreateTable{CreateTable: req},
	})
}

// checkReplaceView is checkViewsAcceptType for a new view, which may replace another.
func (s *Tables) checkReplaceView(
	ctx context.Context, sess session.Session, v *objdef.CreateView, output *schema.Schema,
) error {
	state := s.engine.Catalog.ViewIn(ctx)
	old, exists := access.View(access.ForDDL(ctx), state, v.Name)
	if !v.Replace || !exists || len(catalog.ViewsOfColumns(state, v.Name, old.Output...)) == 0 {
		return nil
	}

	change := typeChange{relation: v.Name, columns: old.Output, replacement: &catalog.CreateView{CreateView: *v}}
	current := sql.CurrentView(old)
	before, err := s.outputOf(
		ctx, sess, &wire.View{Name: v.Name, Columns: current.Columns, Query: current.Query}, false,
	)
	if err == nil { // otherwise any type may change
		change.columns = retypedColumns(before.Fields, output.Fields)
	}
	return s.checkViewsAccept(ctx, sess, state, change)
}

// retypedColumns returns the names of the old columns that have another type in their relation's replacement.
func retypedColumns(old, next []schema.Field) (names []string) {
	types := map[string]arrow.DataType{}
	for _, f := range next {
		types[ident.Fold(f.Name)] = f.Type
	}
	for _, f := range old {
		if to := types[ident.Fold(f.Name)]; to != nil && !arrow.TypeEqual(f.Type, to) {
			names = append(names, f.Name)
		}
	}
	return names
}

// typeChange gives some columns of a table or view other types.
type typeChange struct {
	relation string
	columns  []string

	replacement catalog.Change // nil: the change is alter
	alter       wire.AlterTable
}

// checkViewsAccept rejects a change after which the query of a view would be invalid. Only a binder can tell, so it
// makes the change in a transaction, binds the views there, and rolls back. No query may be running in the caller's
// transaction, because it would see the change.
func (s *Tables) checkViewsAccept(ctx context.Context, sess session.Session, state *catalog.State, c typeChange) error {
	views := catalog.ViewsOfColumns(state, c.relation, c.columns...)
	if len(views) == 0 || catalog.IsReplica(state, c.relation) {
		return nil
	}

	if sess.TransactionID == "" { // tarn-sqld cannot enter an implicit transaction
		ctx = replica.OutsideTransaction(ctx)
	}
	failures, err := s.bindAfter(ctx, sess, c, views)
	if err != nil {
		return err
	}
	caller := access.Caller(ctx, state)
	columns := `"` + strings.Join(c.columns, `" or "`) + `"`
	for i, v := range views {
		if failures[i] == nil || s.checkBinds(ctx, sess, v) != nil { // a view that is broken already prevents nothing
			continue
		}
		problem := fmt.Sprintf("its query does not accept the new type of column %.200s", columns)
		if caller.Owns(v.Rules) { // the message may describe other tables
			problem += fmt.Sprintf(": %.300s", fault.FromError(failures[i]).Message)
		}
		return v.BrokenError(state, caller, c.relation, problem, c.replacement != nil)
	}
	return ctx.Err()
}

// retypedColumn returns the exact name of the column whose type a request changes, or "" if the catalog will reject it.
func retypedColumn(ctx context.Context, state *catalog.State, req wire.AlterTable) string {
	t, err := access.Resolve(ctx, state, req.Name, expr.At{}, access.Alter)
	if err != nil {
		return ""
	}
	var i int
	if req.Widen != nil {
		i = t.Schema.Index(req.Widen.Column)
	} else {
		i = t.Schema.Index(req.Field.Column)
	}
	if i < 0 {
		return ""
	}
	return t.Schema.Fields[i].Name
}

// bindAfter returns the result of checkBinds for each view after a change, which it rolls back.
func (s *Tables) bindAfter(
	ctx context.Context, sess session.Session, c typeChange, views []catalog.BoundView,
) ([]error, error) {
	failures := make([]error, len(views))
	trial := func(ctx context.Context, sess session.Session) error {
		if _, err := s.proposeTypeChange(ctx, sess, c); err != nil {
			return errTrialEnded // the real change reports it
		}
		for i, v := range views {
			failures[i] = s.checkBinds(ctx, sess, v)
			if ctx.Err() != nil || fault.IsCode(failures[i], fault.Unavailable) {
				return errors.Join(ctx.Err(), failures[i])
			}
		}
		return errTrialEnded
	}

	err := s.transactions.InSnapshot(ctx, sess, func(ctx context.Context, sess session.Session) error {
		return s.transactions.Atomically(ctx, sess, trial)
	})
	if !errors.Is(err, errTrialEnded) {
		return nil, err
	}
	return failures, nil
}

func (s *Tables) proposeTypeChange(ctx context.Context, sess session.Session, c typeChange) (catalog.Result, error) {
	if c.replacement == nil {
		return s.proposeAlter(ctx, sess, c.alter)
	}
	return action.Propose(ctx, sess, s.engine.Catalog, catalog.Command{Change: c.replacement})
}

// checkBinds returns the error that the owner of a view gets for its query, without running it.
func (s *Tables) checkBinds(ctx context.Context, sess session.Session, v catalog.BoundView) error {
	sess = sess.WithState(s.engine.Catalog.ViewIn(ctx))
	return s.services.CheckBinds(ctx, sess, v.Name)
}
