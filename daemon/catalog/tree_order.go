package catalog

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/schema"
)

// order is the sort order of a Tree. Ties are in table order (compareSegments), which is also the zero value.
type order struct {
	id        bool  // by segment id
	partition bool  // by partition values
	field     int32 // then by the minimum of this column; 0: none
}

func (o order) compare(a, b *Segment) int {
	if o.id && a.ID != b.ID {
		return cmp.Compare(a.ID, b.ID)
	}
	if o.partition {
		if c := comparePartitions(a.Partition, b.Partition); c != 0 {
			return c
		}
	}
	if o.field != 0 {
		if c := bytes.Compare(zoneOf(a, o.field).Min, zoneOf(b, o.field).Min); c != 0 {
			return c
		}
	}
	return compareSegments(a, b)
}

// comparePartitions orders partition values by length and then as text, which keeps consecutive numbers and dates together.
func comparePartitions(a, b []schema.PartitionValue) int {
	return slices.CompareFunc(a, b, func(a, b schema.PartitionValue) int {
		return cmp.Or(btoi(a.Null)-btoi(b.Null), len(a.Text)-len(b.Text), strings.Compare(a.Text, b.Text))
	})
}

// sorted returns the entries if they are in order, and otherwise a sorted copy.
func (o order) sorted(entries []*Segment) []*Segment {
	if slices.IsSortedFunc(entries, o.compare) {
		return entries
	}
	return slices.SortedFunc(slices.Values(entries), o.compare)
}

// search returns the number of sorted entries that come before seg.
func (o order) search(entries []*Segment, seg *Segment) int {
	i, _ := slices.BinarySearchFunc(entries, seg, o.compare)
	return i
}

// merged returns entries minus remove, plus add. The arguments and the result are sorted.
func (o order) merged(entries, remove, add []*Segment) []*Segment {
	out := make([]*Segment, 0, len(entries)+len(add))
	for _, seg := range entries {
		before, replaced := slices.BinarySearchFunc(add, seg, o.compare)
		out = append(out, add[:before]...)
		add = add[before:]
		if _, removed := slices.BinarySearchFunc(remove, seg, o.compare); !removed && !replaced {
			out = append(out, seg)
		}
	}
	return append(out, add...)
}
