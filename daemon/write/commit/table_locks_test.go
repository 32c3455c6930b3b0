package commit

import (
	"runtime"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

func TestTableLocksExcludeAndLeaveNothing(t *testing.T) {
	const writers = 100
	var locks tableLocks
	var running sync.WaitGroup
	count := 0
	for range writers {
		running.Go(func() {
			defer locks.lock(7)()
			before := count
			runtime.Gosched()
			count = before + 1
		})
	}
	running.Wait()
	kit.WantEqual(t, "the count", count, writers)
	kit.WantEqual(t, "the remaining locks", len(locks.byID), 0)
}
