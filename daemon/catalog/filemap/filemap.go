// Package filemap has the ordered maps with an entry for each segment or stripe. A lake has millions of these, so the
// subtrees are in manifests, and are read on demand.
//
// # Invariants
//
//   - A map that readers can see never changes. Change only a new map, or a clone from collections.Edit.
//   - The same changes give the same pages on every node. The hash does not depend on what was spilled.
package filemap

import (
	"cmp"
	"iter"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

// Map is an ordered map with an entry for each segment or stripe, so its subtrees are in manifests. Like
// collections.Map it is an alias, and only a new map or a clone from collections.Edit may be changed.
type Map[V any] = interface {
	Tree

	// Get returns the value of a key.
	Get(id base.SegmentID) (V, bool)

	// Scan yields the entries in ascending order. It can be the operand of range, and the loop may change the map.
	Scan(yield func(base.SegmentID, V) bool)

	// Set stores a value.
	Set(id base.SegmentID, value V)

	// SetAll stores one value for distinct keys.
	SetAll(ids []base.SegmentID, value V)

	// Delete removes a key, if it exists.
	Delete(id base.SegmentID)
}

// GroupMembers lists the stripes of all placement groups. Change only a new list, or a clone from collections.Edit.
type GroupMembers interface {
	Tree

	// Add lists a stripe in a group.
	Add(group uint32, id base.SegmentID)

	// Remove removes a listed stripe.
	Remove(group uint32, id base.SegmentID)

	// From yields the ids of a group's stripes in ascending order, starting at first.
	From(group uint32, first base.SegmentID) iter.Seq[base.SegmentID]
}

// Tree has the methods that do not depend on the type of the values.
type Tree interface {
	collections.Cloner

	// Len returns the number of entries.
	Len() int

	// Unspilled returns the number of nodes below the root that are only in memory.
	Unspilled() int

	// AppendPages appends the references to the highest subtrees that are in manifests.
	AppendPages(refs []*manifest.Ref) []*manifest.Ref

	// Spill moves all subtrees to manifests that w keeps. It counts as a change.
	Spill(w *manifest.Writer)

	// Code encodes the tree, or decodes it into a new map.
	Code(c *manifest.Codec)
}

// fileRoot implements Tree, except for Clone.
type fileRoot struct{ root *fileNode }

// Len implements Tree.
func (t *fileRoot) Len() int { return t.root.Entries }

// Unspilled implements Tree.
func (t *fileRoot) Unspilled() int { return t.root.Unspilled() }

// AppendPages implements Tree.
func (t *fileRoot) AppendPages(refs []*manifest.Ref) []*manifest.Ref { return t.root.AppendPages(refs) }

// Spill implements Tree.
func (t *fileRoot) Spill(w *manifest.Writer) { t.root = t.root.Spill(w) }

// Code implements Tree.
func (t *fileRoot) Code(c *manifest.Codec) { btree.Code(c, t.root.Layout, &t.root) }

// StateHash implements statehash.Hasher, so that a statehash.Cache keeps neither the tree nor its manifests. The name
// of the field is part of the hash.
func (t *fileRoot) StateHash() statehash.Hash { return statehash.Of(struct{ root *fileNode }{t.root}) }

// fileValues implements Map.
type fileValues[V any] struct{ fileRoot }

// Clone implements collections.Cloner.
func (m *fileValues[V]) Clone() any { return &fileValues[V]{m.fileRoot} }

type fileNode = btree.Node[fileEntry, struct{}]

// fileEntry has one type for all maps, so that the tree is compiled once (docs/internals/build.md).
type fileEntry struct {
	group uint32 // only in GroupMembers
	id    base.SegmentID
	value any
}

// fileLayout is the btree.Layout of a Map.
type fileLayout struct {
	codeValue func(c *manifest.Codec, value *any)
}

// New returns an empty map. code encodes or decodes a value.
func New[V any](code func(*V, *manifest.Codec)) Map[V] {
	codeValue := func(c *manifest.Codec, value *any) {
		v, _ := (*value).(*V)
		code(manifest.Pointer(c, &v), c)
		if c.Decoding() {
			*value = v
		}
	}
	return &fileValues[V]{fileRoot{btree.New(&fileLayout{codeValue}, nil)}}
}

// Compare implements btree.Layout.
func (*fileLayout) Compare(a, b fileEntry) int {
	if a.group != b.group {
		return cmp.Compare(a.group, b.group)
	}
	return cmp.Compare(a.id, b.id)
}

// CodeEntry implements btree.Layout.
func (l *fileLayout) CodeEntry(c *manifest.Codec, e *fileEntry) {
	e.codeKey(c)
	l.codeValue(c, &e.value)
}

// CodeSummary implements btree.Layout.
func (*fileLayout) CodeSummary(c *manifest.Codec, n *fileNode) {
	n.First.codeKey(c)
	n.CodeHash(c)
}

func (e *fileEntry) codeKey(c *manifest.Codec) {
	manifest.Int(c, &e.group)
	manifest.Int(c, &e.id)
}

// Get implements Map.
func (m *fileValues[V]) Get(id base.SegmentID) (value V, found bool) {
	e, found := m.root.Get(fileEntry{id: id})
	if found {
		value = *e.value.(*V)
	}
	return value, found
}

// Scan implements Map.
func (m *fileValues[V]) Scan(yield func(base.SegmentID, V) bool) {
	m.root.From(fileEntry{}, func(e fileEntry) bool { return yield(e.id, *e.value.(*V)) })
}

// Set implements Map.
func (m *fileValues[V]) Set(id base.SegmentID, value V) { m.SetAll([]base.SegmentID{id}, value) }

// SetAll implements Map.
func (m *fileValues[V]) SetAll(ids []base.SegmentID, value V) {
	entries := make([]fileEntry, len(ids))
	for i, id := range ids {
		entries[i] = fileEntry{id: id, value: &value}
	}
	slices.SortFunc(entries, m.root.Layout.Compare)
	m.root = m.root.Update(nil, entries)
}

// Delete implements Map.
func (m *fileValues[V]) Delete(id base.SegmentID) {
	if _, found := m.Get(id); found {
		m.root = m.root.Update([]fileEntry{{id: id}}, nil)
	}
}

// groupIndex implements GroupMembers.
type groupIndex struct{ fileRoot }

// NewGroupMembers returns an empty list.
func NewGroupMembers() GroupMembers {
	noValue := func(*manifest.Codec, *any) {}
	return &groupIndex{fileRoot{btree.New(&fileLayout{noValue}, nil)}}
}

// Clone implements collections.Cloner.
func (m *groupIndex) Clone() any { return &groupIndex{m.fileRoot} }

// Add implements GroupMembers.
func (m *groupIndex) Add(group uint32, id base.SegmentID) {
	m.root = m.root.Update(nil, []fileEntry{{group: group, id: id}})
}

// Remove implements GroupMembers.
func (m *groupIndex) Remove(group uint32, id base.SegmentID) {
	m.root = m.root.Update([]fileEntry{{group: group, id: id}}, nil)
}

// From implements GroupMembers.
func (m *groupIndex) From(group uint32, first base.SegmentID) iter.Seq[base.SegmentID] {
	return func(yield func(base.SegmentID) bool) {
		m.root.From(fileEntry{group: group, id: first}, func(e fileEntry) bool {
			return e.group == group && yield(e.id)
		})
	}
}
