package node_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestStopHandsOver stops the leader, which transfers the leadership first, without an
// election.
func TestStopHandsOver(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		log := &kit.Buffer{}
		c := &testnode.Cluster{T: t, Config: daemon.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}}
		c.Form(3)
		c.CreateNumbers(0)
		var old int
		c.Until("a handover", func() bool {
			old = c.Leader()
			cfg := c.SameAddresses(old)
			c.Stop(old)
			if strings.Contains(log.String(), `msg="another node leads" self=`+cfg.Name+` reason="this node stops"`) {
				return true
			}
			c.StartWith(old, cfg) // on a busy machine the transfer can time out
			return false
		})
		if err := c.AppendNumbers((old+1)%3, 0, 10); err != nil {
			t.Error(err)
		}
	})
}

// TestSlowLogHandsOver expects a leader with a slow log to transfer the leadership.
func TestSlowLogHandsOver(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t}
		c.Form(3)
		old := c.Leader()
		why := errors.New("slow")
		latencies := map[string]time.Duration{}
		for i, n := range c.Nodes {
			latencies[n.ID.Node] = time.Millisecond
			if i == old {
				latencies[n.ID.Node] = time.Second
			}
		}
		for end := time.Now().Add(time.Minute); c.Nodes[old].Engine.Catalog.Leads(); time.Sleep(50 * time.Millisecond) {
			c.Nodes[old].SetSlowLog(latencies, why) // again: the node measures, too
			if time.Now().After(end) {
				t.Fatal("it goes on leading")
			}
		}
	})
}
