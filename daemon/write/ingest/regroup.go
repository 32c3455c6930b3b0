package ingest

import "time"

// RegroupDelay is the minimum time after a shared commit, so that clients that got their receipts together share the
// next one, too.
const RegroupDelay = 2 * time.Millisecond

// maxRegroupDelay limits the delay after a slow commit. Dozens of statements must fit into it, even on a busy node.
const maxRegroupDelay = 100 * time.Millisecond

// Regrouping delays the commit after a shared commit while its clients keep sending their next requests. Otherwise,
// clients that wait for each receipt split into two groups that alternate, with twice the files and flushes. It is not
// safe for concurrent use. See docs/internals/writes.md#the-cost-of-small-commits.
type Regrouping struct {
	// requests of the next commit: those that the last commit answered, and those that were queued behind it
	Expected int

	ended time.Time
	took  time.Duration
}

// Begin starts the delay after a shared commit that took from began to ended.
func (r *Regrouping) Begin(began, ended time.Time) {
	r.ended = ended
	r.took = ended.Sub(began)
}

// Delay returns how long a group with the given number of requests waits for its next request: about as long as a
// commit takes. All waits end after four times that duration, or after maxRegroupDelay.
func (r *Regrouping) Delay(now time.Time, arrived int) time.Duration {
	since := now.Sub(r.ended)
	delay := max(0, RegroupDelay-since)
	if arrived >= r.Expected {
		return delay
	}
	return max(delay, min(r.took, min(4*r.took, maxRegroupDelay)-since))
}
