package ingest

import (
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// Each scan opens every unmerged segment, so a merge backlog causes backpressure. Above slowBacklog segments, the flush
// interval grows, which gives fewer and larger segments. At maxBacklog, the table rejects rows.
const (
	slowBacklog     = 128
	maxBacklog      = 2048
	maxBacklogDelay = 2 * time.Second
)

func (g *Ingester) backlog(t catalog.TableID) int {
	if g.Backlog == nil {
		return 0
	}
	return g.Backlog(t)
}

// backlogInterval returns the minimum time between a table's group commits, given its number of unmerged segments.
func backlogInterval(waiting int) time.Duration {
	over := max(0, min(waiting, maxBacklog)-slowBacklog)
	return maxBacklogDelay * time.Duration(over) / (maxBacklog - slowBacklog)
}

// canMerge reports whether there is disk space for the merges of a table.
func (g *Ingester) canMerge(id catalog.TableID) bool {
	view := g.Catalog.View()
	t, err := view.TableByID(id)
	if err != nil { // the table was dropped meanwhile
		return true
	}
	_, room := g.Shards.MergeTier(view, t.Options)
	return room
}

// checkBacklog rejects rows for a table with too many unmerged segments. The error is fault.DiskFull if merges lack
// disk space, because a retry cannot succeed until space is freed.
func (g *Ingester) checkBacklog(id catalog.TableID, name string) error {
	n := g.backlog(id)
	if n < maxBacklog {
		return nil
	}
	if !g.canMerge(id) {
		return diskFullError(fmt.Errorf(
			"%d small segments of table %q wait to be merged (limit %d), and the disks are too full for merges",
			n, name, maxBacklog))
	}
	return fault.Errorf(fault.Unavailable,
		"table %q accepts no rows now: %d small segments wait to be merged (limit %d)", name, n, maxBacklog).
		WithHint("try again in a few seconds; append larger batches, or raise the table's flush interval")
}
