package merge

import (
	"bytes"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// areInOrder reports whether the zone maps of sorted segments prove that their concatenation is sorted. That is typical
// of a table that is sorted by time or offset. Its merges then compare no keys, and hold one block instead of a block
// of each input.
func areInOrder(s *schema.Schema, keys []schema.SortKey, segments []*catalog.Segment) bool {
	for i := 1; i < len(segments); i++ {
		if !precedes(s, keys, segments[i-1], segments[i]) {
			return false
		}
	}
	return true
}

// precedes reports whether no row of a sorts after a row of b.
func precedes(s *schema.Schema, keys []schema.SortKey, a, b *catalog.Segment) bool {
	for _, k := range keys {
		low, isLowKnown := boundsOf(s, k, a)
		high, isHighKnown := boundsOf(s, k, b)
		if k.Desc {
			low, high = high, low
		}
		if order := bytes.Compare(low.Max, high.Min); !isLowKnown || !isHighKnown || order != 0 {
			return isLowKnown && isHighKnown && order < 0
		}
	}
	return true
}

// boundsOf returns a sort column's zone map, and whether it bounds all rows in their sort order. Nulls and NaN sort
// last in both directions.
func boundsOf(s *schema.Schema, k schema.SortKey, segment *catalog.Segment) (index.Zone, bool) {
	z, ok := segment.Zones.Of(k.FieldID)
	isFloat := arrow.IsFloating(s.Fields[s.ByID(k.FieldID)].Type.ID())
	return z, ok && segment.SchemaID == s.ID && !isFloat && z.Nulls == 0 && z.Min != nil && z.Max != nil
}
