package format

import (
	"math/bits"
	"strings"
	"sync"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Unzeroed is an allocator for the output of decoders. It leaves freeing to the
// garbage collector, like Arrow's Go allocator, but does not fill large buffers
// with zeros first, because that takes as long as decoding into them. Builders
// must not use it, because they expect zeros. Safe for concurrent use.
var Unzeroed memory.Allocator = unzeroedAllocator{memory.NewGoAllocator()}

// zeroedBelow is the size in bytes below which buffers come zeroed from Arrow's allocator. Go aligns larger allocations
// to a memory page, which satisfies Arrow's alignment.
const zeroedBelow = 64 << 10

type unzeroedAllocator struct{ *memory.GoAllocator }

// Allocate implements memory.Allocator. It uses a strings.Builder because
// nothing else in the standard library grows without writing zeros. The text of
// a Builder starts at the beginning of its buffer.
func (u unzeroedAllocator) Allocate(size int) []byte {
	if size < zeroedBelow {
		return u.GoAllocator.Allocate(size)
	}
	var b strings.Builder
	b.Grow(size)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), size)
}

// Reallocate implements memory.Allocator.
func (u unzeroedAllocator) Reallocate(size int, old []byte) []byte {
	if size <= cap(old) {
		return old[:size]
	}
	b := u.Allocate(size)
	copy(b, old)
	return b
}

// Recycled is an Arrow allocator that does not zero large buffers (see Unzeroed), for a program that releases its
// arrays. It reuses freed buffers, which are still in the CPU cache and cause no page faults. A buffer must not be used
// after it is freed. It is safe for concurrent use.
var Recycled memory.Allocator = new(recyclingAllocator)

// recyclingAllocator is an Arrow allocator with a buffer pool for each size class. The garbage collector empties idle
// pools.
type recyclingAllocator struct {
	classes [bits.UintSize * classesPerDoubling]sync.Pool // each holds pointers to the first bytes of buffers
}

const classesPerDoubling = 8

// classOf returns the size class and buffer size for an allocation of at least zeroedBelow bytes.
func classOf(size int) (class, bytes int) {
	shift := bits.Len(uint(size-1)) - bits.Len(classesPerDoubling)
	steps := (size-1)>>shift + 1
	return shift*classesPerDoubling + steps, steps << shift
}

// Allocate implements memory.Allocator.
func (r *recyclingAllocator) Allocate(size int) []byte {
	if size < zeroedBelow {
		return Unzeroed.Allocate(size)
	}
	class, bytes := classOf(size)
	if start, found := r.classes[class].Get().(*byte); found {
		return unsafe.Slice(start, bytes)[:size]
	}
	return Unzeroed.Allocate(bytes)[:size]
}

// Reallocate implements memory.Allocator.
func (r *recyclingAllocator) Reallocate(size int, old []byte) []byte {
	if size <= cap(old) {
		return old[:size]
	}
	b := r.Allocate(size)
	copy(b, old)
	r.Free(old)
	return b
}

// Free implements memory.Allocator.
func (r *recyclingAllocator) Free(b []byte) {
	if cap(b) < zeroedBelow {
		return
	}
	if class, bytes := classOf(cap(b)); bytes == cap(b) {
		r.classes[class].Put(unsafe.SliceData(b))
	}
}
