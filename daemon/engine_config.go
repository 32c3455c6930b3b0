package daemon

import (
	"context"
	"path/filepath"
	rt "runtime/metrics"
	"sync"

	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/blockcache"
)

// engineConfig returns the configuration of this node's storage engine.
func (n *Node) engineConfig(disks []*tiering.Disk) engine.Config {
	id := n.id.Identity // a copy, because the list of disks may change
	cfg := engine.Config{
		Disks:        disks,
		Keys:         n.keys,
		Logger:       n.cfg.Logger,
		Registration: n.disks.registration,
		Memory:       n.cfg.MemoryLimit,
		Parts:        n.parts,
		Scans:        n.scanMemory,
		Blocks:       sync.OnceValue(n.openBlocks),
		Replica: replica.Config{
			Dir:           nodedir.RaftDir(n.cfg.Dir),
			Node:          n.id.Node,
			Cluster:       n.id.Cluster,
			SnapshotEvery: n.cfg.SnapshotEvery,
			Logger:        n.cfg.Logger,
			Now:           n.clock.Now,
			Fatal:         n.cfg.Fatal,
			Protocols:     n.cfg.Protocols,
			DamageAdvice:  func() string { return id.CatalogAdvice(n.keys.Keys, n.cfg.Keys.Master, n.cfg.Dir) },
		},
		Crashes: &job.CrashBackoff{
			Dir:     filepath.Join(n.cfg.Dir, "attempts"),
			Started: n.started,
			Logger:  n.cfg.Logger,
		},
		SafeMode:    n.cfg.SafeMode,
		NoMerge:     n.cfg.NoMerge,
		MergeTarget: n.cfg.MergeTarget,
		MergeRoom:   hasMemory,
		Fill:        n.disks.fillElsewhere,
		IsShort:     n.disks.isShort,
		Slow:        n.disks.slowElsewhere,
		Throttle:    n.disks.repairThrottle(),
		Damaged: func(at topology.ShardAt, err error) {
			n.cfg.Logger.Error("a shard is damaged",
				"stripe", at.Stripe, "slot", at.Slot, "disk", at.Disk, "error", err)
		},
		LoadScrub:       n.disks.readScrub,
		KeepScrub:       n.disks.writeScrub,
		ClockWrong:      n.clock.Wrong,
		TrashFor:        n.cfg.TrashFor,
		CheckpointEvery: n.cfg.CheckpointEvery,
		IsSecondDevice:  n.secondDeviceTest(),
	}
	if n.id.Secured {
		cfg.Connect = n.connect
		cfg.Diverged = n.fail
		cfg.VersionsInUse = n.leader.VersionsInUse
		cfg.Replica.Join = n.id.Fresh
	} else {
		cfg.Replica.Bootstrap = n.id.Fresh
	}

	return cfg
}

// openBlocks opens the cache for segments on slow tiers, or returns nil. It is called at the first read of such a
// segment.
func (n *Node) openBlocks() *blockcache.Cache {
	if n.cfg.ReadCache == 0 {
		return nil
	}
	c, err := blockcache.Open(filepath.Join(n.cfg.Dir, "blocks"), n.cfg.ReadCache)
	if err != nil {
		n.cfg.Logger.Warn("cannot open the read cache; slow tiers are read without it", "error", err)
		return nil
	}
	context.AfterFunc(n.background, func() { c.Close() })
	return c
}

// connect opens the network of a node in a cluster.
func (n *Node) connect(e *engine.Engine) (engine.Network, error) {
	w, err := openNetwork(n.cfg, n.id, n.keys.Keys, n.listener, n.clock.Now, e.Epoch, n.serving.Load)
	if err != nil {
		return engine.Network{}, err
	}
	n.network = w
	return engine.Network{
		Transport: w.transport,
		Peers:     w.peers,
		Reaches:   w.links.Reaches,
		Disk:      w.peers.Disk,
		Moved:     w.peers.Moved,
		Forward:   w.peers.Forward,
	}, nil
}

// hasMemory reports whether there is memory for a merge: the live heap is below seven eighths of the limit given to
// LimitMemory. Merges wait, because queries and loads are more urgent.
func hasMemory() bool {
	heap := []rt.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	rt.Read(heap)
	live := heap[0].Value.Uint64()
	softLimit := heap[1].Value.Uint64() // six eighths of the node's limit
	return live < softLimit/6*7
}
