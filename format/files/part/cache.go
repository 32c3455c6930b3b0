package part

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/cpu"
)

// Cache holds the rendered byte ranges (pieces) of parts and their offset tables (plans) in memory, and limits
// concurrent rendering. It serves any number of files and is safe for concurrent use.
type Cache struct {
	plans, pieces *cachePool
	memory        memory.Allocator // allocates the pieces
	layouts       string           // directory

	work    context.Context // context of all background rendering
	stop    context.CancelFunc
	workers chan struct{} // semaphore that limits concurrent scans
}

// NewCache returns a cache for rendered files that uses about memory bytes: half for cached data, half for the rows
// being rendered and for garbage. A byte range that exceeds the limit is rendered only while nothing else is cached.
// Segment size statistics that a node had to compute are stored in the directory layouts, unless it is "".
func NewCache(memory int64, layouts string) *Cache {
	const workerBytes = 32 << 20 // the memory for each worker
	workers := min(max(memory/workerBytes, 2), 2*int64(cpu.Count()))
	c := &Cache{memory: format.Recycled, layouts: layouts, workers: make(chan struct{}, workers)}
	c.plans = newCachePool(memory/8, memory/8)
	// Keep few fully read pieces: the page cache has them, and reused memory causes no page faults.
	c.pieces = newCachePool(memory*3/8, memory/32)
	c.pieces.free = func(piece any) { format.Recycled.Free(piece.([]byte)) }
	c.work, c.stop = context.WithCancel(context.Background())
	return c
}

// NewServerCache is NewCache for a network server, whose readers have no kernel page cache. It retains rendered data
// after it is read.
func NewServerCache(memory int64) *Cache {
	c := NewCache(memory, "")
	c.memory = format.Unzeroed
	c.pieces = newCachePool(memory*5/8, memory*5/8)
	return c
}

// Close cancels all rendering. From then on, reads that need the cluster fail.
func (c *Cache) Close() { c.stop() }

// Bytes returns the memory that the cache uses for rendered file data and offset tables.
func (c *Cache) Bytes() int64 { return c.plans.bytes() + c.pieces.bytes() }

// scanBytes returns the maximum number of file bytes that one scan renders.
func (c *Cache) scanBytes() int64 { return min(16<<20, c.pieces.limit/int64(2*cap(c.workers))) }

var errClosed = fault.Errorf(fault.Unavailable, "the file cache is closed")

// get returns the cache entry for key, which the caller must release. On a miss it calls fill in a new goroutine.
// Canceling ctx does not stop fill, because other readers may be waiting for the same entry.
func (c *Cache) get(
	ctx context.Context, from *cachePool, key pieceKey, bytes int64, fill func(context.Context, *cacheEntry),
) (*cacheEntry, error) {
	e, isNew, err := from.acquireEntry(ctx, key, bytes)
	if err != nil {
		return nil, err
	}
	if isNew {
		go fill(c.work, e)
	}

	select {
	case <-e.ready:
		err = e.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err == nil {
		return e, nil
	}
	from.release(e, 0)
	if c.work.Err() != nil { // programs would repeat a read that was canceled
		return nil, errClosed
	}
	return nil, err
}
