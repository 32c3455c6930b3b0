package cli

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// prepareHeap makes the next bytes of heap growth cheap, for a new process that allocates large, short-lived buffers.
// It requests transparent huge pages for them, and keeps an eighth as untouched ballast, so that the garbage collector
// runs less often. The ballast counts towards the runtime's memory limit until release is called. See
// docs/internals/files.md#first-reads.
func prepareHeap(bytes int64) (release func()) {
	ballast := make([]byte, bytes/8)
	_ = unix.Madvise(make([]byte, bytes), unix.MADV_HUGEPAGE) // a hint, which stays with the address range
	runtime.GC()                                              // frees that range for later allocations
	return func() { runtime.KeepAlive(ballast) }
}
