package scale

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"runtime"

	"github.com/tarnlake/tarn/bench/synthetic"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/tiering"
)

// maxCommits is the assumed limit of Raft log entries per second.
const maxCommits = 4000

// size is the footprint of a catalog, in bytes.
type size struct{ manifests, snapshot, memory float64 }

func (a size) plus(b size) size {
	return size{a.manifests + b.manifests, a.snapshot + b.snapshot, a.memory + b.memory}
}

func (a size) times(x float64) size { return size{a.manifests * x, a.snapshot * x, a.memory * x} }

// slope measures the marginal catalog size per item, by comparing a catalog with many items and one with a third as
// many.
func slope(many int, make func(n int) *synthetic.Lake) (size, error) {
	more, err1 := measure(func() *synthetic.Lake { return make(many) })
	less, err2 := measure(func() *synthetic.Lake { return make(many / 3) })
	return more.plus(less.times(-1)).times(1 / float64(many-many/3)), errors.Join(err1, err2)
}

func measure(make func() *synthetic.Lake) (s size, _ error) {
	before := heap()
	l := make()
	s.memory = heap() - before

	var snapshot bytes.Buffer
	err := errors.Join(l.Err, l.State.EncodeRoot(&snapshot),
		l.State.Manifests().Each(func(_ string, content []byte) error {
			s.manifests += float64(len(content))
			return nil
		}))
	s.snapshot = float64(snapshot.Len())
	return s, err
}

func heap() float64 {
	runtime.GC()
	runtime.GC() // frees objects that the first cycle only finalised
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

var mergedScheme = tiering.Scheme{Data: 10, Parity: 4}

func withGroups(n int) *synthetic.Lake {
	l := synthetic.New(catalog.NewState(), 1000, 1)
	l.AddGroups(n, mergedScheme)
	return l
}

// withSegments returns a function that builds a catalog whose n segments are all in manifests.
func withSegments(columns int) func(n int) *synthetic.Lake {
	return func(n int) *synthetic.Lake {
		l := withGroups(100)
		store := manifest.Offline(nil)
		for l.CreateTable(columns); l.Segments < n && l.Err == nil; {
			l.Commit(10, l.State.Topology.Groups())
			l.State = l.State.Spill(store, catalog.SpillAfter)
		}
		l.State = l.State.Spill(store, 0)
		return l
	}
}

// measuredSegments is the size of the catalog from which the costs per segment are taken.
const measuredSegments = 30_000

func metadataTables() ([]table, error) {
	group, err1 := slope(1500, withGroups)
	narrow, err2 := slope(measuredSegments, withSegments(10))
	wide, err3 := slope(measuredSegments/3, withSegments(50))
	perManifest := measuredSegments / float64(withSegments(10)(measuredSegments).State.Manifests().Len())

	entries := table{name: "entries", head: []string{"entry", "in manifests", "in a snapshot", "in memory"}}
	inBytes := func(n float64) string { return count(math.Round(n)) + " B" }
	entries.add("group of 10+4", "", inBytes(group.snapshot), inBytes(group.memory))
	entries.add("segment of 10 columns", inBytes(narrow.manifests), "", "")
	entries.add("segment of 50 columns", inBytes(wide.manifests), "", "")
	return []table{entries, largeLakes(group, narrow.manifests, perManifest), commits()}, errors.Join(err1, err2, err3)
}

// largeLakes tabulates the catalog of lakes with 10 columns.
func largeLakes(group size, perSegment, perManifest float64) table {
	t := table{
		name: "exabyte",
		head: []string{
			"lake, segment size", "segments", "manifests", "on each disk", "of a disk", "groups in a snapshot",
			"groups in memory",
		},
	}
	for _, lake := range []float64{1e15, 1e17, 1e18} {
		groups := group.times(lakeOf("", lake).groups())
		for _, segment := range []float64{shardBytes, 16 * shardBytes} {
			n := lake / segment
			t.add(fmt.Sprintf("%s, %s MiB", scaled(lake), count(segment/(1<<20))), count(n), count(n/perManifest),
				scaled(n*perSegment),
				fmt.Sprintf("%.3f %%", 100*n*perSegment/diskBytes), scaled(groups.snapshot), scaled(groups.memory))
		}
	}
	return t
}

// commits tabulates the catalog commit rate by number of appending nodes and flush interval.
func commits() table {
	t := table{
		name: "commits",
		head: []string{
			"nodes that append", "one flush every 250 ms", "every 20 ms, the default", "every 2 s, under backpressure",
		},
	}
	for _, n := range []float64{10, 80, 100, 1000, 8000} {
		cells := []string{count(n)}
		for _, interval := range []float64{0.25, 0.02, 2} {
			rate := count(n/interval) + "/s"
			if n/interval > maxCommits {
				rate += " (too many)"
			}
			cells = append(cells, rate)
		}
		t.add(cells...)
	}
	return t
}
