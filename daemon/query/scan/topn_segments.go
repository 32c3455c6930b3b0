package scan

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/index"
)

// ORDER BY with a small LIMIT prunes segments by their zone maps in the catalog, in two steps. For
//
//	SELECT * FROM t ORDER BY id DESC LIMIT 10
//
// the planner descends to the segments with the highest ids until they certainly have 10 result rows, and prunes all
// segments below their lowest id (topCutoff). The scan then opens the remaining segments best first, and stops when the
// rest cannot matter (rankedSegments). The second step also helps if only the rows can decide the filter.

// ranksSegments reports whether the sort key can prune segments. A filter that may fail must see all rows, so that an
// error does not depend on the order of the scan.
func (p *Plan) ranksSegments() bool {
	return p.isTop() && p.topKey != nil && p.topKey.Column != nil && p.topKey.Column.Field > 0 && !p.opts.NoPrune &&
		(p.filter == nil || !eval.MayFail(p.filter))
}

// bestKeyOf returns the best abbreviated sort key that the catalog allows for the segments.
func (p *Plan) bestKeyOf(segments ...*catalog.Segment) int64 {
	best := int64(math.MaxInt64)
	for _, seg := range segments {
		key, _ := p.topKey.Best(p.catalogZones(seg))
		best = min(best, key)
	}
	return best
}

// maxUncertain is the number of segments without certain result rows after which topCutoff gives up.
const maxUncertain = 256

// topCutoff returns an abbreviated sort key that no result row exceeds, or math.MaxInt64.
func (p *Plan) topCutoff(tree *mvcc.Tree) int64 {
	if !p.ranksSegments() || tree.Len() < 2 {
		return math.MaxInt64
	}

	cutoff := int64(sorting.MinPrefix)
	needed := p.window()
	uncertain := 0
	p.descendBestFirst(tree, func(seg *catalog.Segment) bool {
		if rows, worst := p.certainRows(seg); rows > 0 {
			needed -= rows
			cutoff = max(cutoff, worst)
		} else {
			uncertain++
		}
		return needed > 0 && uncertain < maxUncertain
	})
	if needed > 0 {
		return math.MaxInt64
	}
	return cutoff
}

// descendBestFirst visits the segments of the subtrees that the filter allows, depth first, and the best sibling first.
func (p *Plan) descendBestFirst(tree *mvcc.Tree, visit func(*catalog.Segment) bool) bool {
	children := tree.Children()
	if children == nil {
		segments := slices.Collect(tree.All())
		for i := range ascending(len(segments), func(i int) int64 { return p.bestKeyOf(segments[i]) }) {
			if !visit(segments[i]) {
				return false
			}
		}
	}
	for i := range ascending(len(children), func(i int) int64 { return p.bestKeyOf(children[i].Bounds()...) }) {
		if !p.excludesAll(children[i].Bounds(), p.catalogZones) && !p.descendBestFirst(children[i], visit) {
			return false
		}
	}
	return true
}

// certainRows returns a lower bound for a segment's rows that pass the filter and have a sort key, and their worst
// abbreviated key.
func (p *Plan) certainRows(seg *catalog.Segment) (rows, worst int64) {
	zones := p.catalogZones(seg)
	z, known := zones(p.topKey.Column.Field)
	bound := z.Max
	if p.topKey.Desc {
		bound = z.Min
	}
	if !known || bound == nil || seg.Except != nil || seg.IsArchived() || p.pruneBy(seg, zones) != index.All {
		return 0, 0
	}

	prefix, ok := eval.PrefixOfKey(p.topKey.Column.T, bound)
	if !ok {
		return 0, 0
	}
	return seg.LiveRows() - z.Nulls, p.topKey.Ordered(prefix)
}

// rankedSegments yields the plan's segments with their indexes, best first, except those that are beyond the bound by
// their turn.
func (p *Plan) rankedSegments(bound *sorting.Bound) iter.Seq2[int, *catalog.Segment] {
	if !p.ranksSegments() {
		return slices.All(p.segments)
	}
	return func(yield func(int, *catalog.Segment) bool) {
		for i, best := range ascending(len(p.segments), func(i int) int64 { return p.bestKeyOf(p.segments[i]) }) {
			if bound.Excludes(best) {
				p.opts.Meter.Done(p.segments[i].Rows)
			} else if !yield(i, p.segments[i]) {
				return
			}
		}
	}
}

// ascending yields the numbers below n with their keys, ordered by key.
func ascending(n int, key func(int) int64) iter.Seq2[int, int64] {
	all := make([]eval.RowValue, n)
	for i := range all {
		all[i] = eval.RowValue{V: key(i), Row: int32(i)}
	}
	slices.SortFunc(all, func(a, b eval.RowValue) int {
		return cmp.Or(cmp.Compare(a.V, b.V), cmp.Compare(a.Row, b.Row))
	})
	return func(yield func(int, int64) bool) {
		for _, item := range all {
			if !yield(int(item.Row), item.V) {
				return
			}
		}
	}
}
