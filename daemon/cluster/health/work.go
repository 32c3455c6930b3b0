package health

import (
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/repair"
)

// work returns the repairs, scrubs and merges in progress.
func (f Facts) work() (all []wire.Work) {
	for _, kind := range []repair.Kind{repair.Rebuild, repair.Replace, repair.Drain, repair.Rebalance} {
		if w := f.pendingWork(kind); w.Count > 0 {
			all = append(all, w)
		}
	}
	if w := f.scrub(); w.Count > 0 {
		all = append(all, w)
	}
	if waiting := f.backlog(); waiting > 0 {
		all = append(all, wire.Work{Kind: wire.WorkMerge, Count: waiting})
	}
	return all
}

// pendingWork sums up the shards waiting for one kind of repair: rebuild, replace, drain or rebalance. Each node writes
// the shards for its own disks, all kinds in one queue, so the slowest node determines the remaining time.
func (f Facts) pendingWork(kind repair.Kind) wire.Work {
	w := wire.Work{Kind: string(kind)}
	nodes := map[string]bool{}
	for _, l := range f.Shards.Pending {
		if l.Kind != kind {
			continue
		}
		w.Count += l.Shards
		w.Bytes += l.Bytes
		if !f.accepts(l.Disk) {
			w.Waiting += l.Shards
			continue
		}
		nodes[f.disk(l.Disk).Node] = true
	}

	known := w.Waiting == 0
	for node := range nodes {
		rate := f.Reports[node].Rate
		w.Rate += rate
		known = known && rate > 0
		if known {
			w.Seconds = max(w.Seconds, seconds(f.leftOn(node), rate))
		}
	}

	if !known {
		w.Seconds = 0
	}

	return w
}

// repairProgress sums up all kinds of repair, because they share one queue on each node.
func (f Facts) repairProgress() *wire.RepairProgress {
	p := new(wire.RepairProgress)
	for _, r := range f.Reports {
		p.Done += r.Rebuilt
	}
	p.Total = p.Done
	for _, l := range f.Shards.Pending {
		p.Total += l.Bytes
	}
	return p
}

// accepts reports whether rebuilt or moved shards can be written to a disk now: it is up or draining, and its node is
// up.
func (f Facts) accepts(disk string) bool {
	d := f.disk(disk)
	if d == nil || (d.State != topology.DiskUp && d.State != topology.DiskDraining) {
		return false
	}
	n := f.node(d.Node)
	return n != nil && n.State == topology.NodeUp
}

// leftOn returns how many shard bytes a node still has to rebuild or receive.
func (f Facts) leftOn(node string) (bytes int64) {
	for _, l := range f.Shards.Pending {
		if d := f.disk(l.Disk); d != nil && d.Node == node {
			bytes += l.Bytes
		}
	}
	return bytes
}

// seconds returns the seconds needed to transfer bytes at a rate in bytes per second, at least 1.
func seconds(bytes, rate int64) int64 {
	return max(1, (bytes+rate-1)/rate)
}

// scrub sums up the progress of all running disk scrubs.
func (f Facts) scrub() wire.Work {
	w := wire.Work{Kind: wire.WorkScrub}
	for _, r := range f.Reports {
		for _, d := range r.Disks {
			s := d.Scrub
			if !s.Running {
				continue
			}
			w.Count++
			w.Bytes += s.Left
			w.Rate += int64(float64(s.Bytes) / max(f.Now.Sub(s.Started), time.Second).Seconds())
		}
	}

	// Not the slowest disk's time, because the rate of a pass that has paused says nothing about its future.
	if w.Rate > 0 && w.Bytes > 0 {
		w.Seconds = seconds(w.Bytes, w.Rate)
	}
	return w
}

// backlog returns how many level 0 segments wait for a merge. Every node reports the total, so the largest number
// counts.
func (f Facts) backlog() (most int) {
	for _, r := range f.Reports {
		most = max(most, r.Backlog)
	}
	return most
}
