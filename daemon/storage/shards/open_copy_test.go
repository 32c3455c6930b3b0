package shards

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A reader that waits for another's open must not stop virtual time, or a simulated cluster hangs.
func TestConcurrentReadersOpenCopyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opened := 0
		seg := &Segment{copies: []*segmentCopy{{open: func() (File, error) {
			opened++
			time.Sleep(time.Second)
			return nil, nil
		}}}}

		var readers sync.WaitGroup
		for range 3 {
			readers.Go(func() { seg.openCopy(0) })
		}
		readers.Wait()
		if opened != 1 {
			t.Errorf("the copy was opened %d times; want once", opened)
		}
	})
}
