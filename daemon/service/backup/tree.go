package backup

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"iter"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/tiering/vault"
)

// A table's entries are in a tree with the shape of its mvcc.SavedTree. Backups share the unchanged subtrees:
//
//	backup 1 ─▶ root ─┬─▶ leaf A ◀─┬─ root' ◀─ backup 2
//	                  └─▶ leaf B   └─▶ leaf B', with one more entry
//
// Each reference has the SHA-256 of its page, so the manifest's MAC covers the whole tree.

// Entry is a segment entry in a backup, with its files.
type Entry = vaultcopy.Source

func codeEntry(c *manifest.Codec, e *Entry) {
	seg := manifest.Pointer(c, &e.Segment)
	seg.Code(c)
	if c.Decoding() {
		*e = entryOf(seg)
	}
	if seg.IsArchived() {
		return
	}
	for i := range e.Deleted {
		c.String(&e.Deleted[i].Hash)
	}
	c.String(&e.Stored.Tier)
	manifest.Int(c, &e.Stored.Scheme.Data)
	manifest.Int(c, &e.Stored.Scheme.Parity)
	manifest.Int(c, &e.Stored.Stripe)
}

// entryOf returns the part of an Entry that the catalog's entry has. Unless the segment is archived, that excludes its
// placement and the hashes of its deletion files.
func entryOf(seg *catalog.Segment) Entry {
	if seg.IsArchived() {
		return vaultcopy.SourceOf(seg)
	}
	e := Entry{Segment: seg, File: mvcc.FileHash{File: seg.ID, Hash: seg.Hash}}
	for d := range seg.Deleted.Chain() {
		e.Deleted = append(e.Deleted, mvcc.FileHash{File: d.File})
	}
	return e
}

func filesOf(e Entry) []mvcc.FileHash { return append([]mvcc.FileHash{e.File}, e.Deleted...) }

// Totals summarizes the entries of a table in a backup.
type Totals struct {
	Entries int64
	Vaults  []string // that have the archived segments; sorted

	// These fields describe the newest version.
	Live         int64 // entries
	Rows         int64
	Bytes        int64
	ArchivedRows int64
}

func totalsOf(seg *catalog.Segment) Totals {
	t := Totals{Entries: 1}
	if seg.Removed == 0 {
		t = Totals{Entries: 1, Live: 1, Rows: seg.LiveRows(), Bytes: seg.Bytes}
	}
	if seg.IsArchived() {
		t.ArchivedRows = t.Rows
		t.Vaults = seg.Archived.Vaults
	}
	return t
}

func (t *Totals) counters() [5]*int64 {
	return [...]*int64{&t.Entries, &t.Live, &t.Rows, &t.Bytes, &t.ArchivedRows}
}

func (t *Totals) add(more Totals) {
	for i, counter := range t.counters() {
		*counter += *more.counters()[i]
	}
	for _, name := range more.Vaults {
		if i, isKnown := slices.BinarySearch(t.Vaults, name); !isKnown {
			t.Vaults = slices.Insert(t.Vaults, i, name)
		}
	}
}

// entryKey is the position of an entry in table order.
type entryKey struct {
	added catalog.Version
	id    catalog.SegmentID
	since catalog.Version
}

func keyOf(seg *catalog.Segment) entryKey { return entryKey{seg.Added, seg.ID, seg.Since()} }

func (k entryKey) compare(other entryKey) int {
	return cmp.Or(cmp.Compare(k.added, other.added), cmp.Compare(k.id, other.id), cmp.Compare(k.since, other.since))
}

// subtree refers to a treeNode. A subtree without entries has no page.
type subtree struct {
	page   vault.Page
	height int // 0: a leaf
	totals Totals

	// first and source describe the catalog's subtree, so that the next backup finds its copy. A purge clears source.
	first  entryKey
	source mvcc.TreeDigest
}

// maxHeight limits the recursion in a forged tree.
const maxHeight = 64

func (s *subtree) isEmpty() bool { return s.totals.Entries == 0 }

func (s *subtree) code(c *manifest.Codec) {
	codePage(c, &s.page)
	manifest.Int(c, &s.height)
	c.Require(0 <= s.height && s.height <= maxHeight)
	for _, counter := range s.totals.counters() {
		manifest.Int(c, counter)
		c.Require(*counter >= 0)
	}
	c.Strings(&s.totals.Vaults)
	manifest.Int(c, &s.first.added)
	manifest.Int(c, &s.first.id)
	manifest.Int(c, &s.first.since)
	s.source.Code(c)
}

// treeNode is a page with either children or entries.
type treeNode struct {
	children []subtree
	entries  []Entry
	memory   int // bytes, after decoding
}

func (n *treeNode) code(c *manifest.Codec) {
	for i := range manifest.Slice(c, &n.children) {
		n.children[i].code(c)
	}
	for i := range manifest.Slice(c, &n.entries) {
		if !c.Require(len(n.children) == 0) {
			return
		}
		codeEntry(c, &n.entries[i])
	}
}

// summary returns the height and the totals of the node.
func (n *treeNode) summary() (s subtree) {
	for _, child := range n.children {
		s.height = max(s.height, child.height+1)
		s.totals.add(child.totals)
	}
	for _, e := range n.entries {
		s.totals.add(totalsOf(e.Segment))
	}
	return s
}

func (w *pageWriter) writeNode(n *treeNode) (s subtree, err error) {
	s = n.summary()
	if !s.isEmpty() {
		s.page, err = w.write(manifest.Encode(n.code), new(treeNode).code)
	}
	return s, err
}

// readNode reads and validates a node of the table's tree.
func (t *Table) readNode(ctx context.Context, s subtree) (n *treeNode, err error) {
	n = new(treeNode)
	if s.isEmpty() {
		return n, nil
	}
	n.memory, err = t.vault.readPage(ctx, s.page, n.code)
	if err != nil {
		return nil, err
	}
	if found := n.summary(); found.height != s.height || !reflect.DeepEqual(found.totals, s.totals) {
		return nil, damagedPage(errors.New("it differs from the summary in its parent"))
	}
	hasOtherKey := func(e Entry) bool { return len(e.Segment.Partition) != len(t.PartitionAt(e.Segment.SchemaID)) }
	if slices.ContainsFunc(n.entries, hasOtherKey) {
		return nil, damagedPage(errors.New("a segment does not have the partition values of its table"))
	}
	return n, nil
}

// Totals returns the summary of all entries, without reading a page. Do not change its slice.
func (t Table) Totals() Totals { return t.root.totals }

// TreeDigest identifies the entries: tables with equal digests have equal entries.
func (t Table) TreeDigest() string { return hex.EncodeToString(t.root.page.Sum) }

// Entries yields the entries of the newest version and of the kept versions, except the first skip entries. They are
// ordered by Segment.Added, and the entries of a segment are adjacent, oldest first. It reads pages on demand, ends
// after an error, and is safe for concurrent use.
func (t Table) Entries(ctx context.Context, skip int64) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		walk := &treeWalk{table: &t, skip: skip, yield: yield}
		walk.visit(ctx, t.root)
	}
}

// UnseenEntries is like Entries, but skips the pages in a set, and adds those whose entries it has yielded. So a pass
// over many backups reads each page once.
func (t Table) UnseenEntries(ctx context.Context, seen vault.Set) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		walk := &treeWalk{table: &t, seen: seen, yield: yield}
		walk.visit(ctx, t.root)
	}
}

// treeWalk is the state of one iteration over entries.
type treeWalk struct {
	table *Table
	skip  int64
	seen  vault.Set // may be nil
	yield func(Entry, error) bool
}

func (w *treeWalk) visit(ctx context.Context, s subtree) (more bool) {
	if w.skip >= s.totals.Entries {
		w.skip -= s.totals.Entries
		return true
	}
	if w.seen.Has(s.page.Ref()) {
		return true
	}
	n, err := w.table.readNode(ctx, s)
	if err != nil {
		w.yield(Entry{}, err)
		return false
	}

	for _, child := range n.children {
		if !w.visit(ctx, child) {
			return false
		}
	}
	for _, e := range n.entries {
		if w.skip > 0 {
			w.skip--
		} else if !w.yield(e, nil) {
			return false
		}
	}
	if w.seen != nil {
		w.seen.Add(s.page.Ref())
	}
	return true
}
