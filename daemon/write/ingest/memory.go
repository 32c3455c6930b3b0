package ingest

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/share"
)

// workMemory limits the memory for converting rows. Rows may take much more memory in the columns of a table than in
// their message, because dictionaries, runs and missing columns expand. So the size is known before rows are converted,
// and they wait until there is memory for it:
//
//	an append  holds its memory until it has its receipt
//	a load     holds it while it converts a slice; then the rows count as memory of the load
//
// The two do not wait for each other, because loads hold their memory while disks are busy.
type workMemory struct{ *share.Pool }

func newWorkMemory(limit int64) workMemory {
	return workMemory{share.NewPool(share.Limits{Max: limit})}
}

// reserve waits for the memory to hold and copy rows of the given size. A reservation above the limit waits until all
// memory is free.
func (m workMemory) reserve(ctx context.Context, bytes int64) (release func(), err error) {
	lease, err := m.Wait(ctx, share.CallerOf(ctx).User, 2*bytes)
	if err != nil {
		return nil, fault.Errorf(fault.Unavailable, "canceled while waiting for memory: %w", err)
	}
	return lease.Close, nil
}

// reserveAppend validates a batch and reserves memory for it.
func (g *Ingester) reserveAppend(
	ctx context.Context, t *catalog.Snapshot, batch arrow.RecordBatch,
) (bytes int64, release func(), err error) {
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

// enterLoad waits until the caller's user may start another load. The caller must close the lease when the load ends.
func (g *Ingester) enterLoad(ctx context.Context) (*share.Lease, error) {
	waiting, cancel := context.WithTimeout(ctx, maxLoadWait)
	defer cancel()
	slot, err := g.running.Wait(waiting, share.CallerOf(ctx).User, 1)
	if err == nil || ctx.Err() != nil {
		return slot, err
	}
	return nil, fault.Errorf(fault.Unavailable, "this node is running %s, the limit for its memory",
		fault.Count(g.running.Used(), "load")).
		WithHint("retry when some loads have finished, or raise --memory-limit of the node")
}

// keyMemory is the part of a load's memory for its primary keys, in bytes.
func (g *Ingester) keyMemory() int64 { return g.loadMemory() / 2 }
