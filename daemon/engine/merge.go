package engine

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/index"
)

// startMerging creates the segment merger, and starts its workers unless NoMerge is set.
func (e *Engine) startMerging(g *ingest.Ingester) {
	if e.merger.Load() != nil {
		return
	}
	m := merge.New(e.MergeConfig(g))
	if !e.cfg.NoMerge {
		m.Start()
	}
	e.merger.Store(m)
}

// MergeConfig returns the configuration for this node's segment merger, which commits through the ingester g.
func (e *Engine) MergeConfig(g *ingest.Ingester) merge.Config {
	cfg := merge.Config{
		Node:      e.cfg.Replica.Node,
		View:      e.Catalog.View,
		Committer: g.Commits,
		Shards:    e.Shards,
		Open:      e.Readers.OpenSegment,
		StorageClassOf: func(view *catalog.State, t *catalog.Snapshot) shards.StorageClass {
			return repair.StorageClassOf(view, t.Options)
		},
		FullTiers: e.fullTiers,
		Crashes:   e.cfg.Crashes,
		Tiers:     e.Places,
		LessSafe:  repair.LessSafe,
		Logger:    e.cfg.Logger,
		Target:    e.cfg.MergeTarget,
		Memory:    e.cfg.Memory / 8,
		HasMemory: e.cfg.MergeRoom,
	}
	if e.cfg.Throttle != nil {
		cfg.Throttle = func(ctx context.Context, bytes int64) error { return e.cfg.Throttle(ctx, false, bytes) }
	}
	return cfg
}

// Optimize merges partitions now; see merge.Merger.Optimize.
func (e *Engine) Optimize(ctx context.Context, t *catalog.Snapshot, selected []*catalog.Segment) error {
	m := e.merger.Load()
	if m == nil {
		return fault.Errorf(fault.Unavailable, "the node is starting")
	}
	return m.Optimize(ctx, t, selected)
}

// Moved returns the new positions of a segment's rows after a merge on this node, or nil; see merge.Merger.Moved.
func (e *Engine) Moved(
	table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (map[catalog.SegmentID]index.RowNumbers, error) {
	m := e.merger.Load()
	if m == nil {
		return nil, nil
	}
	return m.Moved(table, id, rows)
}

// movedOn calls Moved on a node.
func (e *Engine) movedOn(
	ctx context.Context, node string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (map[catalog.SegmentID]index.RowNumbers, error) {
	if node == e.cfg.Replica.Node || e.moved == nil {
		return e.Moved(table, id, rows)
	}
	return e.moved(ctx, node, table, id, rows)
}

// Backlog returns how many level 0 segments of a table wait for a merge.
func (e *Engine) Backlog(t catalog.TableID) int {
	m := e.merger.Load()
	if m == nil {
		return 0
	}
	return m.Backlog(t)
}

// BacklogOfAll returns how many level 0 segments of all tables wait for a merge.
func (e *Engine) BacklogOfAll() (waiting int) {
	for _, t := range e.Catalog.View().Tables() {
		waiting += e.Backlog(t.ID)
	}
	return waiting
}

// Merges returns this node's segment merge statistics since the engine started.
func (e *Engine) Merges() merge.Totals {
	m := e.merger.Load()
	if m == nil {
		return merge.Totals{}
	}
	return m.Totals()
}

// MergesBefore reports whether a merge that was planned before a catalog index is still running.
func (e *Engine) MergesBefore(index uint64) bool {
	m := e.merger.Load()
	return m != nil && m.RunsBefore(index)
}
