package catalog

import (
	"bytes"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// TestSetClock commits one version with a clock that is a year ahead, and more with the right one.
// Then the time of the cluster is set.
func TestSetClock(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{})
	at := func(n uint32, when time.Time) {
		cmd := commitOf(e, table, n)
		cmd.Time = when
		w.must(cmd)
	}
	start := testStart.Add(time.Hour)
	at(1, start)
	at(2, start.AddDate(1, 0, 0))
	for n := range uint32(5) {
		at(3+n, start.Add(time.Duration(10*n+10)*time.Minute))
	}
	now := start.Add(time.Hour)
	if ahead := w.s.Time().Sub(now); ahead < 24*time.Hour {
		t.Fatalf("the time of the cluster is %v ahead; want a year", ahead)
	}
	again, err := DecodeState(bytes.NewReader(encoded(t, w.s)))
	if err != nil || !bytes.Equal(encoded(t, again), encoded(t, w.s)) {
		t.Fatalf("the state is not restored: %v", err)
	}

	cmd := Command{Change: &SetClock{To: now}}
	cmd.Time = w.s.Time() // of a node that still follows the wrong time
	w.must(cmd)
	if !w.s.Time().Equal(now) {
		t.Errorf("the time of the cluster is %v; want %v", w.s.Time(), now)
	}
	for _, c := range []struct {
		after time.Duration
		want  Version
	}{{0, 2}, {5 * time.Minute, 2}, {10 * time.Minute, 4}, {25 * time.Minute, 5}, {time.Hour, 8}} {
		got, err := w.s.Snapshot("t", expr.At{Time: start.Add(c.after)})
		if err != nil || got.Version != c.want {
			t.Errorf("after %v: %v, %v; want version %d", c.after, got, err, c.want)
		}
	}
	if again, err := DecodeState(bytes.NewReader(encoded(t, w.s))); err != nil ||
		!bytes.Equal(encoded(t, again), encoded(t, w.s)) {
		t.Errorf("the corrected state is not restored: %v", err)
	}
	if got := w.keptAfter(time.Second); len(got) != 8 {
		t.Errorf("versions %v are kept; want all 8", got)
	}
}
