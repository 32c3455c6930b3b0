package ingest

import (
	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
)

// Statements that change few rows share group commits. Each has read some version, and its rows are located in the
// newest one:
//
//	UPDATE … WHERE id = 1    has read version 7    committed in version 9
//	UPDATE … WHERE id = 2    has read version 8    committed in version 9
//	UPDATE … WHERE id = 1    has read version 8    fault.Conflict, after version 9
//
// See docs/internals/writes.md#conflicts.

// statement is what a statement's request has besides its new rows.
type statement struct {
	SchemaID  int    `json:"schema"` // of the version that it has read
	Operation string `json:"operation"`
	Affected  int64  `json:"affected"`   // see Load.Affected
	KeepsKeys bool   `json:"keeps_keys"` // see Load.KeepsKeys

	deleted map[catalog.SegmentID]*roaring.Bitmap
}

// Limits for a statement in a group commit. Its rows and their copies stay within the memory of its load.
const (
	smallStatementBytes    = minLoadMemory / 4
	smallStatementSegments = 64 // from which it deletes
)

// isSmallStatement reports whether the load changes few rows outside of a transaction, and all new rows are still in
// memory.
func (l *Load) isSmallStatement() bool {
	mustCommitAlone := replica.TransactionOf(l.ctx) != nil || conflict.HasLease(l.ctx)
	if l.mode != "" || mustCommitAlone || l.writer.Failed() != nil {
		return false
	}
	_, buffered := l.writer.Buffered()
	changes := len(l.deleted.by) > 0 || (l.rows > 0 && l.writer.Change == catalog.ChangeUpdate)
	return changes && buffered == l.rows && l.writer.Held() <= smallStatementBytes &&
		len(l.deleted.by) <= smallStatementSegments
}

// commitInGroup commits a small statement in a group commit.
func (l *Load) commitInGroup() (wire.Receipt, error) {
	defer l.writer.Abort()
	if l.deletesRows() {
		if err := l.checkActions(l.table); err != nil {
			return wire.Receipt{}, err
		}
	}
	rows, err := l.bufferedRows()
	if err != nil {
		return wire.Receipt{}, err
	}

	r, _, err := l.g.route(l.ctx, l.table, &request{
		batch: rows, id: l.batch, bytes: l.writer.Held(), release: func() {}, by: l.by, restarts: l.Restarts.Restarts(),
		statement: &statement{l.table.Schema.ID, l.operation(), l.Affected, l.KeepsKeys, l.deleted.byID(l.table)},
	})
	if err != nil || !r.Duplicate {
		return r, err
	}

	view, err := l.g.Catalog.Read(l.ctx)
	if err != nil {
		return wire.Receipt{}, fault.ResultLost(err)
	}
	return receiptOf(view, l.table.ID, l.batch.Producer, catalog.Version(r.Version))
}

// bufferedRows returns the load's unwritten rows as one batch.
func (l *Load) bufferedRows() (arrow.RecordBatch, error) {
	batches, _ := l.writer.Buffered()
	switch len(batches) {
	case 0:
		return array.NewRecordBuilder(memAllocator, l.as).NewRecordBatch(), nil
	case 1:
		return batches[0], nil
	}

	rows := make([]int32, l.rows)
	for i := range rows {
		rows[i] = int32(i)
	}
	return schema.TakeBatches(batches, rows)
}

// applyStatement adds the effect of a statement to o, or returns an error and leaves o unchanged.
func (k *resolver) applyStatement(o *outcome, request int, newest *commit.Places) error {
	deleted, err := newest.Rebase(k.all[request].statement.deleted)
	if err != nil {
		return err
	}
	for at, rows := range deleted {
		if o.deleted[at] != nil && o.deleted[at].Intersects(rows) {
			return commit.WriteConflict(k.table, commit.RowsChanged)
		}
	}

	if err := k.insert(o, request, deleted); err != nil {
		return err
	}
	for at, rows := range deleted {
		commit.AddRows(o.deleted, at, rows)
	}
	return nil
}

// affectedBy returns the row counts of the statements among the requests; see catalog.CommitSegments.Affected.
func affectedBy(all []*request) map[string]int64 {
	rows := map[string]int64{}
	for _, r := range all {
		if r.statement != nil && r.id.Producer != "" {
			rows[r.id.Producer] = r.statement.Affected
		}
	}
	return rows
}
