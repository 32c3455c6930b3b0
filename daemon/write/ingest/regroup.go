package ingest

import "time"

// RegroupDelay is the minimum time after a shared commit, so that clients that got their receipts together share the next one, too.
const RegroupDelay = 2 * time.Millisecond

// Regrouping delays the commit after a shared commit until most clients have sent their next request. Otherwise, clients that wait for
// each receipt split into two groups that alternate, with twice the files and flushes. It is not safe for concurrent use.
// See docs/decisions/0204-the-cost-of-small-commits.md.
type Regrouping struct {
	Expected int // requests of the next commit: those that the last commit answered, and those that were queued behind it

	ended   time.Time
	timeout time.Duration
}

// Begin starts the delay after a shared commit that took from began to ended.
func (r *Regrouping) Begin(began, ended time.Time) {
	r.ended = ended
	r.timeout = max(RegroupDelay, min(2*ended.Sub(began), DefaultFlushInterval))
}

// Delay returns the remaining delay for a group that has the given number of requests.
func (r *Regrouping) Delay(now time.Time, arrived int) time.Duration {
	delay := r.timeout
	if 4*arrived >= 3*r.Expected {
		delay = RegroupDelay
	}
	return max(0, delay-now.Sub(r.ended))
}
