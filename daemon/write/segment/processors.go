package segment

import "github.com/tarnlake/tarn/internal/cpu"

// Processors limits how many goroutines compute at a time, to the number of CPUs. More would not be
// faster, and small queries would wait behind each of them.
type Processors chan struct{}

func newProcessors() Processors { return make(Processors, cpu.Count()) }

// Use waits until a CPU is free and runs f, which must not wait for other goroutines.
func (p Processors) Use(f func() error) error {
	p <- struct{}{}
	defer func() { <-p }()
	return f()
}

// share returns how many goroutines a function that has a CPU may compute with. All shares together are about twice the
// CPUs, because the columns of a block take different times.
func (p Processors) share() int { return min(cap(p), 2*cap(p)/max(len(p), 1)) }
