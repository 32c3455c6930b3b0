package activity

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/progress"
)

// Meters has the progress meters of running calls, by the id in transport.ProgressHeader. The zero value is ready for
// use.
type Meters struct{ byID progress.Meters }

type progressKey struct{}

// WithProgressID returns a context whose progress is reported under an id.
func WithProgressID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, progressKey{}, id)
}

// ProgressID returns the id under which the progress of a call is reported, or "".
func ProgressID(ctx context.Context) string {
	id, _ := ctx.Value(progressKey{}).(string)
	return id
}

// Of returns a call's meter, or nil if it has none. It is hidden for the query of a view that runs as its owner,
// because the reader may not know the sizes of its tables, and for a trusted query, which reads hidden rows.
func (m *Meters) Of(ctx context.Context) *progress.Meter {
	meter := progress.From(ctx)
	if meter == nil {
		meter = m.byID.Of(ProgressID(ctx))
	}
	if p, _ := auth.PrincipalOf(ctx); p.Via == auth.ViaView || access.IsTrusted(ctx) {
		return meter.Hidden()
	}
	return meter
}

// Share returns a context whose progress id identifies meter, until end is called. tarn-sqld passes the id on with its
// scans.
func (m *Meters) Share(ctx context.Context, meter *progress.Meter) (_ context.Context, end func()) {
	id, end := m.byID.Add(meter)
	return progress.With(WithProgressID(ctx, id), meter), end
}

// Begin registers a call's progress meter until end is called.
func (m *Meters) Begin(ctx context.Context) (_ *progress.Meter, end func()) {
	end = m.byID.Begin(ProgressID(ctx))
	return m.Of(ctx), end
}

// Keep reports the progress of a tracked statement under the call's progress id, until end is called.
func (m *Meters) Keep(ctx context.Context, q *Query) (end func()) {
	return m.byID.Keep(ProgressID(ctx), &q.Meter)
}

// Progress handles wire.ActionProgress.
func (m *Meters) Progress(_ context.Context, req wire.GetProgress) (wire.Progress, error) {
	done, total := m.byID.Of(req.ID).Rows()
	return wire.Progress{Rows: done, Total: total}, nil
}
