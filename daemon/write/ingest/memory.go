package ingest

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/fault"
	"golang.org/x/sync/semaphore"
)

// workMemory limits the memory for converting rows. Rows may take much more memory in the columns of a table than in their
// message, because dictionaries, runs and missing columns expand. So the size is known before rows are converted, and they wait
// until there is memory for it:
//
//	an append  holds its memory until it has its receipt
//	a load     holds it while it converts a slice; then the rows count as memory of the load
//
// The two do not wait for each other, because loads hold their memory while disks are busy.
type workMemory struct {
	limit int64
	free  *semaphore.Weighted
}

func newWorkMemory(limit int64) workMemory { return workMemory{limit, semaphore.NewWeighted(limit)} }

// reserve waits for the memory to hold and copy rows of the given size. A reservation above the limit waits until all memory is
// free.
func (m workMemory) reserve(ctx context.Context, bytes int64) (release func(), err error) {
	bytes = min(2*bytes, m.limit)
	if err := m.free.Acquire(ctx, bytes); err != nil {
		return nil, fault.Errorf(fault.Unavailable, "canceled while waiting for memory: %w", err)
	}
	return func() { m.free.Release(bytes) }, nil
}

// reserveAppend validates a batch and reserves memory for it.
func (g *Ingester) reserveAppend(ctx context.Context, t *catalog.Snapshot, batch arrow.RecordBatch) (bytes int64, release func(), err error) {
	if err := check(batch); err != nil {
		return 0, nil, err
	}
	bytes, err = appendBytes(t, batch)
	if err != nil {
		return 0, nil, err
	}
	release, err = g.appends.reserve(ctx, bytes)
	return bytes, release, err
}

// loadMemory returns each running load's share of the memory, in bytes.
func (g *Ingester) loadMemory() int64 { return max(g.Memory/max(g.loads.Load(), 1), minLoadMemory) }

// minLoadMemory is the minimum memory per load, in bytes. It limits the number of concurrent loads.
const minLoadMemory = 1 << 20

// maxLoadWait is how long a load waits to start when the node runs its maximum number of loads.
const maxLoadWait = 30 * time.Second

// enterLoad waits until the number of running loads is below the limit.
func (g *Ingester) enterLoad(ctx context.Context) error {
	select {
	case g.running <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(maxLoadWait):
		return fault.Errorf(fault.Unavailable, "this node is running %s, the limit for its memory", fault.Count(cap(g.running), "load")).
			WithHint("retry when some loads have finished, or raise --memory-limit of the node")
	}
}

func (g *Ingester) leaveLoad() { <-g.running }
