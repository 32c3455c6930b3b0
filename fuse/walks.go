package fuse

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/internal/files/part"
)

// walks pins a snapshot for each process that is traversing a table. DuckDB lists a table's directory and then one partition
// after another. A commit in between must stay invisible, because it may change several partitions, and a mix of old and new
// partitions matches no version.
//
// FUSE identifies the calling thread but not its query, and some engines list directories with several threads. So a process
// has one walk per start directory, which its concurrent queries share. A walk must end, so that the process sees new commits.
// If it ends too early, a trace detects the mixed listings. walks is safe for concurrent use.
type walks struct {
	pause     time.Duration // a walk that is idle for longer is not joined
	now       func() time.Time
	hasExited func(process int) bool

	mu    sync.Mutex
	of    map[place]*reader
	swept time.Time
}

// place is the map key of a reader.
type place struct {
	process int
	format  part.Format
	table   string // directory of the table
}

// reader is one process's traversals of a table. Directories are relative to the table's directory, as in removals.
type reader struct {
	walks  map[string]*walk // by start directory
	traces traces
}

// list returns a directory as a thread sees it: in the snapshot of the walk that the listing continues, or else in the newest
// snapshot. The folder is nil if that snapshot lacks the directory. The only errors are those of newest.
func (w *walks) list(at place, thread int, dir string, newest func() (*folder, error)) (*folder, holdWalk, error) {
	if dir != "" { // a listing of the table's directory must notice that the table was dropped
		if f, hold := w.enter(at, thread, dir, nil); f != nil {
			return f, hold, nil
		}
	}
	snapshot, err := newest()
	if err != nil {
		return nil, nil, err
	}
	f, hold := w.enter(at, thread, dir, snapshot)
	return f, hold, nil
}

// enter lists a directory in the walk that covers it, or else in the snapshot newest, unless that is nil. A directory with
// subdirectories starts a walk.
func (w *walks) enter(at place, thread int, dir string, newest *folder) (*folder, holdWalk) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	r := w.readerAt(at, now)

	snapshot := newest
	k := r.walkFor(dir, thread, now, w.pause)
	if k != nil {
		snapshot = k.snapshot
	} else if newest == nil {
		return nil, nil
	}
	f := snapshot.at(dir)
	r.traces.record(thread, dir, snapshot, now)

	if k == nil {
		if f == nil || f.hasParts() {
			return f, nil
		}
		k = newWalk(snapshot, f, thread, now)
		r.walks[dir] = k
	}
	k.enter(f, thread, now)
	return f, func() func() {
		w.addOpen(k, 1)
		return sync.OnceFunc(func() { w.addOpen(k, -1) })
	}
}

// holdWalk keeps a walk alive while a directory is read, until leave is called. A directory that is only open, as for openat or flock,
// must not hide later commits.
type holdWalk func() (leave func())

func (w *walks) addOpen(k *walk, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	k.open += n
	k.active = w.now()
}

// readerAt returns the reader at a place, and creates it if necessary. At most once a second, it drops expired readers. The
// caller holds w.mu.
func (w *walks) readerAt(at place, now time.Time) *reader {
	if now.Sub(w.swept) >= time.Second {
		maps.DeleteFunc(w.of, func(at place, r *reader) bool { return r.expire(now) || w.hasExited(at.process) })
		w.swept = now
	}
	if w.of[at] == nil {
		w.of[at] = &reader{walks: map[string]*walk{}}
	}
	return w.of[at]
}

// expire drops expired walks and traces, and reports whether the reader is empty.
func (r *reader) expire(now time.Time) bool {
	maps.DeleteFunc(r.walks, func(_ string, k *walk) bool { return k.hasExpired(now) })
	r.traces.expire(now)
	return len(r.walks) == 0 && len(r.traces) == 0
}

// walkFor returns the walk that a listing continues, or nil. Among nested walks, it prefers the most recently started query.
func (r *reader) walkFor(dir string, thread int, now time.Time, pause time.Duration) (best *walk) {
	for start := range ancestors(dir) {
		k := r.walks[start]
		if k == nil || best != nil && !k.listed.After(best.listed) {
			continue
		}
		if f := k.snapshot.at(dir); f != nil && k.covers(f, thread, now, pause) {
			best = k
		}
	}
	return best
}

// openFile records that a thread opens a data file. It fails with fault.Conflict after a traversal with mixed listings.
func (w *walks) openFile(at place, thread int, p *tablePart) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.of[at]
	if r == nil {
		return nil
	}

	now := w.now()
	for start := range ancestors("/" + strings.Join(p.dirs, "/")) {
		if k := r.walks[start]; k != nil {
			k.openFile(p, now)
		}
	}
	if r.traces.rejectOpen(thread, now, w.pause) {
		return errMixedListings(p.table)
	}
	return nil
}

// find resolves a path in any snapshot pinned by a walk, or returns the zero entry. A query may list a data file long before it
// looks it up.
func (w *walks) find(path string) entry {
	names := strings.Split(strings.TrimPrefix(path, "/"), "/")
	w.mu.Lock()
	defer w.mu.Unlock()
	for at, r := range w.of {
		if at.table != names[0] {
			continue
		}
		for _, k := range r.walks {
			if e := k.snapshot.find(names[1:]); e.ok() && !k.hasExpired(w.now()) {
				return e
			}
		}
	}
	return entry{}
}

// clear forgets all table traversals, which unpins their snapshots.
func (w *walks) clear() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.of)
}
