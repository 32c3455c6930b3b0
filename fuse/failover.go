package fuse

import (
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

// failoverLake is a Lake that detects a hung node and fails over to another. If there is none, all calls fail
// immediately until a background probe succeeds; otherwise a program that visits many files would wait at each of them.
// It is safe for concurrent use.
type failoverLake struct {
	lake    Lake
	life    context.Context
	probing singleflight.Group
	cursor  atomic.Pointer[wire.Cursor] // a recent one, which keeps probes cheap

	mu     sync.Mutex      // guards the fields below
	outage error           // nil: calls are sent
	calls  context.Context // canceled when the node is abandoned
	giveUp context.CancelCauseFunc
	down   time.Time // start of the current outage; zero: the last call reached a node
}

// errNextNode cancels the calls to a hung node, so that they are retried on another node.
var errNextNode = fault.Errorf(fault.Unavailable, "the node does not answer")

func withFailover(life context.Context, lake Lake) *failoverLake {
	w := &failoverLake{lake: lake, life: life}
	w.cursor.Store(&wire.Cursor{})
	w.calls, w.giveUp = context.WithCancelCause(life)
	return w
}

// run sends a request to the cluster, and repeats it after a failover to another node.
func (w *failoverLake) run(ctx context.Context, call func(context.Context) error) error {
	for {
		if err := w.runOnce(ctx, call); err != errNextNode {
			return err
		}
	}
}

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
	if err != nil {
		if calls.Err() != nil {
			return context.Cause(calls)
		}
		return err
	}

	w.mu.Lock()
	w.down = time.Time{}
	w.mu.Unlock()
	return nil
}

// persist sends a request like run, but also retries while a node restarts or the cluster elects a leader. It retries
// only during the first probeTimeout of an outage.
func (w *failoverLake) persist(ctx context.Context, call func(context.Context) error) error {
	begun := time.Now()
	for {
		err := w.run(ctx, call)
		if !fault.IsCode(err, fault.Unavailable) || max(w.downFor(), time.Since(begun)) >= probeTimeout {
			return err
		}
		if retry.Sleep(ctx, patience/4) != nil {
			return err
		}
	}
}

// downFor records that no node is available, and returns the duration of the outage.
func (w *failoverLake) downFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.down.IsZero() {
		w.down = time.Now()
	}
	return time.Since(w.down)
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
	for w.probe() != nil {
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
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil:
		return fault.Errorf(fault.DeadlineExceeded, "the node has not answered for %s", probeTimeout).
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

// Layout implements Lake.
func (w *failoverLake) Layout(ctx context.Context, req wire.GetLayout) (wire.Layout, error) {
	return callWithFailover(ctx, w, func(ctx context.Context) (wire.Layout, error) { return w.lake.Layout(ctx, req) })
}

// NextNode implements Lake.
func (w *failoverLake) NextNode() bool { return w.lake.NextNode() }

// Scan implements Lake. It waits for a node longer than other calls, because a failed read kills a program that has
// mapped the file. After a failover it resumes after the rows already yielded.
func (w *failoverLake) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		yielded := int64(0)
		err := w.persist(ctx, func(ctx context.Context) error {
			skip := yielded
			for batch, err := range w.lake.Scan(ctx, q) {
				if err != nil {
					return err
				}
				old := min(skip, batch.NumRows())
				skip -= old
				if old > 0 {
					batch = batch.NewSlice(old, batch.NumRows())
				}
				yielded += batch.NumRows()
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
