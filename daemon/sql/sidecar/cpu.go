package sidecar

import (
	"math"
	"time"

	"github.com/tarnlake/tarn/internal/progress"
)

// newLedger returns the ledger of a process, all of whose CPU time belongs to its statements.
func newLedger(pid int) *progress.Ledger {
	started := time.Now()
	clock := int32(^pid<<3 | 2) // as in clock_getcpuclockid(3)
	return &progress.Ledger{
		Now:     func() time.Duration { return time.Since(started) },
		Used:    func() time.Duration { return progress.ReadClock(clock) },
		MaxRate: math.MaxFloat64,
	}
}

// charge charges a statement until end is called. Concurrent statements get equal parts, because DuckDB does not report
// their busy time.
func (p *process) charge(meter *progress.Meter) (end func()) {
	account := p.cpu.Open()
	account.Add(1, 0)
	return func() { meter.Add(progress.Usage{CPU: account.Close()}) }
}
