package fuse

import (
	"context"
	"maps"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/part"
)

// walks pins a snapshot for each traversal of a table. DuckDB lists a table's directory and then one partition after
// another. A commit in between must stay invisible, because it may change several partitions, and a mix of old and new
// partitions matches no version. See docs/decisions/0123-a-mount-never-gives-a-wrong-count.md. It is safe for
// concurrent use.
type walks struct {
	pause     time.Duration // the time for which a snapshot counts as the newest
	now       func() time.Time
	sleep     func(time.Duration)
	hasExited func(id int) bool // of a process or thread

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

// holdWalk keeps a walk alive while a directory is read, until leave is called. A directory that is only open, as for
// openat or flock, must not hide later commits.
type holdWalk func() (leave func())

// list returns a directory, such as "" or "/year=2025", as a thread sees it. The folder is nil if the directory does
// not exist. The function newest loads the table's directory in the newest snapshot. A new traversal may wait for the
// traversals of an older snapshot; see reader.mustWait. It returns any error from newest, or EINTR if the caller is
// killed while it waits.
func (w *walks) list(
	ctx context.Context, at place, thread int, dir string, newest func() (*folder, error),
) (_ *folder, _ holdWalk, err error) {
	req := opendir{thread: thread, dir: dir, arrived: w.now()}
	for {
		if f, hold, ok := w.tryList(at, req); ok {
			return f, hold, nil
		}
		if req.newest != nil {
			if ctx.Err() != nil && thread != unknownThread && leaves(ctx) != nil {
				return nil, nil, syscall.EINTR
			}
			w.sleep(w.pause / 25)
		}
		req.newest, err = newest()
		if err != nil {
			return nil, nil, err
		}
	}
}

// tryList fails if the listing needs the newest snapshot, and the request lacks it, or if it must wait.
func (w *walks) tryList(at place, req opendir) (f *folder, hold holdWalk, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	req.now = w.now()
	req.pause = w.pause
	f, k, ok := w.readerAt(at, req.now).list(req)
	if k == nil {
		return f, nil, ok
	}
	return f, func() func() {
		w.addOpen(k, 1)
		return sync.OnceFunc(func() { w.addOpen(k, -1) })
	}, true
}

func (w *walks) addOpen(k *walk, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	k.open += n
	k.active = w.now()
}

// readerAt returns the reader at a place, and creates it if necessary. At most once a second, it drops expired readers.
// The caller holds w.mu.
func (w *walks) readerAt(at place, now time.Time) *reader {
	if now.Sub(w.swept) >= time.Second {
		maps.DeleteFunc(w.of, func(at place, r *reader) bool {
			return w.hasExited(at.process) || r.expire(now, w.hasExited)
		})
		w.swept = now
	}
	if w.of[at] == nil {
		w.of[at] = &reader{traces: map[int]*trace{}}
	}
	return w.of[at]
}

// openFile records that a thread opens a data file. It fails with fault.Conflict after a traversal with mixed listings.
// A listing cannot report that error, because programs skip directories that they cannot list. The errno is EIO,
// because Linux retries an open after ESTALE.
func (w *walks) openFile(at place, thread int, p *tablePart) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := w.of[at]; r != nil && !r.openFile(thread, p, w.now()) {
		return fault.Errorf(fault.Conflict, "the process has listed partitions of table %q from different versions",
			p.table).
			WithHint("run the query again, or read a fixed version below .at")
	}
	return nil
}

// find resolves a path in any snapshot pinned by a walk, or returns the zero entry. A query may list a data file long
// before it looks it up.
func (w *walks) find(path string) entry {
	names := strings.Split(strings.TrimPrefix(path, "/"), "/")
	w.mu.Lock()
	defer w.mu.Unlock()
	for at, r := range w.of {
		if at.table != names[0] {
			continue
		}
		for k := range r.allWalks {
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
