package ingest

import (
	"testing"
	"time"
)

func TestRegrouping(t *testing.T) {
	const ms = time.Millisecond
	began := time.Unix(1e9, 0)
	if got := new(Regrouping).Delay(began, 1); got != 0 {
		t.Errorf("an idle table waits for %v", got)
	}

	for _, c := range []struct {
		took, since time.Duration
		arrived     int
		want        time.Duration
	}{
		{5 * ms, ms, 8, 5 * ms},
		{5 * ms, 12 * ms, 24, 5 * ms}, // requests keep arriving
		{3 * ms, 11 * ms, 24, ms},
		{5 * ms, ms, 32, ms}, // all clients are back
		{5 * ms, 3 * ms, 32, 0},
		{5 * ms, 20 * ms, 1, 0},         // the clients have left
		{15 * ms, 30 * ms, 24, 15 * ms}, // commits take longer on three nodes
		{time.Second, 0, 1, maxRegroupDelay},
		{0, 0, 1, RegroupDelay},
	} {
		r := Regrouping{Expected: 32}
		r.Begin(began, began.Add(c.took))
		if got := r.Delay(began.Add(c.took+c.since), c.arrived); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
