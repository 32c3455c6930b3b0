package recovery

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

// diskCheckpoint describes the last checkpoint that did not skip a disk.
type diskCheckpoint struct {
	index    uint64
	isStored bool      // false: the write has failed, or the disk is being removed
	shards   shardLoad // of the disk in that state; only for slow tiers
}

// shardLoad is the total of the placement groups that use a disk. It changes with the commit of a shard, which may come
// long after its write.
type shardLoad struct{ stripes, bytes int64 }

func shardLoadOf(view *catalog.State, m *tiering.Disk) (load shardLoad) {
	for _, g := range view.Topology.Groups() {
		if slices.ContainsFunc(g.Slots, func(s topology.Slot) bool { return s.Disk == m.ID() }) {
			stripes, bytes, _ := view.Topology.GroupLoad(g.ID)
			load.stripes += int64(stripes)
			load.bytes += bytes
		}
	}
	return load
}

func isOnSlowTier(view *catalog.State, m *tiering.Disk) bool {
	d, known := view.Topology.Disk(m.ID())
	return known && tiering.IsSlow(d.Tier)
}

// record notes the outcome of a checkpoint on a disk.
func (c *Checkpointer) record(view *catalog.State, m *tiering.Disk, isStored bool) {
	last := diskCheckpoint{index: view.Index(), isStored: isStored}
	if isStored && isOnSlowTier(view, m) {
		last.shards = shardLoadOf(view, m)
		c.cfg.Manifests.Unsaved.Send() // the disk may have missed manifests that this checkpoint does not need
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onDisk[m.ID()] = last
}

// UpdateIdle makes each disk of a slow tier idle that was not used since the previous call, and whose checkpoint knows
// its shards. It wakes all other disks. At least one working disk stays active, for the newest checkpoint.
func (c *Checkpointer) UpdateIdle() {
	c.saving <- struct{}{} // no disk may become idle between its manifests and its checkpoint
	defer func() { <-c.saving }()
	c.mu.Lock()
	defer c.mu.Unlock()

	view := c.cfg.View()
	disks := c.cfg.Disks()
	working := slices.DeleteFunc(replica.Staying(view, disks), func(m *tiering.Disk) bool {
		return !c.onDisk[m.ID()].isStored || m.Suspect() != nil
	})
	mayRest := slices.DeleteFunc(slices.Clone(working), func(m *tiering.Disk) bool { return !isOnSlowTier(view, m) })
	if len(working) > 0 && len(mayRest) == len(working) {
		mayRest = mayRest[1:]
	}

	for _, m := range disks {
		if slices.Contains(mayRest, m) && c.onDisk[m.ID()].shards == shardLoadOf(view, m) {
			m.Rest()
		} else {
			m.Wake()
		}
	}
}
