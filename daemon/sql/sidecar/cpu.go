package sidecar

import (
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/internal/progress"
	"golang.org/x/sys/unix"
)

// cpuAccount charges the CPU time of a process to its running statements, in equal parts. It is safe for concurrent
// use.
type cpuAccount struct {
	mu      sync.Mutex
	charged time.Duration // the process's CPU time at the last charge
	running []*progress.Meter
}

// begin charges a statement until end is called. used returns the CPU time of the process, or 0 after its exit.
func (a *cpuAccount) begin(meter *progress.Meter, used func() time.Duration) (end func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.charge(used())
	a.running = append(a.running, meter)

	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.charge(used())
		i := slices.Index(a.running, meter)
		a.running = slices.Delete(a.running, i, i+1)
	}
}

func (a *cpuAccount) charge(total time.Duration) {
	if total <= a.charged {
		return
	}
	for _, meter := range a.running {
		meter.AddCPU((total - a.charged) / time.Duration(len(a.running)))
	}
	a.charged = total
}

// cpuTime reads the CPU-time clock of the process, whose id is formed as in clock_getcpuclockid(3).
func (p *process) cpuTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(int32(^p.cmd.Process.Pid<<3|2), &t) // it fails after the exit
	return time.Duration(t.Nano())
}
