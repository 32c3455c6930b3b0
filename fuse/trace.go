package fuse

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// trace records the listings of one recursive traversal. When every directory has been listed, it checks that the files are
// exactly those of one snapshot:
//
//	version 1    t/a/1  t/b/1    the traversal lists t and t/a, and pauses until its walk has ended
//	version 2    t/a/2  t/b/2    it lists t/b, and so has the files t/a/1 and t/b/2
type trace struct {
	owner   int    // the thread that listed start
	start   string // a directory, see reader
	listed  map[string]tracedListing
	pending int       // subdirectories of listed directories that have not been listed
	sources []*folder // the snapshots of the listings
	active  time.Time // of the last listing
	isSolo  bool      // the listings of other threads belong to other queries

	// DuckDB lists each directory twice, first for subdirectories and then for files. The second listing of start begins a new
	// trace, although the traversal uses the names of the first listing.
	oldStart  *folder        // the owner's preceding listing of start, while the traversal may be using its names
	last      map[int]string // by thread: the directory of a first listing, until the next listing
	isDoubled bool           // a listing was repeated

	isMixed  bool      // complete, and matches no snapshot
	failedAt time.Time // the first open that it has failed
}

type tracedListing struct {
	folder  *folder // nil: the directory no longer existed
	byOwner bool
}

func newTrace(thread int, dir string, snapshot *folder, now time.Time) *trace {
	t := &trace{owner: thread, start: dir, listed: map[string]tracedListing{}, last: map[int]string{}, pending: 1}
	t.store(thread, dir, snapshot, now)
	return t
}

// contains reports whether a directory is an entry in the listing of its parent.
func (t *trace) contains(dir string) bool {
	slash := strings.LastIndexByte(dir, '/')
	if slash < 0 {
		return false
	}
	parent := t.listed[dir[:slash]].folder
	return parent != nil && parent.get(dir[slash+1:]).ok()
}

// expects reports whether a thread's listing may continue the traversal.
func (t *trace) expects(thread int, dir string) bool {
	l, isListed := t.listed[dir]
	if thread == t.owner {
		return t.contains(dir) && !l.byOwner
	}
	return t.contains(dir) && !isListed && !t.isSolo
}

// resolveStart chooses between the two listings of start, if the owner lists a subdirectory that exists in only one listing.
func (t *trace) resolveStart(dir string) {
	name, isBelow := strings.CutPrefix(dir, t.start+"/")
	if t.oldStart == nil || !isBelow || strings.Contains(name, "/") {
		return
	}
	isOld := t.oldStart.get(name).ok()
	if isOld == t.contains(dir) {
		return
	}
	if isOld {
		t.listed[t.start] = tracedListing{t.oldStart, true}
		t.dropOtherThreads()
	}
	t.oldStart = nil
}

// isRepeat reports whether a thread's listing is the second of a pair.
func (t *trace) isRepeat(thread int, dir string) bool {
	return dir != "" && t.last[thread] == dir && (t.pending > 0 || t.isDoubled)
}

// add records the first listing of a directory.
func (t *trace) add(thread int, dir string, snapshot *folder, now time.Time) {
	if _, isListed := t.listed[dir]; isListed {
		t.dropOtherThreads()
	}
	t.store(thread, dir, snapshot, now)
	t.last[thread] = dir
	t.check(t.pending == 0)
}

// dropOtherThreads removes the listings of other threads, which have turned out to belong to other queries.
func (t *trace) dropOtherThreads() {
	t.isSolo = true
	maps.DeleteFunc(t.listed, func(_ string, l tracedListing) bool { return !l.byOwner })
	t.pending = 1
	for _, l := range t.listed {
		t.pending += subdirectories(l.folder) - 1
	}
}

// repeat records the second listing of a directory.
func (t *trace) repeat(thread int, dir string, snapshot *folder, now time.Time) {
	t.isDoubled = true
	t.store(thread, dir, snapshot, now)
	t.check(t.pending == 0 || t.oldStart != nil && t.pending+subdirectories(t.oldStart) == subdirectories(t.listed[t.start].folder))
}

// store keeps the subdirectories of a directory's first listing, and the files of its last listing.
func (t *trace) store(thread int, dir string, snapshot *folder, now time.Time) {
	f := snapshot.at(dir)
	switch old, isListed := t.listed[dir]; {
	case !isListed:
		t.pending += subdirectories(f) - 1
	case subdirectories(old.folder) > 0 || subdirectories(f) > 0:
		f = old.folder
	}
	t.listed[dir] = tracedListing{f, thread == t.owner}
	t.active = now

	if len(t.sources) == 0 || t.sources[len(t.sources)-1] != snapshot {
		t.sources = append(t.sources, snapshot)
	}
}

func (t *trace) check(isComplete bool) {
	t.isMixed = isComplete && len(t.sources) > 1 && !slices.ContainsFunc(t.sources, t.matches)
}

func subdirectories(f *folder) int {
	if f == nil || f.hasParts() {
		return 0
	}
	return f.entries.Len()
}

// matches reports whether the listed files are exactly the files of a snapshot.
func (t *trace) matches(snapshot *folder) bool {
	partitions := 0
	for dir, l := range t.listed {
		if l.folder == nil || !l.folder.hasParts() {
			continue
		}
		if f := snapshot.at(dir); f == nil || f != l.folder && !slices.Equal(f.entries.Keys(), l.folder.entries.Keys()) {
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
