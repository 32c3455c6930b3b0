package daemon

import (
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/diskcheck"
	"github.com/tarnlake/tarn/tiering"
)

// evaluateLatencies compares this node's disk and Raft log latencies with the reports of all nodes.
func (ds *disks) evaluateLatencies(view *catalog.State, reports map[string]health.Report) {
	for _, m := range ds.n.engine.Shards.LocalDisks() {
		took, _ := ds.syncTimes.Load(m.ID())
		known, _ := took.(time.Duration)
		m.SetSlow(ds.latencies.Evaluate(time.Now(), m.ID(), known, latenciesBeside(view, m, reports)))
	}

	logs := map[string]time.Duration{}
	for node, r := range reports {
		if r.Log > 0 {
			logs[node] = r.Log
		}
	}

	others := maps.Clone(logs)
	delete(others, ds.n.id.Node)
	ds.logLatencies.Store(&logs)
	if err := ds.latencies.Evaluate(
		time.Now(), "log", logs[ds.n.id.Node], slices.Collect(maps.Values(others)),
	); err != nil {
		ds.slowLog.Store(&err)
	} else {
		ds.slowLog.Store(nil)
	}
}

// latenciesBeside returns the fsync latencies of the other disks on the same tier.
func latenciesBeside(view *catalog.State, m *tiering.Disk, reports map[string]health.Report) (all []time.Duration) {
	own, ok := view.Topology.Disk(m.ID())
	for _, r := range reports {
		for _, other := range r.Disks {
			d, known := view.Topology.Disk(other.ID)
			if ok && known && d.ID != own.ID && d.Tier == own.Tier && other.Sync > 0 {
				all = append(all, other.Sync)
			}
		}
	}
	return all
}

// logsFaster reports whether another node's Raft log is fast enough to take over from this node's slow log. Without
// this check, two slow nodes would pass the leadership back and forth.
func (ds *disks) logsFaster(node string) bool {
	latencies := ds.logLatencies.Load()
	if ds.slowLog.Load() == nil || latencies == nil {
		return true
	}
	other, known := (*latencies)[node]
	return known && diskcheck.SlowTimes*other <= (*latencies)[ds.n.id.Node]
}

// measureSync measures a disk's fsync latency. The first result is logged together with the write cache type.
func (ds *disks) measureSync(m *tiering.Disk) {
	known, again := ds.syncTimes.LoadOrStore(m.ID(), time.Duration(0))
	took, err := m.SyncTime()
	if err != nil {
		ds.syncTimes.Store(m.ID(), time.Duration(0))
		if !again {
			ds.n.cfg.Logger.Warn("cannot measure the fsync latency", "disk", m.ID(), "path", m.Dir(), "error", err)
		}
		return
	}

	ds.syncTimes.Store(m.ID(), took)
	if known.(time.Duration) > 0 {
		return
	}

	cache := diskcheck.CacheOf("/sys", m.Dir())
	level, text := diskcheck.EvaluatePower(cache, took)
	ds.n.cfg.Logger.Log(
		ds.n.background, level, text, "disk", m.ID(), "path", m.Dir(), "fsync", took, "cache", string(cache),
	)
}
