package fuse

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// reader assigns a process's listings of one table to its traversals. FUSE identifies the calling thread but not its
// query. Most programs traverse in one thread, so a listing continues the thread's own traversal if possible, and
// otherwise helps another thread.
type reader struct {
	walks  []*walk        // that helpers may join, newest first
	traces map[int]*trace // by thread

	helpedAt time.Time // the last listing by a helper
	directAt time.Time // the last query that began below the table's directory
}

// maxWalks limits reader.walks.
const maxWalks = 64

// opendir is a thread's request to list a directory.
type opendir struct {
	thread int
	dir    string  // relative to the table's directory, as in removals
	newest *folder // the table's directory in the newest snapshot; nil: not loaded
	now    time.Time
	pause  time.Duration // see walks.pause

	arrived time.Time // before any wait
}

// list returns the directory, and the walk that has served it, if any. It changes nothing and fails if it needs
// req.newest, or must wait.
func (r *reader) list(req opendir) (f *folder, k *walk, ok bool) {
	own := r.traces[req.thread]
	k, isOwn := r.assign(own, req)
	if (req.newest == nil && (k == nil || k.isIdle(req))) || (k == nil && r.mustWait(own, req)) {
		return nil, nil, false
	}

	if k == nil {
		r.beginQuery(req)
	}
	if k == nil && req.newest.at(req.dir).subdirectories() > 0 {
		k = r.startWalk(own, req)
		if isOwn {
			own.subtree = k
		}
	}
	snapshot := req.newest
	if k != nil {
		snapshot = r.serve(k, req)
	}

	f = snapshot.at(req.dir)
	switch {
	case isOwn:
		own.add(req, snapshot, k)
	case f.subdirectories() > 0 && req.thread != unknownThread:
		r.traces[req.thread] = newTrace(k, own, req)
	case f != nil:
		delete(r.traces, req.thread)
	}
	return f, k, true
}

// beginQuery records a listing that no walk covers. Idle walks accept no more helpers, because the process would go
// back in time.
func (r *reader) beginQuery(req opendir) {
	r.walks = slices.DeleteFunc(r.walks, func(k *walk) bool { return k.isIdle(req) })
	if req.dir != "" {
		r.directAt = req.now
	}
}

// serve records a listing in a walk, and returns the walk's snapshot.
func (r *reader) serve(k *walk, req opendir) *folder {
	if k.isIdle(req) {
		k.advance(req)
	}
	if k.isHelper(req.thread) {
		r.help(k, req)
	}
	k.serve(req)
	return k.snapshot
}

// help records a helper's listing in a walk. It may belong to any running walk with that snapshot, so none of these
// becomes idle.
func (r *reader) help(k *walk, req opendir) {
	r.helpedAt = req.now
	for _, other := range r.walks {
		if other.snapshot == k.snapshot && other.pending > 0 && !other.isIdle(req) {
			other.active = req.now
			other.helpedAt = req.now
		}
	}
}

// assign returns the walk that serves a listing, or nil, and whether the listing continues the thread's own trace.
func (r *reader) assign(own *trace, req opendir) (_ *walk, isOwn bool) {
	if own == nil {
		return r.helpedWalk(req), false
	}
	isOwn = own.isRepeat(req) || own.expects(req.dir)
	if !isOwn && (req.dir != own.start || !own.keepsSnapshot(req)) {
		return r.helpedWalk(req), false
	}

	if k := r.laterWalk(own, req); k != nil {
		return k, own.expects(req.dir) && k.snapshot == own.walk.snapshot
	}
	if isOwn {
		return own.pinnedWalk(req), true
	}
	return nil, false
}

// laterWalk returns a traversal that has moved to this thread, although the listing also fits the thread's own trace.
func (r *reader) laterWalk(own *trace, req opendir) *walk {
	if own.isDoubled && own.walk.owner == req.thread && (own.isRepeat(req) || len(own.listed) > 2) {
		return nil
	}
	return r.find(func(k *walk) bool {
		return k != own.walk && !k.isIdle(req) && k.lacks(req) && r.hasMoved(k, own, req)
	})
}

// hasMoved reports whether a walk takes precedence over a thread's trace. A helper's trace ends with its snapshot. An
// owner's trace ends when helpers have continued it, as with goroutines. Queries of single partitions look like
// helpers, so after such a query they must have completed it, and the later walk must have reached the directory.
func (r *reader) hasMoved(k *walk, own *trace, req opendir) bool {
	if own.walk.owner != req.thread {
		return req.dir == own.start || k.begun.After(own.listedAt)
	}
	if k.start != own.walk.start || !k.begun.After(own.listedAt) {
		return false
	}
	if req.now.Sub(r.directAt) < walkLife {
		return own.walk.pending == 0 && k.isNext(req.dir)
	}
	return own.walk.pending == 0 || own.walk.served[req.dir].toHelpers > 0
}

// helpedWalk returns the walk that a thread helps with a listing, or nil. A helper may list a directory twice.
func (r *reader) helpedWalk(req opendir) *walk {
	if k := r.find(func(k *walk) bool { return k.lacks(req) }); k != nil {
		return k
	}
	return r.find(func(k *walk) bool {
		return k.hasHelpers && k.served[req.dir].toHelpers < 2 && !k.isIdle(req) && k.contains(req)
	})
}

// mustWait reports whether a listing starts a traversal while helpers may still serve an older snapshot. A helper's
// listing could belong to either traversal, so the older traversal must end first.
func (r *reader) mustWait(own *trace, req opendir) bool {
	if req.newest.at(req.dir).subdirectories() == 0 || (own != nil && own.keepsSnapshot(req)) || r.mayBePair(req) {
		return false
	}
	k := r.find(func(k *walk) bool { return k.isRunning(req) && r.expectsHelpers(k, req) })
	return k != nil && k.snapshot != req.newest && !k.takenAt.After(req.arrived) &&
		req.now.Sub(req.arrived) < maxWait(k)
}

// maxWait returns the timeout for waiting on a walk. It exceeds a query engine's listing time, so later listings count
// as single-partition queries.
func maxWait(k *walk) time.Duration {
	return shortWalkLife + time.Duration(len(k.served)+k.pending)*10*time.Millisecond
}

// expectsHelpers reports whether the process uses helpers, and the walk began or had a helper recently. It is false
// during a long os.walk.
func (r *reader) expectsHelpers(k *walk, req opendir) bool {
	return req.now.Sub(r.helpedAt) < walkLife && req.now.Sub(later(k.begun, r.helpedAt)) < 4*req.pause
}

// mayBePair reports whether an unknown thread may be repeating its listing, as DuckDB does, just after the
// subdirectories have changed. It has no trace that could detect the change.
func (r *reader) mayBePair(req opendir) bool {
	k := r.sharedWalk(req)
	return req.thread == unknownThread && k != nil && req.now.Sub(k.begun) < req.pause/20 &&
		!k.snapshot.at(req.dir).hasSameNames(req.newest.at(req.dir))
}

// sharedWalk returns a running walk whose snapshot still counts as the newest, or nil.
func (r *reader) sharedWalk(req opendir) *walk {
	return r.find(func(k *walk) bool { return k.isRunning(req) && req.now.Sub(k.takenAt) < req.pause })
}

// startWalk begins a traversal. own is the thread's previous traversal, or nil.
func (r *reader) startWalk(own *trace, req opendir) *walk {
	shared := r.sharedWalk(req)
	if own != nil && own.keepsSnapshot(req) {
		shared = cmp.Or(own.subtree, own.walk)
	} else if shared != nil && shared.snapshot == req.newest {
		shared = nil
	}
	k := newWalk(req, req.newest, req.now)
	if shared != nil && shared.snapshot.at(req.dir).subdirectories() > 0 && !shared.snapshot.isRevokedBy(req.newest) {
		k = newWalk(req, shared.snapshot, shared.takenAt)
	}
	r.admit(k)
	return k
}

// admit lets helpers join a walk, unless a newer snapshot has replaced the walk's. Walks with other snapshots go on
// without helpers.
func (r *reader) admit(k *walk) {
	if r.find(func(other *walk) bool { return other.snapshot != k.snapshot && other.takenAt.After(k.takenAt) }) != nil {
		return
	}
	r.walks = slices.DeleteFunc(r.walks, func(old *walk) bool {
		isPoll := old.owner == k.owner && r.helpedAt.Before(old.begun) && len(old.served) == 1
		return isPoll || old.snapshot != k.snapshot
	})
	r.walks = slices.Insert(r.walks[:min(len(r.walks), maxWalks-1)], 0, k)
}

// openFile reports whether a thread may open a data file. After a traversal with mixed listings, each thread fails
// once, because engines open files in worker threads. That ends when the traversal's own thread fails, exits or begins
// another query.
func (r *reader) openFile(thread int, p *tablePart, now time.Time) (allowed bool) {
	dir := "/" + strings.Join(p.dirs, "/")
	for k := range r.allWalks {
		k.openFile(dir, p, now)
	}

	allowed = true
	for _, t := range r.traces {
		if t.isMixed && !slices.Contains(t.failed, thread) {
			t.failed = append(t.failed, thread)
			allowed = false
		}
	}
	if t := r.traces[thread]; t != nil && t.isMixed {
		delete(r.traces, thread)
	}
	return allowed
}

// expire drops expired walks and traces, and reports whether the reader is empty. An unfinished trace lasts as long as
// its thread.
func (r *reader) expire(now time.Time, hasExited func(thread int) bool) bool {
	r.walks = slices.DeleteFunc(r.walks, func(k *walk) bool { return k.hasExpired(now) })
	maps.DeleteFunc(r.traces, func(thread int, t *trace) bool {
		isUnreported := t.isMixed && len(t.failed) == 0
		hasEnded := hasExited(thread)
		isOld := t.walk.hasExpired(now) && now.Sub(t.listedAt) >= lease
		return (isOld && (hasEnded || !t.mayResume())) || (hasEnded && !isUnreported)
	})
	return len(r.walks)+len(r.traces) == 0
}

// allWalks yields each walk at least once.
func (r *reader) allWalks(yield func(*walk) bool) {
	for _, k := range r.walks {
		if !yield(k) {
			return
		}
	}
	for _, t := range r.traces {
		if !yield(t.walk) || (t.subtree != nil && !yield(t.subtree)) {
			return
		}
	}
}

func (r *reader) find(test func(*walk) bool) *walk {
	if i := slices.IndexFunc(r.walks, test); i >= 0 {
		return r.walks[i]
	}
	return nil
}
