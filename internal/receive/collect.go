package receive

import (
	"runtime"
	"time"

	"github.com/tarnlake/tarn/internal/cleanup"
	"github.com/tarnlake/tarn/internal/share"
)

// used is a sentinel that becomes garbage together with a processed message, so that its cleanup signals when the
// message's memory is free. It contains a pointer, because the runtime may delay freeing small objects without
// pointers.
type used struct{ *Memory }

// retire returns a message's bytes to the budget only after the garbage collector has freed them. Otherwise a client
// that sends a series of 60 MB messages would fill the memory between two collections.
func (m *Memory) retire(lease *share.Lease) {
	m.used.Add(1)
	cleanup.Add(&used{m}, func() { m.free(lease) })
	m.collect()
}

func (m *Memory) free(lease *share.Lease) {
	m.used.Add(-1)
	lease.Close()
}

// collect starts the garbage collector if a message is waiting for the memory of finished messages.
func (m *Memory) collect() {
	if !m.isShort() || !m.collecting.CompareAndSwap(false, true) {
		return
	}
	go func() {
		for m.isShort() {
			runtime.GC()
			time.Sleep(time.Millisecond) // cleanups run after the collection
		}
		m.collecting.Store(false)
		m.collect() // for a message that came between these two lines
	}()
}

func (m *Memory) isShort() bool { return m.waiting.Load() > 0 && m.used.Load() > 0 }
