package merge

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/tiering"
)

// destination is the part of a merge policy that depends on the topology, and only on a table's tier and scheme.
type destination struct {
	class    shards.StorageClass
	width    int  // see Policy.Width
	hasSpace bool // for replicated merged segments
	isFull   bool // the tier has space only for a shrinkJob
	lessSafe func(tiering.Scheme) bool
}

// destinations caches destinations by tier and scheme for one pass over the tables, because computing a destination
// reads all disks and placement groups.
type destinations map[[2]string]destination

func (known destinations) of(m *Merger, view *catalog.State, t *catalog.Snapshot) destination {
	key := [2]string{t.Options.Tier, t.Options.Scheme}
	if to, ok := known[key]; ok {
		return to
	}

	class := m.StorageClassOf(view, t)
	to := destination{
		class:    class,
		hasSpace: m.Shards.AcceptsMerged(view, class.Tier),
		lessSafe: m.lessSafe(view, class),
	}
	to.isFull = !to.hasSpace || (m.FullTiers != nil && slices.Contains(m.FullTiers(view), class.Tier))
	if (class.Scheme.Copies() && to.hasSpace) || m.Shards.CanStripe(view, class) {
		to.width = class.Scheme.Data
	}
	known[key] = to
	return to
}
