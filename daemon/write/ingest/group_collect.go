package ingest

import (
	"cmp"
	"time"
)

// groupBytes is the size at which a group commit starts before the flush interval ends.
const groupBytes = 8 << 20

// DefaultFlushInterval is the default for the minimum time between the group commits of a table's appends.
const DefaultFlushInterval = 20 * time.Millisecond

// collect gathers queued requests for one group commit, until any of them is due or they have groupBytes.
func (gr *group) collect(first *request) []*request {
	all := []*request{first}
	bytes := first.bytes
	timer := time.NewTimer(gr.delay(first, 1))
	defer timer.Stop()
	for due := false; bytes < groupBytes && (!due || len(gr.in) > 0); {
		select {
		case r := <-gr.in:
			all = append(all, r)
			bytes += r.bytes
			if r.statement != nil {
				timer.Reset(gr.delay(r, len(all)))
			}
		case <-timer.C:
			due = true
		case <-gr.g.ctx.Done():
			return all
		}
	}
	return all
}

// delay returns how long a request waits for its group to fill, which has the given number of requests so far. The
// flush interval limits the number of versions, and counts from the start of the last commit, so an idle table commits
// at once. Statements ignore it, because waiting makes conflicts likelier. They do wait for the file budget.
func (gr *group) delay(r *request, arrived int) time.Duration {
	interval := time.Duration(0)
	if r.statement == nil {
		arrived = gr.regroup.Expected // the interval is enough
		if t, err := gr.g.Catalog.View().TableByID(gr.table); err == nil {
			interval = cmp.Or(t.Options.FlushInterval, DefaultFlushInterval)
		}
	}
	interval = max(backlogInterval(interval, gr.g.backlog(gr.table)), gr.budgeted.Sub(gr.began))
	return max(interval-time.Since(gr.began), gr.regroup.Delay(time.Now(), arrived))
}
