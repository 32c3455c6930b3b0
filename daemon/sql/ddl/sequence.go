package ddl

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// nextValues handles wire.ActionNextValues.
func (s *Tables) nextValues(ctx context.Context, req wire.NextValues) (wire.SequenceValues, error) {
	if req.Count < 0 || req.Count > wire.MaxNextValues {
		return wire.SequenceValues{}, fault.Errorf(fault.InvalidArgument, "the count must be from 0 to %d",
			wire.MaxNextValues)
	}
	var log transport.RestartLog
	values, err := s.takeValues(log.In(ctx), req)
	return wire.SequenceValues{Values: values, Restarts: log.Restarts()}, err
}

// takeValues returns the next values of a sequence, if the caller may use it.
func (s *Tables) takeValues(ctx context.Context, req wire.NextValues) ([]int64, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	if err := authorizeNextValues(ctx, view, req); err != nil {
		return nil, err
	}
	return s.engine.Catalog.NextValues(ctx, req.Sequence, req.Count)
}

// authorizeNextValues needs no privilege on the sequence from a loader, which fills in the defaults of a table itself.
func authorizeNextValues(ctx context.Context, view *catalog.State, req wire.NextValues) error {
	if req.Table != "" {
		t, err := access.Resolve(ctx, view, req.Table, expr.At{}, access.Changing(wire.Insert).WithPolicies())
		if err != nil {
			return err
		}
		a := access.Of(ctx, view, t)
		usesSequence := func(f schema.Field) bool { return f.Default.Sequence == req.Sequence && !a.IsMasked(f.ID) }
		if slices.ContainsFunc(t.Schema.Fields, usesSequence) {
			return nil
		}
	}
	return access.CheckSequence(ctx, view, req.Sequence, wire.Usage)
}

// setValue handles wire.ActionSetValue.
func (s *Tables) setValue(ctx context.Context, sess session.Session, req wire.SetValue) (wire.None, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.None{}, err
	}
	if err := access.CheckSequence(ctx, view, req.Sequence, wire.Update); err != nil {
		return wire.None{}, err
	}
	ctx = s.engine.Catalog.ForSequence(ctx, req.Sequence)
	_, err = action.Propose(ctx, sess, s.engine.Catalog, catalog.Command{Change: (*catalog.SetSequence)(&req)})
	return wire.None{}, err
}
