package tiering

// ioMutex is a mutex that is held during I/O. It is a channel, because the simulation's clock would stand still while
// goroutines wait for a sync.Mutex.
type ioMutex chan struct{}

func newIOMutex() ioMutex { return make(ioMutex, 1) }

func (m ioMutex) lock()   { m <- struct{}{} }
func (m ioMutex) unlock() { <-m }
