package mvcc

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/internal/schema"
)

// treeOrder is the sort order of a Tree. Ties are in table order (CompareSegments), which is also the zero value.
type treeOrder struct {
	id        bool  // sort by segment id
	partition bool  // sort by partition values
	field     int32 // then sort by the minimum of this column; 0: none
}

// Compare implements btree.Layout.
func (o treeOrder) Compare(a, b *Segment) int {
	if o.id && a.ID != b.ID {
		return cmp.Compare(a.ID, b.ID)
	}
	if o.partition {
		if c := comparePartitions(a.Partition, b.Partition); c != 0 {
			return c
		}
	}
	if o.field != 0 {
		if c := bytes.Compare(ZoneOf(a, o.field).Min, ZoneOf(b, o.field).Min); c != 0 {
			return c
		}
	}
	return CompareSegments(a, b)
}

// comparePartitions orders partition values by length and then as text, which keeps consecutive numbers and dates
// together.
func comparePartitions(a, b []schema.PartitionValue) int {
	return slices.CompareFunc(a, b, func(a, b schema.PartitionValue) int {
		return cmp.Or(base.Btoi(a.Null)-base.Btoi(b.Null), len(a.Text)-len(b.Text), strings.Compare(a.Text, b.Text))
	})
}

// sorted returns the entries if they are in order, and otherwise a sorted copy.
func (o treeOrder) sorted(entries []*Segment) []*Segment {
	if slices.IsSortedFunc(entries, o.Compare) {
		return entries
	}
	return slices.SortedFunc(slices.Values(entries), o.Compare)
}
