package fuse

import "time"

// walk is one process's traversal of the directories below a start directory, pinned to one snapshot.
type walk struct {
	snapshot *folder // the table's directory
	start    *folder
	thread   int // the thread that made all listings, or severalThreads

	begun  time.Time
	active time.Time // when the process last opened or closed a directory
	listed time.Time // when it last opened the start directory
	read   time.Time // when opened last grew

	open   int                 // directories that are being read
	rounds int                 // listings of the start directory
	seen   map[*folder]int     // listings of each directory below it
	opened map[*tablePart]bool // files of those directories
}

const (
	// walkLimit is how long queries may join a walk that is idle between two directories. After that, a shorter idle time ends
	// the walk, so that a process that never visits all directories still sees new rows.
	walkLimit = 10 * time.Second

	// walkLife is how long an unfinished walk is kept while its process neither lists a directory nor opens another file.
	walkLife = time.Minute
)

func newWalk(snapshot, start *folder, thread int, now time.Time) *walk {
	return &walk{snapshot: snapshot, start: start, thread: thread, begun: now, seen: map[*folder]int{}, opened: map[*tablePart]bool{}}
}

// enter records a listing of directory f.
func (k *walk) enter(f *folder, thread int, now time.Time) {
	if f == k.start {
		k.rounds++
		k.listed = now
	} else {
		k.seen[f]++
	}
	if thread != k.thread {
		k.thread = severalThreads
	}
	k.active = now
}

// openFile keeps the walk alive for a program that reads each partition before it lists the next, such as cp -r. Only the first
// open of a file is progress.
func (k *walk) openFile(p *tablePart, now time.Time) {
	if f := k.snapshot.find(p.dirs).folder; k.seen[f] > 0 && f.get(p.name).ok() && !k.opened[p] && !k.hasExpired(now) {
		k.opened[p] = true
		k.read = now
	}
}

// covers reports whether a listing of directory f continues the walk, and so must see its snapshot. For t/**/*.parquet DuckDB
// lists every directory twice; for t/*/**/*.parquet only the table's subdirectories.
func (k *walk) covers(f *folder, thread int, now time.Time, pause time.Duration) bool {
	rests := k.idle(now) >= pause
	switch {
	case f == k.start:
		return !rests && !k.over(now, pause, thread)
	case k.seen[f] < k.rounds && k.snapshot.cause == nil:
		return !k.hasExpired(now)
	}
	return !rests && k.seen[f] < 2*k.rounds
}

// over reports whether the walk has ended, so that the next listing of its start directory may see a newer snapshot.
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

// isPoll reports whether another listing of the start directory seems to continue a polling loop, which must see new partitions.
// A query's second listing usually follows much sooner than the mean polling interval.
func (k *walk) isPoll(now time.Time) bool {
	return k.rounds > 2 && now.Sub(k.listed) >= now.Sub(k.begun)/time.Duration(2*k.rounds)
}

func (k *walk) idle(now time.Time) time.Duration {
	if k.open > 0 {
		return 0
	}
	return now.Sub(k.active)
}

func (k *walk) hasExpired(now time.Time) bool {
	return k.idle(now) >= walkLife && now.Sub(k.read) >= walkLife
}

// finished reports whether every directory has been listed as often as the start directory.
func (k *walk) finished() bool {
	return k.start.every(func(f *folder) bool { return f == k.start || k.seen[f] >= k.rounds })
}
