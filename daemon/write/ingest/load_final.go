package ingest

import (
	"bytes"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// A merge makes segments larger, and makes their ranges of sort keys disjoint. The segments of a sorted load may have
// both properties already. They then skip the size tiers, as files do in RocksDB's trivial move. See
// docs/internals/writes.md#sorted-loads.

// maxFinalGrowth is the factor by which a merge must be able to enlarge a disjoint segment, to be worth a rewrite.
const maxFinalGrowth = 4

// markFinal gives mvcc.FinalLevel to the load's segments that a merge would hardly improve. It only saves work, so
// it need not see concurrent commits.
func (l *Load) markFinal() {
	if len(l.table.SortBy) == 0 || l.mode == wire.ModeDelete {
		return
	}
	for i := range l.written {
		s := &l.written[i]
		if l.g.isLarge(s) && l.isDisjoint(&s.Segment) {
			s.Level = mvcc.FinalLevel
		}
	}
}

// isLarge reports whether a segment is near one of the limits at which a merge ends its outputs: bytes, rows, or the
// memory of the writer, of which a merge has an eighth of what all loads have.
func (g *Ingester) isLarge(s *segment.Durable) bool {
	hasManyBytes := s.Rows >= format.BlockRows && s.Bytes >= g.target/maxFinalGrowth
	return hasManyBytes || s.Rows >= index.MaxLookupRows/maxFinalGrowth || s.Held >= g.memory/8
}

// isDisjoint reports whether no other segment of the partition, in the load or in the table, overlaps s in the first
// column of the sort key.
func (l *Load) isDisjoint(s *catalog.Segment) bool {
	field := l.table.SortBy[0].FieldID
	overlaps := func(other *catalog.Segment) bool { return mayOverlap(field, s, other) }
	for i := range l.written {
		other := &l.written[i].Segment
		if other.ID != s.ID && slices.Equal(other.Partition, s.Partition) && overlaps(other) {
			return false
		}
	}

	mayContainOverlap := func(sub *mvcc.Tree) bool { return slices.ContainsFunc(sub.Bounds(), overlaps) }
	for other := range l.table.WalkPartition(s.Partition, mayContainOverlap) {
		if overlaps(other) {
			return false
		}
	}
	return true
}

// mayOverlap reports whether the zone maps of two segments may have more than a boundary value in common.
func mayOverlap(field int32, a, b *catalog.Segment) bool {
	x, _ := a.Zones.Of(field)
	y, _ := b.Zones.Of(field)
	return !endsBefore(x, y) && !endsBefore(y, x)
}

func endsBefore(x, y index.Zone) bool {
	return x.Max != nil && y.Min != nil && bytes.Compare(x.Max, y.Min) <= 0
}
