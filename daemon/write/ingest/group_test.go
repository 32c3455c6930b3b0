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
