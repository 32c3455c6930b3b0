package ingest

import (
	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
)

// overwrite describes a load that replaces all rows of its table.
type overwrite struct{ readsTable, isTruncate bool }

// Overwrite makes a statement's load replace all rows that the table has at the commit. Duplicate primary keys remain
// an error. readsTable means that the new rows may be derived from the table. Commit then fails with fault.Conflict if
// its rows have changed since the load began, because that change would be lost.
func (l *Load) Overwrite(readsTable bool) {
	l.mode = wire.ModeReplace
	l.overwrite = &overwrite{readsTable: readsTable}
}

// Truncate makes a statement's load delete all rows and tombstones of the newest version that Commit reads, without a
// scan. Rows that are added concurrently may stay. Commit sets Affected. The load must have no rows.
func (l *Load) Truncate() { l.overwrite = &overwrite{isTruncate: true} }

// replacesTable reports whether the load replaces the whole table; see catalog.Commit.LastTruncate.
func (l *Load) replacesTable() bool {
	return l.overwrite != nil || (l.mode == wire.ModeReplace && l.replaced == nil && len(l.table.PartitionBy) == 0)
}

// guardEmptyReplace rejects a replacement of all rows by an empty input, which a failed export or pipe can cause. For a
// new table, the load becomes an empty append, so that it cannot delete concurrently inserted rows.
func (l *Load) guardEmptyReplace() error {
	if l.rows > 0 || l.overwrite != nil || !l.replacesTable() {
		return nil
	}
	if l.table.Commit.Operation == "create" {
		l.mode = ""
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "table %q was not replaced, because the input has no rows",
		l.table.Name).
		WithHint("to delete all rows: TRUNCATE %s", naming.SQLName(l.table.Name))
}

// allRowsOf returns all rows of a table version.
func allRowsOf(t *catalog.Snapshot) *deletedRows {
	all := &deletedRows{by: map[int]*roaring.Bitmap{}}
	for i := range t.SegmentCount() {
		all.by[i] = nil
	}
	return all
}
