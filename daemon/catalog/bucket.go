package catalog

import (
	"cmp"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/naming"
)

// OperationObjects is the CommitSegments.Operation of writes to a bucket.
const OperationObjects = "objects"

// SequencePosition is the position of a bucket's table with the last sequence number. Each write moves it, which
// serializes the writers.
const SequencePosition = "$sequence"

// reservedSequences is more than a bucket can use between two backups.
const reservedSequences = 1 << 40

// skipSequences makes t, a copy of a table from a backup, skip the ids of the versions and uploads that were written
// after the backup, because clients may still have them.
func (t *tableState) skipSequences() {
	if t.kind == wire.KindBucket {
		p, _ := t.positions.Get(SequencePosition)
		p.Name = SequencePosition
		p.Value = strconv.FormatInt(t.positionNumber(SequencePosition)+reservedSequences, 10)
		collections.Edit(&t.positions).Set(p.Name, p)
	}
}

// checkBucketDrop rejects the drop of a bucket with objects if it has object lock, or if it must be empty.
func checkBucketDrop(s *State, t *tableState, ifEmpty bool) error {
	if t.kind != wire.KindBucket {
		return nil
	}
	versions := s.TableStore.companion(t.id, wire.KindBucketVersions)
	hasVersions := versions != nil && versions.newest.Commit.TotalRows != 0
	if t.newest.Commit.TotalRows == 0 && !hasVersions {
		return nil
	}
	if ifEmpty || t.options.Bucket.ObjectLock != nil {
		return fault.Errorf(fault.InvalidArgument, "bucket %q is not empty", naming.BucketOf(t.name)).
			WithState(fault.DependentObjects).
			WithHint("delete its objects, versions and delete markers first")
	}
	return nil
}

// ContentTable returns a version of the companion that stores the content of a bucket's objects or versions.
func ContentTable(s *State, t *Snapshot, at expr.At) (*Snapshot, error) {
	chunks := s.TableStore.companion(cmp.Or(t.Parent, t.ID), t.Traits().ContentIn)
	if chunks == nil {
		return nil, fault.Errorf(fault.TableNotFound, "the content of table %q was dropped, or is not committed yet",
			t.Name)
	}
	return s.Snapshot(chunks.name, at)
}
