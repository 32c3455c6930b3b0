package part

import (
	"context"
	"runtime"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format"
)

// Cache keeps the plans and the pieces of files in memory, and bounds the work that makes them. It may serve any number of files. It is safe
// for concurrent use.
type Cache struct {
	plans, pieces *pool
	memory        memory.Allocator // for pieces
	layouts       string           // directory

	work    context.Context // of everything that is being made
	stop    context.CancelFunc
	workers chan struct{} // has an element for each scan
}

// NewCache returns a cache that needs about memory bytes: half for pieces and plans, and half for the rows that they are made from and for
// garbage. A piece that is larger is made while the cache has no other one. Layouts that a node had to measure are kept in the directory
// layouts, unless that is "".
func NewCache(memory int64, layouts string) *Cache {
	const workerBytes = 32 << 20 // of memory
	workers := min(max(memory/workerBytes, 2), 2*int64(runtime.GOMAXPROCS(0)))
	c := &Cache{memory: format.Recycled, layouts: layouts, workers: make(chan struct{}, workers)}
	c.plans = newPool(memory/8, memory/8)
	c.pieces = newPool(memory*3/8, memory/32) // few finished pieces: the page cache has them, and reused memory needs no page faults
	c.pieces.free = func(piece any) { format.Recycled.Free(piece.([]byte)) }
	c.work, c.stop = context.WithCancel(context.Background())
	return c
}

// NewServerCache is NewCache for a program whose readers have no page cache. It keeps pieces after they were read.
func NewServerCache(memory int64) *Cache {
	c := NewCache(memory, "")
	c.memory = format.Unzeroed
	c.pieces = newPool(memory*5/8, memory*5/8)
	return c
}

// Close ends everything that is being made. Reads that need the lake fail from now on.
func (c *Cache) Close() { c.stop() }

// Bytes returns the memory of all plans and pieces.
func (c *Cache) Bytes() int64 { return c.plans.bytes() + c.pieces.bytes() }

// scanBytes returns the most bytes of pieces that one scan makes.
func (c *Cache) scanBytes() int64 { return min(16<<20, c.pieces.limit/int64(2*cap(c.workers))) }

var errClosed = fault.Errorf(fault.Unavailable, "the files are closed")

// get returns an entry of a pool. For a new one it calls make in a new goroutine, which must fill it. The caller releases the entry. The end
// of ctx does not end the work, because others may wait for the same entry.
func (c *Cache) get(ctx context.Context, from *pool, key pieceKey, bytes int64, make func(context.Context, *entry)) (*entry, error) {
	e, isNew, err := from.take(ctx, key, bytes)
	if err != nil {
		return nil, err
	}
	if isNew {
		go make(c.work, e)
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
