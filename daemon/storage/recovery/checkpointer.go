package recovery

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
)

// Checkpointer writes catalog checkpoints to all disks of a node. A node saves a checkpoint before it collects garbage, so the
// newest checkpoint on any set of disks refers to no file that was removed from them. See docs/decisions/0177-recovery-to-a-checkpoint.md.
// It is safe for concurrent use.
type Checkpointer struct {
	view   func() *catalog.State
	disks  func() []*tiering.Disk
	logger *slog.Logger
	saving chan struct{} // a lock; the simulation's clock would stand still while goroutines wait for a mutex

	mu       sync.Mutex
	newest   *catalog.State // nil: this process has saved none
	previous uint64         // index of the checkpoint before newest
	bytes    int            // size of newest
}

// NewCheckpointer returns a Checkpointer for a node's disks. view returns the newest committed state that the node has applied.
func NewCheckpointer(view func() *catalog.State, disks func() []*tiering.Disk, logger *slog.Logger) *Checkpointer {
	return &Checkpointer{view: view, disks: disks, logger: logger, saving: make(chan struct{}, 1)}
}

// Save writes a checkpoint of the current state, unless the disks have it. It fails only if no disk accepts it; the error then
// wraps tiering.ErrDiskFull if a disk had no space.
func (c *Checkpointer) Save() error {
	c.saving <- struct{}{}
	defer func() { <-c.saving }()
	view := c.view()
	before := c.Newest()
	if before != nil && before.Index() >= view.Index() {
		return nil
	}

	var encoded bytes.Buffer
	if err := view.ForDisks().Encode(&encoded); err != nil {
		return err
	}
	if err := c.write(view, encoded.Bytes()); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = view
	c.bytes = encoded.Len()
	if before != nil {
		c.previous = before.Index()
	}
	return nil
}

// write stores an encoded checkpoint on all disks in parallel, and deletes the checkpoints of disks that are being removed, unless
// the node has no other disk.
func (c *Checkpointer) write(view *catalog.State, encoded []byte) error {
	var staying, leaving []*tiering.Disk
	for _, m := range c.disks() {
		if isLeaving(view, m.ID()) {
			leaving = append(leaving, m)
		} else {
			staying = append(staying, m)
		}
	}
	if len(staying) == 0 { // a drain may never end, and until then a recovery needs these disks
		staying = slices.DeleteFunc(leaving, func(m *tiering.Disk) bool { return isRemoved(view, m.ID()) })
		leaving = nil
	}
	if len(staying) == 0 {
		return nil // the other nodes have the catalog and all shards
	}

	content := func(w io.Writer) error {
		_, err := w.Write(encoded)
		return err
	}
	errs := make([]error, len(staying))
	var writers sync.WaitGroup
	for i, m := range staying {
		writers.Go(func() { errs[i] = m.PutCheckpoint(CheckpointName(view), content) })
	}
	writers.Wait()
	if !slices.Contains(errs, nil) {
		return fmt.Errorf("no disk of the node accepts a catalog checkpoint: %w", errors.Join(errs...))
	}

	for _, m := range leaving {
		if err := m.DropCheckpoints(); err != nil {
			c.logger.Warn("cannot delete the catalog checkpoint from a disk that is being removed", "disk", m.ID(), "path", m.Dir(), "error", err)
		}
	}
	return nil
}

// isLeaving reports whether a disk is being removed from the cluster, or was removed.
func isLeaving(view *catalog.State, disk string) bool {
	d, known := view.Topology.Disk(disk)
	return known && d.Leaves() || isRemoved(view, disk)
}

func isRemoved(view *catalog.State, disk string) bool {
	_, known := view.Topology.Disk(disk)
	return !known && len(view.Topology.Disks()) > 0
}

// Newest returns the state in the newest checkpoint that this process has saved, or nil.
func (c *Checkpointer) Newest() *catalog.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

// Previous returns the log index of the checkpoint before the newest, or 0. A recovery falls back to it if the newest is damaged
// on all disks, and then needs the files that were trashed after that index.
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
