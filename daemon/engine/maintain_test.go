package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// TestGroupsByDisk: a disk is looked through when a group has left it, however fast.
func TestGroupsByDisk(t *testing.T) {
	on := func(groups ...topology.GroupID) map[topology.GroupID]bool {
		all := map[topology.GroupID]bool{}
		for _, g := range groups {
			all[g] = true
		}
		return all
	}
	before := groupsByDisk{"a": on(1, 2)}
	for _, c := range []struct {
		now  groupsByDisk
		want bool
	}{{groupsByDisk{"a": on(1, 2, 3)}, false}, {groupsByDisk{"a": on(2, 3)}, true}, {groupsByDisk{}, true}} {
		if got := c.now.left("a", before); got != c.want {
			t.Errorf("%v after %v: left %v; want %v", c.now, before, got, c.want)
		}
	}
}

func TestTrashClockForgetsEmptiedDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := newTrashClock()
		if ripe := clock.olderThan(time.Hour); ripe(1) || ripe(2) {
			t.Error("a new directory has expired")
		}
		time.Sleep(2 * time.Hour)
		for range 2 { // directory 1 is gone, and directory 2 cannot be removed
			if ripe := clock.olderThan(time.Hour); !ripe(2) {
				t.Error("an old directory has not expired")
			}
		}
		if len(clock.first) != 1 {
			t.Errorf("the clock has %v; want only directory 2", clock.first)
		}
	})
}
