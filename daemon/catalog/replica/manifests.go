package replica

import (
	"context"
	"errors"
	"iter"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/tiering"
)

// Manifests keeps a replica's manifests beside the Raft log, and on each data disk. It is safe for concurrent use.
type Manifests struct {
	*manifest.Store
	catalog          *Catalog
	storage          *raftStorage
	started, stopped chan struct{}
	ofSnapshot       map[string][]string // manifest names by snapshot id; guarded by Store.Sweep
	snapshots        int                 // lower bound for the snapshot count
}

// patience is how long a page may be unreadable on all disks and nodes before the node stops.
const patience = time.Minute

func newManifests(c *Catalog, disk *raftStorage) *Manifests {
	m := &Manifests{catalog: c, storage: disk, started: make(chan struct{}), stopped: make(chan struct{})}
	m.Store = manifest.NewStore(manifest.Config{
		Dirs:       m.Dirs,
		Sources:    func() []manifest.Dir { return m.dirsOn(c.cfg.Disks()) },
		Fetch:      m.fromPeers,
		Running:    c.open,
		Keys:       c.cfg.Keys,
		CacheBytes: c.cfg.CacheBytes,
		Logger:     c.cfg.Logger,
		Fatal:      c.failStop.kill,
		Patience:   patience,
	})
	listed, _ := disk.snapshots.List() // Raft reports the error
	m.snapshots = len(listed)
	return m
}

// Dirs returns the directories that keep copies, starting with the directory beside the Raft log.
func (m *Manifests) Dirs() []manifest.Dir {
	return m.dirsOn(Staying(m.catalog.View(), m.catalog.cfg.Disks()))
}

func (m *Manifests) dirsOn(disks []*tiering.Disk) []manifest.Dir {
	own := m.storage.manifests
	own.Reserve = lowSpace // leave space for the log, whose writes must not fail
	return append([]manifest.Dir{own}, manifest.On(disks...)...)
}

// fromPeers yields the copies of a manifest on other nodes. The leader comes first, because a new replica knows no
// other node.
func (m *Manifests) fromPeers(ctx context.Context, name string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		<-m.started
		c := m.catalog
		leader := c.Leader()
		servers := append([]Server{{Node: leader}}, c.Servers()...)
		for i, s := range servers {
			alreadyAsked := i > 0 && s.Node == leader
			if s.Node == "" || s.Node == c.cfg.Node || alreadyAsked {
				continue
			}
			content, err := c.cfg.Peers.Manifest(ctx, s.Node, name)
			if err != nil {
				c.cfg.Logger.Info("cannot fetch a manifest from a node", "manifest", name, "node", s.Node, "error", err)
			} else if !yield(content) {
				return
			}
		}
	}
}

// start begins to save manifests in the background. Raft must be running.
func (m *Manifests) start() {
	close(m.started)
	go func() {
		defer close(m.stopped)
		for m.catalog.open.Err() == nil {
			_ = m.save(m.catalog.View()) // the next checkpoint or snapshot tries again
			select {
			case <-m.Unsaved:
				m.snapshotAfter(maxReplayBytes)
			case <-m.catalog.open.Done():
			}
		}
		m.snapshotAfter(maxReplayBytes / 32)
	}()
}

func (m *Manifests) stop() { <-m.stopped }

// save fails unless a state's manifests are durable beside the Raft log or, if there is no space, on a data disk.
func (m *Manifests) save(s *catalog.State) error {
	dirs := slices.DeleteFunc(m.Dirs(), manifest.Dir.IsIdle)
	failed := m.Save(s.Manifests().Names(), dirs...)
	runtime.KeepAlive(s) // its pins make a purge wait for Save
	for dir, err := range failed {
		m.catalog.cfg.Logger.Warn("cannot save a manifest", "dir", dir.Path, "error", err)
	}

	err := failed[dirs[0]]
	isOnDataDisk := slices.ContainsFunc(dirs, func(d manifest.Dir) bool { return failed[d] == nil && !d.IsIdle() })
	if errors.Is(err, syscall.ENOSPC) && isOnDataDisk {
		return nil
	}
	return err
}

// maxReplayBytes limits the log that a start replays after a crash. Raft itself counts only entries.
const maxReplayBytes = 16 << 20

// snapshotAfter takes a Raft snapshot if a start would have to replay at least replayBytes of the log.
func (m *Manifests) snapshotAfter(replayBytes int64) {
	if c := m.catalog; c.fsm.replayBytes.Load() >= replayBytes && c.failStop.err() == nil {
		_ = c.raft.Snapshot().Error() // Raft logs a failure
	}
}

// requestSnapshot makes a Raft snapshot due, and does not wait for it.
func (m *Manifests) requestSnapshot() {
	m.catalog.fsm.replayBytes.Store(maxReplayBytes)
	m.Unsaved.Send()
}

// ScrubDisk verifies and repairs the copies on a data disk. The scrub of the first disk includes the copies beside the
// Raft log.
func (m *Manifests) ScrubDisk(ctx context.Context, disk *tiering.Disk) {
	dirs := m.Dirs()
	isFirstDisk := len(dirs) > 1 && dirs[1].Disk() == disk
	for i, d := range dirs {
		if d.Disk() == disk || (i == 0 && isFirstDisk) {
			m.Scrub(ctx, d)
		}
	}
}

// Collect deletes the manifests that no reader and no Raft snapshot needs. checkpointed lists the manifests of a disk's
// checkpoints.
func (m *Manifests) Collect(checkpointed func(*tiering.Disk) ([]string, error)) error {
	return m.Sweep(m.catalog.View().Manifests(), func(d manifest.Dir) ([]string, error) {
		return m.neededManifests(d, checkpointed)
	})
}

// Erase is Collect for a purge. It returns the manifests of older catalog states that readers have kept on a disk, or
// beside the log for nil.
func (m *Manifests) Erase(
	disk *tiering.Disk, checkpointed func(*tiering.Disk) ([]string, error),
) (kept []string, _ error) {
	dir := m.Dirs()[0]
	if disk != nil {
		dir = manifest.On(disk)[0]
	}
	// This ends the pins of unreachable states. The runtime may keep a stopped timer until its deadline, and through
	// its context the states of a finished transaction. So a purge can take a callTimeout longer.
	runtime.GC()
	if err := m.Collect(checkpointed); err != nil {
		return nil, err
	}
	return m.Store.Erase(dir, m.catalog.View().Manifests(), func() ([]string, error) {
		return m.neededManifests(dir, checkpointed)
	})
}

// neededManifests returns the manifests that a directory must keep for snapshots and checkpoints.
func (m *Manifests) neededManifests(
	d manifest.Dir, checkpointed func(*tiering.Disk) ([]string, error),
) ([]string, error) {
	names, err := m.inSnapshots()
	if tiering.IsNotExist(err) { // a new snapshot has displaced a listed one
		names, err = m.inSnapshots()
	}
	if err != nil || d.Disk() == nil {
		return names, err
	}
	more, err := checkpointed(d.Disk())
	return append(names, more...), err
}

func (m *Manifests) inSnapshots() (all []string, _ error) {
	snapshots, err := m.storage.snapshots.List()
	if err != nil {
		return nil, err
	}
	if len(snapshots) < m.snapshots { // List omits unreadable snapshots without an error
		return nil, errors.New("a Raft snapshot cannot be read")
	}
	m.snapshots = len(snapshots)

	current := map[string][]string{}
	for _, s := range snapshots {
		names, known := m.ofSnapshot[s.ID]
		if !known {
			names, err = m.inSnapshot(s.ID)
			if err != nil {
				return nil, err
			}
		}
		current[s.ID] = names
		all = append(all, names...)
	}
	m.ofSnapshot = current
	return all, nil
}

func (m *Manifests) inSnapshot(id string) ([]string, error) {
	_, r, err := m.storage.snapshots.Open(id)
	if err != nil {
		return nil, err
	}
	names, err := catalog.ManifestsOf(r)
	return names, errors.Join(err, r.Close())
}

// Entry is an encoded command with its Raft log index.
type Entry struct {
	Index   uint64
	Command []byte
}

// Entries returns the applied commands after one index up to another index. It fails if the log was compacted.
func (c *Catalog) Entries(after, last uint64) (entries []Entry, _ error) {
	for i := after + 1; i <= last; i++ {
		var l raft.Log
		if err := c.store.GetLog(i, &l); err != nil {
			return nil, err
		}
		if l.Type == raft.LogCommand && !isBarrier(l.Data) {
			entries = append(entries, Entry{i, l.Data})
		}
	}
	return entries, nil
}
