package fuse

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/singleflight"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/internal/retry"
)

const (
	// snapshotName is a symbolic link that takes a snapshot of all tables whenever it is resolved:
	//
	//	.snapshot -> .at/@20260301T120000.123456789Z
	//
	// The root does not list it, because find -L and ls -l would otherwise take snapshots.
	snapshotName = ".snapshot"

	// snapshotLayout formats the time of a snapshot as its name.
	snapshotLayout = "@20060102T150405.000000000Z"

	maxSnapshots = 4096
)

// lakeSnapshot is one state of all tables, whose versions the mount's lease holds. It is safe for concurrent use.
type lakeSnapshot struct {
	name    string
	tables  *tableListing
	clock   *lease.Clock
	release func() // guarded by lakeSnapshots.mu

	openFiles atomic.Int64
	usedAt    atomic.Pointer[time.Time]
}

func (s *lakeSnapshot) touch() { s.usedAt.Store(new(s.clock.Now())) }

// open keeps the snapshot until a file is closed.
func (s *lakeSnapshot) open() (closed func()) {
	s.openFiles.Add(1)
	return func() {
		s.touch()
		s.openFiles.Add(-1)
	}
}

// versions returns the version of each table that has files, in the order of the directories.
func (l *tableListing) versions() (all []wire.TableVersion) {
	for _, info := range l.infos.Scan {
		if !info.WithoutFiles {
			all = append(all, wire.TableVersion{Table: info.ID, Version: info.Version})
		}
	}
	return all
}

// hasSameFiles reports whether two listings of a mount show the same files.
func (l *tableListing) hasSameFiles(other *tableListing) bool {
	hasSameAccess := l.cursor.Lineage == other.cursor.Lineage && l.revocations == other.revocations
	return hasSameAccess && slices.Equal(l.versions(), other.versions()) && slices.Equal(l.Dirs(), other.Dirs())
}

// takeSnapshot leases a state that includes every commit before the call. The caller must release it.
func (m *lakeFS) takeSnapshot(ctx context.Context) (*lakeSnapshot, error) {
	for range leaseAttempts {
		tables, err := m.newest.catalog.listCurrent(ctx)
		if err != nil {
			return nil, err
		}

		versions := tables.versions()
		release := m.lease.Hold(versions...)
		if err := m.lake.run(ctx, m.lease.Renew); err != nil {
			release()
			return nil, err
		}
		if m.lease.Has(versions...) {
			name := time.Now().UTC().Format(snapshotLayout)
			return &lakeSnapshot{name: name, tables: tables, clock: &m.lease.Clock, release: release}, nil
		}
		release()
	}
	return nil, fault.Errorf(fault.Conflict,
		"no snapshot was taken, because tables were dropped or expired concurrently").
		WithHint("try again")
}

// newSnapshotView returns the directory trees of a snapshot. used is called while they are in use.
func (m *lakeFS) newSnapshotView(dir string, s *lakeSnapshot, used func(*lakeView)) (v *lakeView) {
	lake := snapshotLake{Lake: m.lake, tables: s.tables, live: m.newest.catalog, used: func() { used(v) }}
	v = m.newView(dir, lake, m.dirTimeout)
	v.snapshot = s
	return v
}

// snapshotLake is a Lake that presents the tables of a lakeSnapshot.
type snapshotLake struct {
	Lake
	tables *tableListing
	live   *catalogCache
	used   func() // is called for each listing
}

// Watch returns the tables without a request. A table that can no longer be read stays in the list without a version,
// as in pastLake.Watch.
func (l snapshotLake) Watch(_ context.Context, after wire.Cursor) (wire.Changes, error) {
	l.used()
	live := l.live.latest()
	changes := wire.Changes{Cursor: wire.Cursor{Lineage: live.cursor.Lineage, Index: uint64(live.revocations) + 1}}
	if changes.Cursor == after {
		return changes, nil
	}

	changes.Reset = true
	for _, pinned := range l.tables.infos.Scan {
		info := *pinned
		if !live.has(info.ID, part.Generation(pinned)) {
			info.Version = 0
		}
		changes.Tables = append(changes.Tables, info)
	}
	return changes, nil
}

// WatchTable fails unless the table has exactly the rows that it had in the snapshot.
func (l snapshotLake) WatchTable(ctx context.Context, req wire.WatchTable) (wire.TableChanges, error) {
	pinned := l.tables.Table(part.TableDir(req.Name))
	req.At.Version = pinned.Version
	changes, err := l.Lake.WatchTable(ctx, req)
	if err != nil && !fault.IsCode(err, fault.TableNotFound) {
		return changes, err
	}

	isSameLake := changes.Cursor.Lineage == l.tables.cursor.Lineage
	if err == nil && isSameLake && part.Generation(&changes.Table) == part.Generation(pinned) {
		return changes, nil
	}
	return wire.TableChanges{}, fault.Errorf(fault.VersionNotFound,
		"since the snapshot, table %q was dropped, purged or recovered, or the access to it has changed", req.Name).
		WithHint("take a new snapshot")
}

// endedSnapshotLake is a Lake for a snapshot that the mount does not have. Its tables fail, because many programs take
// a missing directory for an empty one.
type endedSnapshotLake struct{ Lake }

// WatchTable always fails.
func (endedSnapshotLake) WatchTable(context.Context, wire.WatchTable) (wire.TableChanges, error) {
	return wire.TableChanges{}, fault.Errorf(fault.VersionNotFound,
		"the snapshot was unused for %v, or belongs to another mount", lease.GracePeriod).
		WithHint("take a new snapshot; tarn mount --snapshot keeps one until it is unmounted")
}

// lakeSnapshots has the snapshots that snapshotName has resolved to. It is safe for concurrent use.
type lakeSnapshots struct {
	mu  sync.Mutex
	all []*lakeSnapshot // oldest first
}

// add takes ownership of a snapshot and returns its name. If nothing has changed, it renews the previous snapshot
// instead, whose files the kernel may have cached.
func (r *lakeSnapshots) add(s *lakeSnapshot) (name string, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.all); n > 0 && r.all[n-1].tables.hasSameFiles(s.tables) {
		previous := r.all[n-1]
		previous.release()
		previous.release = s.release
		previous.touch()
		return previous.name, nil
	}

	if len(r.all) == maxSnapshots {
		s.release()
		return "", fault.Errorf(fault.LimitExceeded, "the mount has reached its limit of %d snapshots", maxSnapshots).
			WithHint("resolve %s once, with cd or realpath, instead of using it in every path", snapshotName)
	}
	s.touch()
	r.all = append(r.all, s)
	return s.name, nil
}

// find returns the snapshot with a name, or nil.
func (r *lakeSnapshots) find(name string) *lakeSnapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range slices.Backward(r.all) {
		if s.name == name {
			return s
		}
	}
	return nil
}

// releaseUnused releases the snapshots that have been unused since a time, and contain no process's working directory.
func (r *lakeSnapshots) releaseUnused(since time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	dirs := sync.OnceValue(workingDirectories)
	var used []*lakeSnapshot
	for _, s := range r.all {
		if s.openFiles.Load() > 0 || s.usedAt.Load().After(since) || strings.Contains(dirs(), s.name) {
			used = append(used, s)
		} else {
			s.release()
		}
	}
	r.all = used
}

// workingDirectories returns a line for each process that the mount may inspect. FUSE does not report which directories
// are in use. Reading these links causes no request to a filesystem.
func workingDirectories() string {
	var lines []string
	for _, process := range allProcesses() {
		if dir, err := os.Readlink(procPath(process, "cwd")); err == nil {
			lines = append(lines, dir)
		}
	}
	return strings.Join(lines, "\n")
}

// releaseUnused releases unused snapshots, and the names of released versions, until the mount ends.
func (m *lakeFS) releaseUnused() {
	for retry.Sleep(m.life, time.Minute) == nil {
		m.snapshots.releaseUnused(m.lease.Clock.Now().Add(-lease.GracePeriod))
		m.newest.catalog.releaseNames(m.lease.Wants)
	}
}

// snapshotLink is the inode of snapshotName.
type snapshotLink struct{ baseNode }

var (
	_ fs.NodeReadlinker = (*snapshotLink)(nil)
	_ fs.NodeGetattrer  = (*snapshotLink)(nil)
)

// Readlink takes a snapshot, unless the whole mount is one. The kernel does not cache the result.
func (n *snapshotLink) Readlink(ctx context.Context) ([]byte, syscall.Errno) {
	m := n.m
	if m.opts.Snapshot {
		return []byte("."), 0
	}
	name, err := runShared(ctx, new(singleflight.Group), "", func() (string, error) {
		s, err := m.takeSnapshot(m.life)
		if err != nil {
			return "", err
		}
		return m.snapshots.add(s)
	})
	if err != nil {
		return nil, m.fail("snapshot", "/"+snapshotName, err)
	}
	return []byte(pastName + "/" + name), 0
}

func (n *snapshotLink) fill(out *fuse.Attr) {
	n.m.attr(out, 0o777, int64(len(pastName+"/"+snapshotLayout)), n.m.started)
}

// Getattr returns the attributes of the link.
func (n *snapshotLink) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.fill(&out.Attr)
	return 0
}
