package sim

import (
	"time"

	"github.com/tarnlake/tarn/daemon/storage/repair"
)

// keepScrub saves the progress of a scrub, if the node has power.
func (n *node) keepScrub(l *process, disk string, st repair.ScrubState) {
	if !l.power.change() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.scrubbed[disk] = st
}

func (n *node) scrubState(disk string) repair.ScrubState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.scrubbed[disk]
}

// scrubAll scrubs every disk once at full speed, and waits. A node without power starts
// again when it is back.
func (c *cluster) scrubAll() bool {
	begun := time.Now()
	return c.until(5*time.Minute, func() bool {
		lives := c.serving()
		done := len(lives) == len(c.nodes)
		for _, l := range lives {
			e := l.eng.Load()
			for _, m := range e.Shards.LocalDisks() {
				s, _ := e.ScrubOf(m.ID())
				st := s.State()
				if st.Last.Full && !st.Last.Started.Before(begun) {
					continue
				}
				done = false
				if !st.Pass.Full || st.Pass.Started.Before(begun) {
					s.Start()
				}
			}
		}
		return done
	})
}
