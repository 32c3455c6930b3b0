package daemon

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/internal/job"
)

// clockInterval is the interval between clock checks.
const clockInterval = time.Second

// clockJob logs when the node's clock becomes wrong, and when it is right again.
func (n *Node) clockJob() job.Job {
	wrong := false
	return job.Job{Name: "clock-check", Delay: clockInterval, Every: clockInterval, Run: func(context.Context) error {
		err := n.clock.Wrong()
		switch {
		case err != nil && !wrong:
			n.cfg.Logger.Error("the clock of this node is wrong; until it is right, versions do not expire",
				"error", err)
		case err == nil && wrong:
			n.cfg.Logger.Info("the clock of this node is right again")
		}
		wrong = err != nil
		return nil
	}}
}

// clockReport describes what is wrong with the node's clock, or returns "".
func (n *Node) clockReport() string {
	if err := n.clock.Wrong(); err != nil {
		return err.Error()
	}
	return ""
}

// watchClock registers the clock offset metric.
func (m *nodeMetrics) watchClock(n *Node) {
	m.gauge("tarn_clock_ahead_seconds",
		"Offset of this node's clock from the other nodes, or size of its last jump; positive: ahead.",
		func() float64 { return n.clock.Ahead().Seconds() })
}
