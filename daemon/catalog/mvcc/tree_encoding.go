package mvcc

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/index"
)

// CodeTrees encodes the trees, or decodes them into a new history. newest has the table's keys. Kinds with the same
// order share a tree.
func (h *History) CodeTrees(c *manifest.Codec, newest *Snapshot) {
	codeTree(c, treeOrder{}, &h.all)
	orders := newest.treeOrders()
	for kind, o := range orders {
		if same := slices.Index(orders[:kind], o); same < 0 {
			codeTree(c, o, &h.live[kind])
		} else if c.Decoding() {
			h.live[kind] = h.live[same]
		}
	}
}

func codeTree(c *manifest.Codec, o treeOrder, tree **Tree) {
	root := (*tree).node()
	btree.Code(c, o, &root)
	if c.Decoding() {
		*tree = (*Tree)(root)
	}
}

// CodeEntry implements btree.Layout.
func (treeOrder) CodeEntry(c *manifest.Codec, entry **Segment) { manifest.Pointer(c, entry).Code(c) }

// Code encodes or decodes the entry, for a page of the catalog or of a backup. A change needs a new format version for
// both.
func (s *Segment) Code(c *manifest.Codec) {
	s.codeKey(c)
	manifest.Int(c, &s.Rows)
	manifest.Int(c, &s.Bytes)
	manifest.Int(c, &s.Sizes.Bounds.Parquet)
	manifest.Int(c, &s.Sizes.Bounds.Arrow)
	manifest.Int(c, &s.Sizes.Text.CSV)
	manifest.Int(c, &s.Sizes.Text.JSON)
	manifest.Int(c, &s.SchemaID)
	manifest.Int(c, &s.Level)
	manifest.Int(c, &s.Removed)
	c.String(&s.Hash)
	c.Bools(&s.Tombstones)

	for d := &s.Deleted; manifest.Optional(c, d); d = &(*d).Base {
		manifest.Int(c, &(*d).Version)
		manifest.Int(c, &(*d).File)
		manifest.Int(c, &(*d).Rows)
		manifest.Int(c, &(*d).Bytes)
	}
	if manifest.Optional(c, &s.Archived) {
		c.JSON(s.Archived)
	}
	if manifest.Optional(c, &s.Source) {
		s.Source.code(c)
	}
}

// codeKey codes the fields by which entries can be ordered.
func (s *Segment) codeKey(c *manifest.Codec) {
	manifest.Int(c, &s.ID)
	manifest.Int(c, &s.Added)
	manifest.Int(c, &s.From)
	for i := range manifest.Slice(c, &s.Partition) {
		c.String(&s.Partition[i].Text)
		c.Bools(&s.Partition[i].Null)
	}
	for i := range manifest.Slice(c, &s.Zones) {
		z := &s.Zones[i]
		manifest.Int(c, &z.Field)
		manifest.Int(c, &z.Rows)
		manifest.Int(c, &z.Nulls)
		c.Bools(&z.MinExact, &z.MaxExact)
		c.Bytes(&z.Min)
		c.Bytes(&z.Max)
	}
}

// codeKey codes only the part of an entry that the order compares.
func (o treeOrder) codeKey(c *manifest.Codec, entry **Segment) {
	if c.Decoding() {
		manifest.Pointer(c, entry).codeKey(c)
		return
	}

	key := **entry
	key.Zones = nil
	if o.field != 0 {
		key.Zones = index.Zones{{Field: o.field, Zone: index.Zone{Min: ZoneOf(*entry, o.field).Min}}}
	}
	key.codeKey(c)
}

// CodeSummary implements btree.Layout.
func (o treeOrder) CodeSummary(c *manifest.Codec, n *treeNode) {
	var sum *Totals
	var bounds []*Segment
	if !c.Decoding() {
		sum = (*Tree)(n).Totals()
		bounds = (*Tree)(n).Bounds()
	}

	o.codeKey(c, &n.First)
	manifest.Pointer(c, &sum).code(c)
	for i := range manifest.Slice(c, &bounds) {
		o.CodeEntry(c, &bounds[i])
	}
	if c.Decoding() {
		n.Summary.totals.Store(sum)
		n.Summary.bounds.Store(&bounds)
	}
	if o == (treeOrder{}) {
		(*Tree)(n).codeDigest(c)
		n.CodeHash(c)
	}
}

func (t *Totals) code(c *manifest.Codec) {
	for _, n := range []*int64{&t.Rows, &t.Bytes, &t.Smallest, &t.plainSpace, &t.RevisedSpace, &t.DeletionBytes} {
		manifest.Int(c, n)
	}
	for _, n := range []*int{&t.Archived, &t.Fresh, &t.Final, &t.partitions, &t.Revised, &t.removed, &t.tombstones} {
		manifest.Int(c, n)
	}
	manifest.Int(c, &t.changed)
	manifest.Int(c, &t.deletions.low)
	manifest.Int(c, &t.deletions.high)
	treeOrder{}.codeKey(c, &t.last)
}
