package mvcc

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// SavedTree is a subtree of a table's history as a backup has it: with the entries of the newest version and of the
// kept versions, and with the tombstones that still apply. It is safe for concurrent use.
type SavedTree struct {
	tree       *Tree
	kept       []base.Version // those that may have removed entries of the subtree
	tombstones []*Segment     // the results of RemovedTombstones within the subtree's range
}

// Saved returns the entries for a backup that keeps some old versions, which are sorted, and some removed tombstones.
func (h *History) Saved(kept []base.Version, tombstones []*Segment) SavedTree {
	return SavedTree{h.all, kept, tombstones}.narrowedTo(h.all)
}

// narrowedTo returns a subtree with only the versions and tombstones that can affect it, so that others do not change
// its digest.
func (t SavedTree) narrowedTo(sub *Tree) SavedTree {
	sum := sub.Totals()
	if sum.removed == 0 {
		return SavedTree{tree: sub}
	}
	firstKept, _ := slices.BinarySearch(t.kept, sub.First.Added)
	endKept, _ := slices.BinarySearch(t.kept, sum.changed)
	first, _ := slices.BinarySearchFunc(
		t.tombstones, &Segment{ID: sub.First.ID, Added: sub.First.Added}, CompareSegments,
	)
	end, _ := slices.BinarySearchFunc(
		t.tombstones, &Segment{ID: sum.last.ID + 1, Added: sum.last.Added}, CompareSegments,
	)
	return SavedTree{sub, t.kept[firstKept:endKept], t.tombstones[first:end]}
}

// IsEmpty reports whether the subtree is known to have no entries, without reading it.
func (t SavedTree) IsEmpty() bool {
	return t.tree.Totals().removed == t.tree.Len() && len(t.kept)+len(t.tombstones) == 0
}

// First returns a lower bound of the entries in table order, unless IsEmpty. Only its id and versions are valid.
func (t SavedTree) First() *Segment { return t.tree.First }

// Digest identifies the entries. It reads no page.
func (t SavedTree) Digest() TreeDigest {
	return treeDigestOf(func(c *manifest.Codec) {
		t.tree.digest().Code(c)
		for _, v := range manifest.Slice(c, &t.kept) {
			manifest.Int(c, &v)
		}
		for _, seg := range t.tombstones {
			manifest.Int(c, &seg.ID)
			manifest.Int(c, &seg.From)
		}
	})
}

// Items returns the subtrees of an inner node, or the entries of a leaf. Do not change the entries.
func (t SavedTree) Items() (children []SavedTree, entries []*Segment) {
	subtrees, all := t.tree.node().Items()
	for _, sub := range subtrees {
		if child := t.narrowedTo((*Tree)(sub)); !child.IsEmpty() {
			children = append(children, child)
		}
	}
	for _, seg := range all {
		i := slices.IndexFunc(t.tombstones, func(other *Segment) bool { return other.ID == seg.ID })
		switch {
		case i >= 0 && t.tombstones[i].From == seg.From:
			entries = append(entries, seg.AllDeleted())
		case i >= 0: // another entry has the tombstones, and there are no live rows
		case seg.Removed == 0 || slices.ContainsFunc(t.kept, seg.IsIn):
			entries = append(entries, seg)
		}
	}
	return children, entries
}
