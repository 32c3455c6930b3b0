package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
)

func TestLeaseTimer(t *testing.T) {
	var timer leaseTimer
	leases := catalog.VersionLeases{{ID: "dead"}, {ID: "alive"}}
	now := time.Unix(0, 0)
	dueAfter := func(d time.Duration, hasLeader bool) string {
		now = now.Add(d)
		return fmt.Sprint(timer.tick(leases, hasLeader, now))
	}

	kit.WantEqual(t, "at the start", dueAfter(0, true), "[]")
	kit.WantEqual(t, "after a suspension, which counts as a minute", dueAfter(time.Hour, true), "[]")
	for range 3 {
		kit.WantEqual(t, "without a leader", dueAfter(time.Hour, false), "[]")
		kit.WantEqual(t, "after an election", dueAfter(time.Hour, true), "[]")
		kit.WantEqual(t, "a minute later", dueAfter(time.Minute, true), "[]")
	}
	kit.WantEqual(t, "before the timeout", dueAfter(time.Minute-1, true), "[]")
	leases[1].Sequence++
	kit.WantEqual(t, "at the timeout", dueAfter(1, true), "[{dead 0}]")
}
