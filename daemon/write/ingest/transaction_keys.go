package ingest

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/fault"
)

// A transaction checks its new primary keys against its snapshot. If rows were added concurrently, the commit also checks the
// new segments. The commit names the version that it checked, and the catalog rejects it if rows were added after that.

// keepKeys verifies that no concurrent commit has added the transaction's new primary keys. base is the table at the start of
// the transaction, or nil if the transaction created it.
func (c *transactionCommit) keepKeys(base, t *catalog.Snapshot, commits []*catalog.CommitSegments, deleted *places) error {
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

// findKeys returns fault.Conflict if concurrently added rows share a primary key with the transaction's new rows, or may have a
// newer sequence value.
func (c *transactionCommit) findKeys(base, t *catalog.Snapshot, deleted *places) error {
	if base == nil || deleted.table == nil || t.Schema.ID != base.Schema.ID || deleted.table.Schema.ID != base.Schema.ID || t.Options.SequenceBy != "" {
		return c.keysConflict(t)
	}

	skip := map[catalog.SegmentID]bool{}
	for _, seg := range base.Segments() {
		skip[seg.ID] = true
	}
	own := slices.DeleteFunc(slices.Clone(t.Segments()), func(seg *catalog.Segment) bool { return skip[seg.ID] })
	rows := int64(0)
	for _, seg := range own {
		rows += seg.LiveRows()
	}
	inside := c.t.In(c.g.ctx)
	columns := keys.Of(t)
	sources, err := columns.Sources(inside, c.g.Open, t.WithSegments(own))
	if err != nil {
		return err
	}

	parts := int(keys.SetBytes(rows)/(c.g.loadMemory()/2)) + 1
	for n := range parts {
		set := columns.NewSet(int(rows/int64(parts)*5/4) + 1000)
		if err := columns.Collect(inside, set, keys.Part{Number: n, Of: parts}, sources); err != nil {
			return err
		}
		found, err := (&keys.Search{Open: c.g.Open, Columns: columns, Set: set, Skip: skip}).In(c.g.ctx, deleted.table)
		if err != nil {
			return err
		}
		for segment, matches := range found {
			gone := deleted.found[segment]
			if slices.ContainsFunc(matches, func(m keys.Match) bool { return gone == nil || !gone.Contains(m.Row) }) {
				return c.keysConflict(t)
			}
		}
	}
	return nil
}

func (c *transactionCommit) keysConflict(t *catalog.Snapshot) error {
	return fault.Errorf(fault.Conflict, "write conflict in table %q: a concurrent transaction has added the same primary keys; nothing was committed", t.Name).
		WithHint("run the transaction again")
}
