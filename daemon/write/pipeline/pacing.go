package pipeline

import "time"

// groupBytes is the size at which a group is full. Its last request may exceed it.
const groupBytes = 8 << 20

// Urgency says how long a request waits for others to share its commit. The most urgent request starts the group.
type Urgency uint8

// The urgencies, from the lowest.
const (
	// AfterInterval waits for Pace.FlushInterval, which limits the number of versions.
	AfterInterval Urgency = iota

	// AfterRegrouping waits only for the clients of the previous group. It is for requests that have read the table,
	// or whose client has nothing else in flight.
	AfterRegrouping

	// AtOnce waits for nothing, as when the queues hold too much memory.
	AtOnce
)

// Pace has the minimum times from the start of one group of a table to the start of the next. So an idle table commits
// at once.
type Pace struct {
	FlushInterval time.Duration // for requests with AfterInterval, unless their group is full
	Backpressure  time.Duration // while merges lag; see Config.ThrottlesFullGroups
}

// Clients that wait for each answer tend to split into two groups that alternate, with twice the segments and flushes.
// So a group waits while the clients of the previous group keep returning, for each about as long as a commit takes.
const (
	minRegroupDelay   = 2 * time.Millisecond   // after any shared commit
	maxRegroupDelay   = 100 * time.Millisecond // dozens of statements must fit into it, even on a busy node
	maxRegroupCommits = 4                      // the same limit, in durations of the previous group
)

// demand summarizes the requests in a queue.
type demand struct {
	requests    int
	bytes       int64
	byUrgency   [AtOnce + 1]int
	lastArrival time.Time
}

// count adds a request if n is 1, and removes it if n is -1.
func (d *demand) count(t *Ticket, n int) {
	d.requests += n
	d.bytes += int64(n) * t.bytes
	d.byUrgency[t.urgency] += n
}

// groupRules are the parts of a Config that decide when a group is full, and what follows from that.
type groupRules struct {
	maxRequests         int
	throttlesFullGroups bool
}

func (r groupRules) isFull(d demand) bool {
	hasMaxRequests := r.maxRequests > 0 && d.requests >= r.maxRequests
	return hasMaxRequests || d.bytes >= groupBytes
}

// previousGroup is what pacing remembers of a table's last group. The zero value stands for an idle table.
type previousGroup struct {
	began, ended time.Time
	wasShared    bool

	// expected is the size of the next group if all clients return: the requests that have succeeded, and those that
	// were queued behind them.
	expected int
}

// nextDue returns the time at which the next group may start, unless further requests arrive. It is a pure function.
func (g previousGroup) nextDue(rules groupRules, pace Pace, waiting demand) time.Time {
	isFull := rules.isFull(waiting)
	if waiting.byUrgency[AtOnce] > 0 || (isFull && !rules.throttlesFullGroups) {
		return time.Time{}
	}

	due := g.began.Add(pace.Backpressure)
	if isFull {
		return due
	}
	if g.wasShared {
		due = later(due, g.ended.Add(minRegroupDelay))
	}
	if waiting.byUrgency[AfterRegrouping] == 0 {
		return later(due, g.began.Add(pace.FlushInterval))
	}
	if waiting.requests < g.expected {
		return later(due, g.regroupingEnd(waiting.lastArrival))
	}
	return due
}

// regroupingEnd returns the time at which the missing clients are no longer awaited.
func (g previousGroup) regroupingEnd(lastArrival time.Time) time.Time {
	took := g.ended.Sub(g.began)
	limit := min(maxRegroupCommits*took, maxRegroupDelay)
	sinceEnd := later(lastArrival, g.ended).Sub(g.ended)
	return g.ended.Add(min(sinceEnd+took, limit))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
