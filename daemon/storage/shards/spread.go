package shards

import (
	"cmp"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/lru"
)

// A scan of many disks takes as long as the disk with the most segments. If each stripe went to a random placement
// group, the busiest of 12 disks would have 13 of 96 segments instead of 8. So a stripe draws several groups, and takes
// the one whose disks have received the fewest of the table's recent segments ("the power of d choices").

const (
	groupChoices = 8

	// recentPerDisk is about how many segments for each disk are remembered. It limits the run of stripes that a new
	// disk attracts.
	recentPerDisk = 16

	// Limits for the memory of all tables' counts.
	spreadBytes  = 4 << 20
	bytesPerDisk = 64
)

// stripeSpread remembers where this node has put the segments of each table. It is only a hint, and is lost by a
// restart. It is safe for concurrent use.
type stripeSpread struct {
	mu     sync.Mutex
	recent *lru.Cache[catalog.TableID, map[string]float64] // data shards by disk; they decay
}

func newStripeSpread() *stripeSpread {
	return &stripeSpread{recent: lru.New[catalog.TableID, map[string]float64](spreadBytes)}
}

// choose returns one of the groups, which have the same scheme, for the stripe with an id.
func (s *stripeSpread) choose(groups []topology.Group, table catalog.TableID, id catalog.SegmentID) topology.Group {
	slots := map[string]float64{} // by disk, in proportion to its capacity
	for _, g := range groups {
		for _, slot := range g.Slots {
			slots[slot.Disk]++
		}
	}
	heaviestFirst := func(a, b topology.Group) int {
		return cmp.Compare(rendezvousWeight(id, b), rendezvousWeight(id, a))
	}
	drawn := slices.SortedFunc(slices.Values(groups), heaviestFirst)[:min(groupChoices, len(groups))]

	s.mu.Lock()
	defer s.mu.Unlock()
	recent, isKnown := s.recent.Get(table)
	if !isKnown {
		recent = map[string]float64{}
	}
	load := func(g topology.Group) (sum float64) {
		for _, slot := range g.Slots[:g.Scheme.Data] {
			sum += recent[slot.Disk] / slots[slot.Disk]
		}
		return sum
	}
	best := slices.MinFunc(drawn, func(a, b topology.Group) int { return cmp.Compare(load(a), load(b)) })

	for disk := range recent {
		recent[disk] *= 1 - float64(best.Scheme.Data)/float64(recentPerDisk*len(slots))
	}
	for _, slot := range best.Slots[:best.Scheme.Data] {
		recent[slot.Disk]++
	}
	s.recent.Put(table, recent, int64(bytesPerDisk*len(recent)))
	return best
}
