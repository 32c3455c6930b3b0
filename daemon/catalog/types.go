package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// The catalog's basic terms are declared in packages base and mvcc, because the parts need them too. Packages outside
// of the catalog use these names.
type (
	// TableID identifies a table forever.
	TableID = base.TableID
	// Version numbers the commits of one table.
	Version = base.Version
	// SegmentID identifies a segment in the cluster forever.
	SegmentID = base.SegmentID
	// Epoch is one run of one node.
	Epoch = base.Epoch

	// Snapshot is one table at one version.
	Snapshot = mvcc.Snapshot
	// Commit describes one version of a table.
	Commit = mvcc.Commit
	// Segment is a table's entry for one segment file.
	Segment = mvcc.Segment
)
