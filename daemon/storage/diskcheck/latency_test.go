package diskcheck

import (
	"testing"
	"time"
)

// TestLatencies expects a disk to be slow after a minute, and no longer as soon as it is
// as fast as the others.
func TestLatencies(t *testing.T) {
	const ms = time.Millisecond
	p := &Latencies{}
	start := time.Unix(0, 0)
	for _, c := range []struct {
		at, took time.Duration
		others   []time.Duration
		slow     bool
	}{
		{0, 300 * ms, []time.Duration{2 * ms, 3 * ms, 400 * ms}, false},
		{time.Minute, 300 * ms, []time.Duration{2 * ms, 3 * ms, 400 * ms}, true},
		{70 * time.Second, 300 * ms, []time.Duration{2 * ms}, false}, // nothing to compare it with
		{80 * time.Second, 300 * ms, []time.Duration{2 * ms, 3 * ms}, false},
		{139 * time.Second, 300 * ms, []time.Duration{2 * ms, 3 * ms}, false},
		{140 * time.Second, 300 * ms, []time.Duration{2 * ms, 3 * ms}, true},
		{150 * time.Second, 300 * ms, []time.Duration{80 * ms, 90 * ms}, false}, // all are busy
		{160 * time.Second, 40 * ms, []time.Duration{1 * ms, 1 * ms}, false},    // nobody minds
		{300 * time.Second, 40 * ms, []time.Duration{1 * ms, 1 * ms}, false},
	} {
		if err := p.Evaluate(start.Add(c.at), "d", c.took, c.others); err != nil != c.slow {
			t.Errorf("after %v, %v beside %v: got %v; want slow: %v", c.at, c.took, c.others, err, c.slow)
		}
	}
}
