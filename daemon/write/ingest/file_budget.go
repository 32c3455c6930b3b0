package ingest

import (
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Each file of a group commit costs two disk flushes for each copy. So a node's tables share a budget of files. For
// example, 100 busy tables with 2 partitions each commit every 100 ms. See
// docs/internals/writes.md#the-cost-of-small-commits.
const (
	filesPerSecond = 2000
	fileBurst      = 250 * time.Millisecond // the unused budget that a node can save
	maxFileDebt    = 2 * time.Second        // less than forwardTimeout
)

// fileBudget is a token bucket that is charged after a commit, so that an idle table never waits. It is safe for
// concurrent use.
type fileBudget struct {
	mu   sync.Mutex
	paid time.Time // when the bucket is full again
	due  sync.Map  // by table id: the earliest time.Time for its next commit
}

// charge records the files of a group commit, and returns the earliest time for the table's next commit.
func (b *fileBudget) charge(now time.Time, files int) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	debt := max(0, b.paid.Sub(now)) + time.Duration(files)*time.Second/filesPerSecond
	b.paid = now.Add(min(debt, fileBurst+maxFileDebt))
	return b.paid.Add(-fileBurst)
}

func (b *fileBudget) chargeTable(table catalog.TableID, files int) {
	b.due.Store(table, b.charge(time.Now(), files))
}

// takeDue returns the earliest time for a table's next commit, and forgets it.
func (b *fileBudget) takeDue(table catalog.TableID) time.Time {
	stored, _ := b.due.LoadAndDelete(table)
	due, _ := stored.(time.Time)
	return due
}
