package ingest

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/group"
	"github.com/tarnlake/tarn/internal/schema"
)

// Limits for a statement in a group commit. Its rows and their copies stay within the memory of its load.
const (
	smallStatementBytes    = minLoadMemory / 4
	smallStatementSegments = 64 // from which it deletes
)

// isSmallStatement reports whether the load changes few rows outside of a transaction, and all new rows are still in
// memory.
func (l *Load) isSmallStatement() bool {
	mustCommitAlone := replica.TransactionOf(l.ctx) != nil || conflict.HasLease(l.ctx) ||
		l.table.IsShadow() || l.mayTrigger() || l.Record != nil || l.Positions != nil
	hasComplexReads := slices.ContainsFunc(l.reads.reads, func(r readset.Read) bool {
		return r.Against != mvcc.DerivedRows // see group.Statement.Reads
	})
	if l.mode != "" || mustCommitAlone || hasComplexReads || l.tombstones != nil || l.writer.Failed() != nil {
		return false
	}
	_, buffered := l.writer.Buffered()
	changes := len(l.deleted.by) > 0 || (l.rows > 0 && l.writer.Change == mvcc.ChangeUpdate)
	return changes && buffered == l.rows && l.writer.Held() <= smallStatementBytes &&
		len(l.deleted.by) <= smallStatementSegments
}

// commitInGroup commits a small statement in a group commit.
func (l *Load) commitInGroup() (wire.Receipt, error) {
	defer l.writer.Abort()
	rows, err := l.bufferedRows()
	if err != nil {
		return wire.Receipt{}, err
	}

	statement := &group.Statement{
		SchemaID:  l.table.Schema.ID,
		Operation: l.operation(),
		Affected:  l.Affected,
		KeepsKeys: l.KeepsKeys,
		HasLoads:  l.loads != nil,
		Deleted:   l.deleted.byID(l.table),
	}
	if l.reads.isDerived && l.g.Catalog.View().Protocol() >= 2 { // an older owner would refuse the members
		statement.IsDerived = true
		statement.Reads = l.reads.reads
		if l.Effect != nil {
			statement.Assigned = l.Effect.Updates
		}
	}
	r, _, err := l.g.Groups.Commit(l.ctx, l.table, &group.Request{
		Batch:     rows,
		ID:        l.batch,
		By:        l.by,
		Restarts:  l.Restarts.Restarts(),
		Bytes:     l.writer.Held(),
		Statement: statement,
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
