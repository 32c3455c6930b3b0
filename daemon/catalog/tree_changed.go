package catalog

import "iter"

// ChangedAfter yields the entries that a version after v has added or removed. The cost follows their number.
func (t *Tree) ChangedAfter(v Version) iter.Seq[*Segment] {
	return t.where(func(sum Totals) bool { return sum.changed > v })
}
