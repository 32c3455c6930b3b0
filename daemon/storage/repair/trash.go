package repair

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// trashGarbage moves those shard files to the trash that the newest catalog state does not need. They go in batches,
// because each move rewrites the indexes of their packs.
//
// Shards may be reassigned to this disk at any time, so each verdict is checked again under the lock that a rebuild
// needs to adopt the file (tiering.Disk.Keep). For force, see mayCollect.
func (s *Sweeper) trashGarbage(m *tiering.Disk, files []topology.ShardFile, force bool) {
	for batch := range slices.Chunk(files, maxPerCommand) {
		view := s.View()
		garbage := map[string]topology.ShardFile{}
		for _, f := range batch {
			if s.mayTrash(view, m, f, force) {
				garbage[f.String()] = f
			}
		}

		isStillGarbage := func(name string) bool {
			return s.View().Verdict(m.ID(), garbage[name]) == view.Verdict(m.ID(), garbage[name])
		}
		trashed, err := m.TrashIf(slices.Sorted(maps.Keys(garbage)), view.Index(), isStillGarbage)
		if err != nil || trashed > 0 {
			s.warnOfTrash(m, err)
		}
		s.trashed.add(trashed)
	}
}

// warnOfTrash logs the error of a move to the trash, unless the disk's previous move has failed too. err may be nil.
func (s *Sweeper) warnOfTrash(m *tiering.Disk, err error) {
	if err == nil {
		s.failing.Delete(m.ID())
	} else if _, isKnown := s.failing.Swap(m.ID(), nil); !isKnown {
		s.Logger.Warn("garbage could not be moved to the trash", "disk", m.ID(), "error", err)
	}
}

// mayTrash reports whether a file is garbage that no checkpoint needs. If it only has to wait, each sweep checks again.
func (s *Sweeper) mayTrash(view *catalog.State, m *tiering.Disk, f topology.ShardFile, force bool) bool {
	verdict := view.Verdict(m.ID(), f)
	known := inStripe(view, f)
	lingered := s.waiting.setWaiting(onDisk{m.ID(), f}, verdict == topology.Wait && known)
	forgotten := lingered && !known // its stripe was dropped and forgotten since
	garbage := verdict == topology.Trash || forgotten
	if !garbage && verdict == topology.Wait {
		garbage = failpoint.On(failpoint.CleanUnknown)
	}
	if !garbage {
		return false
	}

	knowsGarbage := func(checkpoint *catalog.State) bool { return checkpoint.Verdict(m.ID(), f) == topology.Trash }
	// A recovery finds a moved shard on its new disk. Its old copy must not take the space for the checkpoint forever.
	if !s.mayCollect(force || known, knowsGarbage, m) {
		s.waiting.setWaiting(onDisk{m.ID(), f}, true)
		return false
	}
	return true
}

// trashTorn moves a damaged shard of an unknown stripe to the trash. Unlike an intact one, it need not wait for its
// epoch to close, because no commit has a use for it. Waiting would hold up purges, which cannot read it.
func (s *Sweeper) trashTorn(view *catalog.State, m *tiering.Disk, f topology.ShardFile) {
	if view.Verdict(m.ID(), f) != topology.Wait || view.InDoubt(f) {
		return // it is ordinary garbage, or a recovery may have lost its commit
	}
	isStillUnknown := func(string) bool { return !inStripe(s.View(), f) } // otherwise repair may have replaced it
	if _, err := m.TrashIf([]string{f.String()}, view.Index(), isStillUnknown); err != nil {
		s.Logger.Warn("a torn shard could not be moved to the trash", "file", f, "disk", m.ID(), "error", err)
	}
}

// trashCount counts trashed files, so that they are logged in at most one line per minute. It is safe for concurrent
// use; the zero value is empty.
type trashCount struct {
	mu    sync.Mutex
	files int
	since time.Time // when the last line was logged
}

func (c *trashCount) add(files int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files += files
}

func (c *trashCount) log(to *slog.Logger) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files == 0 || time.Since(c.since) < time.Minute {
		return
	}
	to.Info("garbage was moved to the trash", "files", c.files)
	c.files = 0
	c.since = time.Now()
}

// inStripe reports whether the catalog knows a shard file's stripe. An unexpected file is then left over from a move,
// not awaiting its commit.
func inStripe(view *catalog.State, f topology.ShardFile) bool {
	_, known := view.Topology.Locate(f.ID)
	return known
}

// onDisk is a file on a disk of this node.
type onDisk struct {
	disk string
	file topology.ShardFile
}

// waitingFiles are the files that each sweep checks again: old copies of moved shards, which are kept until their
// stripe is complete, and garbage that waits for a checkpoint. It is safe for concurrent use; the zero value is empty.
type waitingFiles struct {
	mu    sync.Mutex
	files map[onDisk]bool
}

// setWaiting records whether a file waits, and returns the previous setting.
func (w *waitingFiles) setWaiting(f onDisk, waits bool) (before bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before = w.files[f]
	if !waits {
		delete(w.files, f)
		return before
	}
	if w.files == nil {
		w.files = map[onDisk]bool{}
	}
	w.files[f] = true
	return before
}

func (w *waitingFiles) byDisk() map[string][]topology.ShardFile {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string][]topology.ShardFile{}
	for f := range w.files {
		all[f.disk] = append(all[f.disk], f.file)
	}
	return all
}
