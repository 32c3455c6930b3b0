package flight

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/contain"
)

// runSender calls sendRows with a context of its own.
func runSender(ctx context.Context, run func(context.Context, *sender) error) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	limits := sendLimits{timeout: time.Minute}
	return limits.sendRows(ctx, session.Session{}, end, func(s *sender) error { return run(ctx, s) })
}

func TestStalledSendEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan struct{}) // the call is over: what blocks comes free
		left := make(chan error, 1)
		err := runSender(t.Context(), func(_ context.Context, s *sender) error {
			for range 100 { // long computation between short sends is not a stall
				time.Sleep(time.Hour)
				if err := s.send(
					resultset.MaxBatchBytes,
					func() error { time.Sleep(time.Second); return nil },
				); err != nil {
					return err
				}
			}
			err := s.send(resultset.MaxBatchBytes, func() error { <-ended; return errors.New("stream is closed") })
			left <- err
			return err
		})
		if !fault.IsCode(err, fault.DeadlineExceeded) {
			t.Errorf("got %v; want DEADLINE_EXCEEDED", err)
		}
		close(ended)
		if err := <-left; err == nil {
			t.Error("the send ended without an error")
		}
	})
}

// TestEvictedCallEnds checks that an evicted query ends at once, with the reason, although its
// client takes nothing.
func TestEvictedCallEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan struct{})
		defer close(ended)
		ctx, evict := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { evict(fault.Errorf(fault.LimitExceeded, "others need the memory")) })
		err := betweenNodes.sendRows(ctx, session.Session{}, evict, func(s *sender) error {
			return s.send(resultset.MaxBatchBytes, func() error { <-ended; return nil })
		})
		if !fault.IsCode(err, fault.LimitExceeded) {
			t.Errorf("got %v; want the reason", err)
		}
	})
}

func TestSendTimeoutKeepsError(t *testing.T) {
	broken := errors.New("broken")
	if err := runSender(t.Context(), func(context.Context, *sender) error { return broken }); !errors.Is(err, broken) {
		t.Errorf("got %v; want %v", err, broken)
	}
	defer contain.Inject(func(point string) bool { return point == "sending a result" })()
	if err := runSender(t.Context(), func(_ context.Context, s *sender) error {
		return s.send(resultset.MaxBatchBytes, func() error { return nil })
	}); !fault.IsCode(err, fault.Internal) {
		t.Errorf("after a panic: %v; want INTERNAL", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	err := runSender(ctx, func(ctx context.Context, s *sender) error {
		cancel() // the client leaves
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v; want %v", err, context.Canceled)
	}
}
