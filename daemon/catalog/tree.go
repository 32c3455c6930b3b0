package catalog

import (
	"iter"
	"slices"
	"sort"
	"sync/atomic"
)

// Tree is an immutable B+ tree of segment entries, or one of its subtrees. Each subtree has Totals and Bounds, so that a search can
// skip it, or answer from it, without visiting its entries. A commit copies only the paths to the entries that it changes.
//
// A Tree is safe for concurrent use. See docs/decisions/0193-segment-trees.md.
type Tree struct {
	order    order
	children []*Tree    // of an inner node; none is empty
	entries  []*Segment // of a leaf
	first    *Segment   // nil: the tree is empty
	len      int

	totals atomic.Pointer[Totals] // computed on first use, like bounds
	bounds atomic.Pointer[[]*Segment]
}

// Limits for the children or entries of a node. A node below minFanout is joined with a sibling.
const (
	maxFanout = 32
	minFanout = maxFanout / 4
)

// newTree returns a tree of the entries in the given order. It does not retain the slice.
func newTree(o order, entries []*Segment) *Tree { return rootOf(o, leaves(o, o.sorted(entries))) }

// Len returns the number of entries.
func (t *Tree) Len() int { return t.len }

// All yields the entries in the tree's order.
func (t *Tree) All() iter.Seq[*Segment] { return t.Walk(func(*Tree) bool { return true }) }

// Walk yields the entries in the tree's order, and skips each subtree for which enter returns false. enter is not called for t itself.
func (t *Tree) Walk(enter func(*Tree) bool) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) { t.walk(enter, yield) }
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

func (t *Tree) walk(enter func(*Tree) bool, yield func(*Segment) bool) bool {
	for _, seg := range t.entries {
		if !yield(seg) {
			return false
		}
	}
	for _, child := range t.children {
		if enter(child) && !child.walk(enter, yield) {
			return false
		}
	}
	return true
}

// Children returns the subtrees of an inner node, or nil for a leaf. Do not change the slice, because it is shared.
func (t *Tree) Children() []*Tree { return t.children }

// from yields the entries that do not sort before first.
func (t *Tree) from(first *Segment) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		for i := t.rank(first); i < t.len && yield(t.at(i)); i++ {
		}
	}
}

// at returns the entry at an index below Len.
func (t *Tree) at(i int) *Segment {
	for _, child := range t.children {
		if i < child.len {
			return child.at(i)
		}
		i -= child.len
	}
	return t.entries[i]
}

// rank returns the number of entries that sort before seg.
func (t *Tree) rank(seg *Segment) (n int) {
	if t.children == nil {
		return t.order.search(t.entries, seg)
	}
	i := t.childOf(seg)
	for _, child := range t.children[:i] {
		n += child.len
	}
	return n + t.children[i].rank(seg)
}

// childOf returns the index of the child that has seg, or would get it.
func (t *Tree) childOf(seg *Segment) int {
	return sort.Search(len(t.children)-1, func(i int) bool { return t.order.compare(seg, t.children[i+1].first) < 0 })
}

// update returns the tree without the entries of remove, and with the entries of add. An added entry replaces an equal entry.
func (t *Tree) update(remove, add []*Segment) *Tree {
	return rootOf(t.order, t.updated(t.order.sorted(remove), t.order.sorted(add)))
}

// updated returns the nodes, of the same height, that replace t. The arguments are sorted.
func (t *Tree) updated(remove, add []*Segment) (nodes []*Tree) {
	o := t.order
	switch {
	case len(remove)+len(add) == 0:
		return []*Tree{t}
	case t.children == nil:
		return leaves(o, o.merged(t.entries, remove, add))
	}

	for i, child := range t.children {
		r := len(remove)
		a := len(add)
		if i+1 < len(t.children) {
			r = o.search(remove, t.children[i+1].first)
			a = o.search(add, t.children[i+1].first)
		}
		if r+a == 0 {
			nodes = appendSiblings(nodes, child)
			continue
		}
		nodes = appendSiblings(nodes, child.updated(remove[:r], add[:a])...)
		remove = remove[r:]
		add = add[a:]
	}
	return parents(o, nodes)
}

// appendSiblings appends nodes of one height, and joins each underfull node with its neighbour.
func appendSiblings(nodes []*Tree, more ...*Tree) []*Tree {
	for _, next := range more {
		last := len(nodes) - 1
		switch {
		case last < 0 || min(nodes[last].fanout(), next.fanout()) >= minFanout:
			nodes = append(nodes, next)
		case next.children == nil:
			nodes = append(nodes[:last], leaves(next.order, slices.Concat(nodes[last].entries, next.entries))...)
		default:
			nodes = append(nodes[:last], parents(next.order, appendSiblings(slices.Clone(nodes[last].children), next.children...))...)
		}
	}
	return nodes
}

func (t *Tree) fanout() int { return len(t.children) + len(t.entries) }

// rootOf returns the lowest tree that has the entries of sibling nodes.
func rootOf(o order, nodes []*Tree) *Tree {
	switch {
	case len(nodes) == 0:
		return &Tree{order: o}
	case len(nodes) > 1:
		return rootOf(o, parents(o, nodes))
	case len(nodes[0].children) == 1:
		return rootOf(o, nodes[0].children)
	}
	return nodes[0]
}

func leaves(o order, entries []*Segment) (nodes []*Tree) {
	for some := range evenChunks(entries) {
		nodes = append(nodes, &Tree{order: o, entries: some, first: some[0], len: len(some)})
	}
	return nodes
}

func parents(o order, children []*Tree) (nodes []*Tree) {
	for some := range evenChunks(children) {
		parent := &Tree{order: o, children: some, first: some[0].first}
		for _, child := range some {
			parent.len += child.len
		}
		nodes = append(nodes, parent)
	}
	return nodes
}

// evenChunks splits items into chunks of nearly equal size, up to maxFanout. They are copies, so that a node does not keep the former
// items of its siblings in memory.
func evenChunks[T any](items []T) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		n := (len(items) + maxFanout - 1) / maxFanout
		for i := range n {
			if !yield(slices.Clone(items[i*len(items)/n : (i+1)*len(items)/n])) {
				return
			}
		}
	}
}
