package flight

import (
	"context"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// running tracks the DoGet calls that clients can cancel by id. The zero value is ready for use.
type running struct {
	mu    sync.Mutex
	calls map[callID]*context.CancelCauseFunc
}

// callID identifies a cancelable query by user and statement id, so that users can cancel only their own queries.
type callID struct{ user, statement string }

// enter registers a call that has a statement id, and returns its cancelable context. The caller must call leave.
func (r *running) enter(ctx context.Context, statementID string) (_ context.Context, leave func()) {
	id := callID{session.User(ctx), statementID}
	if id.statement == "" {
		return ctx, func() {}
	}

	ctx, end := context.WithCancelCause(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.calls == nil {
		r.calls = map[callID]*context.CancelCauseFunc{}
	}
	r.calls[id] = &end

	return ctx, func() {
		end(nil)
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.calls[id] == &end { // else the client has sent the statement again
			delete(r.calls, id)
		}
	}
}

// cancel cancels a call, and reports whether it was running.
func (r *running) cancel(id callID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	end, found := r.calls[id]
	if found {
		(*end)(fault.Errorf(fault.Canceled, "the client has canceled the statement"))
	}
	return found
}

// cancelQuery cancels a DoGet of the same caller.
func (s *service) cancelQuery(ctx context.Context, req wire.CancelQuery) (wire.Canceled, error) {
	return wire.Canceled{Running: s.running.cancel(callID{session.User(ctx), req.Statement})}, nil
}
