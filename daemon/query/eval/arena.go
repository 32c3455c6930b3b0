package eval

import (
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format"
)

// Arena allocates memory for columns that are decoded for one block and not needed after it.
// Reset makes the same memory available to the next block, where it is still in the
// processor's caches. It is not safe for concurrent use.
type Arena struct {
	chunks [][]byte
	used   int
}

var _ memory.Allocator = (*Arena)(nil)

const (
	maxArenaChunks     = 16      // further chunks are left to the garbage collector
	maxArenaChunkBytes = 1 << 20 // larger ones too; a column of 64-bit values takes half of it
)

// Allocate implements memory.Allocator. The memory is not zeroed.
func (a *Arena) Allocate(size int) []byte {
	if size > maxArenaChunkBytes || a.used == maxArenaChunks {
		return format.Unzeroed.Allocate(size)
	}
	if a.used == len(a.chunks) {
		a.chunks = append(a.chunks, nil)
	}
	chunk := &a.chunks[a.used]
	a.used++
	if cap(*chunk) < size {
		*chunk = format.Unzeroed.Allocate(size)
	}
	return (*chunk)[:size]
}

// Reallocate implements memory.Allocator.
func (a *Arena) Reallocate(size int, old []byte) []byte {
	if size <= cap(old) {
		return old[:size]
	}
	b := a.Allocate(size)
	copy(b, old)
	return b
}

// Free implements memory.Allocator. It does nothing; see Reset.
func (*Arena) Free([]byte) {}

// Reset frees all allocations. Columns that refer to them become invalid.
func (a *Arena) Reset() { a.used = 0 }
