package admin

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/daemon/service/salvage"
	"github.com/tarnlake/tarn/daemon/sql/action"
)

// laterRows lists, loads and discards the rows that are newer than a recovered catalog.
type laterRows struct {
	engine  *engine.Engine
	buckets *bucket.Service
	loads   *loads.Service
}

func (s *laterRows) register(h action.Handlers) {
	action.Handle(h, wire.ActionLaterRows, s.list)
	action.Handle(h, wire.ActionLoadLaterRows, s.load)
	action.Handle(h, wire.ActionDiscardLaterRows, s.discard)
}

func (s *laterRows) list(ctx context.Context, _ wire.None) (wire.LaterRowsList, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.LaterRowsList{}, err
	}
	return wire.LaterRowsList{Tables: view.LaterRows()}, nil
}

func (s *laterRows) load(ctx context.Context, req wire.LoadLaterRows) (wire.LoadedRows, error) {
	return salvage.Load(ctx, s.engine, s.buckets, s.loads, req)
}

// discard releases the files. This node trashes its own at once, and the other nodes at their next scrub or start.
func (s *laterRows) discard(ctx context.Context, _ wire.None) (wire.None, error) {
	if err := s.engine.Must(ctx, catalog.Command{Change: &catalog.DiscardLaterRows{}}); err != nil {
		return wire.None{}, err
	}
	_, err := s.engine.Sweeper.Reconcile(ctx, s.engine.Shards.LocalDisks()...)
	return wire.None{}, err
}
