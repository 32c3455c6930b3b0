package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// Checkpointer writes catalog checkpoints to the disks of a node, and decides which of them are idle. A disk gets a
// checkpoint before its garbage is collected, so the newest checkpoint on any set of disks refers to no file that was
// removed from them. See docs/internals/backup.md. It is safe for concurrent use.
type Checkpointer struct {
	cfg CheckpointConfig

	// saving is the lock that Save holds, and guards base. It is a channel, because the simulation's clock would stand
	// still while goroutines wait for a mutex.
	saving chan struct{}
	base   *checkpointBase // nil: the newest checkpoint is complete in itself

	failure atomic.Pointer[journalFailure] // nil: none

	mu       sync.Mutex                // guards the fields below
	newest   *catalog.State            // nil: this process has saved none
	previous uint64                    // index of the checkpoint before newest
	bytes    int                       // size of newest
	onDisk   map[string]diskCheckpoint // by disk id
}

// CheckpointConfig has the dependencies of a Checkpointer.
type CheckpointConfig struct {
	View      func() *catalog.State // the newest committed state that the node has applied
	Disks     func() []*tiering.Disk
	Manifests *manifest.Store
	Keys      *crypt.Keyring // nil: no encryption
	Logger    *slog.Logger

	// Log returns the commands after one index up to another index, or an error if they were compacted.
	Log func(after, last uint64) ([]replica.Entry, error)

	// IsSecondDevice reports whether a disk is on another device than the Raft log of Catalog. Nil: no disk is.
	IsSecondDevice func(*tiering.Disk) bool
	Catalog        *replica.Catalog

	// IncrementalFrom is the size of a complete checkpoint, in bytes, from which the next checkpoints are incremental;
	// default 32 KiB.
	IncrementalFrom int
}

// NewCheckpointer returns a Checkpointer for a node's disks.
func NewCheckpointer(cfg CheckpointConfig) *Checkpointer {
	cfg.IncrementalFrom = cmp.Or(cfg.IncrementalFrom, 32<<10)
	if cfg.IsSecondDevice == nil {
		cfg.IsSecondDevice = func(*tiering.Disk) bool { return false }
	}
	return &Checkpointer{cfg: cfg, saving: make(chan struct{}, 1), onDisk: map[string]diskCheckpoint{}}
}

// Save writes a checkpoint of the current state to all disks, including idle ones, unless they have it. It fails only
// if no disk accepts it; the error then wraps tiering.ErrDiskFull or ENOSPC if a disk had no space.
func (c *Checkpointer) Save() error { return c.SaveOn(c.cfg.Disks()...) }

// SaveOn is Save for the given disks, and for those that are not idle.
func (c *Checkpointer) SaveOn(disks ...*tiering.Disk) error {
	c.saving <- struct{}{}
	defer func() { <-c.saving }()

	for _, m := range disks {
		m.Wake()
	}
	newest := c.Newest(c.activeDisks()...)
	if newest != nil && newest.Index() >= c.cfg.View().Index() && c.failure.Load() == nil {
		return nil
	}
	return c.save()
}

func (c *Checkpointer) activeDisks() []*tiering.Disk {
	return slices.DeleteFunc(slices.Clone(c.cfg.Disks()), (*tiering.Disk).IsIdle)
}

// save writes a checkpoint to the active disks, and renews the journal. The caller holds c.saving.
func (c *Checkpointer) save() error {
	view := c.cfg.View()
	journalDisks := c.journalDisks(view)
	if len(journalDisks) > 0 {
		journalDisks[0].Wake()
	}

	encoded, manifests, err := c.encode(view)
	if err != nil {
		return err
	}
	content := c.cfg.Keys.Encrypt(encoded, 0)
	if err := c.write(view, c.activeDisks(), content, manifests); err != nil {
		c.base = nil // the base's manifest may be the one that cannot be read
		return err
	}
	if woken := c.wakeForJournal(view, journalDisks); len(woken) > 0 {
		_ = c.write(view, woken, content, manifests) // renewJournal records a failure
	}
	c.renewJournal(view, journalDisks) // first, because a purge deletes the journals before Newest

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.newest != nil && c.newest.Index() < view.Index() {
		c.previous = c.newest.Index()
	}
	c.newest = view
	c.bytes = len(encoded)
	return nil
}

// write stores a checkpoint and its manifests on disks in parallel. It deletes checkpoints and manifests from disks
// that are being removed.
func (c *Checkpointer) write(view *catalog.State, disks []*tiering.Disk, encoded []byte, manifests []string) error {
	staying := replica.Staying(view, disks)
	for _, m := range disks {
		if !slices.Contains(staying, m) {
			c.record(view, m, false)
		}
	}
	if len(staying) == 0 {
		return nil // the other nodes have the catalog and all shards
	}

	failed := c.cfg.Manifests.Save(manifests, manifest.On(staying...)...)
	errs := make([]error, len(staying))
	var writers contain.WaitGroup
	for i, dir := range manifest.On(staying...) {
		writers.Go(func() {
			errs[i] = failed[dir]
			if errs[i] == nil {
				errs[i] = dir.Disk().PutCheckpoint(CheckpointName(view), encoded)
			}
			c.record(view, dir.Disk(), errs[i] == nil)
		})
	}
	writers.Wait()
	if !slices.Contains(errs, nil) {
		return fmt.Errorf("no disk of the node accepts a catalog checkpoint: %w", errors.Join(errs...))
	}

	for _, m := range disks {
		if !slices.Contains(staying, m) {
			c.Drop(m)
		}
	}
	return nil
}

// Drop deletes the checkpoints and manifests of a disk that is being removed, unless another disk is mounted at its
// path.
func (c *Checkpointer) Drop(m *tiering.Disk) {
	if err := c.deleteFrom(m); err != nil {
		c.cfg.Logger.Warn("cannot delete the catalog checkpoint from a disk that is being removed",
			"disk", m.ID(), "path", m.Dir(), "error", err)
	}
}

func (c *Checkpointer) deleteFrom(m *tiering.Disk) error {
	if err := m.Check(); err != nil {
		return err
	}
	return errors.Join(m.DropCheckpoints(), c.cfg.Manifests.Drop(manifest.On(m)[0]))
}

// Newest returns the state in the newest checkpoint that this process has saved. It returns nil if there is none, or if
// that checkpoint has skipped one of the given disks.
func (c *Checkpointer) Newest(disks ...*tiering.Disk) *catalog.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasSkipped := func(m *tiering.Disk) bool { return c.onDisk[m.ID()].index < c.newest.Index() }
	if c.newest == nil || slices.ContainsFunc(disks, wasSkipped) {
		return nil
	}
	return c.newest
}

// Previous returns the log index of the checkpoint before the newest, or 0. A recovery falls back to it if the newest
// is damaged on all disks, and then needs the files that were trashed after that index.
func (c *Checkpointer) Previous() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.previous
}

// Checkpoints are spaced by their size, so that they take about 1 % of a core.
const (
	cheapBytes     = 512 << 10
	bytesPerSecond = 50 << 10
	maxSpacing     = 5 * time.Minute
)

// Spacing returns the shortest affordable interval between routine checkpoints; 0 for a small catalog.
func (c *Checkpointer) Spacing() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes < cheapBytes {
		return 0
	}
	return min(time.Duration(c.bytes/bytesPerSecond)*time.Second, maxSpacing)
}
