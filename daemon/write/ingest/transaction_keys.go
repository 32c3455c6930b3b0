package ingest

import (
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/keys"
)

// A transaction checks its new primary keys against its snapshot. If rows were added concurrently, the commit also
// checks the new segments. The commit names the version that it checked, and the catalog rejects it if rows were added
// after that.

// keepKeys verifies that no concurrent commit has added the transaction's new primary keys. base is the table at the
// start of the transaction, or nil if the transaction created it.
func (c *transactionCommit) keepKeys(
	base, t *catalog.Snapshot, commits []*catalog.CommitSegments, deleted *places,
) error {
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
			at = deleted.table.Version
		}
		rows.KeysAt = at
		at = catalog.KeysKept // the first commit stands for all
	}
	return nil
}

// findKeys returns fault.Conflict if concurrently added rows share a primary key with the transaction's new rows, or
// fail checkSequences or checkTombstones.
func (c *transactionCommit) findKeys(base, t *catalog.Snapshot, deleted *places) error {
	if base == nil || !sameKey(base, t) || !sameKey(base, deleted.table) {
		return transactionConflict(t, "its primary key was altered, and rows were added concurrently")
	}

	changed, _ := changedSegments(base, deleted.table) // not only new ones: a rollback brings deleted rows back
	theirs := deleted.table.WithSegments(changed)
	for own, err := range c.ownKeys(base, t) {
		if err != nil {
			return err
		}
		added, err := c.survivors(&own.live, theirs, deleted)
		if err != nil {
			return err
		}
		if len(added) > 0 {
			return transactionConflict(t, "a concurrent transaction or rollback has added the same primary keys")
		}
		if t.Options.SequenceBy == "" {
			continue
		}
		if err := c.checkSequences(t, deleted.table, own); err != nil {
			return err
		}
		if err := c.checkTombstones(t, theirs, own, deleted); err != nil {
			return err
		}
	}
	return nil
}

// survivors returns the sequence values of the searched keys that have a live row in a concurrently changed segment. It
// omits rows that the transaction deletes.
func (c *transactionCommit) survivors(
	search *keys.Search, theirs *catalog.Snapshot, deleted *places,
) (map[uint32]keys.Sequence, error) {
	found, err := search.In(c.g.ctx, theirs)
	live := map[uint32]keys.Sequence{}
	for segment, matches := range found {
		gone := deleted.found[deleted.table.IndexOf(theirs.SegmentAt(segment))]
		for _, m := range matches {
			if gone == nil || !gone.Contains(m.Row) {
				live[m.Key] = m.Sequence
			}
		}
	}
	return live, err
}

// checkTombstones returns fault.Conflict if a key that the transaction has deleted was added concurrently.
func (c *transactionCommit) checkTombstones(t, theirs *catalog.Snapshot, own *ownKeys, deleted *places) error {
	added, err := c.survivors(&own.sequenced, theirs, deleted)
	if err != nil || len(added) == 0 {
		return err
	}
	unchanged, err := own.sequenced.In(c.t.In(c.g.ctx), t) // the transaction's changes of these keys were late
	if err != nil {
		return err
	}
	for _, matches := range unchanged {
		for _, m := range matches {
			if !added[m.Key].Less(m.Sequence) { // against a lower concurrent value, the change might take effect
				delete(added, m.Key)
			}
		}
	}
	if len(added) > 0 {
		return transactionConflict(t, "a concurrent commit has added a primary key that the transaction deletes")
	}
	return nil
}

// ownKeys has the searches for a part of the primary keys that a transaction has written to a table.
type ownKeys struct {
	live      keys.Search // for its new rows
	sequenced keys.Search // also for its tombstones; unused without a sequence column
}

// keptKeys has the keys that the attempts of a commit share.
type keptKeys struct {
	keys  map[catalog.TableID]*ownKeys
	bytes int64
}

// ownKeys yields the transaction's keys of a table, in parts that fit in memory. A single part is kept for later
// attempts, which then search only the newest segments. Otherwise steady commits of other nodes would starve a large
// transaction.
func (c *transactionCommit) ownKeys(base, t *catalog.Snapshot) iter.Seq2[*ownKeys, error] {
	return func(yield func(*ownKeys, error) bool) {
		if kept := c.kept.keys[t.ID]; kept != nil {
			yield(kept, nil)
			return
		}
		segments, before := changedSegments(base, t)
		segments = slices.DeleteFunc(slices.Clone(segments), func(seg *catalog.Segment) bool {
			return before[seg.ID] != nil
		})
		rows := int64(0)
		for _, seg := range segments {
			rows += seg.Rows
		}

		bytes := keys.SetBytes(rows)
		if t.Options.SequenceBy != "" {
			bytes *= 2
		}
		parts := int(bytes/(c.g.loadMemory()/2)) + 1
		written, err := c.openWritten(t.WithSegments(segments))
		if err != nil {
			yield(nil, err)
			return
		}
		for n := range parts {
			own, err := c.collectKeys(written, keys.Part{Number: n, Of: parts}, int(rows/int64(parts)*5/4)+1000)
			if err == nil && c.kept.bytes+bytes < c.g.loadMemory()/2 {
				c.kept.bytes += bytes
				c.kept.keys[t.ID] = own
			}
			if !yield(own, err) {
				return
			}
		}
	}
}

// writtenSegments are a transaction's new segments of one table, opened for reading their primary keys.
type writtenSegments struct {
	table   *catalog.Snapshot
	columns *keys.Columns
	sources []keys.Source
	filter  *keys.Filter
}

func (c *transactionCommit) openWritten(table *catalog.Snapshot) (w writtenSegments, err error) {
	inside := c.t.In(c.g.ctx)
	w = writtenSegments{table: table, columns: keys.Of(table)}
	w.sources, err = w.columns.Sources(inside, c.g.Open, table)
	if err == nil {
		w.filter, err = w.columns.FilterOf(inside, w.sources)
	}
	return w, err
}

// collectKeys reads a part of the keys in the transaction's new segments. size is the expected number of keys.
func (c *transactionCommit) collectKeys(w writtenSegments, part keys.Part, size int) (*ownKeys, error) {
	inside := c.t.In(c.g.ctx)
	own := &ownKeys{live: keys.Search{
		Open:    c.g.Open,
		Columns: w.columns,
		Set:     w.columns.NewSet(size),
		Filter:  w.filter,
	}}
	if err := w.columns.Collect(inside, own.live.Set, part, w.sources); err != nil || w.table.Options.SequenceBy == "" {
		return own, err
	}
	own.sequenced = keys.Search{
		Open:    c.g.Open,
		Columns: sequencedKeys(w.table),
		Set:     w.columns.NewSet(size),
		Filter:  w.filter,
	}
	return own, keys.CollectAll(inside, own.sequenced.Set, part, w.sources)
}

// checkSequences returns fault.Conflict if a concurrent commit has added a higher tombstone for a key that the
// transaction wrote or deleted. t and now are the transaction's and the cluster's version of the table.
func (c *transactionCommit) checkSequences(t, now *catalog.Snapshot, own *ownKeys) error {
	if t.Schema.ID != now.Schema.ID || t.Options.SequenceBy != now.Options.SequenceBy {
		return transactionConflict(t, "it was altered, and rows were added concurrently")
	}
	kept := c.t.Base().TableStore.Tombstones(t.ID).Only(func(seg *catalog.Segment) bool {
		return c.now.TableStore.IsReferenced(seg.ID)
	})
	before, err := own.sequenced.Sequences(c.g.ctx, now, kept, nil)
	if err != nil {
		return err
	}
	after, err := own.sequenced.Sequences(c.g.ctx, now, c.now.TableStore.Tombstones(t.ID), nil)
	for key := range after {
		if before[key].Less(after[key]) {
			return transactionConflict(t, "a concurrent commit has deleted the same primary keys")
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
