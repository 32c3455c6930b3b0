package ingest

import (
	"cmp"
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/segment"
)

// Commit writes the remaining rows and makes the load one version of the table. A load
// without rows makes no version.
func (l *Load) Commit() (wire.Receipt, error) {
	defer l.end()
	err := l.split(l.writer.Context())
	if err == nil && l.recheck != nil {
		err = l.recheck()
	}
	if err == nil {
		err = l.guardEmptyReplace()
	}
	if err == nil && l.isSmallStatement() {
		return l.commitInGroup()
	}
	if err == nil {
		err = l.writer.Finish()
	} else {
		l.writer.Abort()
	}
	if err != nil {
		l.g.Commits.DiscardSegments(l.written, l.g.Catalog.View().Index())
		return wire.Receipt{}, err
	}
	slices.SortFunc(l.written, func(a, b segment.Durable) int { return cmp.Compare(a.ID, b.ID) }) // as they were begun
	if l.rows == 0 && l.create == nil && !l.deletesRows() && l.replaced == nil {
		return wire.Receipt{Version: int64(l.table.Version)}, nil
	}

	defer l.g.Commits.LockTable(l.ctx, l.table.ID, l.deletesRows() || l.mode == wire.ModeReplace)()
	if l.needsKeys() {
		l.keys, err = l.newLoadKeys(l.ctx)
		if err != nil {
			l.g.Commits.DiscardSegments(l.written, l.g.Catalog.View().Index())
			return wire.Receipt{}, err
		}
		defer l.keys.close()
	}

	l.markFinal()
	add := l.written
	for i := range add {
		add[i].Tombstones = l.mode == wire.ModeDelete
	}
	if l.mode == wire.ModeDelete && l.sequence == nil {
		add = nil
		defer func() { l.g.Commits.DiscardSegments(l.written, l.g.Catalog.View().Index()) }()
	}
	r, err := l.g.Commits.CommitRows(l.ctx, l.table.ID, l.prepare, add, l.by)
	return l.receipt(r, err)
}

// receipt converts the catalog's response to a load's commit into the client's receipt.
func (l *Load) receipt(r catalog.Result, err error) (wire.Receipt, error) {
	if err == nil && len(r.Duplicates) > 0 {
		table := l.table.ID
		if r.Table != nil { // the first attempt has created it
			table = r.Table.ID
		}
		return receiptOf(l.g.Catalog.ViewIn(l.ctx), table, l.batch.Producer, r.Duplicates[0].Version)
	}
	if err == nil && r.Err != nil {
		err = r.Err
	}
	if err != nil {
		return wire.Receipt{}, err
	}
	if r.Duplicate {
		return wire.Receipt{
			Version:   int64(r.Version),
			Duplicate: true,
			Content:   r.Keyed.Content,
			Undone:    r.Keyed.IsUndone(),
		}, nil
	}

	l.committed = true
	out := wire.Receipt{Version: int64(r.Version), Rows: l.rows, Segments: len(l.written)}
	for _, s := range l.written {
		out.Bytes += s.Bytes
	}
	switch {
	case l.mode == wire.ModeDelete:
		return wire.Receipt{Version: int64(r.Version), Deleted: l.gone}, nil
	case l.mode == wire.ModeUpsert:
		out.Replaced = l.gone
	case l.mode == wire.ModeReplace:
		out.Deleted = l.gone
	}
	if l.keys != nil {
		for _, rows := range l.keys.notAdded {
			out.Rows -= int64(rows.GetCardinality())
		}
	}
	return out, nil
}

// deletesRows reports whether the load deletes rows by id, or all rows.
func (l *Load) deletesRows() bool { return len(l.deleted.by) > 0 || l.replacesTable() }

// needsKeys reports whether the load needs a primary key lookup.
func (l *Load) needsKeys() bool {
	return len(l.table.Options.PrimaryKey) > 0 && !l.KeepsKeys && l.rows > 0
}

// lastWins reports whether the last row wins if several rows of the load have the same key.
func (l *Load) lastWins() bool {
	return l.mode == wire.ModeUpsert || l.mode == wire.ModeDelete ||
		(l.mode == wire.ModeReplace && l.overwrite == nil && len(l.table.Options.PrimaryKey) > 0)
}

// prepare builds the load's commit command; see prepareCommit.
func (l *Load) prepare(ctx context.Context) (cmd catalog.CommitSegments, at catalog.Version, err error) {
	cmd = catalog.CommitSegments{
		Table:        l.table.ID,
		SchemaID:     l.table.Schema.ID,
		Create:       l.create,
		Key:          l.key,
		Content:      l.content(),
		Noncanonical: l.noncanonical(),
		Operation:    l.operation(),
		Truncates:    l.replacesTable(),
		Where:        l.where(),
		IsCleanup:    l.writer.IsCleanup,
		Restarts:     l.Restarts.Restarts(),
		Lease:        l.lease.ID(),
	}
	if l.create == nil && replica.TransactionOf(ctx) == nil {
		cmd.Name = l.table.Name
	}
	if l.batch.Producer != "" {
		cmd.Producers = []wire.BatchID{l.batch}
		cmd.Affected = l.affected()
	}
	if l.KeepsKeys && len(l.table.Options.PrimaryKey) > 0 {
		cmd.KeysAt = catalog.KeysKept
	}
	readsTable := l.keys != nil || l.mode == wire.ModeReplace
	if !readsTable && !l.deletesRows() {
		return cmd, 0, nil
	}

	t := l.table
	if l.create == nil {
		t, err = l.g.Commits.Newest(ctx, l.table)
	}
	if err == nil && readsTable {
		err = commit.CheckSameSchema(l.table.Schema.ID, t)
	}
	if err != nil {
		return cmd, 0, err
	}
	deleted, err := l.deletedIn(t)
	if err != nil {
		return cmd, 0, err
	}
	var lost map[catalog.SegmentID]*roaring.Bitmap
	if l.keys != nil {
		if err := l.keys.find(ctx, t, deleted); err != nil {
			return cmd, 0, err
		}
		cmd.KeysAt = t.Version
		lost = l.keys.notAdded
	}
	if l.mode == wire.ModeDelete {
		lost = l.allRows()
	}
	if l.mode == wire.ModeReplace {
		cmd.KeysAt = t.Version // concurrently added rows are replaced, too
	}
	l.gone = deleted.rows(t)
	if l.gone > 0 {
		if err := l.checkActions(t); err != nil {
			return cmd, 0, err
		}
	}
	if err := l.deleteWithin(t, deleted); err != nil {
		return cmd, 0, err
	}
	if l.overwrite != nil && l.overwrite.isTruncate {
		l.Affected = l.gone
		cmd.Affected = l.affected()
	}
	return cmd, t.Version, l.g.Commits.DeleteRows(ctx, &cmd, t, deleted.by, lost)
}

// affected returns the load's entry for catalog.CommitSegments.Affected, or nil if the load has no producer id.
func (l *Load) affected() map[string]int64 {
	if l.batch.Producer == "" {
		return nil
	}
	return map[string]int64{l.batch.Producer: l.Affected}
}

// allRows returns all rows that a delete-mode load has written, so that its commit marks them deleted. They remain only
// as tombstones with their sequence values. It returns nil without a sequence column.
func (l *Load) allRows() map[catalog.SegmentID]*roaring.Bitmap {
	if l.sequence == nil {
		return nil
	}
	all := map[catalog.SegmentID]*roaring.Bitmap{}
	for _, s := range l.written {
		all[s.ID] = roaring.New()
		all[s.ID].AddRange(0, uint64(s.Rows))
	}
	return all
}

// deletedIn returns the rows of a table version that the load deletes regardless of primary keys.
func (l *Load) deletedIn(t *catalog.Snapshot) (*deletedRows, error) {
	if l.replacesTable() {
		return l.overwrittenIn(t)
	}
	if l.mode == wire.ModeReplace {
		return l.replacedIn(t)
	}

	rows, err := l.g.Commits.NewPlaces(l.ctx, t).Rebase(l.deleted.byID(l.table))
	return &deletedRows{by: rows}, err
}
