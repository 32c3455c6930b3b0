package mvcc

import (
	"iter"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

// Tree is an immutable B+ tree of segment entries, or one of its subtrees. Each subtree has Totals and Bounds, so that
// a search can skip it, or answer from it, without reading it from its manifest. A commit copies only the paths to the
// entries that it changes.
//
// A Tree is safe for concurrent use. Two reads of an entry may return different pointers. See
// docs/internals/catalog.md.
type Tree treeNode

type treeNode = btree.Node[*Segment, treeSummary]

func (t *Tree) node() *treeNode { return (*treeNode)(t) }

func (t *Tree) order() treeOrder { return t.Layout.(treeOrder) }

// newTree returns a tree of the entries in the given order. It does not retain the slice.
func newTree(o treeOrder, entries []*Segment) *Tree { return (*Tree)(btree.New(o, o.sorted(entries))) }

// Len returns the number of entries.
func (t *Tree) Len() int { return t.Entries }

// All yields the entries in the tree's order.
func (t *Tree) All() iter.Seq[*Segment] { return t.Walk(func(*Tree) bool { return true }) }

// Walk yields the entries in the tree's order, and skips each subtree for which enter returns false. enter is not
// called for t itself.
func (t *Tree) Walk(enter func(*Tree) bool) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		t.node().Walk(func(sub *treeNode) bool { return enter((*Tree)(sub)) }, yield)
	}
}

// Walker is the type of Tree.Walk: a set of segment entries in which a search can skip subtrees.
type Walker func(enter func(*Tree) bool) iter.Seq[*Segment]

// Only returns a Walker for the entries that satisfy a condition.
func (w Walker) Only(holds func(*Segment) bool) Walker {
	return func(enter func(*Tree) bool) iter.Seq[*Segment] {
		return func(yield func(*Segment) bool) {
			w(enter)(func(seg *Segment) bool { return !holds(seg) || yield(seg) })
		}
	}
}

// Children returns the subtrees of an inner node, or nil for a leaf.
func (t *Tree) Children() (subtrees []*Tree) {
	children, _ := t.node().Items()
	for _, child := range children {
		subtrees = append(subtrees, (*Tree)(child))
	}
	return subtrees
}

// from yields the entries that do not sort before first.
func (t *Tree) from(first *Segment) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) { t.node().From(first, yield) }
}

// firstOf returns a segment's first entry, or nil. The tree is in table order, or in id order, for which added may be
// 0.
func (t *Tree) firstOf(id base.SegmentID, added base.Version) *Segment {
	for seg := range t.from(&Segment{ID: id, Added: added}) {
		if seg.ID == id {
			return seg
		}
		break
	}
	return nil
}

// update returns the tree without the entries of remove, and with the entries of add. An added entry replaces an equal
// entry.
func (t *Tree) update(remove, add []*Segment) *Tree {
	return (*Tree)(t.node().Update(t.order().sorted(remove), t.order().sorted(add)))
}

// replace is update for entries old that are all in the tree; see btree.Node.Replace.
func (t *Tree) replace(old, add []*Segment) *Tree {
	return (*Tree)(t.node().Replace(t.order().sorted(old), t.order().sorted(add)))
}

// StateHash implements statehash.Hasher.
func (t *Tree) StateHash() statehash.Hash { return t.node().StateHash() }
