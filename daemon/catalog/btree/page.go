package btree

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// Unspilled returns the number of nodes below the root that are only in memory.
func (n *Node[E, S]) Unspilled() int {
	if n.height == 0 {
		return 0
	}
	return n.resident - 1
}

// AppendPages appends the references to the highest subtrees that are in manifests. It reads no page.
func (n *Node[E, S]) AppendPages(refs []*manifest.Ref) []*manifest.Ref {
	if n.items == nil {
		return append(refs, &n.page)
	}
	for _, child := range n.items.children {
		refs = child.AppendPages(refs)
	}
	return refs
}

// Spill returns an equal tree whose subtrees are all in manifests that w keeps. It returns n if that is already so.
// Nodes stay in memory once w is full.
func (n *Node[E, S]) Spill(w *manifest.Writer) *Node[E, S] {
	children, _ := n.Items()
	needsPage := func(child *Node[E, S]) bool {
		if child.items != nil {
			return !w.IsFull()
		}
		return !w.Keeps(&child.page)
	}
	if !slices.ContainsFunc(children, needsPage) {
		return n
	}

	children = slices.Clone(children)
	for i, child := range children {
		if !needsPage(child) {
			continue
		}
		children[i] = child.Spill(w)
		if children[i].Unspilled() <= 0 {
			children[i] = children[i].write(w)
		}
	}
	return new(Node[E, S]).init(n.Layout, nodeItems[E, S]{children: children})
}

// write adds a page for a node whose children have pages. The result shares no memory with the node.
func (n *Node[E, S]) write(w *manifest.Writer) *Node[E, S] {
	children, entries := n.Items()
	refs := make([]*manifest.Ref, len(children))
	for i, child := range children {
		refs[i] = &child.page
	}

	stored := &Node[E, S]{Layout: n.Layout, height: n.height}
	stored.page = w.Add(func(c *manifest.Codec) { n.codeItems(c, &nodeItems[E, S]{children, entries}) }, refs...)
	if err := manifest.Decode(manifest.Encode(n.codeHeader), stored.codeHeader); err != nil {
		panic("BUG: " + err.Error())
	}
	return stored
}

// maxHeight limits the recursion of the decoder.
const maxHeight = 64

// Code encodes or decodes a tree with its shape: the nodes that are in memory, and references to the other subtrees.
func Code[E, S any](c *manifest.Codec, l Layout[E, S], root **Node[E, S]) {
	n := manifest.Pointer(c, root)
	manifest.Int(c, &n.height)
	if c.Decoding() {
		n.Layout = l
		c.Require(n.height >= 0 && n.height <= maxHeight)
	}
	n.codeResident(c)
}

func (n *Node[E, S]) codeResident(c *manifest.Codec) {
	n.codeItems(c, manifest.Pointer(c, &n.items))
	if c.Decoding() {
		n.init(n.Layout, *n.items)
	}
}

func (n *Node[E, S]) decodePage(c *manifest.Codec) any {
	in := new(nodeItems[E, S])
	n.codeItems(c, in)
	c.Require(len(in.children)+len(in.entries) == n.width)
	return in
}

func (n *Node[E, S]) codeItems(c *manifest.Codec, in *nodeItems[E, S]) {
	if n.height == 0 {
		for i := range manifest.Slice(c, &in.entries) {
			n.Layout.CodeEntry(c, &in.entries[i])
		}
		return
	}

	for i := range manifest.Slice(c, &in.children) {
		child := manifest.Pointer(c, &in.children[i])
		if c.Decoding() {
			child.Layout = n.Layout
			child.height = n.height - 1
		}
		child.codeChild(c)
	}
	c.Require(len(in.children) > 0)
}

func (n *Node[E, S]) codeChild(c *manifest.Codec) {
	resident := n.items != nil
	c.Bools(&resident)
	if resident {
		n.codeResident(c)
	} else {
		n.page.Code(c)
		n.codeHeader(c)
	}
	c.Require(n.width > 0)
}

// codeHeader codes what a parent knows about a subtree.
func (n *Node[E, S]) codeHeader(c *manifest.Codec) {
	manifest.Int(c, &n.Entries)
	manifest.Int(c, &n.width)
	n.Layout.CodeSummary(c, n)
}
