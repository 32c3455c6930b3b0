package format

import (
	"math/bits"
	"testing"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// TestUnzeroed: buffers of all sizes have the right length and alignment, and
// keep their contents when they grow.
func TestUnzeroed(t *testing.T) {
	for _, size := range []int{0, 1, 63, 4096, zeroedBelow - 1, zeroedBelow, zeroedBelow + 1, 1<<20 + 3} {
		b := Unzeroed.Allocate(size)
		if len(b) != size || (size > 0 && uintptr(unsafe.Pointer(&b[0]))%64 != 0) {
			t.Errorf("%d bytes: got %d at %p", size, len(b), b)
		}
		for i := range b {
			b[i] = byte(i)
		}
		b = Unzeroed.Reallocate(2*size+zeroedBelow, b)
		if len(b) != 2*size+zeroedBelow || uintptr(unsafe.Pointer(&b[0]))%64 != 0 {
			t.Errorf("%d bytes, grown: got %d at %p", size, len(b), b)
		}
		for i := range size {
			if b[i] != byte(i) {
				t.Fatalf("%d bytes, grown: byte %d is %d", size, i, b[i])
			}
		}
		Unzeroed.Free(b)
	}
	if buf := memory.NewResizableBuffer(Unzeroed); buf != nil {
		buf.Resize(zeroedBelow)
		buf.Resize(10)
		if buf.Len() != 10 {
			t.Errorf("shrunk: %d bytes; want 10", buf.Len())
		}
	}
}

// TestSizeClasses: a buffer is large enough, wastes at most an eighth, and goes back to the class that it came from.
func TestSizeClasses(t *testing.T) {
	sizes := map[int]int{} // by class
	for size := zeroedBelow; size < 1<<30; size += size / 61 {
		for _, size := range []int{size, 1 << bits.Len(uint(size)), 1<<bits.Len(uint(size)) + 1} {
			class, bytes := classOf(size)
			again, same := classOf(bytes)
			if bytes < size || bytes > size+size/8 || again != class || same != bytes ||
				(sizes[class] != 0 && sizes[class] != bytes) {
				t.Fatalf("%d bytes: class %d of %d bytes, which are in class %d of %d; that class had %d",
					size, class, bytes, again, same, sizes[class])
			}
			sizes[class] = bytes
		}
	}
}
