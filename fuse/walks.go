package fuse

import (
	"context"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/internal/files/part"
)

// walks pins a snapshot for each process that is traversing a table. DuckDB lists a table's directory and then one partition
// after another. A commit in between must stay invisible, because it may change several partitions, and a mix of old and new
// partitions matches no version.
//
// FUSE identifies the calling thread but not its query, and some engines list directories with several threads. So a process
// has one walk per table, which its concurrent queries share.
type walks struct {
	pause time.Duration // a walk that is idle for longer is not joined
	now   func() time.Time

	mu sync.Mutex
	of map[place]*walk
}

// place is the map key for a table traversal: process, table and file format.
type place struct {
	process int // 0: of another pid namespace
	format  part.Format
	table   string // directory of the table
}

// walk is one process's traversal of a table's directories, pinned to one snapshot.
type walk struct {
	root   *folder
	begun  time.Time
	active time.Time       // when the process last opened or closed a directory
	listed time.Time       // when it last opened the table's own directory
	open   int             // directories that are being read
	rounds int             // listings of the table's own directory
	seen   map[*folder]int // listings of each directory below it
	thread int             // the thread that made all listings, or severalThreads
	atRoot bool            // the last listing was of the table's own directory
	stale  *staleGlob      // nil, unless a glob may be using the previous walk's partition names
}

const (
	severalThreads = -1

	// walkLimit is how long queries may join a walk that is idle between two directories. After that, a shorter idle time ends
	// the walk, so that a process that never visits all directories still sees new rows.
	walkLimit = 10 * time.Second

	// walkLife is how long an unfinished walk is kept for a process that reads files before it lists the next directory.
	walkLife = time.Minute
)

// join returns a partition directory from the snapshot pinned for the process's current table traversal, or nil if this listing
// does not continue that traversal.
func (w *walks) join(at place, thread int, path []string) (f *folder, _ holdWalk) {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := w.of[at]
	if k == nil {
		return nil, nil
	}

	f = k.root.find(path).folder
	if f == nil || !w.covers(k, f, thread) {
		return nil, nil
	}
	hold := w.enter(k, f, thread)
	k.observe(path, f)
	return f, hold
}

// begin starts a directory walk pinned to the snapshot root, and returns the table's directory. If another thread of the
// process has just started a walk, begin joins that walk. requestedAt precedes the loading of root, which may be slow.
func (w *walks) begin(at place, thread int, root *folder, requestedAt time.Time) (f *folder, _ holdWalk) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.now()
	for other, k := range w.of {
		if k.idle(now) > walkLife {
			delete(w.of, other)
		}
	}

	old := w.of[at]
	if old != nil && w.covers(old, old.root, thread) {
		return old.root, w.enter(old, old.root, thread)
	}

	k := &walk{root: root, begun: now, seen: map[*folder]int{}, thread: thread}
	if old != nil && old.atRoot && old.idle(requestedAt) < w.pause {
		k.stale = newStaleGlob(old.root, root)
	}
	w.of[at] = k
	return k.root, w.enter(k, k.root, thread)
}

// find resolves a path in any snapshot pinned by a table traversal, or returns the zero entry. A query may list a data file
// long before it looks it up.
func (w *walks) find(path string) entry {
	names := strings.Split(strings.TrimPrefix(path, "/"), "/")
	w.mu.Lock()
	defer w.mu.Unlock()
	for at, k := range w.of {
		if at.table != names[0] || k.idle(w.now()) > walkLife {
			continue
		}
		if e := k.root.find(names[1:]); e.ok() {
			return e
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

// holdWalk keeps a walk alive while a directory is read, until leave is called. A directory that is only open, as for openat or flock,
// must not hide later commits.
type holdWalk func() (leave func())

// enter records that a table traversal has opened a directory. The caller holds w.mu.
func (w *walks) enter(k *walk, f *folder, thread int) holdWalk {
	if f == k.root {
		k.rounds++
		k.listed = w.now()
	} else {
		k.seen[f]++
	}
	if thread != k.thread {
		k.thread = severalThreads
	}
	k.active = w.now()
	k.atRoot = f == k.root

	return func() func() {
		w.addOpen(k, 1)
		return sync.OnceFunc(func() { w.addOpen(k, -1) })
	}
}

func (w *walks) addOpen(k *walk, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	k.open += n
	k.active = w.now()
}

// covers reports whether listing directory f continues the table traversal k, and so must see its pinned snapshot. For
// t/**/*.parquet DuckDB lists every directory twice; for t/*/**/*.parquet only the table's subdirectories. The caller holds
// w.mu.
func (w *walks) covers(k *walk, f *folder, thread int) bool {
	now := w.now()
	rests := k.idle(now) >= w.pause
	switch {
	case f == k.root:
		return !rests && !k.over(now, w.pause, thread)
	case k.seen[f] < k.rounds && k.root.cause == nil:
		return k.idle(now) < walkLife
	}
	return !rests && k.seen[f] < 2*k.rounds
}

// over reports whether a table traversal has ended, so that the process's next listing may see a newer snapshot.
func (k *walk) over(now time.Time, pause time.Duration, thread int) bool {
	shortPause := pause / 20
	isAlone := thread != severalThreads && k.thread == thread
	switch {
	case isAlone && len(k.seen) > 0: // it has begun another query
		return true
	case isAlone && now.Sub(k.begun) >= pause && k.isPoll(now):
		return true
	case now.Sub(k.begun) >= walkLimit && k.idle(now) >= shortPause:
		return true
	}
	return k.finished()
}

func (k *walk) idle(now time.Time) time.Duration {
	if k.open > 0 {
		return 0
	}
	return now.Sub(k.active)
}

// finished reports whether a table traversal has listed every partition directory as often as the table's own directory.
func (k *walk) finished() bool {
	return k.root.every(func(f *folder) bool { return f == k.root || k.seen[f] >= k.rounds })
}

// threads maps thread ids to process ids. It briefly caches the last result, because reading /proc takes longer than listing a
// directory. It is safe for concurrent use.
type threads struct{ last atomic.Pointer[knownThread] }

type knownThread struct {
	thread, process int
	at              time.Time
}

// callerOf returns the calling process and thread of a FUSE request, or 0 and severalThreads if they are unknown.
func (t *threads) callerOf(ctx context.Context) (process, thread int) {
	caller, ok := fuse.FromContext(ctx)
	if !ok || caller.Pid == 0 {
		return 0, severalThreads
	}
	thread = int(caller.Pid)
	if last := t.last.Load(); last != nil && last.thread == thread && time.Since(last.at) < 100*time.Millisecond {
		return last.process, thread
	}

	status, err := os.ReadFile("/proc/" + strconv.Itoa(thread) + "/status")
	if err != nil {
		return 0, severalThreads
	}
	process = threadGroup(string(status))
	t.last.Store(&knownThread{thread, process, time.Now()})
	return process, thread
}

// threadGroup returns the Tgid in the text of a /proc/PID/status.
func threadGroup(status string) int {
	for line := range strings.Lines(status) {
		if id, ok := strings.CutPrefix(line, "Tgid:"); ok {
			pid, _ := strconv.Atoi(strings.TrimSpace(id))
			return pid
		}
	}
	return 0
}
