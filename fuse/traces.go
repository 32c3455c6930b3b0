package fuse

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/fault"
)

// traces assigns a process's listings of one table to its traversals, newest first. The assignment is exact for a traversal by a
// single thread. See docs/decisions/0123-a-mount-never-gives-a-wrong-count.md.
type traces []*trace

// maxTraces limits the traces of a process and table.
const maxTraces = 32

// record adds a thread's listing of a directory to the trace that it continues, or starts a trace.
func (ts *traces) record(thread int, dir string, snapshot *folder, now time.Time) {
	if snapshot.cause != nil { // the placeholder files fail the query
		return
	}
	repeated := ts.find(func(t *trace) bool { return t.isRepeat(thread, dir) })
	for _, t := range *ts {
		delete(t.last, thread)
		if t.owner == thread {
			t.resolveStart(dir)
		}
	}

	f := snapshot.at(dir)
	if repeated != nil {
		repeated.repeat(thread, dir, snapshot, now)
	} else if t := ts.continuedBy(thread, dir); t != nil {
		t.add(thread, dir, snapshot, now)
	} else if subdirectories(f) > 0 {
		ts.start(newTrace(thread, dir, snapshot, now))
	} else if f != nil { // the thread queries single partitions, so it has abandoned its traversals
		ts.drop(func(t *trace) bool { return t.owner == thread && !t.isMixed })
	}
}

// continuedBy returns the trace that expects a listing, preferably a trace of the same thread. A trace without partition listings
// is probably a poll, so other threads continue it only if it is the newest trace.
func (ts traces) continuedBy(thread int, dir string) *trace {
	if t := ts.find(func(t *trace) bool { return t.owner == thread && t.expects(thread, dir) }); t != nil {
		return t
	}
	return ts.find(func(t *trace) bool { return (t == ts[0] || len(t.listed) > 1) && t.expects(thread, dir) })
}

// start adds a trace. It replaces the owner's traces that are polls, complete and correct, or reported.
func (ts *traces) start(next *trace) {
	isPoll := func(t *trace) bool { return t.owner == next.owner && t.start == next.start && len(t.listed) == 1 }
	if poll := ts.find(isPoll); poll != nil && poll.sources[0] != next.sources[0] {
		next.oldStart = poll.listed[poll.start].folder
		next.sources = append(next.sources, poll.sources[0])
	}

	ts.drop(func(t *trace) bool {
		return isPoll(t) || t.owner == next.owner && (t.pending == 0 && !t.isMixed || !t.failedAt.IsZero())
	})
	*ts = slices.Insert((*ts)[:min(len(*ts), maxTraces-1)], 0, next)
}

// rejectOpen reports whether a thread's open of a data file must fail, because a traversal has mixed listings. Engines open files
// in other threads, so all opens fail for the time of a pause, or until the trace's owner has failed.
func (ts *traces) rejectOpen(thread int, now time.Time, pause time.Duration) (rejected bool) {
	for _, t := range *ts {
		if !t.isMixed {
			continue
		}
		if t.failedAt.IsZero() {
			t.failedAt = now
		}
		rejected = rejected || t.owner == thread || now.Sub(t.failedAt) < pause
	}
	ts.drop(func(t *trace) bool { return t.owner == thread && t.isMixed })
	return rejected
}

// errMixedListings is the error of a rejected open. A listing cannot report it, because programs skip directories that they cannot
// list. The errno is EIO, because Linux retries an open after ESTALE.
func errMixedListings(table string) error {
	return fault.Errorf(fault.Conflict, "the process has listed partitions of table %q from different versions", table).
		WithHint("run the query again, or read a fixed version below .at")
}

// expire drops the traces that have been idle for as long as a listing stays readable.
func (ts *traces) expire(now time.Time) {
	ts.drop(func(t *trace) bool { return now.Sub(t.active) >= lease })
}

func (ts traces) find(test func(*trace) bool) *trace {
	if i := slices.IndexFunc(ts, test); i >= 0 {
		return ts[i]
	}
	return nil
}

func (ts *traces) drop(test func(*trace) bool) { *ts = slices.DeleteFunc(*ts, test) }
