package lifecycle

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering/disktier"
)

const terabyte = 1e12

// Report returns each table's bytes and cost on each tier. All shards on the cluster's disks count, including the
// shards of old versions.
func Report(view *catalog.State) (r wire.TierReport) {
	owners := map[catalog.SegmentID]string{}
	for _, t := range view.Tables() {
		for seg := range t.All() {
			for _, file := range seg.Files() {
				owners[file] = t.ReportedName()
			}
		}
	}

	prices := pricesOf(view)
	type shareKey struct{ table, tier string }
	shares := map[shareKey]*wire.TierShare{}
	total := int64(0)
	for _, g := range view.Topology.Groups() {
		view.Topology.Stripes(g.ID, 0, func(at topology.Location) bool {
			key := shareKey{ownerOf(owners, at), g.Tier}
			if shares[key] == nil {
				shares[key] = &wire.TierShare{Table: key.table, Tier: key.tier}
			}
			total += addStripe(shares[key], at, prices)
			return true
		})
	}

	for _, s := range shares {
		r.Shares = append(r.Shares, *s)
	}
	slices.SortFunc(r.Shares, func(a, b wire.TierShare) int {
		return cmp.Or(
			cmp.Compare(a.Table, b.Table),
			cmp.Compare(slices.Index(disktier.Names, a.Tier), slices.Index(disktier.Names, b.Tier)),
		)
	})
	r.Hot = float64(total) / terabyte * hotPrice(view)
	r.Prices = Prices(view)
	for _, d := range view.Topology.Disks() {
		if d.Cost == 0 && d.State != topology.DiskLost {
			r.Free = append(r.Free, d.ID)
		}
	}
	return r
}

// addStripe adds a stripe's stored bytes and cost to a table's entry in the tier report, and returns the bytes.
func addStripe(to *wire.TierShare, at topology.Location, prices map[string]float64) (total int64) {
	for slot := range at.Group.Slots {
		shard, used := at.Shard(at.Group.Scheme, slot)
		if !used {
			continue
		}
		for i, disk := range at.DisksOf(slot) {
			if slot < at.Group.Scheme.Data && i == 0 {
				to.Data += shard.Bytes
			} else {
				to.Redundancy += shard.Bytes
			}
			to.Cost += float64(shard.Bytes) / terabyte * prices[disk]
			total += shard.Bytes
		}
	}
	return total
}

// ownerOf returns the table to whose newest version a stripe belongs, or "".
func ownerOf(owners map[catalog.SegmentID]string, at topology.Location) string {
	for _, shard := range at.Data {
		if name := owners[shard.Segment]; name != "" {
			return name
		}
	}
	return ""
}

// pricesOf returns the price of each disk, per TB and month.
func pricesOf(view *catalog.State) map[string]float64 {
	prices := map[string]float64{}
	for _, d := range view.Topology.Disks() {
		prices[d.ID] = d.Cost
	}
	return prices
}

// hotPrice returns the mean disk price of the fastest tier that has disks.
func hotPrice(view *catalog.State) float64 {
	for _, tier := range disktier.Names {
		sum := 0.0
		disks := 0
		for _, d := range view.Topology.Disks() {
			if d.Tier == tier && d.State != topology.DiskLost {
				sum += d.Cost
				disks++
			}
		}
		if disks > 0 {
			return sum / float64(disks)
		}
	}
	return 0
}

// Prices returns the mean disk price of each tier, per TB and month. Disks without a price do not count.
func Prices(view *catalog.State) map[string]float64 {
	sums := map[string]float64{}
	disks := map[string]float64{}
	for _, d := range view.Topology.Disks() {
		if d.Cost > 0 && d.State != topology.DiskLost {
			sums[d.Tier] += d.Cost
			disks[d.Tier]++
		}
	}
	for tier := range sums {
		sums[tier] /= disks[tier]
	}
	return sums
}
