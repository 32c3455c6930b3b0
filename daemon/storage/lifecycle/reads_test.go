package lifecycle

import (
	"math"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering/policy"
)

// TestReads: counts fade with time, survive a restart, and add up over the nodes.
func TestReads(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	r := &Reads{Now: func() time.Time { return now }}
	table := &catalog.Snapshot{
		ID:          7,
		PartitionBy: []schema.Transform{{}},
		Options: wire.TableOptions{
			StoragePolicy: "hot for 1 day, then cold; keep hot while read more than 3 times a week",
		},
	}
	old := &catalog.Segment{ID: 1}
	recent := &catalog.Segment{ID: 2}
	check := func(when string, seg *catalog.Segment, want float64) {
		t.Helper()
		if got := r.weeklyReads(table.ID, groupKey(seg)); math.Abs(got-want) > 0.01 {
			t.Errorf("%s: segment %s was read %.2f times; want %.2f", when, seg.ID, got, want)
		}
	}

	for day := range 70 { // 7 times a week
		now = now.AddDate(0, 0, 1)
		if day > 0 {
			r.Count(table, slices.Values([]*catalog.Segment{old, old}))
		}
	}
	r.Count(table, slices.Values([]*catalog.Segment{recent}))
	check("every day for ten weeks", old, 7.51)
	check("now", recent, 1)

	file := filepath.Join(t.TempDir(), "reads.json")
	if err := r.Save(nil, file); err != nil {
		t.Fatal(err)
	}
	r = &Reads{Now: r.Now}
	if err := r.Load(nil, file); err != nil {
		t.Fatal(err)
	}
	r.SetOthers([][]PartitionReads{{{table.ID, groupKey(old), 2}}, {{table.ID, groupKey(old), 1}}})
	check("after a restart, with two other nodes", old, 10.51)

	now = now.Add(3 * policy.Week)
	r.SetOthers(nil)
	check("three weeks later", recent, 0.05)
	if own := r.Own(); len(own) != 1 || own[0].Partition != groupKey(old) {
		t.Errorf("after three weeks the node still knows %v", own)
	}
	if err := r.Load(nil, filepath.Join(t.TempDir(), "missing")); err != nil {
		t.Errorf("without a file: %v", err)
	}
	r.Count(&catalog.Snapshot{ID: 8}, slices.Values([]*catalog.Segment{old}))
	if got := r.weeklyReads(8, groupKey(old)); got != 0 {
		t.Errorf("a table without a policy has %v reads", got)
	}
}
