package iceberg

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// A transaction that commits the versions 5 to 7 is one snapshot: it has the id 7 and the parent 4, and adds the files
// of all three versions. Each file keeps its own version as its sequence number.

// transactionOf returns the versions that were committed together with a version.
func (t *Table) transactionOf(version int64) wire.VersionRange {
	if versions, found := wire.FindRange(t.Transactions, version); found {
		return versions
	}
	return wire.VersionRange{First: version, Last: version}
}

// versionBefore returns the version before a snapshot's transaction, or 0.
func (t *Table) versionBefore(version int64) int64 { return t.transactionOf(version).First - 1 }

func (t *Table) isSnapshot(version int64) bool { return t.transactionOf(version).Last == version }

// snapshotSchema is SchemaAt, but also rejects a version in the middle of a transaction.
func (t *Table) snapshotSchema(version int64) (*Schema, error) {
	if !t.isSnapshot(version) {
		return nil, fault.Errorf(fault.VersionNotFound,
			"version %d of table %q has only a part of a transaction's changes", version, t.Name).
			WithHint("use version %d, which has all of them, or a version before the transaction",
				t.transactionOf(version).Last)
	}
	return t.SchemaAt(version)
}
