package ingest

import (
	"cmp"
	"time"
)

// groupBytes is the size at which a group commit starts before the flush interval ends.
const groupBytes = 8 << 20

// DefaultFlushInterval is the default for the minimum time between the group commits of a table's appends.
const DefaultFlushInterval = 20 * time.Millisecond

// RegroupDelay is the minimum time after a shared commit, so that clients that got their receipts together share the next one, too.
const RegroupDelay = 2 * time.Millisecond

// collect gathers queued requests for one group commit, until any of them is due or they have groupBytes.
func (gr *group) collect(first *request) []*request {
	all := []*request{first}
	bytes := first.bytes
	timer := time.NewTimer(gr.delay(first))
	defer timer.Stop()
	for due := false; bytes < groupBytes && (!due || len(gr.in) > 0); {
		select {
		case r := <-gr.in:
			all = append(all, r)
			bytes += r.bytes
			if r.statement != nil {
				timer.Reset(gr.delay(r))
			}
		case <-timer.C:
			due = true
		case <-gr.g.ctx.Done():
			return all
		}
	}
	return all
}

// delay returns how long a request waits for its group to fill. Statements ignore the flush interval, because waiting makes conflicts likelier.
// They do wait for the file budget.
func (gr *group) delay(r *request) time.Duration {
	interval := time.Duration(0)
	if t, err := gr.g.Catalog.View().TableByID(gr.table); err == nil && r.statement == nil {
		interval = cmp.Or(t.Options.FlushInterval, DefaultFlushInterval)
	}
	interval = max(backlogInterval(interval, gr.g.backlog(gr.table)), gr.budgeted.Sub(gr.began))
	return groupDelay(interval, time.Since(gr.began), time.Since(gr.shared))
}

// groupDelay returns the time until one interval after the last write began, which limits the number of versions, and until
// RegroupDelay after the last shared commit. So an idle table commits at once.
func groupDelay(interval, sinceBegan, sinceShared time.Duration) time.Duration {
	return max(0, interval-sinceBegan, RegroupDelay-sinceShared)
}
