package merge

import (
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// A sweep visits all segments of a table, to find moves between tiers, stripes to form, and segments with many deleted
// rows. Tables are swept after their commits. The whole lake is swept for work that no commit triggers: rows have aged,
// disks were added, or space was freed. Intervals grow with the number of segments, so that sweeps take a constant
// share of a core. Of a large table only the newest window is swept after commits, and a lifecycle.Sweep finds all
// other work.
const (
	freeSweep        = 1000 // segments that are swept at every poll
	sweepPerSegment  = 5 * time.Millisecond
	segmentsPerTable = 10 // a table costs as much as this many segments
	maxSweepInterval = 10 * time.Minute
)

func sweepInterval(tables ...*catalog.Snapshot) time.Duration {
	size := 0
	for _, t := range tables {
		size += segmentsPerTable + sweptSegments(t)
	}
	return min(time.Duration(max(0, size-freeSweep))*sweepPerSegment, maxSweepInterval)
}

// sweptSegments returns how many of a table's newest segments are swept after its commits.
func sweptSegments(t *catalog.Snapshot) int {
	if t.IsLarge() {
		return mvcc.WindowSize
	}
	return t.SegmentCount()
}

// tableSweeps schedules the sweeps of changed tables. It is not safe for concurrent use.
type tableSweeps struct {
	seen    *catalog.State
	pending map[catalog.TableID]tableSweep
}

type tableSweep struct {
	at time.Time
	// otherwise another sweep follows after maxFreshWait, for the fresh segments that this sweep leaves waiting
	last bool
}

func newTableSweeps(swept *catalog.State) *tableSweeps {
	return &tableSweeps{seen: swept, pending: map[catalog.TableID]tableSweep{}}
}

// due returns the tables to sweep now. wholeLake reports that storage options have changed, which affects the free
// space of tiers.
func (s *tableSweeps) due(view *catalog.State, now time.Time) (tables []*catalog.Snapshot, wholeLake bool) {
	for _, t := range view.TablesChangedSince(s.seen) {
		before, err := s.seen.TableByID(t.ID)
		wholeLake = wholeLake || (err == nil && !sameStorage(before, t))
		s.schedule(t.ID, now.Add(pollIntervalLarge+sweepInterval(t)))
	}
	s.seen = view

	for _, id := range slices.Sorted(maps.Keys(s.pending)) {
		sweep := s.pending[id]
		if now.Before(sweep.at) {
			continue
		}
		delete(s.pending, id)
		t, err := view.TableByID(id)
		if err != nil {
			continue
		}
		tables = append(tables, t)
		if !sweep.last {
			s.pending[id] = tableSweep{at: now.Add(maxFreshWait + pollIntervalLarge + sweepInterval(t)), last: true}
		}
	}
	return tables, wholeLake
}

// schedule requests a sweep of a table, at the given time or earlier.
func (s *tableSweeps) schedule(table catalog.TableID, at time.Time) {
	if planned, ok := s.pending[table]; ok && planned.at.Before(at) {
		at = planned.at
	}
	s.pending[table] = tableSweep{at: at}
}

func sameStorage(a, b *catalog.Snapshot) bool {
	return a.Options.Tier == b.Options.Tier && a.Options.Scheme == b.Options.Scheme &&
		a.Options.StoragePolicy == b.Options.StoragePolicy
}
