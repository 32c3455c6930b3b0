package ingest

import (
	"slices"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/schema"
)

// guardReplacement returns fault.Conflict if rows were added concurrently to a table or partition that the transaction has reloaded.
// Two reloads of an empty table delete no common row, so both would otherwise commit. It sets KeysAt in the commits, so that the
// catalog rejects them if rows are added after this check.
func (d *transactionDeletions) guardReplacement(base *catalog.Snapshot, commits []*catalog.CommitSegments) error {
	if d.truncates && d.table.Options.SequenceBy != "" && d.c.now.TableStore.MayHaveNewKeys(base.ID, base.Version) { // their sequence values must not be reset
		return conflict(d.table, "it was truncated, and rows or tombstones were added concurrently")
	}

	first := slices.IndexFunc(commits, func(c *catalog.CommitSegments) bool { return len(c.Segments) > 0 })
	if base == nil || first < 0 || base.Options.View != nil { // a view's position orders its refreshes
		return nil
	}
	partitions := replacedPartitions(d.c.t.Changes(), base.ID)
	if !d.truncates && len(partitions) == 0 {
		return nil
	}

	now := d.places.table
	commits[first].KeysAt = now.Version
	if !d.c.now.TableStore.MayHaveNewKeys(base.ID, base.Version) {
		return nil
	}
	changed, before := changedSegments(base, now)
	for _, seg := range changed {
		old := before[seg.ID]
		hasNewRows := old == nil || seg.LiveRows() > old.LiveRows() // a rollback restores deleted rows
		if hasNewRows && (d.truncates || partitions[schema.PartitionKey(seg.Partition)]) {
			return conflict(d.table, "rows were added concurrently to the table or partition that the transaction replaces")
		}
	}
	return nil
}

// replacedPartitions returns the keys of a table's partitions that replace-mode loads have written.
func replacedPartitions(changes []catalog.Command, table catalog.TableID) map[string]bool {
	partitions := map[string]bool{}
	for _, change := range changes {
		if load, ok := change.Change.(*catalog.CommitSegments); ok && load.Table == table && load.Operation == wire.ModeReplace {
			for _, seg := range load.Segments {
				partitions[schema.PartitionKey(seg.Partition)] = true
			}
		}
	}
	return partitions
}
