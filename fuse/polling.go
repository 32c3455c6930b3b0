package fuse

import (
	"time"

	"github.com/tarnlake/tarn/fault"
)

// A thread that polls a table's directory must see new partitions, so its snapshot changes between two listings. But a recursive
// glob also lists every directory twice, first for subdirectories and then for files. If the snapshot changes between those
// listings, the glob misses the new partitions. isPoll makes that unlikely, and staleGlob detects it.

// isPoll reports whether another listing of the table's directory seems to continue a polling loop: a query's second listing
// usually follows much sooner than the mean polling interval.
func (k *walk) isPoll(now time.Time) bool {
	return k.rounds > 2 && now.Sub(k.listed) >= now.Sub(k.begun)/time.Duration(2*k.rounds)
}

// staleGlob detects a recursive glob that uses the previous snapshot's partition names: it lists each of those partitions twice,
// and no new partition.
type staleGlob struct {
	old     *folder // the table's directory in the previous snapshot
	pending int     // old partitions that have not been listed twice
}

// newStaleGlob returns nil if the old partition names select exactly the files of either snapshot.
func newStaleGlob(old, root *folder) *staleGlob {
	if old.hasParts() || root.hasParts() || root.cause != nil {
		return nil
	}
	var kept, unchanged int
	for name, e := range old.entries.Scan {
		now := root.get(name)
		if now.ok() {
			kept++
		}
		if now == e {
			unchanged++
		}
	}
	if kept == 0 || kept == root.entries.Len() || unchanged == old.entries.Len() {
		return nil
	}
	return &staleGlob{old: old, pending: kept}
}

// observe updates k.stale after a listing of the directory f, whose path is relative to the table's directory.
func (k *walk) observe(path []string, f *folder) {
	switch {
	case k.stale == nil:
	case len(path) == 0 || !k.stale.old.get(path[0]).ok(): // the process has the new partition names
		k.stale = nil
	case len(path) == 1 && k.seen[f] == 2:
		k.stale.pending--
	}
}

// checkOpen fails a process's first open of a data file after a stale glob. A listing cannot report the error, because programs
// skip directories that they cannot list. The errno is EIO, because Linux retries an open after ESTALE.
//
// process returns the caller's process id. It reads /proc, so it is called only after a stale glob.
func (w *walks) checkOpen(table string, process func() int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for at, k := range w.of {
		if k.stale == nil || k.stale.pending > 0 || at.table != table || k.idle(w.now()) > walkLife || at.process != process() {
			continue
		}
		k.stale = nil
		return fault.Errorf(fault.Conflict, "a glob may have missed partitions that were added to table %q between its listings", table).WithHint("run the query again")
	}
	return nil
}
