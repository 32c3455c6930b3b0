package flight

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/sql"
)

// bindView sets the sources and the columns of a new view. It rejects a view whose query fails, or that would read
// itself.
func (s *tables) bindView(ctx context.Context, v *wire.CreateView) (err error) {
	if err := access.Authorize(ctx, v.Name, access.Alter); err != nil {
		return err
	}
	v.Sources, err = s.sourcesOf(ctx, v.Query)
	if err != nil {
		return err
	}
	v.Output, err = s.outputOf(ctx, v)
	if err != nil {
		return err
	}

	sources, err := s.sourcesOf(ctx, v.Query) // tarn-sqld has read its own catalog state
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(sources, v.Sources) {
		return sourceChanged(v.Name)
	}
	return s.checkRoom(catalog.ViewBytes(v.Query, v.Sources, v.Output))
}

func sourceChanged(view string) error {
	return fault.Errorf(fault.Conflict, "a source of view %q was changed concurrently", view).
		WithHint("run the statement again")
}

func (s *tables) sourcesOf(ctx context.Context, query string) (wire.ViewSources, error) {
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return sql.BindView(query, access.SourceFinder(ctx, state))
}

func (s *tables) outputOf(ctx context.Context, v *wire.CreateView) (names []string, _ error) {
	found, err := s.fallback.viewSchema(ctx, &wire.View{Name: v.Name, Columns: v.Columns, Query: v.Query})
	if err != nil {
		return nil, err
	}
	columns, err := flight.DeserializeSchema(found, memory.DefaultAllocator)
	if err != nil {
		return nil, err
	}
	for _, f := range columns.Fields() {
		names = append(names, f.Name)
	}
	return names, nil
}

// errTrialEnded rolls back the trial of a change.
var errTrialEnded = errors.New("the trial has ended")

// checkViewsAcceptType rejects a new column type with which the query of a view would no longer be valid. Only a binder
// can tell, so it makes the change in a transaction, binds the views there, and rolls back.
func (s *tables) checkViewsAcceptType(ctx context.Context, req wire.AlterTable) error {
	if req.Cascade || (req.Widen == nil && req.Field == nil) {
		return nil
	}
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	column := retypedColumn(ctx, state, req)
	views := catalog.ViewsOfColumn(state, req.Name, column)
	if len(views) == 0 || catalog.IsReplica(state, req.Name) {
		return nil
	}

	if headerOf(ctx, wire.TransactionHeader) == "" { // tarn-sqld cannot enter an implicit transaction
		ctx = replica.OutsideTransaction(ctx)
	}
	failures, err := s.bindAfter(ctx, req, views)
	if err != nil {
		return err
	}
	caller := access.Caller(ctx, state)
	for i, v := range views {
		if failures[i] == nil || s.checkBinds(ctx, v) != nil { // a view that is broken already prevents nothing
			continue
		}
		problem := fmt.Sprintf("its query does not accept the new type of column %q", column)
		if caller.Owns(v.Rules) { // the message may describe other tables
			problem += fmt.Sprintf(": %.300s", fault.FromError(failures[i]).Message)
		}
		return v.BrokenError(state, caller, req.Name, problem)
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
func (s *tables) bindAfter(ctx context.Context, req wire.AlterTable, views []catalog.BoundView) ([]error, error) {
	failures := make([]error, len(views))
	trial := func(ctx context.Context) error {
		if _, err := s.proposeAlter(ctx, req); err != nil {
			return errTrialEnded // the real change reports it
		}
		for i, v := range views {
			failures[i] = s.checkBinds(ctx, v)
			if ctx.Err() != nil || fault.IsCode(failures[i], fault.Unavailable) {
				return errors.Join(ctx.Err(), failures[i])
			}
		}
		return errTrialEnded
	}

	service := s.queries.views
	err := service.InSnapshot(ctx, func(ctx context.Context) error { return service.Transaction(ctx, trial) })
	if !errors.Is(err, errTrialEnded) {
		return nil, err
	}
	return failures, nil
}

// checkBinds returns the error that the owner of a view gets for its query, without running it.
func (s *tables) checkBinds(ctx context.Context, v catalog.BoundView) error {
	ctx = withState(ctx, s.engine.Catalog.ViewIn(ctx))
	return s.queries.views.CheckBinds(ctx, v.Name)
}
