package receive

import "runtime"

// used stands for a message that nobody uses any more: the garbage collector frees both in one cycle. It has a pointer, because the runtime
// may keep small objects without pointers.
type used struct{ *Memory }

// retire releases the memory of a message when the garbage collector has freed it. Until then the node has
// less memory: a client that sends 60 MB messages one after the other would fill it between two collections.
func (m *Memory) retire(bytes int64) {
	m.used.Add(1)
	runtime.AddCleanup(&used{m}, m.free, bytes)
	m.collect()
}

func (m *Memory) free(bytes int64) {
	m.used.Add(-1)
	m.messages.Release(bytes)
}

// collect starts the garbage collector if a message waits for the memory of used ones.
func (m *Memory) collect() {
	if !m.isShort() || !m.collecting.CompareAndSwap(false, true) {
		return
	}
	go func() {
		for m.isShort() {
			runtime.GC()
		}
		m.collecting.Store(false)
		m.collect() // for a message that came between these two lines
	}()
}

func (m *Memory) isShort() bool { return m.waiting.Load() > 0 && m.used.Load() > 0 }
