package fuse

import (
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// A thread that polls a table's directory must see new partitions, so its snapshot changes between two listings. But a recursive
// glob also lists every directory twice, first for subdirectories and then for files. If the snapshot changes between those
// listings, the glob misses the new partitions. isPoll makes that unlikely, and snapshotSwitch makes it an error.

// isPoll reports whether another listing of the table's directory seems to continue a polling loop: a query's second listing
// usually follows much sooner than the mean polling interval.
func (k *walk) isPoll(now time.Time) bool {
	return k.rounds > 2 && now.Sub(k.listed) >= now.Sub(k.begun)/time.Duration(2*k.rounds)
}

// snapshotSwitch records that a thread's last listing of a table's directory had partitions that its previous listing lacked.
type snapshotSwitch struct {
	thread   int
	dir      string // of the table
	from, to *folder
}

var errSnapshotSwitch = fault.Errorf(fault.VersionNotFound, "partitions were added between two listings of the table").WithHint("list the table again")

// switchTo returns the switch from k's snapshot to root, or nil if no glob can miss a partition because of it.
func (k *walk) switchTo(root *folder, dir string, thread int) *snapshotSwitch {
	if len(k.seen) > 0 || root.hasParts() || root.cause != nil {
		return nil
	}
	for name := range root.entries.Scan {
		if !k.root.get(name).ok() {
			return &snapshotSwitch{thread: thread, dir: dir, from: k.root, to: root}
		}
	}
	return nil
}

// refusal returns a failing directory if this listing of a partition may belong to a glob that has missed new partitions, or nil.
// A partition's first listing succeeds, because a program that lists each directory once has the new partition names.
func (k *walk) refusal(thread int, path []string) *folder {
	s := k.switched
	if s == nil || len(path) != 1 || k.rounds > 1 && thread != s.thread {
		return nil
	}
	if f := s.to.get(path[0]).folder; f != nil && k.seen[f] == 0 {
		return nil
	}
	return s.failing(path[0])
}

// failing returns the directory of a changed or dropped partition, with a placeholder file as in newOutage. It returns nil for
// other partitions, and if s is nil.
func (s *snapshotSwitch) failing(partition string) *folder {
	if s == nil {
		return nil
	}
	from, to := s.from.get(partition).folder, s.to.get(partition).folder
	if from == nil || from == to {
		return nil
	}

	f := &folder{cause: errSnapshotSwitch}
	if to != nil {
		for name, e := range to.entries.Scan { // clone must not run concurrently with an edit
			f.entries.Load(name, e)
		}
	}
	p := unavailablePart(wire.TableInfo{ID: s.dir, Committed: s.to.mtime}, 0, f.cause)
	p.dir = s.dir
	f.entries.Set(p.name, entry{part: p})
	return f
}
