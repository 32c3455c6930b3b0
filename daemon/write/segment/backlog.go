package segment

import (
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// Each scan opens every unmerged segment, so a merge backlog causes backpressure. Above slowBacklog segments, the flush
// interval grows, which gives fewer and larger segments. At MaxBacklog, the table rejects rows.
const (
	slowBacklog     = 128
	MaxBacklog      = 2048 // unmerged segments of a table
	maxBacklogDelay = 2 * time.Second
)

func (w *Writer) backlog(t catalog.TableID) int {
	if w.Backlog == nil {
		return 0
	}
	return w.Backlog(t)
}

// backlogInterval returns the minimum time between a table's group commits, given its number of unmerged segments.
func backlogInterval(waiting int) time.Duration {
	over := max(0, min(waiting, MaxBacklog)-slowBacklog)
	return maxBacklogDelay * time.Duration(over) / (MaxBacklog - slowBacklog)
}

// canMerge reports whether there is disk space for the merges of a table.
func (w *Writer) canMerge(id catalog.TableID) bool {
	view := w.Catalog.View()
	t, err := view.TableByID(id)
	if err != nil { // the table was dropped meanwhile
		return true
	}
	_, room := w.Shards.MergeTier(view, t.Options)
	return room
}

// CheckBacklog rejects rows for a table with too many unmerged segments. The error is fault.DiskFull if merges lack
// disk space, because a retry cannot succeed until space is freed.
func (w *Writer) CheckBacklog(id catalog.TableID, name string) error {
	n := w.backlog(id)
	if n < MaxBacklog {
		return nil
	}
	if !w.canMerge(id) {
		return diskFullError(fmt.Errorf(
			"%d small segments of table %q wait to be merged (limit %d), and the disks are too full for merges",
			n, name, MaxBacklog))
	}
	return fault.Errorf(fault.Unavailable,
		"table %q accepts no rows now: %d small segments wait to be merged (limit %d)", name, n, MaxBacklog).
		WithHint("try again in a few seconds; append larger batches, or raise the table's flush interval")
}

// Backpressure returns the minimum time between the group commits of a table.
func (w *Writer) Backpressure(t catalog.TableID) time.Duration { return backlogInterval(w.backlog(t)) }
