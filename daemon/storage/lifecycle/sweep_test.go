package lifecycle

import (
	"fmt"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

const (
	testSegments = 5 * mvcc.WindowSize
	perPartition = testSegments / 8
)

// largeLake has one table, which fills 7/6 of the hot tier. Segment i has one byte, and a row of second i.
func largeLake(t *testing.T) *catalog.State { return lakeOf(t, testSegments) }

func lakeOf(t *testing.T, segments int) *catalog.State {
	s := catalog.NewState()
	apply := func(change catalog.Change) {
		next, r := s.Apply(catalog.Command{Change: change}.ByNode(), s.Index()+1)
		s = next
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	apply(&catalog.RegisterNode{
		Node:  "n",
		Name:  "n",
		Disks: []topology.DiskFacts{{ID: "d", Tier: "hot", Bytes: testSegments * 6 / 7}},
	})
	apply(&catalog.SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{"d"}})
	apply(&catalog.OpenEpoch{Node: "n"})
	apply(&catalog.CreateTable{CreateTable: wire.CreateTable{
		Name: "t", PartitionBy: []string{"p"}, Options: wire.TableOptions{StoragePolicy: "hot for 90 days, then cold"},
		Fields: []schema.Field{
			{Name: "at", Type: arrow.FixedWidthTypes.Timestamp_us},
			{Name: "p", Type: arrow.PrimitiveTypes.Int64},
		},
	}})

	table := s.Tables()[0]
	for first := 0; first < segments; first += 512 {
		c := &catalog.CommitSegments{Txn: fmt.Sprint(first), Epoch: 1, Table: table.ID, SchemaID: table.Schema.ID}
		for i := first; i < first+512; i++ {
			id := base.NewSegmentID(1, uint32(i))
			at := index.IntKey(nil, int64(i)*1e6)
			c.Segments = append(c.Segments, catalog.Segment{
				ID:        id,
				SchemaID:  c.SchemaID,
				Rows:      1,
				Bytes:     1,
				Partition: []schema.PartitionValue{{Text: fmt.Sprint(i / perPartition)}},
				Zones:     index.ZonesOf(map[int32]index.Zone{table.Schema.Fields[0].ID: {Rows: 1, Min: at, Max: at}}),
			})
			stripe := topology.Stripe{ID: id, Group: 1, Data: []topology.Shard{{Segment: id, Bytes: 1}}}
			c.Stripes = append(c.Stripes, topology.NewStripe{Stripe: stripe, Placed: []string{"d"}})
		}
		apply(c)
	}
	return s.Spill(manifest.Offline(nil), 1)
}

func TestSweepPausesOnlyWithoutWork(t *testing.T) {
	view := largeLake(t)
	var sweep Sweep
	now := time.Unix(0, 0)
	seen := map[catalog.SegmentID]bool{}
	step := func(after time.Duration, work bool) (first catalog.SegmentID) {
		now = now.Add(after)
		sweep.Step(func() *catalog.State { return view }, now, func(_ *catalog.State, window *catalog.Snapshot) bool {
			first = window.SegmentAt(0).ID
			if window.SegmentCount() > mvcc.WindowSize {
				t.Errorf("a window has %d segments", window.SegmentCount())
			}
			for seg := range window.All() {
				seen[seg.ID] = true
			}
			return work
		})
		return first
	}

	if step(0, false) != 0 {
		t.Error("a window was read at the start")
	}
	if first := step(windowPause, true); first == 0 || step(0, false) != first || step(0, false) != 0 {
		t.Error("want the same window at once after work, and then a pause")
	}
	for range testSegments / mvcc.WindowSize {
		step(windowPause, false)
	}
	if len(seen) != testSegments {
		t.Errorf("one pass visited %d of %d segments", len(seen), testSegments)
	}
}

// TestWindowsAgreeOnTiers cuts partitions into windows. The three oldest do not fit on the hot tier. No file can be
// opened.
func TestWindowsAgreeOnTiers(t *testing.T) {
	view := largeLake(t)
	p := &Placer{Now: func() time.Time { return time.Unix(testSegments, 0) }}
	if len(p.ByTier(view)) > 0 {
		t.Error("ByTier lists a large table")
	}
	segments := 0
	for window := range view.Tables()[0].Windows {
		for _, g := range p.Of(t.Context(), window, tablerules.PolicyOf(window.Options)) {
			segments += len(g.Segments)
			partition := int64(uint32(g.Segments[0].ID)) / perPartition
			if g.Newest.Unix() != (partition+1)*perPartition-1 || (g.Tier == "cold") != (partition < 3) {
				t.Errorf("partition %d: newest row %d, tier %s, error %v", partition, g.Newest.Unix(), g.Tier, g.Err)
			}
		}
	}
	if segments != testSegments {
		t.Errorf("the windows have %d of %d segments", segments, testSegments)
	}
}

// TestPlacerPinsNoSnapshot: a cached snapshot would keep obsolete manifests on the disks.
func TestPlacerPinsNoSnapshot(t *testing.T) {
	p := &Placer{Now: func() time.Time { return time.Unix(testSegments, 0) }}
	view := lakeOf(t, 512)
	for seg := range view.Tables()[0].All() { // there are no files to read
		p.remember(segmentColumn{seg.ID, view.Tables()[0].Schema.Fields[0].ID}, p.Now())
	}

	whole := weak.Make(p.ByTier(view)[0].Whole())
	runtime.GC()
	if whole.Value() != nil {
		t.Error("the snapshot is still reachable")
	}
	runtime.KeepAlive(p)
}
