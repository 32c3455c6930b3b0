package fuse

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/retry"
	"golang.org/x/sync/singleflight"
)

const (
	// patience is how long a call runs before the node is probed. A call may take any time as long as the node answers
	// probes, because its disk may be slow.
	patience = time.Second

	// probeTimeout is how long a node may take to answer a probe.
	probeTimeout = 10 * time.Second

	// shortFailure is the time within which a probe may fail without affecting other calls.
	shortFailure = 100 * time.Millisecond
)

// outageBackoff spaces the attempts of an operation during an outage.
var outageBackoff = retry.Policy{Delay: 50 * time.Millisecond, MaxDelay: time.Second / 2}

// failoverLake is a Lake that waits through outages. It detects a hung node, and fails over to another. If there is
// none, no request is sent until a background probe succeeds. It is safe for concurrent use.
type failoverLake struct {
	lake    Lake
	life    context.Context
	timeout time.Duration // see Options.OutageTimeout
	probing singleflight.Group
	cursor  atomic.Pointer[wire.Cursor] // a recent one, which keeps probes cheap

	hasWaited atomic.Bool // an operation has waited since the flag was last cleared
	failsFast atomic.Bool // operations do not wait, because the filesystem is not mounted yet, or no longer

	mu     sync.Mutex      // guards the fields below
	outage error           // nil: calls are sent
	calls  context.Context // canceled when the node is abandoned
	giveUp context.CancelCauseFunc
	down   time.Time // start of the current outage; zero: the last call succeeded
	cause  error     // the latest error of that outage
}

// errNextNode cancels the calls to a hung node, so that they are retried on another node.
var errNextNode = fault.Errorf(fault.Unavailable, "the node does not answer")

// errUnmounted is not a cancellation, because programs would repeat a call forever after EINTR.
var errUnmounted = fault.Errorf(fault.Unavailable, "the filesystem was unmounted")

func withFailover(life context.Context, lake Lake, timeout time.Duration) *failoverLake {
	w := &failoverLake{lake: lake, life: life, timeout: timeout}
	w.cursor.Store(&wire.Cursor{})
	w.calls, w.giveUp = context.WithCancelCause(life)
	return w
}

// await repeats attempt while it fails with fault.Unavailable. It gives up with that code after the timeout or an
// unmount, and with the result of interruptError if the caller is interrupted.
func (w *failoverLake) await(ctx context.Context, attempt func() error) error {
	begun := time.Now()
	for failures := 1; ; failures++ {
		err := attempt()
		if !fault.IsCode(err, fault.Unavailable) {
			return err
		}
		isFinal := w.failsFast.Load() || w.hasTimedOut(begun)
		if isFinal && err != errNextNode {
			return err
		}

		w.hasWaited.Store(true)
		if retry.Sleep(w.life, outageBackoff.Backoff(failures)) != nil {
			return errUnmounted
		}
		if err := interruptError(ctx, begun); err != nil {
			return err
		}
	}
}

// hasTimedOut reports whether an operation must stop waiting. The time counts from the start of the outage, because a
// program that visits many files would otherwise wait at each of them.
func (w *failoverLake) hasTimedOut(begun time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.down.IsZero() && w.down.Before(begun) {
		begun = w.down
	}
	return w.timeout > 0 && time.Since(begun) >= w.timeout
}

// run sends a request to the cluster, and repeats it through an outage; see await.
func (w *failoverLake) run(ctx context.Context, call func(context.Context) error) error {
	return w.await(ctx, func() error { return w.runOnce(ctx, call) })
}

// runOnce sends a request once. Each failure that a restart or a failover explains has the code fault.Unavailable,
// except for a write whose outcome is unknown.
func (w *failoverLake) runOnce(ctx context.Context, call func(context.Context) error) error {
	w.mu.Lock()
	outage := w.outage
	calls := w.calls
	w.mu.Unlock()
	if outage != nil {
		return outage
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(calls, cancel)()
	defer time.AfterFunc(patience, func() { w.watchCall(ctx) }).Stop()

	err := call(ctx)
	switch {
	case err == nil, fault.IsCode(err, fault.OutcomeUnknown):
	case w.life.Err() != nil:
		err = errUnmounted
	case calls.Err() != nil:
		err = context.Cause(calls)
	case fault.IsCode(err, fault.Canceled) && ctx.Err() == nil: // a node that stops cancels its calls
		err = fault.Errorf(fault.Unavailable, "the call was canceled: %v", err)
	}
	w.record(err)
	return err
}

// record updates the current outage with the result of a call.
func (w *failoverLake) record(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.down = time.Time{}
		w.cause = nil
	case fault.IsCode(err, fault.Unavailable):
		w.down = cmp.Or(w.down, time.Now())
		w.cause = err
	}
}

// lastError returns the latest error of the current outage, or nil.
func (w *failoverLake) lastError() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cause
}

// watchCall probes the node until a slow call has ended.
func (w *failoverLake) watchCall(call context.Context) {
	for call.Err() == nil {
		_, _, _ = w.probing.Do("", func() (any, error) {
			w.check()
			return nil, nil
		})
		retry.Sleep(call, patience)
	}
}

// check probes the current node. If the node hangs, check cancels the running requests and tries other nodes until one
// responds.
func (w *failoverLake) check() {
	err := w.probe()
	if err == nil {
		return
	}
	if w.lake.NextNode() && w.probe() == nil {
		w.restart(errNextNode, nil)
		return
	}

	w.restart(err, err)
	w.lake.NextNode()
	for w.probe() != nil && retry.Sleep(w.life, shortFailure) == nil {
		w.lake.NextNode()
	}
	w.restart(errNextNode, nil)
}

// restart cancels all running requests to the cluster with the error running. Later requests fail at once with outage,
// unless that is nil.
func (w *failoverLake) restart(running, outage error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.giveUp(running)
	w.calls, w.giveUp = context.WithCancelCause(w.life)
	w.outage = outage
}

// probe is a health check that lists the changed tables. It fails if the node times out, or is slow to report that it
// is unavailable.
func (w *failoverLake) probe() error {
	ctx, cancel := context.WithTimeout(w.life, probeTimeout)
	defer cancel()
	begun := time.Now()
	_, err := w.lake.Watch(ctx, *w.cursor.Load())
	switch {
	case errors.Is(err, context.DeadlineExceeded), fault.IsCode(err, fault.DeadlineExceeded):
		return fault.Errorf(fault.Unavailable, "the node has not answered for %s", probeTimeout).
			WithHint("tarn status")
	case fault.IsCode(err, fault.Unavailable) && time.Since(begun) >= shortFailure:
		return err
	}
	return nil
}

// callWithFailover is failoverLake.run for a call with a result.
func callWithFailover[T any](
	ctx context.Context, w *failoverLake, call func(context.Context) (T, error),
) (answer T, err error) {
	err = w.run(ctx, func(ctx context.Context) error {
		answer, err = call(ctx)
		return err
	})
	return answer, err
}

// Watch implements Lake.
func (w *failoverLake) Watch(ctx context.Context, after wire.Cursor) (wire.Changes, error) {
	changes, err := callWithFailover(ctx, w, func(ctx context.Context) (wire.Changes, error) {
		return w.lake.Watch(ctx, after)
	})
	if err == nil {
		w.cursor.Store(new(changes.Cursor))
	}
	return changes, err
}

// Table implements Lake.
func (w *failoverLake) Table(ctx context.Context, name string, at expr.At) (wire.TableInfo, error) {
	return callWithFailover(ctx, w, func(ctx context.Context) (wire.TableInfo, error) {
		return w.lake.Table(ctx, name, at)
	})
}

// WatchTable implements Lake.
func (w *failoverLake) WatchTable(ctx context.Context, req wire.WatchTable) (wire.TableChanges, error) {
	return callWithFailover(ctx, w, func(ctx context.Context) (wire.TableChanges, error) {
		return w.lake.WatchTable(ctx, req)
	})
}

// Layout implements Lake. Like Scan, it makes one attempt.
func (w *failoverLake) Layout(ctx context.Context, req wire.GetLayout) (layout wire.Layout, err error) {
	err = w.runOnce(ctx, func(ctx context.Context) error {
		layout, err = w.lake.Layout(ctx, req)
		return err
	})
	return layout, err
}

// NextNode implements Lake.
func (w *failoverLake) NextNode() bool { return w.lake.NextNode() }

// Scan implements Lake. It makes one attempt, and the FUSE request repeats it. A scan that waited for an unreachable
// segment would occupy a worker of the file cache, and so block the readers of other tables.
func (w *failoverLake) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		err := w.runOnce(ctx, func(ctx context.Context) error {
			for batch, err := range w.lake.Scan(ctx, q) {
				if err != nil {
					return err
				}
				if !yield(batch, nil) {
					break
				}
			}
			return nil
		})
		if err != nil {
			yield(nil, err)
		}
	}
}
