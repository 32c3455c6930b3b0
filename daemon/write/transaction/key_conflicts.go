package transaction

import (
	"fmt"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/keys"
)

// A transaction checks its new primary and unique keys against its snapshot. If rows were added concurrently, the
// commit also checks the new segments. The commit names the version that it checked, and the catalog rejects it if rows
// were added after that.

// keepKeys verifies that no concurrent commit has added the transaction's new keys. base is the table at the start
// of the transaction, or nil if the transaction created it.
func (c *transactionCommit) keepKeys(
	base, t *catalog.Snapshot, commits []*commit.Draft, deleted *commit.Places,
) error {
	if len(t.Options.Indexes) > 0 && c.t.Base().EnforcesConstraints() != c.now.EnforcesConstraints() {
		return ConflictError(t, "the cluster has begun to enforce new UNIQUE constraints")
	}

	at := catalog.Version(1)
	if base != nil {
		at = base.Version
	}
	for _, rows := range commits {
		if len(rows.Segments) == 0 {
			continue
		}
		if at != catalog.KeysKept && c.now.TableStore.MayHaveNewKeys(t.ID, at) {
			if err := c.findKeys(base, t, deleted); err != nil {
				return err
			}
			at = deleted.Table.Version
		}
		rows.KeysAt = at
		at = catalog.KeysKept // the first commit stands for all
	}
	return nil
}

// findKeys returns fault.Conflict if concurrently added rows share a key with the transaction's new rows.
func (c *transactionCommit) findKeys(base, t *catalog.Snapshot, deleted *commit.Places) error {
	now := deleted.Table
	if base == nil || !sameKey(base, t) || !sameKey(base, now) {
		return ConflictError(t, "its primary key was altered, and rows were added concurrently")
	}

	changed, _ := commit.ChangedSegments(base, now) // not only new ones: a rollback brings deleted rows back
	theirs := now.WithSegments(changed)
	target := keys.Target{Table: theirs, Deleted: map[int]*roaring.Bitmap{}, MemoryBytes: c.keyMemory()}
	for position, seg := range changed {
		if rows := deleted.Found[now.IndexOf(seg)]; rows != nil {
			target.Deleted[position] = rows
		}
	}

	for _, key := range keys.UniqueOf(t) {
		if err := c.findUniqueKey(base, t, key, target); err != nil {
			return err
		}
	}
	if len(t.Options.PrimaryKey) == 0 {
		return nil
	}
	return c.findPrimaryKey(base, t, now, target)
}

// findUniqueKey is findKeys for one unique key. target has the concurrently changed segments.
func (c *transactionCommit) findUniqueKey(base, t *catalog.Snapshot, key *keys.Columns, target keys.Target) error {
	if !key.ExistIn(target.Table) {
		return ConflictError(t, "the columns of a unique key were altered, and rows were added concurrently")
	}
	own, err := c.writtenKeys(base, t, key, keys.Unique)
	if err != nil {
		return err
	}
	return own.Resolve(c.ctx, target, func(found *keys.Resolution) error {
		for segment := range found.Remaining {
			return sameKeysError(t, target, segment, fmt.Sprintf("values of unique key %q", key.Constraint()))
		}
		return nil
	})
}

// findPrimaryKey is like findUniqueKey, and also runs checkSequences and checkTombstones.
func (c *transactionCommit) findPrimaryKey(base, t, now *catalog.Snapshot, target keys.Target) error {
	isSequenced := t.Options.SequenceBy != ""
	if isSequenced && (t.Schema.ID != now.Schema.ID || t.Options.SequenceBy != now.Options.SequenceBy) {
		return ConflictError(t, "it was altered, and rows were added concurrently")
	}
	rule := keys.Unique
	if isSequenced { // with its tombstones and late rows
		rule = keys.WithDeleted
	}
	own, err := c.writtenKeys(base, t, keys.Sequenced(t), rule)
	if err != nil {
		return err
	}

	return own.Resolve(c.ctx, target, func(found *keys.Resolution) error {
		for segment, m := range found.Remaining {
			if found.IsLive(m.Key) {
				return sameKeysError(t, target, segment, "primary keys")
			}
		}
		if !isSequenced {
			return nil
		}
		if err := c.checkSequences(t, now, found); err != nil {
			return err
		}
		return c.checkTombstones(t, found)
	})
}

// sameKeysError returns the conflict with the keys in a segment of target. If a merge has written it, they are older.
func sameKeysError(t *catalog.Snapshot, target keys.Target, segment int, what string) error {
	return ConflictError(t, fmt.Sprintf("a concurrent transaction or rollback has added the same %s, by version %d",
		what, target.Table.SegmentAt(segment).Since()))
}

// checkTombstones returns fault.Conflict if a key that the transaction has deleted was added concurrently. found is the
// resolution of its keys in the concurrently changed segments.
func (c *transactionCommit) checkTombstones(t *catalog.Snapshot, found *keys.Resolution) error {
	added := map[uint32]keys.Sequence{}
	for _, m := range found.Remaining {
		added[m.Key] = m.Sequence
	}
	if len(added) == 0 {
		return nil
	}
	unchanged, err := found.In(c.t.In(c.ctx), t) // the transaction's changes of these keys were late
	if err != nil {
		return err
	}
	for _, m := range unchanged.Remaining {
		if !added[m.Key].Less(m.Sequence) { // against a lower concurrent value, the change might take effect
			delete(added, m.Key)
		}
	}
	if len(added) > 0 {
		return ConflictError(t, "a concurrent commit has added a primary key that the transaction deletes")
	}
	return nil
}

// keptKeys has the keys that the attempts of a commit share, as far as they fit in memory together.
type keptKeys struct {
	keys  map[tableKey]*keys.Lookup
	bytes int64
}

type tableKey struct {
	table      catalog.TableID
	constraint string
	isPrimary  bool // a renamed table's default name may be that of a unique key
}

// writtenKeys returns the values of a key in the transaction's new segments of a table.
func (c *transactionCommit) writtenKeys(
	base, t *catalog.Snapshot, key *keys.Columns, rule keys.Rule,
) (*keys.Lookup, error) {
	id := tableKey{t.ID, key.Constraint(), key.IsPrimary()}
	if kept := c.kept.keys[id]; kept != nil {
		return kept, nil
	}
	segments, before := commit.ChangedSegments(base, t)
	segments = slices.DeleteFunc(slices.Clone(segments), func(seg *catalog.Segment) bool {
		return before[seg.ID] != nil
	})
	open := c.commits.Open
	w, err := key.InSegments(c.t.In(c.ctx), open, t.WithSegments(segments), open, rule)
	if err != nil {
		return nil, err
	}

	keptBytes := w.KeptBytes(c.keyMemory())
	if c.kept.bytes+keptBytes < c.keyMemory() {
		c.kept.bytes += keptBytes
		c.kept.keys[id] = w
	}
	return w, nil
}

// checkSequences returns fault.Conflict if a concurrent commit has added a higher tombstone for a key that the
// transaction wrote or deleted. t and now are the transaction's and the cluster's version of the table.
func (c *transactionCommit) checkSequences(t, now *catalog.Snapshot, own *keys.Resolution) error {
	kept := c.t.Base().TableStore.Tombstones(t.ID).Only(func(seg *catalog.Segment) bool {
		return c.now.TableStore.IsReferenced(seg.ID)
	})
	before, err := own.HighestTombstones(c.ctx, now, kept)
	if err != nil {
		return err
	}
	after, err := own.HighestTombstones(c.ctx, now, c.now.TableStore.Tombstones(t.ID))
	for key := range after {
		if before[key].Less(after[key]) {
			return ConflictError(t, "a concurrent commit has deleted the same primary keys")
		}
	}
	return err
}

// sameKey reports whether two versions of a table have the same primary key columns, with the same types.
func sameKey(a, b *catalog.Snapshot) bool {
	return slices.EqualFunc(a.Options.PrimaryKey, b.Options.PrimaryKey, func(nameA, nameB string) bool {
		x := a.Schema.Fields[a.Schema.Index(nameA)]
		y := b.Schema.Fields[b.Schema.Index(nameB)]
		return x.ID == y.ID && arrow.TypeEqual(x.Type, y.Type)
	})
}
