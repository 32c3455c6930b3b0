package ingest

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/segment"
)

// readUniqueKeys prepares the lookup of the unique keys in the load's segments.
func (l *Load) readUniqueKeys(written *segment.Uncommitted) error {
	l.unique = nil
	if l.mode == wire.ModeDelete {
		return nil
	}
	own := l.table.WithSegments(written.Entries)
	for _, columns := range keys.UniqueOf(l.table) {
		lookup, err := columns.InSegments(l.ctx, l.g.Commits.Open, own, written.Open, keys.Unique)
		if err != nil {
			return err
		}
		l.unique = append(l.unique, lookup)
	}
	return nil
}

// checkUniqueKeys returns fault.KeyExists if two rows would have the same value of a unique key after the commit to a
// table version. It runs after applyKeys, because displaced and superseded rows have no values.
//
// The keys take turns with all memory, which needs the fewest hash partitions. Between turns, each keeps its share.
func (l *Load) checkUniqueKeys(ctx context.Context, t *catalog.Snapshot, deleted *deletedRows) error {
	target := keys.Target{Table: t, Deleted: deleted.by, MemoryBytes: l.g.keyMemory()}
	share := target.MemoryBytes / int64(len(l.unique)+1)
	if l.keys != nil {
		l.keys.KeepWithin(share)
	}

	for _, lookup := range l.unique {
		lookup.Without(l.superseded)
		err := lookup.Resolve(ctx, target, func(found *keys.Resolution) error { return found.CheckAbsent(ctx) })
		if err != nil {
			return err
		}
		lookup.KeepWithin(share)
	}
	return nil
}
