package transport

import (
	"math/bits"
	"sync"

	"google.golang.org/grpc/mem"
)

// Buffers returns the pool for the buffers of gRPC messages. Unlike gRPC's own pool it does not clear them, which takes
// as long as filling them. It is safe for concurrent use.
func Buffers() mem.BufferPool { return &buffers }

var buffers bufferPool

// bufferPool has buffers with a capacity of 1<<i bytes at index i.
type bufferPool [bits.UintSize]sync.Pool

// maxPooled is the size in bytes above which a buffer is neither rounded up nor reused.
const maxPooled = 4 << 20

// Get implements mem.BufferPool.
func (p *bufferPool) Get(size int) *[]byte {
	if size > maxPooled {
		return new(make([]byte, size))
	}
	class := bits.Len(uint(max(size, 1) - 1))
	if b, ok := p[class].Get().(*[]byte); ok {
		*b = (*b)[:size]
		return b
	}
	return new(make([]byte, size, 1<<class))
}

// Put implements mem.BufferPool.
func (p *bufferPool) Put(b *[]byte) {
	if size := cap(*b); size > 0 && size <= maxPooled {
		p[bits.Len(uint(size))-1].Put(b)
	}
}
