// Package btree is an immutable B+ tree whose subtrees can be pages in manifests.
//
//	tree := btree.New(layout, sorted)
//	tree = tree.Update(nil, added) // copies the changed paths into memory
//	tree = tree.Spill(writer)      // writes them to a manifest; only the root stays in memory
//
// Trees are safe for concurrent use. An entry that is read twice may be decoded twice, so do not compare pointers. The
// same calls give the same shape and the same pages on every node.
package btree

import (
	"slices"
	"sort"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Fanout is the maximum number of children or entries of a node. Tests lower it, before they build any tree, to get
// deep trees.
var Fanout = 32

func init() { tuning.InTests(&Fanout, 4) }

// Layout is the order and the encoding of entries of type E, whose subtrees have summaries of type S. It must be
// comparable.
type Layout[E, S any] interface {
	Compare(a, b E) int
	CodeEntry(c *manifest.Codec, entry *E)
	CodeSummary(c *manifest.Codec, n *Node[E, S]) // n.Summary, and the part of n.First that Compare needs
}

// Weigher is a Layout whose entries may be so large that a leaf counts as several nodes in Unspilled.
type Weigher[E any] interface{ ExtraNodes(leaf []E) int }

// Node is a tree, or one of its subtrees. The fields are known without reading its page.
type Node[E, S any] struct {
	Layout  Layout[E, S]
	First   E // zero: the tree is empty
	Summary S // belongs to the Layout
	Entries int

	height   int // 0: a leaf
	width    int // number of children or entries
	resident int // nodes of the subtree that have no page; see Weigher
	page     manifest.Ref
	items    *nodeItems[E, S] // nil: they are in the page
	hash     atomic.Uint64    // see StateHash; 0: not known yet
}

// nodeItems is the content of a node: children for an inner node, entries for a leaf.
type nodeItems[E, S any] struct {
	children []*Node[E, S] // none is empty
	entries  []E
}

// New returns a tree of entries, in the order of the slice. It does not retain the slice.
func New[E, S any](l Layout[E, S], entries []E) *Node[E, S] {
	return rootOf(l, leaves(l, slices.Clone(entries)))
}

// Items returns the subtrees of an inner node, or the entries of a leaf. Do not change the slices, because they are
// shared.
func (n *Node[E, S]) Items() (children []*Node[E, S], entries []E) {
	in := n.items
	if in == nil {
		in = n.page.Read(n.Layout, n.decodePage).(*nodeItems[E, S])
	}
	return in.children, in.entries
}

// Walk yields the entries in order, and skips each subtree for which enter returns false. It reports whether yield
// wants more.
func (n *Node[E, S]) Walk(enter func(*Node[E, S]) bool, yield func(E) bool) bool {
	children, entries := n.Items()
	for _, e := range entries {
		if !yield(e) {
			return false
		}
	}
	for _, child := range children {
		if enter(child) && !child.Walk(enter, yield) {
			return false
		}
	}
	return true
}

// From yields the entries that do not sort before first. It reports whether yield wants more.
func (n *Node[E, S]) From(first E, yield func(E) bool) bool {
	children, entries := n.Items()
	for _, e := range entries[n.search(entries, first):] {
		if !yield(e) {
			return false
		}
	}
	for _, child := range children[n.childOf(children, first):] {
		if !child.From(first, yield) {
			return false
		}
	}
	return true
}

// Get returns the entry that compares equal to key.
func (n *Node[E, S]) Get(key E) (entry E, found bool) {
	children, entries := n.Items()
	for children != nil {
		children, entries = children[n.childOf(children, key)].Items()
	}
	i, found := slices.BinarySearchFunc(entries, key, n.Layout.Compare)
	if found {
		entry = entries[i]
	}
	return entry, found
}

// Find is like Get, and also returns the number of entries that sort before key.
func (n *Node[E, S]) Find(key E) (entry E, rank int, found bool) {
	children, entries := n.Items()
	for children != nil {
		i := n.childOf(children, key)
		for _, child := range children[:i] {
			rank += child.Entries
		}
		children, entries = children[i].Items()
	}

	i, found := slices.BinarySearchFunc(entries, key, n.Layout.Compare)
	if found {
		entry = entries[i]
	}
	return entry, rank + i, found
}

// At returns the entry at an index below Entries.
func (n *Node[E, S]) At(i int) E {
	children, entries := n.Items()
	for _, child := range children {
		if i < child.Entries {
			return child.At(i)
		}
		i -= child.Entries
	}
	return entries[i]
}

// childOf returns the index of the child that has an entry, or would get it.
func (n *Node[E, S]) childOf(children []*Node[E, S], e E) int {
	return sort.Search(len(children)-1, func(i int) bool { return n.Layout.Compare(e, children[i+1].First) < 0 })
}

// search returns the number of sorted entries that come before e.
func (n *Node[E, S]) search(entries []E, e E) int {
	i, _ := slices.BinarySearchFunc(entries, e, n.Layout.Compare)
	return i
}
