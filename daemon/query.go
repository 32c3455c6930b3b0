package daemon

import (
	"context"
	"errors"
	"math"
	"runtime/debug"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/progress"
	"google.golang.org/grpc/metadata"
)

// scanOptions returns the limits of a query: it may use all memory for queries, as long
// as others do not need it. evict ends its call; see quota.Config. A suspect has a small
// part of the memory for itself.
func (n *Node) scanOptions(ctx context.Context, evict func(error)) scan.Options {
	opts := scan.Options{MemoryBytes: n.scanMemory.Limit(), Pool: n.scanMemory, User: userOf(ctx), Evict: evict, Meter: n.meterOf(ctx)}
	if isSuspect(ctx) {
		opts.Pool = n.scanMemory.Suspects()
		opts.MemoryBytes = opts.Pool.Limit()
	}
	return opts
}

// meterOf returns the meter of a call, or nil if its client does not want to know the progress.
func (n *Node) meterOf(ctx context.Context) *progress.Meter {
	return n.meters.Of(headerOf(ctx, wire.ProgressHeader))
}

// beginMeter returns the meter of a call that reads no table, until end is called.
func (n *Node) beginMeter(ctx context.Context) (m *progress.Meter, end func()) {
	id := headerOf(ctx, wire.ProgressHeader)
	end = n.meters.Begin(id)
	return n.meters.Of(id), end
}

// progress returns how much of a running query is done.
func (s *service) progress(_ context.Context, req wire.GetProgress) (wire.Progress, error) {
	done, total := s.n.meters.Of(req.ID).Rows()
	return wire.Progress{Rows: done, Total: total}, nil
}

// userOf returns the user with whom a call shares memory and workers: the owner of its
// token or certificate. A node calls for the user that it names.
func userOf(ctx context.Context) string {
	caller, _ := auth.PrincipalOf(ctx)
	if caller.Role != auth.Node {
		return caller.Name
	}
	return headerOf(ctx, wire.UserHeader)
}

// isSuspect reports whether a node ended while it worked on the same call. See wire.SuspectHeader.
func isSuspect(ctx context.Context) bool { return headerOf(ctx, wire.SuspectHeader) != "" }

func headerOf(ctx context.Context, name string) string {
	values := metadata.ValueFromIncomingContext(ctx, name)
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// running are the DoGet calls that clients can cancel by id. The zero value has none.
type running struct {
	mu    sync.Mutex
	calls map[callID]*context.CancelCauseFunc
}

// callID has the user, so that nobody can cancel the calls of others.
type callID struct{ user, statement string }

// enter returns a context that cancel ends, if the call of ctx has an id. The caller must call leave.
func (r *running) enter(ctx context.Context) (_ context.Context, leave func()) {
	id := callID{userOf(ctx), headerOf(ctx, wire.StatementHeader)}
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

// cancel reports whether there was such a call.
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
	return wire.Canceled{Running: s.n.running.cancel(callID{userOf(ctx), req.Statement})}, nil
}

// streamContext is a stream with another context.
type streamContext struct {
	flight.FlightService_DoGetServer
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s *streamContext) Context() context.Context { return s.ctx }

// waitForTurn waits until no other suspect runs, if the call is one. The caller must call
// leave.
func (n *Node) waitForTurn(ctx context.Context) (leave func(), err error) {
	if !isSuspect(ctx) {
		return func() {}, nil
	}
	return n.scanMemory.Alone(ctx)
}

// suspectSendTimeout is SendTimeout for suspects, because others wait for their turn.
const suspectSendTimeout = 10 * time.Second

func (n *Node) sendTimeout(ctx context.Context) time.Duration {
	if isSuspect(ctx) {
		return min(n.cfg.SendTimeout, suspectSendTimeout)
	}
	return n.cfg.SendTimeout
}

// noTimeout is for sends to another node, which has a timeout for its client.
const noTimeout = math.MaxInt64

// sender limits the duration of each send on a stream. A client that starts a scan and
// stops reading holds memory that other queries need.
type sender struct {
	timeout time.Duration
	timer   *time.Timer
}

// sendRows calls run, which sends rows on the stream of a call, and returns its error. end
// is the function that cancels ctx. If the node ends the call with it, because a send takes longer than
// timeout or because others need the memory, then sendRows returns early. The caller must end
// the gRPC call at once, which unblocks the send and run.
func sendRows(ctx context.Context, end context.CancelCauseFunc, timeout time.Duration, run func(*sender) error) error {
	s := &sender{timeout: timeout}
	s.timer = time.AfterFunc(timeout, func() {
		end(fault.Errorf(fault.DeadlineExceeded, "the client received nothing for %v; the scan was ended to free its memory", timeout).
			WithHint("read results without pauses, or raise --send-timeout of the node"))
	})
	s.timer.Stop()
	done := make(chan error, 1)
	go func() {
		defer func() {
			if v := recover(); v != nil {
				done <- fault.Errorf(fault.Internal, "internal error in the scan: %v\n%s", v, debug.Stack())
			}
		}()
		done <- run(s)
	}()

	select {
	case err := <-done:
		if reason := endReason(ctx); err != nil && reason != nil {
			return reason
		}
		return err
	case <-ctx.Done():
	}

	if reason := endReason(ctx); reason != nil {
		return reason
	}
	return <-done // the client has left, and run returns soon
}

// endReason returns the error with which the node has ended a call, or nil.
func endReason(ctx context.Context) error {
	if reason, ok := errors.AsType[*fault.Error](context.Cause(ctx)); ok {
		return reason
	}
	return nil
}

// send performs one send within the time limit.
func (s *sender) send(one func() error) error {
	s.timer.Reset(s.timeout)
	defer s.timer.Stop()
	return one()
}
