package catalog

import (
	"cmp"
	"iter"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

// fileMap is an ordered map with an entry for each segment or stripe, so its subtrees are in manifests. Like
// collections.Map it is an alias, and only a new map or a clone from collections.Edit may be changed.
type fileMap[V any] = interface {
	fileTree

	// Get returns the value of a key.
	Get(id SegmentID) (V, bool)

	// Scan yields the entries in ascending order. It can be the operand of range, and the loop may change the map.
	Scan(yield func(SegmentID, V) bool)

	// Set stores a value.
	Set(id SegmentID, value V)

	// SetAll stores one value for distinct keys.
	SetAll(ids []SegmentID, value V)

	// Delete removes a key, if it exists.
	Delete(id SegmentID)
}

// groupMembers lists the stripes of all placement groups. Change only a new list, or a clone from collections.Edit.
type groupMembers interface {
	fileTree

	// Add lists a stripe in a group.
	Add(group uint32, id SegmentID)

	// Remove removes a listed stripe.
	Remove(group uint32, id SegmentID)

	// From yields the ids of a group's stripes in ascending order, starting at first.
	From(group uint32, first SegmentID) iter.Seq[SegmentID]
}

// fileTree has the methods that do not depend on the type of the values.
type fileTree interface {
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

// fileRoot implements fileTree, except for Clone.
type fileRoot struct{ root *fileNode }

// Len implements fileTree.
func (t *fileRoot) Len() int { return t.root.Entries }

// Unspilled implements fileTree.
func (t *fileRoot) Unspilled() int { return t.root.Unspilled() }

// AppendPages implements fileTree.
func (t *fileRoot) AppendPages(refs []*manifest.Ref) []*manifest.Ref { return t.root.AppendPages(refs) }

// Spill implements fileTree.
func (t *fileRoot) Spill(w *manifest.Writer) { t.root = t.root.Spill(w) }

// Code implements fileTree.
func (t *fileRoot) Code(c *manifest.Codec) { btree.Code(c, t.root.Layout, &t.root) }

// StateHash implements statehash.Hasher, so that a statehash.Cache keeps neither the tree nor its manifests. The name
// of the field is part of the hash.
func (t *fileRoot) StateHash() statehash.Hash { return statehash.Of(struct{ root *fileNode }{t.root}) }

// fileValues implements fileMap.
type fileValues[V any] struct{ fileRoot }

// Clone implements collections.Cloner.
func (m *fileValues[V]) Clone() any { return &fileValues[V]{m.fileRoot} }

type fileNode = btree.Node[fileEntry, struct{}]

// fileEntry has one type for all maps, so that the tree is compiled once (docs/internals/build.md).
type fileEntry struct {
	group uint32 // only in groupMembers
	id    SegmentID
	value any
}

// fileLayout is the btree.Layout of a fileMap.
type fileLayout struct {
	codeValue func(c *manifest.Codec, value *any)
}

func newFileMap[V any](code func(*V, *manifest.Codec)) fileMap[V] {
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

// Get implements fileMap.
func (m *fileValues[V]) Get(id SegmentID) (value V, found bool) {
	e, found := m.root.Get(fileEntry{id: id})
	if found {
		value = *e.value.(*V)
	}
	return value, found
}

// Scan implements fileMap.
func (m *fileValues[V]) Scan(yield func(SegmentID, V) bool) {
	m.root.From(fileEntry{}, func(e fileEntry) bool { return yield(e.id, *e.value.(*V)) })
}

// Set implements fileMap.
func (m *fileValues[V]) Set(id SegmentID, value V) { m.SetAll([]SegmentID{id}, value) }

// SetAll implements fileMap.
func (m *fileValues[V]) SetAll(ids []SegmentID, value V) {
	entries := make([]fileEntry, len(ids))
	for i, id := range ids {
		entries[i] = fileEntry{id: id, value: &value}
	}
	slices.SortFunc(entries, m.root.Layout.Compare)
	m.root = m.root.Update(nil, entries)
}

// Delete implements fileMap.
func (m *fileValues[V]) Delete(id SegmentID) {
	if _, found := m.Get(id); found {
		m.root = m.root.Update([]fileEntry{{id: id}}, nil)
	}
}

// groupIndex implements groupMembers.
type groupIndex struct{ fileRoot }

func newGroupMembers() groupMembers {
	noValue := func(*manifest.Codec, *any) {}
	return &groupIndex{fileRoot{btree.New(&fileLayout{noValue}, nil)}}
}

// Clone implements collections.Cloner.
func (m *groupIndex) Clone() any { return &groupIndex{m.fileRoot} }

// Add implements groupMembers.
func (m *groupIndex) Add(group uint32, id SegmentID) {
	m.root = m.root.Update(nil, []fileEntry{{group: group, id: id}})
}

// Remove implements groupMembers.
func (m *groupIndex) Remove(group uint32, id SegmentID) {
	m.root = m.root.Update([]fileEntry{{group: group, id: id}}, nil)
}

// From implements groupMembers.
func (m *groupIndex) From(group uint32, first SegmentID) iter.Seq[SegmentID] {
	return func(yield func(SegmentID) bool) {
		m.root.From(fileEntry{group: group, id: first}, func(e fileEntry) bool {
			return e.group == group && yield(e.id)
		})
	}
}

func (id *SegmentID) code(c *manifest.Codec) { manifest.Int(c, id) }

func (r *segmentRef) code(c *manifest.Codec) {
	manifest.Int(c, &r.table)
	manifest.Int(c, &r.added)
}

func codeTableIDs(ids *[]TableID, c *manifest.Codec) {
	for i := range manifest.Slice(c, ids) {
		manifest.Int(c, &(*ids)[i])
	}
}

func codeStripe(p **stripeState, c *manifest.Codec) {
	st := manifest.Pointer(c, p)
	manifest.Int(c, &st.ID)
	manifest.Int(c, &st.Group)
	manifest.Int(c, &st.live)
	manifest.Int(c, &st.missing)
	manifest.Int(c, &st.gone)
	for _, shards := range []*[]Shard{&st.Data, &st.Parity} {
		for i := range manifest.Slice(c, shards) {
			shard := &(*shards)[i]
			manifest.Int(c, &shard.Segment)
			manifest.Int(c, &shard.Bytes)
			c.String(&shard.Hash)
		}
	}
	for i := range manifest.Slice(c, &st.quarantined) {
		c.JSON(&st.quarantined[i])
	}
}
