package wire

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Budget is an allocator with a memory limit for each batch. It is for decoders that allocate
// the sizes stated in a file, which may be damaged or hostile. Above the limit it panics,
// because an Arrow allocator cannot return an error. The caller must recover.
type Budget struct {
	memory.GoAllocator
	limit int64
	left  atomic.Int64
}

// ErrBudget means that decoding a batch exceeded its memory limit. A Budget panics with an error that wraps it.
var ErrBudget = errors.New("too little memory")

// MaxBatchMemory is a memory limit for decoding one batch (see Budget) that is high enough for ordinary input files.
const MaxBatchMemory = 1 << 30

// NewBudget returns an Arrow allocator that allows at most limit bytes for each batch.
func NewBudget(limit int64) *Budget {
	b := &Budget{limit: limit}
	b.left.Store(limit)
	return b
}

// Renew resets the allocator's limit for a new batch, and counts the previous batch's memory as free.
func (b *Budget) Renew() { b.left.Store(b.limit) }

func (b *Budget) take(n int) {
	if b.left.Add(-int64(n)) < 0 {
		panic(fmt.Errorf("%w: a batch needs more than %d MiB", ErrBudget, b.limit>>20))
	}
}

// Allocate implements memory.Allocator.
func (b *Budget) Allocate(size int) []byte {
	b.take(size)
	return b.GoAllocator.Allocate(size)
}

// Reallocate implements memory.Allocator.
func (b *Budget) Reallocate(size int, old []byte) []byte {
	b.take(max(0, size-len(old)))
	return b.GoAllocator.Reallocate(size, old)
}

// Free implements memory.Allocator.
func (b *Budget) Free(old []byte) { b.left.Add(int64(len(old))) }
