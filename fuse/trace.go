package fuse

import (
	"slices"
	"strings"
	"time"
)

// trace records one thread's listings in its current traversal. When the thread has listed every directory, the trace
// checks that the listed files match one snapshot:
//
//	version 1    t/a/1  t/b/1    the thread lists t and t/a, and pauses until its walk has expired
//	version 2    t/a/2  t/b/2    it lists t/b, and so has the files t/a/1 and t/b/2
type trace struct {
	walk    *walk
	subtree *walk // of the current subdirectory, after the trace has lost walk; it may be a new query
	start   string
	listed  map[string]*folder // by directory; nil: the directory no longer existed
	skipped map[string]bool    // listed without their parents, as for t/*/month=3/*.parquet
	pending int                // subdirectories of listed directories that have not been listed
	sources []*folder          // the snapshots of the listings

	last      string // the directory of the last listing
	listedAt  time.Time
	mayRepeat bool // the last listing was the first of a directory below start
	isDoubled bool // the thread lists each directory twice, as DuckDB does: first for subdirectories and then for files

	// Each listing of start begins a new trace, whether it is a poll or the second of a pair.
	rounds   int       // consecutive listings of start with one snapshot
	begun    time.Time // the first of these listings
	oldStart *folder   // the preceding listing of start, while the traversal may be using its names

	isUnpinned bool  // a listing has not had the walk's snapshot
	isMixed    bool  // complete, and matches no snapshot
	failed     []int // the threads whose open it has failed
}

// newTrace begins a traversal in a walk. previous is the thread's previous trace, or nil.
func newTrace(k *walk, previous *trace, req opendir) *trace {
	t := &trace{
		walk:    k,
		start:   req.dir,
		listed:  map[string]*folder{},
		skipped: map[string]bool{},
		pending: 1,
		rounds:  1,
		begun:   req.now,
	}
	t.store(req.dir, k.snapshot)
	t.last = req.dir
	t.listedAt = req.now

	switch {
	case previous == nil || previous.last != req.dir || previous.listed[req.dir] == nil:
	case previous.keepsSnapshot(req):
		t.rounds = previous.rounds + 1
		t.begun = previous.begun
		t.isDoubled = t.rounds == 2
	default:
		t.oldStart = previous.listed[req.dir]
		t.sources = append(t.sources, previous.walk.snapshot)
	}
	return t
}

// keepsSnapshot reports whether a listing seems to be the second of a pair, and not part of a polling loop, which must
// see new partitions. The second listing of a pair usually follows much sooner than the mean polling interval.
func (t *trace) keepsSnapshot(req opendir) bool {
	interval := req.now.Sub(t.listedAt)
	elapsed := req.now.Sub(t.begun)
	isPoll := t.rounds > 1 && elapsed >= req.pause && interval >= elapsed/time.Duration(2*t.rounds-1)
	return req.dir == t.last && interval < req.pause && elapsed < shortWalkLife && !isPoll &&
		!t.isFinishedByHelpers(req)
}

// isFinishedByHelpers reports whether another listing of start follows a query in a thread pool. That query may have
// pruned partitions. If the listing is the second of a pair after all, the newest snapshot is harmless as long as it
// has the same names.
func (t *trace) isFinishedByHelpers(req opendir) bool {
	k := t.walk
	return t.start == k.start &&
		(k.pending == 0 || (!k.helpedAt.Before(t.listedAt) && t.listed[t.start].hasSameNames(req.newest.at(t.start))))
}

// mayResume reports whether the thread alone can still complete the traversal.
func (t *trace) mayResume() bool { return t.pending > 0 && t.walk.pending > 0 }

// isRepeat reports whether a listing is the second of a pair below start.
func (t *trace) isRepeat(req opendir) bool {
	return t.mayRepeat && req.dir == t.last &&
		(t.isDoubled || t.pending > 0 || t.oldStart != nil || req.now.Sub(t.listedAt) < req.pause)
}

// pinnedWalk returns the walk for a listing of the traversal, or nil. A late repetition is probably a new query.
func (t *trace) pinnedWalk(req opendir) *walk {
	isLate := t.isRepeat(req) && !t.isDoubled && req.now.Sub(t.listedAt) >= req.pause
	switch k := t.subtree; {
	case isLate:
	case !t.isUnpinned && !t.walk.hasExpired(req.now):
		return t.walk
	case k != nil && (k.contains(req) || (req.dir == k.start && !k.isIdle(req))):
		return k
	}
	return nil
}

// expects reports whether the traversal has yet to list a directory.
func (t *trace) expects(dir string) bool {
	if _, isListed := t.listed[dir]; isListed || !strings.HasPrefix(dir, t.start+"/") {
		return false
	}
	parent, name := splitDir(dir)
	if _, isListed := t.listed[parent]; isListed {
		return t.contains(dir) || (parent == t.start && t.oldStart != nil && t.oldStart.get(name).ok())
	}
	return !t.skipped[dir] && t.walk.snapshot.at(dir) != nil
}

// contains reports whether a directory is an entry in the listing of its parent.
func (t *trace) contains(dir string) bool {
	parent, name := splitDir(dir)
	return t.listed[parent] != nil && t.listed[parent].get(name).ok()
}

func splitDir(dir string) (parent, name string) {
	slash := strings.LastIndexByte(dir, '/')
	return dir[:slash], dir[slash+1:]
}

// add records a listing that isRepeat or expects has accepted. k has served it, or is nil.
func (t *trace) add(req opendir, snapshot *folder, k *walk) {
	t.isUnpinned = k == nil || k == t.subtree
	if !t.isUnpinned {
		t.walk = k // a later walk may have moved to the thread
	}
	if t.subtree != nil && t.subtree.snapshot != snapshot { // the thread must not go back in time
		t.subtree = nil
	}
	isRepeat := t.isRepeat(req)
	t.isDoubled = isRepeat || (t.isDoubled && !t.mayRepeat)
	t.mayRepeat = !isRepeat
	t.last = req.dir
	t.listedAt = req.now
	t.resolveStart(req.dir)
	if !t.contains(req.dir) {
		t.skipped[req.dir] = true
		return
	}

	t.store(req.dir, snapshot)
	isComplete := t.pending == 0 ||
		(isRepeat && t.oldStart != nil && t.pending+t.oldStart.subdirectories() == t.listed[t.start].subdirectories())
	t.isMixed = isComplete && len(t.sources) > 1 && !slices.ContainsFunc(t.sources, t.matches)
}

// resolveStart chooses between the two listings of start, if a subdirectory exists in only one listing.
func (t *trace) resolveStart(dir string) {
	parent, name := splitDir(dir)
	if t.oldStart == nil || parent != t.start || t.oldStart.get(name).ok() == t.contains(dir) {
		return
	}
	if !t.contains(dir) {
		t.pending += t.oldStart.subdirectories() - t.listed[t.start].subdirectories()
		t.listed[t.start] = t.oldStart
	}
	t.oldStart = nil
}

// store keeps the subdirectories of a directory's first listing, and the files of its last listing.
func (t *trace) store(dir string, snapshot *folder) {
	f := snapshot.at(dir)
	switch old, isListed := t.listed[dir]; {
	case !isListed:
		t.pending += f.subdirectories() - 1
	case old.subdirectories() > 0 || f.subdirectories() > 0:
		f = old
	}
	t.listed[dir] = f
	if len(t.sources) == 0 || t.sources[len(t.sources)-1] != snapshot {
		t.sources = append(t.sources, snapshot)
	}
}

// matches reports whether the listed files are exactly the files of a snapshot.
func (t *trace) matches(snapshot *folder) bool {
	partitions := 0
	for dir, f := range t.listed {
		if f == nil || !f.hasParts() {
			continue
		}
		if !f.hasSameNames(snapshot.at(dir)) {
			return false
		}
		partitions++
	}

	start := snapshot.at(t.start)
	return start == nil || start.every(func(f *folder) bool {
		if f.hasParts() {
			partitions--
		}
		return partitions >= 0
	})
}
