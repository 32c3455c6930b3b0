package ingest

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/segment"
)

// Commit writes the remaining rows and makes the load one version of the table. A load
// without rows makes no version.
func (l *Load) Commit() (wire.Receipt, error) {
	defer l.end()
	l.takeReads()
	if l.partial != nil {
		return l.commitPartial()
	}
	return l.commit()
}

func (l *Load) commit() (wire.Receipt, error) {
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
	var tombstones []segment.Durable
	if err == nil {
		tombstones, err = l.tombstones.finish()
	}
	if err == nil {
		err = l.writer.Finish()
	} else {
		l.writer.Abort()
	}
	if err != nil {
		return wire.Receipt{}, err
	}
	slices.SortFunc(l.written, func(a, b segment.Durable) int { return cmp.Compare(a.ID, b.ID) }) // as they were begun
	if l.rows == 0 && l.create == nil && !l.deletesRows() && l.replaced == nil {
		return wire.Receipt{Version: int64(l.table.Version)}, nil
	}

	defer l.g.Commits.LockTable(l.ctx, l.table.ID, l.deletesRows() || l.mode == wire.ModeReplace)()
	if l.needsKeys() {
		written := l.g.Segments.Reopen(l.written)
		defer written.Close()
		if err := l.readKeys(written); err != nil {
			return wire.Receipt{}, err
		}
	}

	l.noteReplaced()
	if l.mode == wire.ModeDelete {
		l.NoteKeysRead(mvcc.Additions)
	}
	l.markFinal()
	l.written = append(l.written, tombstones...)
	r, err := l.write.Commit(audit.WithCallers(l.ctx, l.by), l.table.ID, l.build)
	return l.receipt(r, err)
}

// receipt converts the catalog's response to a load's commit into the client's receipt.
func (l *Load) receipt(r catalog.Result, err error) (wire.Receipt, error) {
	if len(r.Duplicates) > 0 {
		table := l.table.ID
		if r.Table != nil { // the first attempt has created it
			table = r.Table.ID
		}
		return receiptOf(l.g.Catalog.ViewIn(l.ctx), table, l.batch.Producer, r.Duplicates[0].Version)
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
	for _, rows := range l.superseded {
		out.Rows -= int64(rows.GetCardinality())
	}
	return out, nil
}

// deletesRows reports whether the load deletes rows by id, or all rows.
func (l *Load) deletesRows() bool { return len(l.deleted.by) > 0 || l.replacesTable() }

// needsKeys reports whether the load needs a lookup of its primary and unique keys.
func (l *Load) needsKeys() bool {
	return l.table.Options.HasKeys() && !l.KeepsKeys && l.rows > 0
}

// lastWins reports whether the last row wins if several rows of the load have the same key.
func (l *Load) lastWins() bool {
	return l.mode == wire.ModeUpsert || l.mode == wire.ModeDelete ||
		(l.mode == wire.ModeReplace && l.overwrite == nil && len(l.table.Options.PrimaryKey) > 0)
}

// readKeys prepares the lookup of the keys in the load's segments.
func (l *Load) readKeys(written *segment.Uncommitted) (err error) {
	if err := l.readUniqueKeys(written); err != nil {
		return err
	}
	columns := keys.Of(l.table)
	if columns == nil {
		return nil
	}
	columns.Sequence = l.sequence
	rule := keys.Unique
	if l.lastWins() {
		rule = keys.NewestWins
	}
	l.keys, err = columns.InSegments(l.ctx, l.g.Commits.Open, l.table.WithSegments(written.Entries), written.Open, rule)
	return err
}

// applyKeys gives the load's rows their primary keys in a table version. In upsert and delete mode it adds the rows
// that had them to deleted. Otherwise such a row is fault.KeyExists, unless it is deleted already.
func (l *Load) applyKeys(ctx context.Context, t *catalog.Snapshot, deleted *deletedRows) error {
	l.superseded = map[catalog.SegmentID]*roaring.Bitmap{}
	target := keys.Target{Table: t, MemoryBytes: l.g.keyMemory()}
	if l.sequence != nil {
		target.Tombstones = l.g.Catalog.ViewIn(ctx).TableStore.Tombstones(t.ID)
	}

	if l.mode == wire.ModeUpsert || l.mode == wire.ModeDelete {
		return l.keys.Resolve(ctx, target, func(found *keys.Resolution) error {
			found.UpsertNewest(l.superseded)
			for position, rows := range found.Displaced {
				if err := deleted.enter(t, position, l.g.keyMemory()); err != nil {
					return err
				}
				deleted.by[position].Or(rows)
			}
			return nil
		})
	}

	target.Deleted = deleted.by
	return l.keys.Resolve(ctx, target, func(found *keys.Resolution) error {
		if err := found.CheckAbsent(ctx); err != nil {
			return err
		}
		if l.lastWins() { // a replacement, whose rows supersede only each other
			found.UpsertNewest(l.superseded)
		}
		return nil
	})
}

// build returns the draft of an attempt to commit the load.
func (l *Load) build(ctx context.Context) (*commit.Draft, error) {
	d := l.describe(ctx)
	if err := l.addDeletions(ctx, d); err != nil {
		return nil, err
	}
	if err := l.validateReads(ctx, d); err != nil {
		return nil, err
	}
	if l.mode != wire.ModeDelete || l.sequence != nil { // otherwise the segments have only served to find the keys
		d.Add(l.written...)
	}
	if l.Record == nil {
		return d, nil
	}
	record, err := l.Record(ctx, l.write)
	d.Companion = record
	return d, err
}

// describe returns the load's draft without any files.
func (l *Load) describe(ctx context.Context) *commit.Draft {
	d := l.g.Commits.NewDraft(l.table, l.operation())
	d.Create = l.create
	d.Detail = l.Detail
	d.Key = l.key
	d.Content = l.content()
	d.Noncanonical = l.noncanonical()
	d.Truncates = l.replacesTable()
	d.IsCleanup = l.writer.IsCleanup
	d.Restarts = l.Restarts.Restarts()
	d.Lease = l.lease.ID()
	d.Effect = l.triggers()
	d.Positions = l.Positions
	if l.create == nil && replica.TransactionOf(ctx) == nil && !l.table.IsShadow() {
		d.Name = l.table.Name
	}
	if l.batch.Producer != "" {
		d.Producers = []wire.BatchID{l.batch}
		d.Affected = l.affected()
	}
	addsOnlyTombstones := l.tombstones != nil && l.rows == 0
	if (l.KeepsKeys || addsOnlyTombstones) && l.table.Options.HasKeys() {
		d.KeysAt = catalog.KeysKept
	}
	return d
}

// addDeletions checks the load against the table's newest version, and adds the rows that it deletes to a draft.
func (l *Load) addDeletions(ctx context.Context, d *commit.Draft) (err error) {
	readsTable := l.keys != nil || l.unique != nil || l.mode == wire.ModeReplace
	if !readsTable && !l.deletesRows() {
		return nil
	}

	t := l.table
	if l.create == nil {
		t, err = l.g.Commits.Newest(ctx, l.table)
	}
	if err == nil && readsTable {
		err = commit.CheckSameSchema(l.table.Schema.ID, t)
	}
	if err != nil {
		return err
	}
	deleted, err := l.deletedIn(t)
	if err != nil {
		return err
	}
	lost := map[catalog.SegmentID]*roaring.Bitmap{}
	if l.keys != nil {
		if err := l.applyKeys(ctx, t, deleted); err != nil {
			return err
		}
		d.KeysAt = t.Version
	}
	if err := l.checkKept(t, deleted); err != nil {
		return err
	}
	if l.unique != nil {
		if err := l.checkUniqueKeys(ctx, t, deleted); err != nil {
			return err
		}
		d.KeysAt = t.Version
	}
	if l.mode != wire.ModeDelete {
		maps.Copy(lost, l.superseded)
	}
	l.addTombstones(lost)
	if l.mode == wire.ModeReplace {
		d.KeysAt = t.Version // concurrently added rows are replaced, too
	}
	l.gone = deleted.rows(t)
	if l.gone > 0 {
		if err := l.checkActions(t); err != nil {
			return err
		}
	}
	if err := l.deleteWithin(t, deleted); err != nil {
		return err
	}
	if l.overwrite != nil && l.overwrite.isTruncate {
		l.Affected = l.gone
		d.Affected = l.affected()
	}
	d.ReadAt = t.Version
	return l.write.DeleteRows(ctx, d, t, deleted.by, lost)
}

// affected returns the load's entry for catalog.CommitSegments.Affected, or nil if the load has no producer id.
func (l *Load) affected() map[string]int64 {
	if l.batch.Producer == "" {
		return nil
	}
	return map[string]int64{l.batch.Producer: l.Affected}
}

// addTombstones adds the load's tombstones to the rows that its commit writes and marks deleted.
func (l *Load) addTombstones(lost map[catalog.SegmentID]*roaring.Bitmap) {
	if l.sequence == nil && l.tombstones == nil {
		return
	}
	for _, s := range l.written {
		if s.Tombstones {
			lost[s.ID] = roaring.Flip(roaring.New(), 0, uint64(s.Rows))
		}
	}
}

// deletedIn returns the rows of a table version that the load deletes regardless of primary keys.
func (l *Load) deletedIn(t *catalog.Snapshot) (*deletedRows, error) {
	if l.replacesTable() {
		return allRowsOf(t), nil
	}
	if l.mode == wire.ModeReplace {
		return l.replacedIn(t)
	}

	rows, err := l.g.Commits.NewPlaces(l.ctx, t).Rebase(l.deleted.byID(l.table))
	return &deletedRows{by: rows}, err
}
