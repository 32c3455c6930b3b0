package btree

import (
	"iter"
	"slices"
)

// Update returns the tree without the entries of remove, and with the entries of add. An added entry replaces an equal
// entry. Both slices are sorted, and are not retained.
func (n *Node[E, S]) Update(remove, add []E) *Node[E, S] {
	return n.update(remove, add, false /* isExact */)
}

// Replace is Update for different entries old, all of which are in the tree. It does not read a leaf that loses all its
// entries.
func (n *Node[E, S]) Replace(old, add []E) *Node[E, S] { return n.update(old, add, true /* isExact */) }

func (n *Node[E, S]) update(remove, add []E, isExact bool) *Node[E, S] {
	if len(remove)+len(add) == 0 {
		return n
	}
	return rootOf(n.Layout, n.updatedNodes(remove, add, isExact))
}

// updatedNodes returns the nodes, of the same height, that replace n.
func (n *Node[E, S]) updatedNodes(remove, add []E, isExact bool) []*Node[E, S] {
	if isExact && n.height == 0 && len(remove) == n.width {
		return leaves(n.Layout, slices.Clone(add))
	}
	children, entries := n.Items()
	if children == nil {
		return leaves(n.Layout, n.mergeEntries(entries, remove, add))
	}

	nodes := make([]*Node[E, S], 0, len(children))
	for len(remove)+len(add) > 0 {
		i := n.childOf(children, n.lowest(remove, add))
		r := len(remove)
		a := len(add)
		if i+1 < len(children) {
			r = n.search(remove, children[i+1].First)
			a = n.search(add, children[i+1].First)
		}
		nodes = appendSiblings(nodes, children[:i])
		nodes = appendSiblings(nodes, children[i].updatedNodes(remove[:r], add[:a], isExact))
		children = children[i+1:]
		remove = remove[r:]
		add = add[a:]
	}
	return parents(appendSiblings(nodes, children))
}

// lowest returns the first entry of two sorted slices, which are not both empty.
func (n *Node[E, S]) lowest(a, b []E) E {
	if len(b) == 0 || (len(a) > 0 && n.Layout.Compare(a[0], b[0]) < 0) {
		return a[0]
	}
	return b[0]
}

// mergeEntries returns entries minus remove, plus add. The arguments and the result are sorted.
func (n *Node[E, S]) mergeEntries(entries, remove, add []E) []E {
	out := make([]E, 0, len(entries)+len(add))
	for len(remove)+len(add) > 0 {
		removes := len(add) == 0 || (len(remove) > 0 && n.Layout.Compare(remove[0], add[0]) < 0)
		i, found := slices.BinarySearchFunc(entries, n.lowest(remove, add), n.Layout.Compare)
		out = append(out, entries[:i]...)
		entries = entries[i:]
		if found {
			entries = entries[1:]
		}
		if removes {
			remove = remove[1:]
		} else {
			out = append(out, add[0])
			add = add[1:]
		}
	}
	return append(out, entries...)
}

// appendSiblings appends nodes of one height, and joins each underfull node with its neighbour.
func appendSiblings[E, S any](nodes, more []*Node[E, S]) []*Node[E, S] {
	for _, next := range more {
		last := len(nodes) - 1
		if last < 0 || min(nodes[last].width, next.width) >= max(2, Fanout/4) {
			nodes = append(nodes, next)
			continue
		}

		children, entries := nodes[last].Items()
		moreChildren, moreEntries := next.Items()
		var joined []*Node[E, S]
		if children == nil {
			joined = leaves(next.Layout, slices.Concat(entries, moreEntries))
		} else {
			joined = parents(appendSiblings(slices.Clone(children), moreChildren))
		}
		nodes = append(nodes[:last], joined...)
	}
	return nodes
}

// rootOf returns the lowest tree that has the entries of sibling nodes.
func rootOf[E, S any](l Layout[E, S], nodes []*Node[E, S]) *Node[E, S] {
	switch {
	case len(nodes) == 0:
		return new(Node[E, S]).init(l, nodeItems[E, S]{})
	case len(nodes) > 1:
		return rootOf(l, parents(nodes))
	}

	switch children, entries := nodes[0].Items(); {
	case len(children) == 1:
		return rootOf(l, children)
	case nodes[0].items == nil: // a root is always in memory
		return new(Node[E, S]).init(l, nodeItems[E, S]{children, entries})
	}
	return nodes[0]
}

// init makes n a node in memory.
func (n *Node[E, S]) init(l Layout[E, S], in nodeItems[E, S]) *Node[E, S] {
	n.Layout = l
	n.items = &in
	n.Entries = len(in.entries)
	n.width = len(in.entries) + len(in.children)
	n.resident = 1
	if w, ok := l.(Weigher[E]); ok {
		n.resident += w.ExtraNodes(in.entries)
	}
	for _, child := range in.children {
		n.Entries += child.Entries
		n.resident += child.resident
	}

	if len(in.children) > 0 {
		n.First = in.children[0].First
		n.height = in.children[0].height + 1
	} else if len(in.entries) > 0 {
		n.First = in.entries[0]
	}
	return n
}

func leaves[E, S any](l Layout[E, S], entries []E) (nodes []*Node[E, S]) {
	for some := range evenChunks(entries) {
		nodes = append(nodes, new(Node[E, S]).init(l, nodeItems[E, S]{entries: some}))
	}
	return nodes
}

func parents[E, S any](children []*Node[E, S]) (nodes []*Node[E, S]) {
	for some := range evenChunks(children) {
		nodes = append(nodes, new(Node[E, S]).init(some[0].Layout, nodeItems[E, S]{children: some}))
	}
	return nodes
}

// evenChunks splits items into chunks of nearly equal size, up to Fanout. Several chunks are copies, so that a node
// does not keep the former items of its siblings in memory.
func evenChunks[T any](items []T) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		n := (len(items) + Fanout - 1) / Fanout
		for i := range n {
			chunk := items[i*len(items)/n : (i+1)*len(items)/n]
			if n > 1 {
				chunk = slices.Clone(chunk)
			}
			if !yield(chunk) {
				return
			}
		}
	}
}
