package shards

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
)

// groupsOnDisks returns the placement groups of disks with the given weights, one on each node.
func groupsOnDisks(scheme tiering.Scheme, weights []int64) (groups []topology.Group) {
	var disks []tiering.Candidate
	for i, weight := range weights {
		disks = append(disks, tiering.Candidate{ID: fmt.Sprint(i), Node: fmt.Sprint(i), Weight: weight})
	}
	layout := kit.Must(tiering.NewTopology(disks, ""))
	for id := range layout.Groups(scheme) {
		g := topology.Group{ID: topology.GroupID(id + 1), Scheme: scheme}
		for _, disk := range kit.Must(layout.AssignDisks(tiering.Group{ID: uint64(g.ID), Scheme: scheme})) {
			g.Slots = append(g.Slots, topology.Slot{Disk: disk})
		}
		groups = append(groups, g)
	}
	return groups
}

// spreadSegments writes stripes of several tables in turns, and returns each table's segments by disk.
func spreadSegments(groups []topology.Group, tables, segments int) []map[string]int {
	spread := newStripeSpread()
	counts := make([]map[string]int, tables)
	for table := range counts {
		counts[table] = map[string]int{}
	}
	for stripe := range tables * segments / groups[0].Scheme.Data {
		table := stripe % tables
		g := spread.choose(groups, catalog.TableID(table), catalog.SegmentID(stripe))
		for _, slot := range g.Slots[:g.Scheme.Data] {
			counts[table][slot.Disk]++
		}
	}
	return counts
}

func TestStripesSpreadEachTable(t *testing.T) {
	const tables, segments, disks = 20, 96, 12
	for _, scheme := range []tiering.Scheme{{Data: 4, Parity: 2}, {Data: 8, Parity: 3}} {
		busiest := 0
		groups := groupsOnDisks(scheme, slices.Repeat([]int64{1}, disks))
		for _, counts := range spreadSegments(groups, tables, segments) {
			busiest += slices.Max(slices.Collect(maps.Values(counts)))
		}
		if mean := float64(busiest) / tables; mean > 10.5 {
			t.Errorf("%v: the busiest disk has %.1f of a table's %d segments", scheme, mean, segments)
		}
	}
}

func TestStripesFollowCapacity(t *testing.T) {
	weights := slices.Concat(slices.Repeat([]int64{1}, 12), slices.Repeat([]int64{2}, 12))
	counts := spreadSegments(groupsOnDisks(tiering.Scheme{Data: 4, Parity: 2}, weights), 1, 4000)[0]
	byWeight := map[int64]float64{}
	for disk, weight := range weights {
		byWeight[weight] += float64(counts[fmt.Sprint(disk)])
	}
	if ratio := byWeight[2] / byWeight[1]; ratio < 1.6 || ratio > 2.2 {
		t.Errorf("disks of twice the size have %.2f times the segments", ratio)
	}
}
