package mvcc

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// Spill returns an equal history whose trees have only their roots in memory, and reports whether it differs from h.
func (h History) Spill(w *manifest.Writer) (next History, isChanged bool) {
	spill := func(tree *Tree) *Tree { return (*Tree)(tree.node().Spill(w)) }
	next = h
	next.all = spill(h.all)
	next.live = h.live.mapTrees(spill)
	return next, next.all != h.all || next.live != h.live
}

// Unspilled returns the number of tree nodes that are only in memory, without the roots.
func (h *History) Unspilled() (nodes int) {
	for tree := range h.trees {
		nodes += tree.node().Unspilled()
	}
	return nodes
}

// ExtraNodes implements btree.Weigher. The zone maps are most of an entry's memory, about 90 bytes for each column. The
// result has a limit, because otherwise each commit to a table with 10,000 columns would write a manifest.
func (treeOrder) ExtraNodes(leaf []*Segment) int {
	const zonesPerNode, most = 1024, 64
	zones := 0
	for _, seg := range leaf {
		zones += len(seg.Zones)
	}
	return min(zones/zonesPerNode, most)
}

// AppendPages appends the references to the highest subtrees that are in manifests.
func (h *History) AppendPages(refs []*manifest.Ref) []*manifest.Ref {
	for tree := range h.trees {
		refs = tree.node().AppendPages(refs)
	}
	return refs
}

// trees yields each of the table's trees once.
func (h *History) trees(yield func(*Tree) bool) {
	for kind, tree := range h.live {
		if !slices.Contains(h.live[:kind], tree) && !yield(tree) {
			return
		}
	}
	yield(h.all)
}
