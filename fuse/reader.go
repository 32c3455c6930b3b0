package fuse

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// reader assigns a process's listings of one table to its traversals. FUSE identifies the calling thread but not its query. Most
// programs traverse in one thread, so a listing continues the thread's own traversal if possible, and otherwise helps another thread.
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
}

// hasBusyPool reports whether the caller's process may have queued listings, given its last listing by a helper. Unknown threads
// are unrelated processes.
func (req opendir) hasBusyPool(helpedAt time.Time) bool {
	return req.thread != unknownThread && req.now.Sub(helpedAt) < req.pause
}

// list returns the directory, and the walk that has served it, if any. It changes nothing and fails if it needs req.newest.
func (r *reader) list(req opendir) (f *folder, k *walk, ok bool) {
	own := r.traces[req.thread]
	k, isOwn := r.assign(own, req)
	if req.newest == nil && (k == nil || k.isIdle(req)) {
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
		own.add(req, snapshot, k != nil && k != own.subtree)
	case f.subdirectories() > 0 && req.thread != unknownThread:
		r.traces[req.thread] = newTrace(k, own, req)
	case f != nil:
		delete(r.traces, req.thread)
	}
	return f, k, true
}

// beginQuery records a listing that no walk covers. Idle walks accept no more helpers, because the process would go back in time.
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

// help records a helper's listing in a walk. It may belong to any running walk with that snapshot, so none of these becomes idle.
func (r *reader) help(k *walk, req opendir) {
	r.helpedAt = req.now
	if req.thread == unknownThread {
		return
	}
	for _, other := range r.walks {
		if other.snapshot == k.snapshot && other.pending > 0 && !other.isIdle(req) {
			other.active = req.now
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

// laterWalk returns a traversal that has moved to this thread, as goroutines do: helpers have completed the thread's own walk, and
// a later walk lacks the directory. Queries of single partitions look like helpers, so after such a query the later walk must also
// have reached the directory.
func (r *reader) laterWalk(own *trace, req opendir) *walk {
	if own.walk.pending > 0 || own.isDoubled && (own.isRepeat(req) || len(own.listed) > 2) {
		return nil
	}
	return r.find(func(k *walk) bool {
		isLater := k.start == own.walk.start && k.begun.After(own.listedAt) && !k.isIdle(req) && k.lacks(req)
		return isLater && (req.now.Sub(r.directAt) >= walkLife || k.isNext(req.dir))
	})
}

// helpedWalk returns the walk that a thread helps with a listing, or nil. It prefers a running walk to a poll. A helper may list a
// directory twice.
func (r *reader) helpedWalk(req opendir) *walk {
	if k := r.find(func(k *walk) bool { return k.hasFiles && !k.isIdle(req) && k.lacks(req) }); k != nil {
		return k
	}
	if k := r.find(func(k *walk) bool { return k.lacks(req) }); k != nil {
		return k
	}
	return r.find(func(k *walk) bool {
		return k.hasHelpers && k.served[req.dir].toHelpers < 2 && !k.isIdle(req) && k.contains(req)
	})
}

// sharedWalk returns the running walk whose snapshot a new traversal must use, or nil.
func (r *reader) sharedWalk(req opendir) *walk {
	return r.find(func(k *walk) bool { return k.isShared(req, r.helpedAt) })
}

// mustDrain reports whether a new traversal should wait until the running traversals have ended, because their shared snapshot is
// too old. The second listing of a pair never waits.
func (r *reader) mustDrain(req opendir) bool {
	own := r.traces[req.thread]
	isPair := own != nil && own.rounds == 1 && own.keepsSnapshot(req)
	if k, _ := r.assign(own, req); k != nil || isPair || req.newest.at(req.dir).subdirectories() == 0 {
		return false
	}
	k := r.sharedWalk(req)
	if k == nil || k.snapshot == req.newest {
		return false
	}
	age := req.now.Sub(k.takenAt)
	if !req.hasBusyPool(r.helpedAt) {
		return age >= walkLife
	}
	return age >= shortWalkLife || k.pending > 0 && k.snapshot.isRevokedBy(req.newest)
}

// startWalk begins a traversal. own is the thread's previous traversal, or nil.
func (r *reader) startWalk(own *trace, req opendir) *walk {
	shared := r.sharedWalk(req)
	if own != nil && own.keepsSnapshot(req) {
		shared = cmp.Or(own.subtree, own.walk)
	}
	k := newWalk(req, req.newest, req.now)
	if shared != nil && shared.snapshot.at(req.dir).subdirectories() > 0 && !shared.snapshot.isRevokedBy(req.newest) {
		k = newWalk(req, shared.snapshot, shared.takenAt)
	}
	if k.snapshot == req.newest && req.now.Sub(k.takenAt) >= shortWalkLife {
		k.takenAt = req.now
	}

	r.walks = slices.DeleteFunc(r.walks, func(old *walk) bool {
		isPoll := r.helpedAt.Before(old.begun) && len(old.served) == 1
		isAbandoned := old.snapshot != k.snapshot && (!old.hasHelpers || req.thread == unknownThread)
		return old.owner == req.thread && (isPoll || isAbandoned)
	})
	r.walks = slices.Insert(r.walks[:min(len(r.walks), maxWalks-1)], 0, k)
	return k
}

// openFile reports whether a thread may open a data file. After a traversal with mixed listings, each thread fails once, because
// engines open files in worker threads. That ends when the traversal's own thread fails, exits or begins another query.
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

// expire drops expired walks and traces, and reports whether the reader is empty.
func (r *reader) expire(now time.Time, hasExited func(thread int) bool) bool {
	r.walks = slices.DeleteFunc(r.walks, func(k *walk) bool { return k.hasExpired(now) })
	maps.DeleteFunc(r.traces, func(thread int, t *trace) bool {
		isUnreported := t.isMixed && len(t.failed) == 0
		return t.walk.hasExpired(now) && now.Sub(t.listedAt) >= lease || !isUnreported && hasExited(thread)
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
		if !yield(t.walk) || t.subtree != nil && !yield(t.subtree) {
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
