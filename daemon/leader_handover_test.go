package daemon

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"
)

// lockedBuffer is a buffer that several goroutines write to.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// TestStopHandsOver stops the leader, which transfers the leadership first, without an
// election.
func TestStopHandsOver(t *testing.T) {
	t.Parallel()
	log := &lockedBuffer{}
	c := &testCluster{t: t, log: slog.New(slog.NewTextHandler(log, nil))}
	c.form(3)
	c.createTable(0)
	var old int
	c.until("a handover", func() bool {
		old = c.leader()
		cfg := c.sameAddresses(old)
		c.stop(old)
		if strings.Contains(log.String(), `msg="another node leads" self=`+cfg.Name+` reason="this node stops"`) {
			return true
		}
		c.startWith(old, cfg) // on a busy machine the transfer can time out
		return false
	})
	if err := c.append((old+1)%3, 0, 10); err != nil {
		t.Error(err)
	}
}

// TestSlowLogHandsOver expects a leader with a slow log to transfer the leadership.
func TestSlowLogHandsOver(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, log: slog.New(slog.DiscardHandler)}
	c.form(3)
	old := c.leader()
	why := errors.New("slow")
	latencies := map[string]time.Duration{}
	for i, n := range c.nodes {
		latencies[n.id.Node] = time.Millisecond
		if i == old {
			latencies[n.id.Node] = time.Second
		}
	}
	for end := time.Now().Add(time.Minute); c.nodes[old].engine.Catalog.Leads(); time.Sleep(50 * time.Millisecond) {
		c.nodes[old].disks.logLatencies.Store(&latencies) // again: the node measures, too
		c.nodes[old].disks.slowLog.Store(&why)
		if time.Now().After(end) {
			t.Fatal("it goes on leading")
		}
	}
}
