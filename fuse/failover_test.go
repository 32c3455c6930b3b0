package fuse

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// hangingLake answers nothing while hangs is set, also in the middle of a scan. Each batch takes slow.
type hangingLake struct {
	*fakeLake
	hangs atomic.Bool
	spare bool // another node answers
	slow  time.Duration
}

func (l *hangingLake) wait(ctx context.Context) error {
	if l.hangs.Load() {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (l *hangingLake) NextNode() bool {
	if l.spare {
		l.hangs.Store(false)
	}
	return l.spare
}

func (l *hangingLake) Watch(ctx context.Context, after wire.Cursor) (wire.Changes, error) {
	if err := l.wait(ctx); err != nil {
		return wire.Changes{}, err
	}
	return l.fakeLake.Watch(ctx, after)
}

func (l *hangingLake) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range l.fakeLake.Scan(ctx, q) {
			time.Sleep(l.slow)
			if err == nil {
				err = l.wait(ctx)
			}
			if !yield(batch, err) || err != nil {
				return
			}
		}
	}
}

// scanOrders returns the rows of a segment with 3,000, and calls first after the first batch.
func scanOrders(t *testing.T, w *failoverLake, first func()) (rows int64, err error) {
	first = sync.OnceFunc(first)
	q := &expr.Query{Table: "orders", Segments: []string{"00000001-00000001"}}
	err = w.await(t.Context(), func() error {
		rows = 0
		for batch, err := range w.Scan(t.Context(), q) {
			if err != nil {
				return err
			}
			first()
			rows += batch.NumRows()
		}
		return nil
	})
	return rows, err
}

// TestHangingNodeDelaysOnce uses the fake clock of synctest.
func TestHangingNodeDelaysOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &hangingLake{fakeLake: shopLake()}
		w := withFailover(t.Context(), l, time.Second)
		begun := time.Now()
		if _, err := scanOrders(t, w, func() { l.hangs.Store(true) }); errnoOf(err) != syscall.EIO {
			t.Fatalf("a scan of a node that hangs: %v; want EIO", err)
		}
		if waited := time.Since(begun); waited != patience+probeTimeout {
			t.Errorf("it waited for %s", waited)
		}

		for range 100 {
			time.Sleep(time.Second)
			begun := time.Now()
			_, err := w.Watch(t.Context(), wire.Cursor{})
			if errnoOf(err) != syscall.EIO || time.Since(begun) > 0 {
				t.Fatalf("a later call: %v after %s; want EIO at once", err, time.Since(begun))
			}
		}

		l.hangs.Store(false)
		time.Sleep(probeTimeout + time.Second)
		if _, err := w.Watch(t.Context(), wire.Cursor{}); err != nil {
			t.Errorf("after the node has come back: %v", err)
		}
	})
}

func TestAnotherNodeTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &hangingLake{fakeLake: shopLake(), spare: true}
		rows, err := scanOrders(t, withFailover(t.Context(), l, time.Second), func() { l.hangs.Store(true) })
		if rows != 3000 || err != nil {
			t.Errorf("%d rows, %v; want 3000", rows, err)
		}
	})
}

func TestSlowScansGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &hangingLake{fakeLake: shopLake(), slow: 10 * probeTimeout}
		rows, err := scanOrders(t, withFailover(t.Context(), l, time.Second), func() {})
		if rows != 3000 || err != nil || l.scans.Load() != 1 {
			t.Errorf("%d rows of %d scans, %v; want 3000 of one", rows, l.scans.Load(), err)
		}
	})
}

func TestCallsWaitWithoutLimit(t *testing.T) {
	for name, begin := range map[string]func(*hangingLake){
		"down":     func(l *hangingLake) { l.setDown(errNoNode) },
		"stopping": func(l *hangingLake) { l.setDown(fault.Errorf(fault.Canceled, "the node is stopping")) },
		"hanging":  func(l *hangingLake) { l.hangs.Store(true) },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &hangingLake{fakeLake: shopLake()}
			begin(l)
			time.AfterFunc(time.Hour, func() {
				l.setDown(nil)
				l.hangs.Store(false)
			})
			if rows, err := scanOrders(t, withFailover(t.Context(), l, 0), func() {}); rows != 3000 || err != nil {
				t.Errorf("%s: %d rows, %v; want 3000", name, rows, err)
			}
		})
	}
}

// TestOutageTimeout: a scan outlives a short outage. In a long one, only the first scan waits.
func TestOutageTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := shopLake()
		w := withFailover(t.Context(), l, time.Minute)
		l.setDown(errNoNode)
		time.AfterFunc(time.Minute/2, func() { l.setDown(nil) })
		if rows, err := scanOrders(t, w, func() {}); rows != 3000 || err != nil {
			t.Errorf("%d rows, %v; want 3000", rows, err)
		}

		l.setDown(errNoNode)
		for _, want := range []time.Duration{time.Minute, 0} {
			begun := time.Now()
			_, err := scanOrders(t, w, func() {})
			if errnoOf(err) != syscall.EIO || time.Since(begun).Truncate(time.Second) != want {
				t.Errorf("%v after %s; want EIO after %s", err, time.Since(begun), want)
			}
		}
	})
}

var errNoNode = fault.Errorf(fault.Unavailable, "no node")
