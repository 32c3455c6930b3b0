package replica

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Time limits for a Raft log write. A disk that hangs blocks all of Raft on its node, so the node cannot even transfer
// leadership. After slowDisk the node stops its heartbeats (see guardedTransport), and the other voters elect another
// leader. After deadDisk the process ends without touching the disk again. Time in which the process was frozen does
// not count.
const (
	slowDisk = 3 * time.Second
	deadDisk = 10 * time.Second
)

// diskWatchdog times Raft log writes to detect a hanging disk.
type diskWatchdog struct {
	slow, dead time.Duration
	hanging    atomic.Int32 // current writes that take longer than slow
	latency    atomic.Int64 // moving average over about a dozen writes, in nanoseconds
	failStop   *failStop
}

// stalled reports whether a Raft log write is taking so long that the disk seems to hang.
func (w *diskWatchdog) stalled() bool { return w.hanging.Load() > 0 }

// LogLatency returns this node's Raft log write latency, averaged over about a dozen writes. It is 0 on a node without
// a network.
func (c *Catalog) LogLatency() time.Duration {
	if w := c.store.watch; w != nil {
		return time.Duration(w.latency.Load())
	}
	return 0
}

// watchWrite runs and times a Raft log write. If the write exceeds the fatal time limit, it never returns, because the
// failure was already reported.
func (w *diskWatchdog) watchWrite(op string, write func() error) error {
	if w == nil {
		return write()
	}

	slow := time.AfterFunc(w.slow, func() { w.hanging.Add(1) })
	dead := newCountdownTimer(w.dead, func() {
		w.failStop.kill(fmt.Errorf("raft log: %s has taken more than %v: the disk hangs", op, w.dead))
	})
	began := time.Now()
	err := write()
	if !dead.stop() {
		select {}
	}

	before := w.latency.Load()
	w.latency.Store(before + (int64(time.Since(began))-before)/8)
	if !slow.Stop() {
		w.hanging.Add(-1)
	}

	return err
}
