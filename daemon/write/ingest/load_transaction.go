package ingest

import (
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/transaction"
)

// deleteWithin locks the rows that a load deletes in a transaction, and blocks the table's merges. It does nothing
// outside transactions. The error is fault.Conflict if any of the rows was deleted concurrently.
func (l *Load) deleteWithin(t *catalog.Snapshot, deleted *deletedRows) error {
	tx := replica.TransactionOf(l.ctx)
	if tx == nil || len(deleted.by) == 0 || replica.IsTrial(l.ctx) {
		return nil
	}
	base, err := tx.Base().TableByID(t.ID)
	if err != nil {
		return nil // the transaction has created the table
	}
	if err := l.blockMergesWithin(tx, base.ID); err != nil {
		return err
	}
	if l.overwrite != nil && t.Traits().IsRefreshed { // the view's position decides at the commit
		return nil
	}
	return l.claim(tx, base, t, deleted)
}

// blockMergesWithin blocks merges of a table from which a transaction deletes rows, so that the commit need not locate
// the rows again.
func (l *Load) blockMergesWithin(tx *replica.Transaction, table catalog.TableID) error {
	return tx.BlockMerges(table, func() (replica.MergeLease, error) {
		var lease *conflict.Lease
		err := conflict.Commit.Retry(l.g.ctx, func(ctx context.Context) error { // a merge may be faster
			now, err := l.g.Catalog.Read(ctx)
			if err != nil {
				return err
			}
			t, err := now.TableByID(table)
			if err != nil {
				return nil // dropped: the commit will see that
			}
			lease, err = l.g.Leases.BlockMerges(ctx, table, t.Version)
			return err
		})
		release := func() {
			if l.g.Catalog.View().HasTableLease(table, lease.ID()) {
				lease.Release(l.g.ctx)
			} else {
				lease.Committed()
			}
		}
		return replica.MergeLease{ID: lease.ID(), Release: release}, err
	})
}

// claim locks the rows that a transaction deletes. It reports a write conflict if a concurrent commit, or another open
// transaction on this node, has deleted any of them.
func (l *Load) claim(tx *replica.Transaction, base, t *catalog.Snapshot, deleted *deletedRows) error {
	view, err := tx.WithRollbacks(l.g.Catalog.View())
	if err != nil {
		return err
	}
	current, err := view.TableByID(t.ID)
	if err != nil {
		return transaction.ConflictError(t, "it was dropped or replaced concurrently")
	}
	now := l.g.Commits.NewPlaces(l.g.ctx, current)
	for at, rows := range mvcc.InOrder(deleted.by) {
		seg := t.SegmentAt(at)
		old := base.Segment(seg.ID)
		if old == nil {
			continue // the transaction has written it
		}
		if rows == nil { // the whole segment
			rows = roaring.New()
			rows.AddRange(0, uint64(seg.Rows))
		}
		free, err := now.Add(old, rows)
		if err != nil {
			return err
		}
		if free && tx.Claim(seg.ID, rows) {
			continue
		}
		reason := commit.RowsChanged + ", and is still open"
		if !free {
			reason = now.ConflictReason()
		}
		return fault.Errorf(fault.Conflict, "write conflict in table %q: %s", t.Name, reason).
			WithHint("run it again; in a transaction, ROLLBACK first")
	}
	return nil
}
