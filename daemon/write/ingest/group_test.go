package ingest

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestIdleGroupEnds expects that the group of an idle table ends, but not while an append
// is joining it.
func TestIdleGroupEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(Config{Logger: slog.New(slog.DiscardHandler)})
		defer g.Close()
		there := func() bool { g.mu.Lock(); defer g.mu.Unlock(); return len(g.groups) > 0 }
		gr, err := g.group(&catalog.Snapshot{ID: 7, Name: "t"})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(groupIdleTimeout + time.Second)
		if !there() {
			t.Error("the group has ended while an append was about to join it")
		}
		gr.joined()
		time.Sleep(groupIdleTimeout + time.Second)
		if there() {
			t.Errorf("the group is still there %v after the last append", groupIdleTimeout)
		}
	})
}

// TestGroupDelay expects one commit in each interval, and a short delay for simultaneous
// appends.
func TestGroupDelay(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ interval, sinceBegan, sinceShared, want time.Duration }{
		{20 * ms, time.Hour, time.Hour, 0}, // an idle table
		{20 * ms, 5 * ms, time.Hour, 15 * ms},
		{20 * ms, 60 * ms, 0, RegroupDelay},       // commits are slow
		{0, ms, time.Hour, 0},                     // the statements of one client
		{2 * time.Second, 500 * ms, 0, 1500 * ms}, // slowed by a backlog
	} {
		if got := groupDelay(c.interval, c.sinceBegan, c.sinceShared); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
