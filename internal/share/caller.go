package share

import (
	"context"
	"time"
)

// Caller is the origin of a call.
type Caller struct {
	User string
	Conn *Conn // nil: the connection belongs to no Port
}

type callerKey struct{}

// WithCaller returns a context for a call of c.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the origin of a call, or the zero value.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// cancelTime is how long a canceled call may take to return.
const cancelTime = time.Second

// Evictable returns a context for a call, which evict cancels. gRPC cannot interrupt a call that waits for its client,
// so the connection is closed unless the call returns in time. Call done when it returns.
func Evictable(ctx context.Context) (_ context.Context, evict func(reason error), done func()) {
	conn := CallerOf(ctx).Conn
	ctx, cancel := context.WithCancelCause(ctx)
	returned := make(chan struct{})
	evict = func(reason error) {
		cancel(reason)
		go func() {
			select {
			case <-returned:
			case <-time.After(cancelTime):
				conn.End(reason)
			}
		}()
	}
	return ctx, evict, func() {
		close(returned)
		cancel(nil)
	}
}
