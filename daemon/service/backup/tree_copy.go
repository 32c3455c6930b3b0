package backup

import (
	"context"
	"slices"
	"sort"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
)

// treeCopy copies the changed pages and the missing files of one table to a vault.
type treeCopy struct {
	*backupWriter
	table    *catalog.Snapshot
	previous Table // the table in the parent backup; zero: none
}

func (c *treeCopy) copySubtree(ctx context.Context, from mvcc.SavedTree) (subtree, error) {
	if ctx.Err() != nil {
		return subtree{}, context.Cause(ctx)
	}
	if from.IsEmpty() {
		return subtree{}, nil
	}
	first := keyOf(from.First())
	digest := from.Digest()
	isSame := func(s subtree) bool { return s.source == digest }
	if old := c.findPrevious(ctx, first, isSame); isSame(old) {
		return old, c.reuse(ctx, old)
	}

	var n treeNode
	children, entries := from.Items()
	for _, child := range children {
		copied, err := c.copySubtree(ctx, child)
		if err != nil {
			return subtree{}, err
		}
		n.children = append(n.children, copied)
	}
	for _, seg := range entries {
		e, err := c.copyEntry(ctx, seg)
		if err != nil {
			return subtree{}, err
		}
		n.entries = append(n.entries, e)
	}

	written, err := c.pages.writeNode(&n)
	written.first = first
	written.source = digest
	return written, err
}

// findPrevious descends the previous tree towards a key. It returns the first wanted subtree, or else the lowest.
func (c *treeCopy) findPrevious(ctx context.Context, key entryKey, isWanted func(subtree) bool) subtree {
	at := c.previous.root
	for at.height > 0 && !isWanted(at) {
		children := c.previousNode(ctx, at).children
		if len(children) == 0 {
			break
		}
		at = children[sort.Search(len(children)-1, func(i int) bool { return key.compare(children[i+1].first) < 0 })]
	}
	return at
}

// previousNode returns a node of the previous tree. An unreadable node is empty, so its entries are written again.
func (c *treeCopy) previousNode(ctx context.Context, s subtree) *treeNode {
	if n, isCached := c.parentNodes.Get(s.page.Hash); isCached {
		return n
	}
	n, err := c.previous.readNode(ctx, s)
	if err != nil {
		n = new(treeNode)
	}
	c.parentNodes.Put(s.page.Hash, n, int64(n.memory))
	return n
}

// reuse ensures that the vault has the files of an unchanged subtree.
func (c *treeCopy) reuse(ctx context.Context, old subtree) error {
	if c.isParentComplete {
		c.Meter.Done(old.totals.Rows)
		return nil
	}
	part := c.previous
	part.root = old
	for e, err := range part.Entries(ctx, 0) {
		if err != nil {
			return err
		}
		if err := c.copyFiles(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// copyEntry completes an entry from the topology, and copies its files.
func (c *treeCopy) copyEntry(ctx context.Context, seg *catalog.Segment) (Entry, error) {
	e := entryOf(seg)
	if seg.IsArchived() {
		return e, c.copyFiles(ctx, e)
	}
	for i, file := range filesOf(e) {
		at, isStored := c.view.Topology.Locate(file.File)
		switch {
		case !isStored:
			return e, fault.Errorf(fault.Corrupt, "file %s of table %q is in no stripe", file.File, c.table.Name).
				WithHint("tarn status")
		case i == 0:
			e.Stored = vaultcopy.Placement{Tier: at.Group.Tier, Scheme: at.Group.Scheme, Stripe: at.Stripe.ID}
		default:
			e.Deleted[i-1].Hash = at.Data[at.DataIndex()].Hash
		}
	}
	return e, c.copyFiles(ctx, e)
}

func (c *treeCopy) copyFiles(ctx context.Context, e Entry) error {
	seg := e.Segment
	defer c.Meter.Done(totalsOf(seg).Rows)
	if seg.IsArchived() { // it is in its archive vaults
		return nil
	}
	versions := []catalog.Version{seg.Added}
	for d := range seg.Deleted.Chain() {
		versions = append(versions, d.Version)
	}
	for i, file := range filesOf(e) {
		if c.isInVault(ctx, seg, file, versions[i]) {
			continue
		}
		if err := c.vault.CheckIndex(); err != nil {
			return err
		}
		if err := c.files.CopyMissing(ctx, file.File, vaultcopy.FolderOf(c.view, c.table, seg)); err != nil {
			return err
		}
	}
	return nil
}

// isInVault looks for a file that a table version has added. It avoids loading the vault's whole index, which it needs
// only for old files in new places, as after a clone or a rollback.
func (c *treeCopy) isInVault(
	ctx context.Context, seg *catalog.Segment, file mvcc.FileHash, added catalog.Version,
) bool {
	ref := vaultcopy.RefOf(file.File, file.Hash)
	if !c.isParentComplete {
		return c.vault.Has(ref)
	}
	if c.isNewerThanParent(added) {
		return c.vault.HasRecent(ref)
	}
	leaf := c.findPrevious(ctx, keyOf(seg), func(subtree) bool { return false })
	hasFile := func(old Entry) bool {
		return !old.Segment.IsArchived() && (old.File == file || slices.Contains(old.Deleted, file))
	}
	return slices.ContainsFunc(c.previousNode(ctx, leaf).entries, hasFile) || c.vault.Has(ref)
}

// isNewerThanParent reports whether the files of a version were written after the parent backup. A wrong answer costs
// only time or a second copy.
func (c *treeCopy) isNewerThanParent(v catalog.Version) bool {
	if c.previous.ID != 0 {
		return v > c.previous.Version
	}
	isClone := len(c.view.TableStore.Provenance(c.table.ID).Sources) > 0
	return !isClone && c.table.Created.After(c.parent.Time)
}
