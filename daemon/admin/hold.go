package admin

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/action"
)

// holds sets, lists and releases legal holds.
type holds struct{ catalog *replica.Catalog }

func (s *holds) register(h action.Handlers) {
	action.Handle(h, wire.ActionSetHold, s.setHold)
	action.Handle(h, wire.ActionHolds, s.holds)
	action.Handle(h, wire.ActionReleaseHold, s.releaseHold)
}

// setHold sets or extends a legal hold.
func (s *holds) setHold(ctx context.Context, req wire.SetHold) (wire.Hold, error) {
	if err := s.checkVersion(ctx, req); err != nil {
		return wire.Hold{}, err
	}
	if _, err := s.catalog.Change(ctx, catalog.Command{Change: (*catalog.SetHold)(&req)}); err != nil {
		return wire.Hold{}, err
	}
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return wire.Hold{}, err
	}

	all := catalog.LegalHolds(view)
	i := slices.IndexFunc(all, func(h wire.Hold) bool { return h.Name == req.Name })
	if i < 0 {
		return wire.Hold{}, fault.Errorf(fault.Conflict, "hold %q was released immediately after it was set", req.Name)
	}
	return all[i], nil
}

// checkVersion rejects a new hold on a version number that may be that of an earlier table with the same name.
func (s *holds) checkVersion(ctx context.Context, req wire.SetHold) error {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return err
	}
	exists := slices.ContainsFunc(catalog.LegalHolds(view), func(h wire.Hold) bool { return h.Name == req.Name })
	t, err := access.Resolve(ctx, view, req.Table, expr.At{}, access.Read)
	if exists || err != nil { // the catalog reports a missing table
		return nil
	}
	return access.CheckUnambiguous(ctx, view, t, expr.At{Version: req.Version})
}

// holds lists the legal holds.
func (s *holds) holds(ctx context.Context, _ wire.None) (wire.HoldList, error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return wire.HoldList{}, err
	}
	hidden := func(h wire.Hold) bool { return !access.Allowed(ctx, view, h.Table, access.Read) }
	return wire.HoldList{Holds: slices.DeleteFunc(catalog.LegalHolds(view), hidden)}, nil
}

// releaseHold ends a legal hold.
func (s *holds) releaseHold(ctx context.Context, req wire.ReleaseHold) (wire.None, error) {
	_, err := s.catalog.Change(ctx, catalog.Command{Change: (*catalog.ReleaseHold)(&req)})
	return wire.None{}, err
}
